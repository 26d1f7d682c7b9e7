package settingsbuild

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// ineffective warns about the differences that change nothing for robots in their scope. In a file, a value
// that some robots override is normal, so it warns only if no robot is affected.
func (s *Source) ineffective(p *proposal) (warnings []string) {
	if len(p.differences) == 0 {
		return nil
	}
	robots, reached := s.v.Roster.Robots(), map[string]member.Set{}
	for _, c := range fleetconfig.Changes(p.active, p.next, robots) {
		reached[c.Name] = reached[c.Name].With(int(c.Robot))
	}
	for _, d := range p.differences {
		e := cmp.Or(d.New, d.Old)
		if configfile.Resealed(d) || s.draft == nil && reached[e.Name].Count() > 0 {
			continue
		}
		var unchanged []string
		for _, m := range robots {
			if inScope := (e.Robot == "" || e.Robot == string(m.ID)) && lists.HasAll(m.Labels, e.Labels); inScope && !reached[e.Name].Has(int(m.Index)) {
				unchanged = append(unchanged, string(m.ID))
			}
		}
		if len(unchanged) > 0 {
			warnings = lists.AppendNew(warnings, fmt.Sprintf("the change of %s has no effect on %s, where a more specific value applies, or the value stays the same", e.Name, human.JoinFirst(unchanged, MaxNames, ", ")))
		}
	}
	return warnings
}

const (
	// localSource is the fleetconfig.Origin of a value in a robot's own configuration.
	localSource = "robot.yaml"
	// localTimeout bounds the queries of overriddenLocally.
	localTimeout = 3 * time.Second
)

// overriddenLocally warns about the changed variables that the affected robots set themselves. Only they know
// that, so it queries the first few of them.
func (s *Source) overriddenLocally(ctx context.Context, p *proposal) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	robots := p.Restarts[:min(len(p.Restarts), MaxNames)]
	responses := make([]*node.Variables, len(robots))
	var queries sync.WaitGroup
	for i, name := range robots {
		queries.Go(func() { responses[i], _ = s.v.Client.Variables(ctx, member.ID(name)) }) // the plan names offline robots
	}
	queries.Wait()
	for _, d := range p.differences {
		var overriding []string
		e := cmp.Or(d.New, d.Old)
		setsIt := func(v fleetconfig.Variable) bool {
			return v.Name == e.Name && len(v.Origins) > 0 && v.Origins[0].Source == localSource
		}
		for i, r := range responses {
			if r != nil && slices.ContainsFunc(r.Programs, func(x node.ProgramVariables) bool {
				return (e.Component == "" || e.Component == x.Component) && slices.ContainsFunc(x.Variables, setsIt)
			}) {
				overriding = append(overriding, robots[i])
			}
		}
		if len(overriding) > 0 {
			warnings = append(warnings, fmt.Sprintf("the change of %s has no effect on %s, where the robot's own configuration sets it", e.Name, strings.Join(overriding, ", ")))
		}
	}
	return warnings
}
