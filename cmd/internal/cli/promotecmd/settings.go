package promotecmd

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/settingsbuild"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/operator"
)

// compareTimeout bounds the delay that reading the settings of both swarms adds to a promotion.
const compareTimeout = 10 * time.Second

// compareSettings warns if the program gets other variables in the target than in the source. next holds the
// settings that the rollout carries, or is nil. Values are not compared, because they are meant to differ.
func (s *source) compareSettings(ctx context.Context, c *cli.Env, target *operator.Operator, next *fleetconfig.Document) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	tested, err := s.v.FetchConfig(ctx, s.v.Swarm().Active(fleetconfig.Component))
	if err == nil && next == nil {
		next, err = target.FetchConfig(ctx, target.Swarm().Active(fleetconfig.Component))
	}
	if err != nil {
		c.Warn("cannot compare the settings of the two swarms: %s", problem.Of(err).Reason)
		return
	}
	there, here := variableNames(tested, s.release.Component), variableNames(next, s.release.Component)
	if missing := without(there, here); missing != "" {
		c.Warn("swarm %s sets %s, but this swarm does not; if the release needs that, use starling config set, and add --with-config", s.swarm, missing)
	}
	if untested := without(here, there); untested != "" {
		c.Warn("this swarm sets %s, but swarm %s does not, so the release was not tested with that", untested, s.swarm)
	}
}

// variableNames returns the sorted names of the settings and secrets that a component gets on any robot.
func variableNames(doc *fleetconfig.Document, component string) (names []string) {
	for _, e := range settingsbuild.EntriesOf(doc) {
		if e.Component == "" || e.Component == component {
			names = append(names, e.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// without lists the names that are not among the sorted others.
func without(names, others []string) string {
	return human.JoinFirst(lists.Filter(names, func(name string) bool {
		_, found := slices.BinarySearch(others, name)
		return !found
	}), maxListed, ", ")
}
