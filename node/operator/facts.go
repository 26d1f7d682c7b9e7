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

// maxUnlike bounds the kinds of robots of which a plan warns one by one.
const maxUnlike = 3

// askRobots asks for room and for facts at once, so that a person waits once for who is silent.
func (p *Draft) askRobots(ctx context.Context, v *Operator) error {
	var g errgroup.Group
	g.Go(func() error { return p.askRoom(ctx, v) })
	if p.facts == nil {
		g.Go(func() (err error) {
			p.facts, err = v.Client.Facts(ctx)
			return err
		})
	}
	return g.Wait()
}

// factWarnings name the robots of the waves whose systems are like that of no canary.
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
	return unlikeByFacts(p.facts, v.Roster.Names(p.Preview.Canaries), later)
}

// unlikeByFacts has a warning for each way in which robots differ from the canary that is most like them.
// Who has not said its facts is passed by.
func unlikeByFacts(facts *node.Facts, canaries, others []string) (out []string) {
	of := func(name string) map[string]string { return facts.Robots[member.ID(name)] }
	silent := slices.DeleteFunc(slices.Clone(canaries), func(name string) bool { return of(name) != nil })
	canaries = slices.DeleteFunc(slices.Sorted(slices.Values(canaries)), func(name string) bool { return of(name) == nil })
	var ways []string
	robots := map[string][]string{} // by way
	for _, name := range slices.Sorted(slices.Values(others)) {
		var least []string
		for i, canary := range canaries {
			if d := differences(of(name), of(canary), canary); i == 0 || len(d) < len(least) {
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
		heard = fmt.Sprintf(" that has answered (%s did not)", strings.Join(human.Shorten(silent, 4), " "))
	}
	var rest []string
	for i, way := range ways {
		verb, which := "resemble", "one of them"
		if len(robots[way]) == 1 {
			verb, which = "resembles", "it"
		}
		if i < maxUnlike {
			out = append(out, fmt.Sprintf("%s %s no canary%s: %s; name %s as a canary (--canary)", strings.Join(human.Shorten(robots[way], 8), " "), verb, heard, way, which))
		} else {
			rest = append(rest, robots[way]...)
		}
	}
	if len(rest) > 0 {
		out = append(out, fmt.Sprintf("no canary resembles %s either, in other ways: starling metrics %s shows its facts", strings.Join(human.Shorten(rest, 8), " "), rest[0]))
	}
	return out
}

// differences are between the facts that both a robot and a canary know.
func differences(robot, canary map[string]string, name string) (out []string) {
	for _, fact := range slices.Sorted(maps.Keys(robot)) {
		if theirs, known := canary[fact]; known && theirs != robot[fact] {
			out = append(out, fmt.Sprintf("%s %q, and on %s %q", fact, robot[fact], name, theirs))
		}
	}
	return out
}
