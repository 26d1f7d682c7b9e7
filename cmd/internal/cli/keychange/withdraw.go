package keychange

import (
	"context"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Withdraw withdraws the named releases. component applies to names without one.
func Withdraw(ctx context.Context, c *cli.Env, names []string, component string) error {
	a, err := Begin(ctx, c, false)
	if err != nil {
		return err
	}
	var releases []trust.Listed
	for _, name := range names {
		comp, version, err := cli.ParseRelease(name, component)
		if err != nil {
			return err
		}
		_, listed := a.Operator.Trust.Release(comp, version)
		if !listed && slices.ContainsFunc(a.Operator.Trust.WithdrawnReleases(), func(l trust.Listed) bool { return l.Component == comp && l.Ref.Version == version }) {
			continue
		}
		if !listed && a.Operator.Trust.Removed(comp, version) {
			return problem.New(api.Usage, "a removed release cannot be rolled out again; to check whether robots still run it, run: starling node ls",
				"nothing was changed: %s %s has already been removed from the list of releases", comp, version)
		}
		l, err := a.Operator.FindRelease(comp, version)
		if err != nil {
			return err
		}
		releases = append(releases, l)
	}
	if len(releases) == 0 {
		return a.finish(ctx, &Result{Changes: []string{}, Text: "already withdrawn"})
	}
	a.releases = a.Operator.Trust.Withdrawal(releases, false)
	return a.propose(ctx)
}

// withdrawalEffects describes what withdrawing the releases does to the swarm.
func (a *Change) withdrawalEffects(releases, removed []trust.Listed) (lines []string) {
	s := a.Operator.Status
	withdrawn := func(d manifest.Digest) bool {
		return slices.ContainsFunc(releases, func(l trust.Listed) bool { return l.Ref.Digest == d })
	}
	for _, c := range s.Components {
		active, previous := c.Active.Ref(), c.Previous.Ref()
		switch {
		case withdrawn(active.Digest):
			lines = append(lines, a.describeRollback(c, withdrawn, removed))
		case withdrawn(previous.Digest):
			lines = append(lines, fmt.Sprintf("%s %s can then no longer be rolled back to %s", c.Name, active.Version, previous.Version))
		}
	}
	return lines
}

// describeRollback names the release that replaces a component's withdrawn active release.
func (a *Change) describeRollback(c node.SwarmComponent, withdrawn func(manifest.Digest) bool, removed []trust.Listed) string {
	var usable []manifest.Ref
	for _, l := range a.Operator.Trust.Releases() {
		blocked := slices.ContainsFunc(a.Operator.Status.Quarantine, func(r node.ReleaseName) bool { return r.Digest == l.Ref.Digest })
		if l.Component == c.Name && !slices.Contains(removed, l) && !blocked {
			usable = append(usable, l.Ref)
		}
	}
	to := order.Component{Active: c.Active.Ref(), Previous: c.Previous.Ref()}.Without(withdrawn, usable).Active
	if to.IsZero() {
		return fmt.Sprintf("leave %s without an active release: robots may keep running %s until you ship a new release", c.Name, c.Active)
	}
	return fmt.Sprintf("roll back %s from %s to %s on all robots (if no member has %[3]s any more, import it or ship a new release)", c.Name, c.Active, to.Version)
}

// spareRollbackTargets returns the obsolete releases without the newest release of each component that
// the change does not withdraw. That release may have to replace the active one.
func (a *Change) spareRollbackTargets(obsolete []trust.Listed) []trust.Listed {
	if len(a.releases.Remove) == 0 {
		return obsolete
	}
	newest := map[string]trust.Listed{}
	for _, l := range a.Operator.Trust.Releases() { // sorted by counter
		if !slices.Contains(a.releases.Remove, l) {
			newest[l.Component] = l
		}
	}
	return slices.DeleteFunc(obsolete, func(l trust.Listed) bool { return newest[l.Component] == l })
}
