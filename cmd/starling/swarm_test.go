package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cmdtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// The feature level rises when the operator requests it, all members support it and no rollout is
// in progress.
func TestUpgradeOfTheSwarm(t *testing.T) {
	at := func(level uint, l *node.LevelView) node.Status {
		s := node.Status{Joined: true, Order: &node.OrderView{Level: level, BuildLevel: order.Level}, FeatureLevel: l, Quorum: node.Quorum{OK: true}}
		s.Self.Operator = true
		return s
	}
	offer := &node.LevelView{Next: 6, Asks: true, Brings: "much", Text: "the swarm can go to feature level 6"}
	offered, newest := at(5, offer), at(6, nil)
	oldAgent := at(5, nil)
	oldAgent.Order.BuildLevel = 5
	waits := at(5, &node.LevelView{Next: 6, Asks: true, WaitsFor: []node.LevelWait{{ID: "r03", Reads: 5}}, Text: "it waits for r03 (reads 5)"})
	waits.Warnings = []node.Warning{{Code: "level_waits", Next: "update starling there, and more"}}
	byItself := at(1, &node.LevelView{Next: 2, Text: "level 2 comes by itself"})
	leaves, robot, running, ahead := offered, offered, offered, at(order.Level+1, nil)
	leaves.FeatureLevel = &node.LevelView{Next: 6, Asks: true, Brings: "much", LeftBehind: []member.ID{"r04", "r05"}}
	robot.Self.Operator = false
	running.Rollout = &node.RolloutView{ID: 7, Status: "running"}
	for _, tt := range []struct {
		name   string
		args   string
		status node.Status   // the initial status
		then   []node.Status // sent in order while the command waits
		code   int
		asked  uint32
		out    string
		errOut string
	}{
		{"newest already", "", newest, nil, 0, 0, "the swarm is at feature level 6, the highest that this Starling version supports\n", ""},
		{"all read it", "--yes", offered, []node.Status{offered}, 0, 6, "the swarm is at feature level 6, the highest", ""},
		{"as JSON", "--yes --json", offered, []node.Status{offered}, 0, 6, `"schema": "starling.done/v1"`, ""},
		{"one is left behind", "--yes", leaves, []node.Status{leaves}, 0, 6, "at feature level 6", "warning: these members have been offline for a month, and will install only Starling updates if their version is too old: r04 r05\n"},
		{"nobody is there to ask", "", leaves, nil, 2, 0, "Feature level 6 enables much.\n", "hint: to confirm, add --yes"},
		{"one does not read it", "--yes", waits, nil, 9, 0, "", "error: cannot upgrade the swarm: it waits for r03 (reads 5)\nhint: update starling there, and more\n"},
		{"one went back meanwhile", "--yes", running, []node.Status{running, waits}, 9, 0, "", "error: cannot upgrade the swarm: it waits for r03 (reads 5)\nhint: update starling there, and more\n"},
		{"a rollout is under way", "--yes", running, []node.Status{running, running, offered}, 0, 6, "at feature level 6", "waiting for rollout 7 to end (status: running)\n"},
		{"a rollout is under way for long", "--yes --timeout 300ms", running, []node.Status{running}, 5, 0, "", "error: stopped waiting before feature level 6 was requested"},
		{"a level that comes by itself", "--yes", byItself, []node.Status{byItself, newest}, 0, 0, "at feature level 6", ""},
		{"only the first of two levels is supported", "--yes", byItself, []node.Status{byItself, waits}, 0, 0, "it waits for r03 (reads 5)", ""},
		{"on a robot", "--yes", robot, []node.Status{robot}, 9, 0, "", "not an operator's node"},
		{"this machine is older", "--yes", ahead, nil, 9, 0, "", "hint: update Starling on this machine"},
		{"the agent is older than the command", "--yes", oldAgent, nil, 9, 0, "", "hint: stop the agent and start it again: starling agent"},
		{"not started", "--yes", node.Status{Joined: true}, nil, 6, 0, "", "the swarm is not bootstrapped yet"},
		{"not joined", "--yes", node.Status{Text: "is starting"}, nil, 7, 0, "", "is starting"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var asked atomic.Uint32
			var waited atomic.Bool
			done := make(chan struct{})
			path := cmdtest.Agent(t, func(w http.ResponseWriter, r *http.Request) {
				var out any = tt.status
				switch {
				case r.URL.Path == "/v1/watch":
					waited.Store(true)
					say := func(s node.Status) {
						data, err := json.Marshal(s)
						require.NoError(t, err)
						fmt.Fprintf(w, "data: %s\n\n", data)
						require.NoError(t, http.NewResponseController(w).Flush())
					}
					for _, s := range tt.then {
						say(s)
					}
					select {
					case <-done:
						say(newest)
					case <-r.Context().Done():
					}
					return
				case r.URL.Path == "/v1/level":
					var q struct{ Level uint32 }
					require.NoError(t, json.NewDecoder(r.Body).Decode(&q))
					asked.Store(q.Level)
					close(done)
					out = api.Outcome{Schema: api.DoneSchema}
				case waited.Load() && tt.status.FeatureLevel.Asks:
					out = newest
				case waited.Load():
					out = tt.then[len(tt.then)-1]
				}
				require.NoError(t, json.NewEncoder(w).Encode(out))
			})
			var out, errOut bytes.Buffer
			code := run(t.Context(), append([]string{"swarm", "upgrade", "--addr", path}, strings.Fields(tt.args)...), strings.NewReader(""), &out, &errOut)
			require.Equal(t, tt.code, code, "%s%s", out.String(), errOut.String())
			require.Equal(t, tt.asked, asked.Load())
			require.Contains(t, out.String(), tt.out)
			require.Contains(t, errOut.String(), tt.errOut)
		})
	}
}
