package shipflow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/settingsbuild"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipping"
	"github.com/starling-swarm/starling/cmd/internal/flagrules"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// pendingSettings adds the changes in the source file of the settings to a shipment, or warns about them.
type pendingSettings struct {
	c       *cli.Env
	plan    *planflags.Flags
	include bool
	file    string

	// prepare sets these.
	source  *settingsbuild.Source
	version *settingsbuild.Version // nil unless the rollout carries new settings
}

func (p *pendingSettings) define(cmd *cobra.Command) {
	set := cmd.Flags()
	set.BoolVar(&p.include, "with-config", false, "roll out the unapplied settings and secrets together with the release")
	set.StringVar(&p.file, "config-file", "", "read the fleet configuration, which \"starling config\" edits, from this `file` (default $"+swarmdir.FleetConfigVariable+", or "+swarmdir.FleetConfigFile+" in the swarm's directory)")
	flagrules.RequireValue(set.Lookup("config-file"))
}

// prepare is a shipping.SettingsFunc.
func (p *pendingSettings) prepare(ctx context.Context, v *operator.Operator) (_ *shipping.Shipment, err error) {
	k := p.plan
	if p.source, err = settingsbuild.Open(p.c, v, p.file); err != nil {
		return nil, err
	}
	if !p.include {
		if v.Status.Order != nil && k.Component != manifest.AgentComponent && k.Component != fleetconfig.Component {
			p.warnUnapplied(ctx)
		}
		return nil, nil
	}
	if err := cmp.Or(v.Swarm().CheckCanCarry(k.Component, k.Selection), v.CheckCanStart(k.Component, k.Replace)); err != nil {
		return nil, err
	}
	if p.version, err = p.source.Prepare(ctx, settingsbuild.Options{}); err != nil {
		return nil, err
	}
	if p.version != nil {
		k.Affected = p.version.Affected
		p.version.Shipment.Started = func(*node.RolloutView) { p.version.Record(ctx) }
		return p.version.Shipment, nil
	}
	if r := v.Swarm().SettingsRollout(); r != nil { // the replacement would take its settings over
		return nil, problem.New(api.Refused, fmt.Sprintf("run starling rollback %d, then ship without --replace", r.ID),
			"%s has the active settings again, but rollout %d is installing version %s", p.source.Path, r.ID, &r.Release)
	}
	p.c.Note("%s has no unapplied changes, so the rollout contains only the release", p.source.Path)
	return nil, nil
}

// warnUnapplied warns if the source file has changes. A problem with the settings never stops a release.
func (p *pendingSettings) warnUnapplied(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if unapplied, err := p.source.Unapplied(limited); err != nil {
		p.c.Warn("cannot check for unapplied settings: %s", problem.Of(err).Reason)
	} else if unapplied {
		p.c.Warn("%s has unapplied changes (see %s); if this release needs them, add --with-config", p.source.Path, p.source.Command("config diff"))
	}
}

// checkTimeout bounds the delay that the check for unapplied settings adds to a release.
const checkTimeout = 5 * time.Second

// explain adapts the outcome of the command, which may be nil, to the settings that it has shipped.
func (p *pendingSettings) explain(err error) error {
	if p.version == nil {
		return err
	}
	if o, ok := errors.AsType[problem.Outcome](err); ok && o.Code == api.Halted {
		p.c.Hint("the settings were rolled back too, and %s still has their values; correct the release or the values, then ship a new version with --with-config", p.source.Path)
		return err
	}
	return p.version.Explain(err)
}
