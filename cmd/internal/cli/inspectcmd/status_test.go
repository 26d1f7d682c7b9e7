package inspectcmd

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node"
)

// A pending feature level is a warning if it needs the operator, and a plain row if it rises
// automatically. The newest level is not shown.
func TestWhatStatusSaysOfTheLevel(t *testing.T) {
	const line = "level    level 2 comes when rollout 3 has ended\n"
	for _, tt := range []struct {
		name  string
		level *node.LevelView
		line  bool
	}{
		{"newest", nil, false},
		{"it comes by itself", &node.LevelView{Next: 2, Text: "level 2 comes when rollout 3 has ended"}, true},
		{"it waits for somebody", &node.LevelView{Next: 2, WaitsFor: []node.LevelWait{{ID: "r03", Reads: 1}}, Text: "level 2 comes when rollout 3 has ended"}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var out bytes.Buffer
			printStatus(&cli.Env{Out: &out}, &node.Status{Joined: true, Swarm: "orchard-3", FeatureLevel: tt.level})
			require.Contains(t, out.String(), "orchard-3")
			require.Equal(t, tt.line, bytes.Contains(out.Bytes(), []byte(line)), out.String())
		})
	}
}

// A robot shows the state of its own components and why one does not run, whether or not it has
// joined a swarm.
func TestWhatStatusSaysOfTheRobotItself(t *testing.T) {
	runs := &node.ReleaseName{Component: "app", Version: "1.0.0"}
	for _, joined := range []bool{true, false} {
		for want, here := range map[string]node.ComponentView{
			"app runs 1.0.0, phase committed\n":             {Name: "app", Running: runs, Phase: "committed", Reason: "was lost once"},
			"app runs 1.0.0, phase reverted: it drifts\n":   {Name: "app", Running: runs, Phase: "reverted", Reason: "it drifts"},
			"app does not run, though 1.0.0 may: by hand\n": {Name: "app", Running: runs, Phase: "committed", Reason: "by hand", Stopped: "by hand"},
		} {
			var out bytes.Buffer
			printStatus(&cli.Env{Out: &out}, &node.Status{Joined: joined, Text: "is starting", Here: []node.ComponentView{here}})
			require.Contains(t, out.String(), want)
		}
	}
}

// A node that has just started has not reached the voters yet, and must not raise an alarm.
func TestStatusShoutsOnlyWhenVotersAreMissing(t *testing.T) {
	few := node.Quorum{Need: 3, Text: "0 of 4 deciding robots", Voters: make([]node.Voter, 4)}
	for word, w := range map[string][]node.Warning{"not enough yet": nil, "TOO FEW ARE ON": {{Code: "no_quorum"}}} {
		var out bytes.Buffer
		printStatus(&cli.Env{Out: &out}, &node.Status{Joined: true, Quorum: few, Warnings: w})
		require.Contains(t, out.String(), word+": 0 of 4 deciding robots")
	}
}

// Unused images are counted even if no other image is served.
func TestWhatStatusSaysOfOldImages(t *testing.T) {
	old, active := node.Seed{Release: node.ReleaseName{Digest: manifest.Sum([]byte("1.0"))}}, node.Seed{Takers: 1}
	s := &node.Status{Order: &node.OrderView{}, Seeds: []node.Seed{old}}
	require.Equal(t, [][]string{{"seed", "1 images that nobody takes now: starling status --json"}}, seedRows(s))
	s.Seeds = []node.Seed{active, old}
	require.Equal(t, []string{"", "1 more that nobody takes now: starling status --json"}, seedRows(s)[1])
}

func TestOnlyWhoKnowsSaysThatOthersLackAnImage(t *testing.T) {
	const lack = "the others do not have all of it yet"
	s := &node.Status{Seeds: []node.Seed{{}}}
	require.NotContains(t, seedRows(s)[0][1], lack, "a robot that nobody asks")
	s.Seeds[0].Takers = 1
	require.Contains(t, seedRows(s)[0][1], lack)
	s.Seeds[0].Takers, s.Self.Operator = 0, true
	require.Contains(t, seedRows(s)[0][1], lack)
}

func TestWhatStatusSaysOfTransfers(t *testing.T) {
	require.Empty(t, transferRows(&node.Transfer{Now: 1 << 20, MaxUp: 1 << 20}), "nothing out of the ordinary")
	require.Equal(t, [][]string{
		{"transfer", "fetches nothing now: not still"},
		{"transfer", "sends images at 20.0 KiB/s at most: this robot's conditions do not hold (starling condition show)"},
		{"fault", "r07: protocol, 3 times since this node was started; at last: talks without end"},
	}, transferRows(&node.Transfer{
		Waits: "not still", Floored: true, Now: 20 << 10,
		Faults: []node.PeerFaults{{Member: "r07", Kind: "protocol", Count: 3, Text: "talks without end"}, {Member: "r08", Kind: "stalled", Count: 9}, {Member: "10.0.0.9", Kind: "flood", Count: 99}},
	}))
	require.Equal(t, [][]string{{"transfer", "the plan of rollout 3 narrows"}}, transferRows(&node.Transfer{MaxUp: 1 << 20, Plan: &node.PlanTransfer{MaxUp: 1 << 20, Text: "the plan of rollout 3 narrows"}}))
	require.Equal(t, [][]string{{"transfer", "sends images at 512.0 KiB/s at most: the link is congested"}}, transferRows(&node.Transfer{Slowed: true, Now: 512 << 10}))
}
