package history_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

func TestViewChangesBecomeEvents(t *testing.T) {
	none := &verified.View{Swarm: "orchard-3", ID: "op", Roster: clustertest.Roster()}
	quiet := clustertest.View(1, nil)
	running := clustertest.View(2, clustertest.InStage(order.Running, order.Canary, "", 1))
	for _, tt := range []struct {
		name     string
		was, now *verified.View
		want     []string
	}{
		{"the first generation", none, quiet, []string{
			"order: the swarm was bootstrapped: enough robots have joined", "order: app 1.0.0 is active", "order: the voters are now r01, r02",
		}},
		{"nothing that people see", quiet, clustertest.View(5, nil), nil},
		{"a rollout starts", quiet, running, []string{"order: Rollout 4 (app 1.1.0): canary, updating r01"}},
		{"it is held, and robots have names", running, clustertest.View(3, clustertest.InStage(order.Held, order.Canary, "canary failed: robot 2: navigation lost", 1)), []string{
			"order: Rollout 4 (app 1.1.0): held in canary: canary failed: r02: navigation lost",
		}},
		{"it is taken back", running, clustertest.View(4, func(o *order.Order) {
			clustertest.InStage(order.Reverted, order.Canary, "")(o)
			o.Quarantine = []manifest.Digest{clustertest.Ref("1.1.0", 2).Digest}
		}), []string{
			"order: release " + clustertest.Ref("1.1.0", 2).Digest.Short() + " is blocked",
			"order: Rollout 4 (app 1.1.0): rolled back; the active release is 1.0.0",
		}},
		{"it is done", running, clustertest.View(6, func(o *order.Order) {
			clustertest.InStage(order.Finished, order.Done, "")(o)
			o.Components[0] = order.Component{Name: "app", Active: clustertest.Ref("1.1.0", 2), Previous: clustertest.Ref("1.0.0", 1)}
		}), []string{"order: app 1.1.0 is active (previous: 1.0.0)", "order: Rollout 4 (app 1.1.0): all stages completed"}},
		{"voters change", quiet, clustertest.View(7, func(o *order.Order) {
			o.Electorate = order.Electorate{Version: 2, Voters: []order.Voter{{Member: 2}}}
		}), []string{"order: the voters are now r02"}},
		{"the level rises", quiet, clustertest.View(8, func(o *order.Order) { o.Level = 2 }), []string{"order: the swarm is at feature level 2"}},
		{"a halt, and its end", &verified.View{}, &verified.View{Halted: true, HaltReason: "fire"}, []string{"halt: updates are frozen: fire"}},
		{"its end", &verified.View{Halted: true}, &verified.View{}, []string{"halt: the freeze was cleared and updates resume"}},
		{"an alarm", &verified.View{}, &verified.View{Alarm: "two orders"}, []string{"alarm: updates are suspended because the voters signed conflicting swarm states: two orders"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got []string
			for _, e := range history.Changes(tt.was, tt.now) {
				got = append(got, e.Kind+": "+e.Text)
			}
			require.Equal(t, tt.want, got)
		})
	}
}
