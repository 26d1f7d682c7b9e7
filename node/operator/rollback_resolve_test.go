package operator

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
)

func TestResolveRollback(t *testing.T) {
	v0, v1, v2, v3, v4 := appName("1.0", 1), appName("1.1", 2), appName("1.2", 3), appName("1.3", 4), appName("1.4", 5)
	rolloutOf := func(release, from *node.ReleaseName, s order.Status, opened ...string) *node.RolloutView {
		return &node.RolloutView{ID: 7, Component: "app", Release: *release, From: from, Status: s.String(), Final: s.Final(), Opened: opened}
	}
	selected := func(r *node.ReleaseName, robots ...string) node.SelectionView {
		return node.SelectionView{Release: *r, Robots: robots}
	}
	maps := &node.RolloutView{ID: 7, Component: "maps", Status: order.Finished.String(), Final: true}
	twice := []node.SelectionView{selected(v2, "r1", "r2"), selected(v3, "r2")}
	for name, tt := range map[string]struct {
		rollout            *node.RolloutView
		previous, to, runs *node.ReleaseName // the active release is 1.1
		selections         []node.SelectionView
		level              uint // 0 is the highest

		refusal, question  string
		standalone, byName bool
	}{
		"an open rollout": {
			rollout: rolloutOf(v2, v1, order.Running), question: "from 1.2 to 1.1 on all robots, and block 1.2?"},
		"a completed rollout": {
			rollout: rolloutOf(v1, v0, order.Finished), previous: v0, question: "from 1.1 to 1.0 on all robots, and block 1.1?"},
		"the first release": {
			rollout: rolloutOf(v1, nil, order.Finished), refusal: "1.1 is the first release of app"},
		"a second rollback": {
			rollout: rolloutOf(v2, v1, order.Reverted), previous: v0, refusal: "nothing to roll back"},
		"a second rollback with a target": {
			rollout: rolloutOf(v2, v1, order.Reverted), previous: v0, to: v0, question: "from 1.1 to 1.0 on all robots, and block 1.1?", standalone: true},
		"another component": {
			rollout: maps, previous: v0, to: v0, question: "from 1.1 to 1.0 on all robots, and block 1.1?", standalone: true},
		"to the active release": {
			rollout: maps, to: v1, runs: v1, refusal: "app 1.1 is already the active release"},
		"to the active release from a newer one": {
			rollout: maps, to: v1, runs: v2, question: "from 1.2 to 1.1 on all robots, and block 1.2?", standalone: true},
		"from a release of a discarded history": {
			rollout: rolloutOf(v1, v0, order.Finished), to: v1, runs: v2, question: "from 1.2 to 1.1 on all robots, and block 1.2?", standalone: true, byName: true},
		"from a release of a discarded history at level 6": {
			rollout: rolloutOf(v1, v0, order.Finished), to: v1, runs: v2, level: 6, refusal: "before the swarm was re-bootstrapped"},
		"a second partial rollout": {
			rollout: rolloutOf(v3, v1, order.Finished, "r2"), selections: twice, question: "from 1.3 to 1.2 on r2, and block 1.3?"},
		"a partial rollout that the node's selections lack": {
			rollout: rolloutOf(v3, v1, order.Finished, "r2", "r3"), selections: twice[:1], question: "from 1.3 to 1.2 on r2 and to 1.1 on its other robots, and block 1.3?"},
		"to the previous selection": {
			rollout: rolloutOf(v3, v1, order.Finished, "r2"), selections: twice, to: v2, question: "from 1.3 to 1.2 on r2, and block 1.3?", standalone: true, byName: true},
		"to the previous selection, which spares another site": {
			rollout: rolloutOf(v4, v1, order.Finished, "r9"), selections: twice, to: v2, question: "from 1.3 to 1.2 on r2, and block 1.3?", standalone: true, byName: true},
		"to the previous selection from two releases": {
			rollout: rolloutOf(v4, v1, order.Finished, "r1"), selections: twice, to: v2, question: "from 1.4 to 1.2 on r1, and block 1.4, 1.3?", standalone: true, byName: true},
		"to the newest selection": {
			rollout: maps, selections: twice, to: v3, refusal: "no robot that is selected for app 1.3 has a newer release"},
		"past the previous selection": {
			rollout: rolloutOf(v3, v1, order.Finished, "r2"), selections: twice, to: v1, runs: v3, question: "from 1.3 to 1.1 on all robots, and block 1.3, 1.2?"},
	} {
		t.Run(name, func(t *testing.T) {
			level := cmp.Or(tt.level, order.Level)
			f := &rollbackFacts{
				Swarm: Swarm{Status: &node.Status{
					Order: &node.OrderView{Level: level, BuildLevel: order.Level}, Rollout: tt.rollout,
					Components: []node.SwarmComponent{{Name: "app", Active: v1, Previous: tt.previous}},
				}},
				rollout: tt.rollout, component: "app", to: tt.to.Ref(), selections: selectionsOf("app", tt.selections),
				nodes: &node.Nodes{Nodes: []node.NodeView{{ID: "r2", Reports: []node.ReportView{{Component: "app", Running: tt.runs}}}}},
			}
			b, err := f.resolve()
			if tt.refusal != "" {
				require.ErrorContains(t, err, tt.refusal)
				return
			}
			require.NoError(t, err)
			require.Equal(t, "Roll back app "+tt.question, b.question)
			require.Equal(t, []bool{tt.standalone, tt.byName}, []bool{b.standalone, b.byName})
			require.Equal(t, tt.to.Ref(), b.intent.To)
			require.LessOrEqual(t, b.to.Counter, v1.Counter, "a rollback never activates a selected release")
			require.Subset(t, append([]manifest.Ref{}, b.newer...), b.others, "a rollback without a quorum lists them")
		})
	}
}
