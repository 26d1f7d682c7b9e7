package settingsbuild

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipping"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// Unapplied reports whether the file has changes that the swarm has neither activated nor started to
// roll out. It is false if the file does not exist. Unapplied prints, asks and writes nothing.
func (s *Source) Unapplied(ctx context.Context) (bool, error) {
	if safefile.Missing(s.Path) {
		return false, nil
	}
	f, err := s.Read(ctx)
	if err != nil {
		return false, err
	}
	latest, err := s.Fetch(ctx, s.latest())
	return err == nil && len(configfile.Compare(EntriesOf(latest), f.Values())) > 0, err
}

// Options adapt [Source.Prepare] to a command.
type Options struct {
	// Check is called if there is something to apply, before the difference is printed. It returns the
	// reason why no rollout can start. It may be nil.
	Check func() error
	// Report makes "nothing to change" the command's result. Otherwise nothing is printed in that case.
	Report bool
}

// A Version is the next version of the settings. It is built, but may not be signed yet.
type Version struct {
	// Shipment has the release and its file. The caller sets the exported fields that it needs.
	Shipment *shipping.Shipment
	// Affected are the robots on which a program gets other values.
	Affected member.Set

	source *Source
	file   *configfile.File
}

// Prepare prints how the file differs from the swarm's settings, and builds the next version. It may ask
// for the passphrase of an owner key. The result is nil if there is nothing to apply.
func (s *Source) Prepare(ctx context.Context, o Options) (*Version, error) {
	p, err := s.propose(ctx)
	if err != nil {
		return nil, err
	}
	if !p.Pending {
		if s.v.Swarm().OpenRollout(fleetconfig.Component) == nil && s.outdated(p.file) != nil { // the file has the values of the newer version
			s.recordVersion(ctx, p.file, s.latest().Counter)
		}
		if o.Report {
			err = s.reportNothing(ctx, p)
		}
		return nil, err
	}
	if o.Check != nil {
		if err := o.Check(); err != nil {
			return nil, err
		}
	}
	h, err := s.readHistory(ctx, p.active, p.next)
	if err != nil {
		return nil, err
	}
	if p.Warnings = append(p.Warnings, slices.Concat(h.gaps, h.repeats)...); s.c.JSON {
		s.Warn(p.Warnings)
	} else {
		p.print(s.c)
		s.c.Print("")
	}
	if err := s.v.AwaitQuorum(ctx); err != nil {
		return nil, err
	}
	robots := s.v.Roster.Robots()
	v := &Version{Affected: p.affected(p.active, robots), source: s, file: p.file}
	if h.open != nil {
		v.Affected = v.Affected.Union(p.affected(h.open, robots))
	}
	if v.Shipment, err = s.build(ctx, p, h); err != nil {
		return nil, err
	}
	return v, nil
}

// reportNothing prints the result of a proposal without changes.
func (s *Source) reportNothing(ctx context.Context, p *proposal) error {
	hint, err := s.rollbackHint(ctx)
	if err != nil {
		return err
	}
	if r := s.v.Swarm().OpenRollout(fleetconfig.Component); r != nil {
		hint = fmt.Sprintf("rollout %d is installing version %s; to stop it, run: starling rollback %[1]d", r.ID, &r.Release)
	}
	return s.c.Result(&p.DiffResult, func() {
		if p.print(s.c); hint != "" {
			s.c.Hint("%s", hint)
		}
	})
}

// Record notes in the file that it was applied as this version. Call it when the rollout has started. A
// failure is only a warning.
func (v *Version) Record(ctx context.Context) {
	v.source.recordVersion(ctx, v.file, v.Shipment.Release.Counter)
}

// recordVersion notes in the source file that the swarm has its values as this version.
func (s *Source) recordVersion(ctx context.Context, applied *configfile.File, version uint64) {
	_, _, err := s.update(ctx, func(f *configfile.File) (*configfile.File, error) {
		if safefile.Missing(s.Path) {
			f = applied
		}
		return f.Rebase(version)
	})
	if err != nil {
		s.c.Note("warning: cannot record version %d in %s, so the file will seem out of date: %s", version, s.Path, problem.Of(err).Reason)
	}
}

// Explain adapts the outcome of signing and rolling out the version, which may be nil, to settings.
func (v *Version) Explain(err error) error {
	s, shipment := v.source, v.Shipment
	if o, ok := errors.AsType[problem.Outcome](err); ok && o.Code == api.Halted {
		s.c.Hint("%s still has the values of version %s; correct them before you run %s again", s.Path, shipment.Release.Version, s.Command("config apply"))
	}
	p, ok := errors.AsType[*api.Problem](err)
	if !ok {
		return err
	}
	adapted := *p
	switch why := cause.Of(p); why.Code {
	case cause.SignaturesMissing:
		adapted.Next = cosign.HandOverHint(why.Detail, s.c.CommandLine)
	case cause.ProvenanceMissing:
		adapted.Next = fmt.Sprintf("commit %s to a git repository without other changes, and apply it on a machine whose builder key the plan accepts", s.Path)
	case cause.ShipNeedsQuorum:
		adapted.Next = "when the swarm has quorum (to get one now: starling voters set laptop), run: " + s.c.CommandLine
	default:
		return err
	}
	return &adapted
}
