package rollout

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// A publication that lowers any one version could bring back a revoked key or member.
func TestNoVersionMayDecrease(t *testing.T) {
	for name, version := range map[string]func(*Publish) *uint64{
		"root":        func(p *Publish) *uint64 { return &p.Trust.Root },
		"timestamp":   func(p *Publish) *uint64 { return &p.Trust.Timestamp },
		"snapshot":    func(p *Publish) *uint64 { return &p.Trust.Snapshot },
		"targets":     func(p *Publish) *uint64 { return &p.Trust.Targets },
		"member list": func(p *Publish) *uint64 { return &p.Roster.Epoch },
	} {
		t.Run(name, func(t *testing.T) {
			g := newRig(t, 5, 1, 1)
			publish := func(to uint64, change func(*Publish)) error {
				s, digest := g.state, manifest.Sum(fmt.Append(nil, to))
				p := Publish{
					Format: PublishFormat, Swarm: swarmID, ExpectTrust: s.Trust.Digest, ExpectRoster: s.Roster.Digest, Roles: s.Roles,
					Trust:  order.TrustRef{Root: to, Timestamp: to, Snapshot: to, Targets: to, Digest: digest},
					Roster: order.RosterRef{Epoch: to, Digest: digest},
				}
				change(&p)
				return g.apply(&Decision{Kind: KindPublish, Publish: p.Seal().Sign(g.operator()).Encode()})
			}
			require.NoError(t, publish(5, func(*Publish) {}))
			require.ErrorIs(t, publish(6, func(p *Publish) { *version(p) = 4 }), ErrForbidden)
			require.ErrorIs(t, publish(6, func(p *Publish) { p.ExpectRoster[0]++ }), ErrStale)
		})
	}
}

// newRigWithUpdate returns a swarm that runs 1.0.0, and can start 1.1.0.
func newRigWithUpdate(t *testing.T) *rig {
	g := newRig(t, 5, 1, 1)
	g.installed("app", "1.0.0", 1)
	g.release("1.1.0", 2)
	return g
}

func TestOnlyAStartCommandStartsARollout(t *testing.T) {
	g := newRigWithUpdate(t)
	d := g.startOf("1.1.0")
	plan, err := envelope.Decode(d.Start.Plan, envelope.Plan)
	require.NoError(t, err)
	d.Start.Intent = g.intent(Intent{Verb: VerbRollback, Plan: plan.Digest(), Extract: d.Start.Extract.Digest()})
	require.ErrorIs(t, g.apply(d), ErrDecision)
}

func TestATestStageWaitsForItsSignedResult(t *testing.T) {
	for _, stage := range []order.Stage{order.Sim, order.HIL} {
		g := newRigWithUpdate(t)
		require.NoError(t, g.apply(g.startOf("1.1.0")))
		g.state.Rollout.Stage = stage
		require.Contains(t, g.state.passStage(), "waiting for a signed result")
	}
}

func TestAnExpiredPlanOpensNoBatch(t *testing.T) {
	g := newRigWithUpdate(t)
	require.NoError(t, g.apply(g.startOf("1.1.0")))
	s := g.state
	s.enterStage(order.Canary, 0)
	batch, _, _ := s.nextBatch()
	require.NotEmpty(t, batch)
	s.Time = s.Rollout.Plan.Expires + 1
	batch, _, _ = s.nextBatch()
	require.Empty(t, batch)
}

// One key with two seats would count twice towards a quorum.
func TestAKeyGetsOneSeat(t *testing.T) {
	g := newRig(t, 6, 4, 1)
	voters := g.state.Electorate.Voters
	seat := order.Voter{Member: 99, Key: envelope.KeyOf(testKey("new")), Server: "new"}
	require.NoError(t, g.state.mayVote(&seat, voters, voters))
	twice, reused := seat, seat
	twice.Key, reused.Server = voters[0].Key, voters[0].Server
	require.ErrorIs(t, g.state.mayVote(&twice, voters, voters), ErrElectorate)
	require.ErrorIs(t, g.state.mayVote(&reused, voters, voters[1:]), ErrElectorate)
}

func TestARollbackWithoutAQuorumLeavesOnlyItsRelease(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Withdrawal, *order.Order)
		active string
	}{
		"valid":             {func(*Withdrawal, *order.Order) {}, "1.0.0"},
		"blocked target":    {func(w *Withdrawal, o *order.Order) { o.Quarantine = append(o.Quarantine, w.To.Digest) }, "1.1.0"},
		"another's release": {func(w *Withdrawal, _ *order.Order) { w.Releases[0].Digest[0]++ }, "1.1.0"},
	} {
		t.Run(name, func(t *testing.T) {
			g := newIntermittentRig(t)
			previous := g.installed("app", "1.0.0", 1)
			w := g.withdrawal(g.installed("app", "1.1.0", 2), previous)
			o := g.state.Order()
			c.change(w, o)
			require.Equal(t, c.active, w.Amend(o, nil).Component("app").Active.Version)
		})
	}
}

func TestTheCancellationOfARollbackRollsNothingBack(t *testing.T) {
	g := newIntermittentRig(t)
	previous := g.installed("app", "1.0.0", 1)
	w := g.withdrawal(g.installed("app", "1.1.0", 2), previous)
	w.Reinstate = true
	require.ErrorIs(t, g.record(w, nil), ErrDecision)
}

func TestMalformedCommandsAreRefused(t *testing.T) {
	base := started(t)
	for name, c := range map[string]struct {
		format uint // of the envelope
		change func(*Intent)
		want   error
	}{
		"valid":               {IntentFormat, func(*Intent) {}, nil},
		"two formats":         {SkipIntentFormat, func(*Intent) {}, ErrDecision},
		"format of a skip":    {SkipIntentFormat, func(in *Intent) { in.Format = SkipIntentFormat }, ErrImpossible},
		"other swarm":         {IntentFormat, func(in *Intent) { in.Swarm = "south" }, ErrDecision},
		"long reason":         {IntentFormat, func(in *Intent) { in.Reason = strings.Repeat("x", MaxIntentReason+1) }, ErrDecision},
		"no counter":          {IntentFormat, func(in *Intent) { in.Counter = 0 }, ErrDecision},
		"unsupported command": {IntentFormat, func(in *Intent) { in.Verb = VerbStart }, ErrDecision},
	} {
		t.Run(name, func(t *testing.T) {
			g := base.fork(t)
			in := &Intent{Format: IntentFormat, Swarm: swarmID, Counter: g.counter + 1, Verb: VerbPause, Rollout: g.state.Rollout.ID}
			c.change(in)
			e := envelope.New(envelope.Intent, c.format, envelope.SwarmScope(swarmID), in).Sign(g.operator())
			require.ErrorIs(t, g.apply(&Decision{Kind: KindIntent, Intent: e.Encode()}), c.want)
		})
	}
}

func TestOnlyARolloutInProgressAcceptsCommands(t *testing.T) {
	for name, end := range map[string]func(*rig){"completed": (*rig).finish, "rolling back": func(g *rig) { g.command(VerbRollback) }} {
		t.Run(name, func(t *testing.T) {
			g := startedPair(t)
			end(g)
			for _, in := range []Intent{{Verb: VerbPause}, {Verb: VerbResume}, {Verb: VerbRenew}, {Verb: VerbSkip, Robots: new(setOf(0))}} {
				in.Rollout = g.state.Rollout.ID
				require.ErrorIs(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(in)}), ErrNoRollout, in.Verb)
			}
		})
	}
}

// A concurrent rollout is dropped when it ends. A late command for it must not affect the remaining one.
func TestACommandForADroppedRolloutIsRefused(t *testing.T) {
	g := newIntermittentRig(t)
	g.release("n1", 1, func(r *manifest.Release) { r.Component = "nav" })
	g.release("1.0", 1)
	require.NoError(t, g.apply(g.startOf("n1")))
	require.NoError(t, g.apply(g.startOf("1.0")))
	g.command(VerbRollback)
	for range 3 {
		g.pass(60)
		_ = g.advance()
	}
	require.Equal(t, "nav", g.state.Rollout.Plan.Component)
	for _, verb := range []Verb{VerbPause, VerbRollback} {
		require.ErrorIs(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: verb, Rollout: 2})}), ErrNoRollout, verb)
	}
}
