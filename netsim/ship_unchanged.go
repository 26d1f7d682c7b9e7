package netsim

import (
	"context"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// sameFiles joins a version and a number, to name a build that has the files of that version.
const sameFiles = "-same"

// shipUnchanged decides like "starling ship" without --version. It returns nil if there is nothing to ship,
// and otherwise the step for a new build.
func (c *command) shipUnchanged(ctx context.Context, s *scenario.Ship) (*scenario.Ship, error) {
	w := c.o.w
	component, version := s.Version.Split()
	same := func(r manifest.Ref) bool {
		original, _, _ := strings.Cut(r.Version, sameFiles)
		return original == version
	}
	all, err := c.Client.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	var robots []member.ID
	needed, pending, only := c.Swarm().OpenRollout(component) != nil, false, w.membersOf(c.Roster, s.Only)
	for _, n := range all.Nodes {
		if n.RoleValue() != member.Robot || n.Revoked || s.Only != nil && !only.Has(int(n.Index)) {
			continue
		}
		t := n.TargetOf(component)
		if t == nil || t.Tentative || !same(t.Release.Ref()) {
			needed = true
			break
		}
		robots, pending = append(robots, n.ID), pending || t.Pending
	}
	if needed || len(robots) == 0 {
		return w.rebuild(ctx, s, fmt.Sprint(sameFiles, w.rebuilds.Add(1)))
	}
	w.truth.note(c.o.name, "unchanged", "nothing to ship; robots are pending: %t", pending)
	if !pending {
		w.checks.OnNothingToShip(c.node.View(), component, robots, same)
	}
	return nil, nil
}
