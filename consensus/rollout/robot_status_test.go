package rollout

import (
	"testing"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/stretchr/testify/require"
)

// TestRobotStatuses checks the status of records of different ages. The plan's install deadline is
// 7200 s and its silence deadline 1800 s.
func TestRobotStatuses(t *testing.T) {
	trial := Record{Phase: member.Trial, Running: true}
	armed := Record{Phase: member.Armed}
	good := Record{Phase: member.Committed, Running: true, Result: member.Good}
	with := func(r Record, f func(*Record)) Record { f(&r); return r }
	cases := []struct {
		name string
		rec  *Record
		late int64 // seconds since the batch opened and the record's phase began
		seen int64 // seconds since its last report
		want robotStatus
	}{
		{"nothing heard", nil, 7199, 0, waiting},
		{"nothing heard for too long", nil, 7200, 0, deferred},
		{"fetching", &Record{}, 100, 0, waiting},
		{"fetching for too long", &Record{}, 7200, 0, deferred},
		{"busy", &Record{Result: member.Deferred}, 1, 0, deferred},
		{"switched off", &Record{Leaving: true}, 1, 0, deferred},
		{"armed", &armed, 1799, 1799, inFlight},
		{"armed and silent", &armed, 1800, 1800, lost},
		{"armed, heard of, not let", &armed, 7199, 60, inFlight},
		{"armed, heard of, not let for too long", &armed, 7200, 60, deferred},
		{"armed and switched off", new(with(armed, func(r *Record) { r.Leaving = true })), 9999, 9999, deferred},
		{"trial", &trial, 1799, 1799, inFlight},
		{"trial and silent", &trial, 1800, 1800, lost},
		{"trial without end", &trial, 1800, 1, lost},
		{"trial, switched off at dusk", new(with(trial, func(r *Record) { r.Leaving = true })), 9999, 9999, deferred},
		{"going back", &Record{Phase: member.Reverting, Running: true}, 5, 5, inFlight},
		{"committed", &good, 9999, 1799, committed},
		{"committed and silent", &good, 9999, 1800, silent},
		{"committed and switched off", new(with(good, func(r *Record) { r.Leaving = true })), 9999, 9999, committed},
		{"committed, and idle again", &Record{Running: true}, 9, 9, committed},
		{"failed, whatever else", new(with(good, func(r *Record) { r.Result = member.Failed })), 9, 9, failed},
	}
	base := started(t)
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			s := base.fork(t).state
			i := members(s.Rollout.Open)[0]
			s.Clock = s.Rollout.BatchAt + c.late
			if c.rec != nil {
				rec := *c.rec
				rec.Robot, rec.ArmedAt, rec.SeenAt = i, s.Clock-c.late, s.Clock-c.seen
				s.Rollout.Records = []Record{rec}
			}
			require.Equal(t, c.want, s.statusOf(i))
		})
	}
}

// An interrupted update blocks its stage. A robot that has announced its shutdown is only deferred.
func TestWhichUpdatesAreInterrupted(t *testing.T) {
	s := started(t).state
	s.Rollout.Plan.HoldOnSilence()
	i := members(s.Rollout.Open)[0]
	for _, phase := range []member.Phase{member.Armed, member.Trial, member.Reverting} {
		for name, c := range map[string]struct {
			offline member.Set
			age     int64 // seconds since the phase began and the robot last reported
			leaving bool
			want    robotStatus
		}{
			"online":    {want: inFlight},
			"offline":   {offline: setOf(i), want: interrupted},
			"silent":    {age: 1800, want: interrupted},
			"shut down": {offline: setOf(i), age: 1800, leaving: true, want: deferred},
		} {
			s.Offline = c.offline
			s.Rollout.Records = []Record{{Robot: i, Phase: phase, Leaving: c.leaving, ArmedAt: s.Clock - c.age, SeenAt: s.Clock - c.age}}
			require.Equal(t, c.want, s.statusOf(i), "%s, %s", phase, name)
		}
	}
}

// TestSilentCanary checks that a canary that falls silent after its commit does not fail the gate.
// The stage waits for its report or for the operator.
func TestSilentCanary(t *testing.T) {
	g := started(t)
	open := members(g.state.Rollout.Open)
	require.NoError(t, g.observe(g.commits(50, open...)...))
	require.NoError(t, g.advance())
	g.pass(1700)
	require.NoError(t, g.observe(g.commits(1700, open[0])...))
	g.pass(200)
	err := g.advance()
	require.ErrorIs(t, err, ErrNotYet)
	require.ErrorContains(t, err, "waiting for a report from "+robots(setOf(open[1])))
	require.Equal(t, order.Running, g.state.Rollout.Status)

	require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbResume, Rollout: 2})}))
	require.Equal(t, setOf(open[1]), g.state.Rollout.Excused)
	require.NoError(t, g.advance())
	require.Equal(t, order.Wave, g.state.Rollout.Stage)
}

// TestStageWaitsIfAllItsRobotsShutDown checks that a stage waits if all its robots shut down after
// their commit, and that one remaining robot is enough.
func TestStageWaitsIfAllItsRobotsShutDown(t *testing.T) {
	g := started(t)
	open := members(g.state.Rollout.Open)
	leave := func(i member.Index) []byte {
		return g.health(i, func(h *member.Health) {
			h.Phase, h.Running, h.Healthy, h.Leaving = member.Committed, h.Release, 500, true
		})
	}
	require.NoError(t, g.observe(leave(open[0]), leave(open[1])))
	require.NoError(t, g.advance()) // closes the batch
	g.pass(5000)
	require.ErrorIs(t, g.advance(), ErrNotYet)
	require.NoError(t, g.observe(g.commits(700, open[0])...))
	require.NoError(t, g.advance())
	require.Equal(t, order.Wave, g.state.Rollout.Stage)
}

// TestRefusedDecisionChangesNoRecord checks that a decision that fails halfway changes no record.
func TestRefusedDecisionChangesNoRecord(t *testing.T) {
	g := started(t)
	i := members(g.state.Rollout.Open)[0]
	require.NoError(t, g.observe(g.health(i, func(h *member.Health) { h.Phase = member.Armed })))
	forged, err := envelope.Decode(g.commits(9, i)[0], envelope.Health)
	require.NoError(t, err)
	forged.Signatures = nil
	require.ErrorIs(t, g.observe(g.commits(9, i)[0], forged.Encode()), envelope.ErrUnsigned) // the rig compares states
	require.Equal(t, member.Armed, g.state.Rollout.Records[0].Phase)
}

// TestClone checks that applying decisions to a clone does not affect the original.
func TestClone(t *testing.T) {
	g := started(t)
	require.NoError(t, g.observe(g.commits(9, members(g.state.Rollout.Open)...)...))
	at := g.state.Digest()
	c := g.state.Clone()
	require.Equal(t, at, c.Digest())
	for n := range 50 {
		_ = c.Apply(c.Index+1, &Decision{Format: 1, Kind: KindObserve, Time: g.now, Observe: g.commits(uint32(n*100), members(c.Rollout.Opened)...)})
		_ = c.Apply(c.Index+1, &Decision{Format: 1, Kind: KindAdvance, Time: g.now})
	}
	require.NotEqual(t, at, c.Digest())
	require.Equal(t, at, g.state.Digest())
}
