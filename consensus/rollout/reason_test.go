package rollout

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestNamedRewordsFrozenTexts(t *testing.T) {
	roster := &member.Roster{Members: []member.Member{{ID: "anna"}, {ID: "bert"}}}
	const gate = "canary failed: 1 of 2 robots failed (limit 0): "
	for _, c := range [][2]string{
		{"robot 0, robot 1 and robot 7: robots", "anna, bert and robot 7: robots"},
		{"hil report by rig: failed", "bench result by rig: failed"},
		{gate + "robot 1: went back; not heard of: robot 0", gate + "bert: rolled back; rollback not confirmed by anna"},
		{gate + "robot 1: does not run the release any more", gate + "bert: no longer runs the release"},
		{gate + "robot 1: its program keeps ending: exit 1", gate + "bert: the program keeps exiting: exit 1"},
		{"program ended: exit status 3", "program exited: exit status 3"},
	} {
		require.Equal(t, c[1], Named(c[0], roster))
		require.Equal(t, c[1], Named(c[1], roster), "a second pass changes nothing")
	}
}

func TestFreeTextIsShownUnchanged(t *testing.T) {
	g := started(t)
	const text = "robot 0 went back; hil report by robot 1: failed"
	require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbPause, Rollout: 2, Reason: text})}))
	o := g.state.Order()
	roster := &member.Roster{Members: []member.Member{{ID: "anna"}, {ID: "bert"}}}
	require.Equal(t, &cause.Cause{Code: cause.RolloutPaused, Detail: text}, o.Rollout.Why(roster).Cause())
	require.Equal(t, "Rollout 2 (app 1.1.0): paused in canary by the operator: "+text, ExplainNamed(o, roster))
}

// A robot whose build is too old for the swarm's level must still read orders, to update its agent.
func TestOnlyTheStateGainsTheCode(t *testing.T) {
	for level, want := range map[uint]cause.Code{WindowLevel: "", IntermittentLevel: cause.RolloutPaused} {
		g := started(t)
		g.at(level)
		command := func(verb Verb) {
			require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: verb, Rollout: 2})}))
		}
		command(VerbPause)
		s, err := DecodeState(g.state.Encode())
		require.NoError(t, err)
		require.Equal(t, want, s.Rollout.Code)
		require.EqualValues(t, 1, s.Order().Format)
		require.Equal(t, "paused by the operator", s.Order().Rollout.Reason)
		command(VerbResume)
		require.Empty(t, g.state.Rollout.Code)
	}
}

func TestStoredTextIsOneShortLine(t *testing.T) {
	stored := func(text string) string { return storedText(withDetail(because(cause.Other, nil), text)) }
	require.Equal(t, "a b  c", stored("a\nb\x1b\xffc"))
	require.Equal(t, strings.Repeat("ä", 118)+"…", stored(strings.Repeat("ä", 300)))
	require.Equal(t, "robot 1, robot 2 and 3 more", robots(setOf(1, 2, 3, 4, 5)))
}

func TestExplainNamesTheOperatorOnce(t *testing.T) {
	for _, c := range []struct {
		status       order.Status
		reason, want string
	}{
		{order.Held, "paused by the operator", "paused in wave 1 by the operator"},
		{order.Held, "paused by the operator: the bench run is over; resume to go on", "paused in wave 1 by the operator: the bench test has ended; resume to continue"},
		{order.RollingOff, "rolled back by the operator: a bench run forces the way back", "rolling back from wave 1: requested by the operator: the bench test is checking the rollback"},
		{order.Reverted, "rolled back by the operator: a bench run begins anew", "rolled back by the operator: the bench test is restarting; no release is active"},
	} {
		r := &order.Rollout{ID: 2, Component: "app", Release: manifest.Ref{Version: "1.2"}, Status: c.status, Stage: order.Wave, Wave: 1, Reason: c.reason}
		require.Equal(t, "Rollout 2 (app 1.2): "+c.want, Explain(&order.Order{Rollout: r}))
	}
}
