package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// maxFactWarnings is the maximum number of separate warnings about robots that differ from the
// canaries. Further robots are summarized in one warning.
const maxFactWarnings = 3

// queryRobots queries disk space and system facts, and checks that robots can download from this node.
// It does so concurrently, so that unreachable robots cause only one timeout.
func (p *Draft) queryRobots(ctx context.Context, v *Operator) error {
	var g errgroup.Group
	g.Go(func() error { return p.queryDiskSpace(ctx, v) })
	if p.facts == nil {
		g.Go(func() (err error) {
			p.Undeliverable, err = v.DeliveryWarning(ctx)
			return err
		})
		g.Go(func() (err error) {
			p.facts, err = v.Client.Facts(ctx)
			return err
		})
	}
	return g.Wait()
}

// factWarnings warns about robots in the waves that differ from every canary in their system facts.
func (p *Draft) factWarnings(v *Operator) []string {
	var later []string
	for _, s := range p.Preview.Stages {
		if s.Stage == order.Wave {
			later = append(later, v.Roster.Names(s.Robots)...)
		}
	}
	if p.facts == nil {
		return nil
	}
	return factMismatchWarnings(p.facts, v.Roster.Names(p.Preview.Canaries), later)
}

// factMismatchWarnings compares each of the other robots with its most similar canary, and returns
// one warning per distinct set of differences. Robots that have not reported their facts are
// ignored.
func factMismatchWarnings(facts *node.Facts, canaries, others []string) (out []string) {
	of := func(name string) map[string]string { return facts.Robots[member.ID(name)] }
	silent := slices.DeleteFunc(slices.Clone(canaries), func(name string) bool { return of(name) != nil })
	canaries = slices.DeleteFunc(slices.Sorted(slices.Values(canaries)), func(name string) bool { return of(name) == nil })
	var ways []string
	robots := map[string][]string{} // keyed by the description of the differences
	for _, name := range slices.Sorted(slices.Values(others)) {
		var least []string
		for i, canary := range canaries {
			if d := factDifferences(of(name), of(canary), canary); i == 0 || len(d) < len(least) {
				least = d
			}
		}
		if way := strings.Join(least, "; "); way != "" {
			if robots[way] = append(robots[way], name); len(robots[way]) == 1 {
				ways = append(ways, way)
			}
		}
	}
	heard := ""
	if len(silent) > 0 {
		heard = fmt.Sprintf(" that responded (%s did not)", human.JoinFirst(silent, 4, " "))
	}
	var rest []string
	for i, way := range ways {
		verb, which := "differ", "one of these robots"
		if len(robots[way]) == 1 {
			verb, which = "differs", "this robot"
		}
		if i < maxFactWarnings {
			out = append(out, fmt.Sprintf("%s %s from every canary%s: %s; consider adding %s to --canary", human.JoinFirst(robots[way], 8, " "), verb, heard, way, which))
		} else {
			rest = append(rest, robots[way]...)
		}
	}
	if len(rest) > 0 {
		out = append(out, fmt.Sprintf("more robots differ from every canary: %s; to see the system facts, run: starling metrics %s", human.JoinFirst(rest, 8, " "), rest[0]))
	}
	return out
}

// factDifferences describes the facts for which a robot and a canary report different values. It
// ignores facts that only one of them reports. The last argument is the canary's name.
func factDifferences(robot, canary map[string]string, name string) (out []string) {
	for _, fact := range slices.Sorted(maps.Keys(robot)) {
		if theirs, known := canary[fact]; known && theirs != robot[fact] {
			out = append(out, fmt.Sprintf("%s is %q, but %q on %s", fact, robot[fact], theirs, name))
		}
	}
	return out
}
