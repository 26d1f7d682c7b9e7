package status

import (
	"crypto/ed25519"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// A signedFleet is a healthy fleet with three signed releases. Both robots run the active one.
type signedFleet struct {
	*fleet
	old, active, next manifest.Ref
}

func newSignedFleet(t *testing.T) *signedFleet {
	var all []*manifest.Release
	for i, version := range []string{"1.0", "1.1", "1.2"} {
		all = append(all, &manifest.Release{Format: 1, Component: "app", Version: version, Counter: uint64(i + 1), Variants: []manifest.Variant{{Name: "any", Driver: "exec", Manifest: manifest.Sum(nil), ManifestBytes: 1, Bytes: 1}}})
	}
	key := clustertest.Key(1)
	public, signers := []envelope.Key{envelope.KeyOf(key)}, trust.Signers{Owner: []ed25519.PrivateKey{key}, Operator: []ed25519.PrivateKey{key}}
	b, err := trust.Init(public, 1, public, signers, time.Now())
	require.NoError(t, err)
	b, err = trust.Publish(b, all, signers, time.Now())
	require.NoError(t, err)

	f := &signedFleet{newFleet(order.Running, order.Canary), all[0].Ref(), all[1].Ref(), all[2].Ref()}
	f.View.Trust, err = trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(t, err)
	o := f.View.Order
	o.Rollout, o.Level, o.Components[0].Active = nil, feature.StoredSelections, f.active
	f.View.Learnt, f.Level, f.Leader, f.LeaderKnown = f.Now, o.Level, 1, true
	f.StateCopy = &rollout.State{Generation: o.Generation, OrderIndex: o.Index}
	f.runs(1, f.active)
	f.runs(2, f.active)
	return f
}

func (f *signedFleet) runs(robot member.Index, r manifest.Ref) {
	f.report(robot, member.ProgramRunning, committedOn(r.Digest))
}

func (f *signedFleet) selects(robot int, r manifest.Ref) {
	f.Selections = rollout.Selections{{Component: "app", Release: r, Robots: member.Set(nil).With(robot)}}
}

func (f *signedFleet) announces(robot member.Index, flags uint8) {
	f.Members[robot] = gossip.Member{Index: robot, Meta: gossip.Meta{Flags: flags}}
}

// stores makes the node hold a document for the active release.
func (f *signedFleet) stores(rel manifest.Release) {
	rel.Component, rel.Version, rel.Counter = "app", f.active.Version, f.active.Counter
	f.Release = func(d manifest.Digest) *manifest.Release {
		if d == f.active.Digest {
			return &rel
		}
		return nil
	}
}

func (f *signedFleet) assess() *model.Assessment {
	return Assess(f.Status(&Machine{}), f.Nodes().Nodes)
}

func problemCodes(a *model.Assessment) []string {
	return lists.Map(a.Problems, func(p model.HealthProblem) string { return p.Code })
}

// Status and explain agree on what r01 should run, and the swarm is healthy only if it does.
func TestStatusAndExplainFollowTheTarget(t *testing.T) {
	failedWith := func(f *signedFleet, why cause.Cause) {
		h := member.Health{Release: f.active.Digest, Running: f.old.Digest, Phase: member.Reverted, Result: member.Failed}
		h.SetCause(why)
		f.report(1, member.ProgramRunning, h)
	}
	for name, tt := range map[string]struct {
		change  func(*signedFleet)
		verdict model.Verdict
		problem string
		state   string
		code    model.ExplanationCode
		rule    string
	}{
		"active release": {func(*signedFleet) {}, model.VerdictHealthy, "", "healthy", model.ExplainStays, "stays"},
		"older release":  {func(f *signedFleet) { f.runs(1, f.old) }, model.VerdictCaveat, "", "update pending", model.ExplainUpdating, "catch_up"},
		"missed selection": {func(f *signedFleet) { f.selects(1, f.next) },
			model.VerdictCaveat, "", "update pending", model.ExplainUpdating, "catch_up"},
		"selected release": {func(f *signedFleet) { f.selects(1, f.next); f.runs(1, f.next) },
			model.VerdictHealthy, "", "healthy", model.ExplainStays, "stays"},
		"pinned": {func(f *signedFleet) {
			f.runs(1, f.old)
			f.View.Roster.Members[1].Labels[member.PinLabel("app")] = "1.0"
		}, model.VerdictHealthy, "", "pinned", model.ExplainPinned, "pinned"},
		"no variant": {func(f *signedFleet) { f.runs(1, f.old); f.stores(manifest.Release{}) },
			model.VerdictHealthy, "", "healthy", model.ExplainNoVariant, "no_variant"},
		"no upgrade path": {func(f *signedFleet) {
			f.runs(1, f.old)
			f.stores(manifest.Release{From: []string{"0.9"}, Variants: []manifest.Variant{{}}})
		}, model.VerdictCaveat, "", "update pending", model.ExplainNoUpgradePath, "no_upgrade_path"},
		"missing dependency": {func(f *signedFleet) {
			h := member.Health{Release: f.active.Digest, Running: f.old.Digest, Result: member.Deferred}
			h.SetCause(cause.Cause{Code: cause.AwaitsComponent, Detail: "maps 2.0"})
			f.report(1, member.ProgramRunning, h)
		}, model.VerdictCaveat, "", "update pending", model.ExplainDeferred, "awaits_component"},
		"outdated build": {func(f *signedFleet) { f.runs(1, f.old); f.announces(1, gossip.FlagTooOld) },
			model.VerdictCaveat, "", "update pending", model.ExplainTooOld, "outdated_build"},
		"own block": {func(f *signedFleet) {
			f.runs(1, f.old)
			f.View.Split.Discarded = []verified.Discarded{{Kind: verified.RollbackDecision, Component: "app", Release: f.active, Members: []member.ID{"r01"}}}
		}, model.VerdictProblem, "decisions_discarded", "update pending", model.ExplainBlocked, "blocked"},
		"failed": {func(f *signedFleet) { failedWith(f, cause.Cause{Code: cause.CrashLoop}) },
			model.VerdictProblem, "failed_active", "update failed", model.ExplainFailed, "failed_here"},
		"manual rollback": {func(f *signedFleet) { failedWith(f, cause.Cause{Code: cause.ManualRollback}) },
			model.VerdictProblem, "failed_active", "rolled back", model.ExplainRolledBack, "failed_here"},
		"has left its selection earlier": {func(f *signedFleet) { f.selects(1, f.next); f.declines(1, f.active, f.next) },
			model.VerdictHealthy, "", "healthy", model.ExplainRolledBack, "stays"},
		"has left the active release earlier": {func(f *signedFleet) { f.declines(1, f.old, f.active) },
			model.VerdictCaveat, "", "update pending", model.ExplainRolledBack, "failed_here"},
		"trial of the active release": {func(f *signedFleet) {
			f.report(1, member.ProgramRunning, member.Health{Release: f.active.Digest, Running: f.active.Digest, Phase: member.Trial})
		}, model.VerdictCaveat, "", "updating", model.ExplainTrial, "catch_up"},
		"leaving a replaced trial": {func(f *signedFleet) {
			f.report(1, member.ProgramRunning, member.Health{Release: f.next.Digest, Running: f.next.Digest, Phase: member.Reverting})
		}, model.VerdictCaveat, "", "updating", model.ExplainRollingBack, "catch_up"},
		"waiting for its batch": {func(f *signedFleet) {
			f.View.Order.Rollout = &order.Rollout{ID: 2, Component: "app", Release: f.next, From: f.active, Status: order.Running, Fetch: member.Set(nil).With(1)}
		}, model.VerdictUpdating, "", "healthy", model.ExplainBatchNotOpen, "rollout"},
		"own freeze": {func(f *signedFleet) { f.announces(1, gossip.FlagHalted) },
			model.VerdictProblem, "robot_frozen", "warning", model.ExplainFrozen, "frozen"},
		"unknown release": {func(f *signedFleet) { f.runs(1, clustertest.Ref("6.6", 66)) },
			model.VerdictProblem, "release_unknown", "update pending", model.ExplainUnknownRelease, ""},
		"unknown release, and none is active": {func(f *signedFleet) {
			f.runs(1, clustertest.Ref("6.6", 66))
			f.View.Order.Components[0].Active = manifest.Ref{}
		}, model.VerdictProblem, "release_unknown", "warning", model.ExplainUnknownRelease, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newSignedFleet(t)
			tt.change(f)
			a, x := f.assess(), f.explain(t, "r01")
			require.Equal(t, tt.problem, lists.First(problemCodes(a), func(string) bool { return true }), a.Problems)
			require.Equal(t, tt.verdict, a.Verdict, a.Headline)
			require.Equal(t, tt.state, a.Members[1].State)
			require.Equal(t, model.HealthHealthy, a.Members[2].Health)
			require.Equal(t, tt.code, x.CodeValue(), x.Text)
			if tt.rule == "" {
				require.Nil(t, x.Target)
			} else {
				require.Equal(t, tt.rule, x.Target.Rule)
			}
		})
	}
}

func TestGossipMayAnnounceAFreezeBrieflyAfterItsEnd(t *testing.T) {
	f := newSignedFleet(t)
	f.announces(1, gossip.FlagHalted)
	f.Events = []model.Event{{Kind: "halt", Time: f.Now.Add(-time.Second)}}
	require.Empty(t, f.assess().Problems)
	f.Now = f.Now.Add(firstReportGrace)
	require.Equal(t, []string{"robot_frozen"}, problemCodes(f.assess()))
	f.View.Halted = true
	require.Equal(t, []string{"halted"}, problemCodes(f.assess()))
}

func TestTheTargetOfAnOfflineRobot(t *testing.T) {
	f := newSignedFleet(t)
	delete(f.Members, 1)
	target := func() model.Target { return *f.Nodes().Nodes[1].TargetOf("app") }
	require.Equal(t, model.Target{Component: "app", Release: model.ReleaseByRef("app", f.active), Rule: "stays"}, target())

	f.View.Order.Index++
	require.True(t, target().Tentative, "the copy of the state may lack a selection of 1.2")

	f.selects(1, f.next)
	require.Equal(t, model.Target{Component: "app", Release: model.ReleaseByRef("app", f.next), Rule: "catch_up", Pending: true}, target())
}

// The robots of a replaced rollout delay the first batch of the next one, even if that excludes them.
func TestARolloutNamesTheRobotThatIsStillInAnEarlierUpdate(t *testing.T) {
	f := newSignedFleet(t)
	r := &order.Rollout{ID: 3, Component: "app", Release: clustertest.Ref("1.3", 4), From: f.active, Status: order.Running, Stage: order.Wave}
	f.View.Order.Rollout = r
	f.Plans[r.Plan] = &rollout.Plan{SilenceDeadlineSeconds: 300, Choice: rollout.Choice{Only: member.Set(nil).With(2)}}
	require.Equal(t, "no batch has started yet", f.waits(f.View)[0].Reason)

	f.report(1, member.ProgramRunning, member.Health{Release: f.next.Digest, Running: f.next.Digest, Phase: member.Reverting, Held: true})
	const want = "an earlier update has not ended on r01 (app 1.2: its update lock is locked)"
	require.Equal(t, want, f.waits(f.View)[0].Reason)
	for _, subject := range []string{"", "r02"} {
		require.Contains(t, strings.Join(f.explain(t, subject).Details, "\n"), want)
	}

	r.Opened = member.Set(nil).With(2)
	f.runs(2, r.Release)
	require.Equal(t, want, f.waits(f.View)[0].Reason, "between two batches")

	delete(f.Members, 1)
	f.View.Electorate.Voters = f.View.Electorate.Voters[1:]
	require.Contains(t, f.waits(f.View)[0].Reason, "r01 (app 1.2: it is offline)")
	f.Now = f.Now.Add(time.Hour)
	require.Empty(t, f.waits(f.View))
}

// declines reports a robot that runs one release, and has rolled another back before its last update.
func (f *signedFleet) declines(robot member.Index, runs, left manifest.Ref) {
	h := member.Health{Release: runs.Digest, Running: runs.Digest, Phase: member.Committed, Result: member.Good}
	h.SetCause(cause.Cause{Code: cause.LeftEarlier, Detail: left.Version})
	f.report(robot, member.ProgramRunning, h)
}

func TestNothingWaitsForARobotThatDeclinesItsTarget(t *testing.T) {
	f := newSignedFleet(t)
	f.runs(1, f.old)
	require.NotEmpty(t, f.waits(f.View))
	f.declines(1, f.old, f.active)
	require.Empty(t, f.waits(f.View))
}
