package node

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io/fs"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
)

// files lists the files below a directory.
func files(t *testing.T, dir string) (out []string) {
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			out = append(out, path)
		}
		return err
	}))
	return out
}

// A leader rejects proposals that lack the required signatures before it writes them to its log or
// its disk. Otherwise a stolen robot could fill both.
func TestUnprovenProposalsAreRefusedBeforeTheyAreStored(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 0, "1.0.0")
	require.NoError(t, s.op.Begin(s.ctx, 1))
	s.wait("this node leads", func() bool { return s.op.Status().Self.Leader })
	v := s.op.cluster.ReadyView()
	l, _ := v.Trust.Release("app", "1.0.0")
	rel, err := s.op.cluster.Docs.Get("release", l.Ref.Digest)
	require.NoError(t, err)
	thief := newKey(t)
	unlisted := &manifest.Release{Format: 1, Component: "app", Version: "6.6.6", Counter: 66, Variants: []manifest.Variant{
		{Name: "all", Manifest: manifest.Sum([]byte("m")), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"},
	}}
	plan := s.plan(manifest.Ref{}, l.Ref)
	p := func(by ...ed25519.PrivateKey) []byte { return sealedBy(plan.Seal(), by) }
	in := rollout.Intent{Format: rollout.IntentFormat, Swarm: v.Swarm, Counter: 9, Verb: rollout.VerbStart, Plan: plan.Seal().Digest()}
	intent := func(by ...ed25519.PrivateKey) []byte { return sealedBy(in.Seal(), by) }
	publish := rollout.Publish{Format: rollout.PublishFormat, Swarm: v.Swarm, Trust: v.Order.Trust, Roster: v.RosterRef, Roles: v.Trust.Roles()}
	report := rollout.Report{Format: rollout.ReportFormat, Stage: order.Sim, Release: l.Ref.Digest, Passed: true, By: "sim"}
	elsewhere := envelope.New(envelope.Intent, rollout.IntentFormat, envelope.SwarmScope("another-swarm"), in)

	propose := func(d rollout.Decision) voter.Verdict {
		d.Format, d.Time = rollout.DecisionFormat, time.Now().Unix()
		data, err := s.op.rpc.Dispatch(s.ctx, envelope.KeyOf(thief), voter.ProposeProtocol.Fallback.Name, canonical.Encode(voter.Proposal{Format: 1, Decision: d.Encode()}))
		require.NoError(t, err)
		var a voter.Verdict
		require.NoError(t, canonical.DecodeFormat(data, 2<<10, "verdict", 1, &a))
		require.Empty(t, a.Cause, "an older member cannot decode this field")
		return a
	}
	before, index := files(t, s.op.cluster.Dir.Path("docs")), s.op.voter.Replica().State().Index
	for _, c := range []struct {
		name string
		d    rollout.Decision
	}{
		{"start: a release that is not listed", rollout.Decision{Kind: rollout.KindStart, Start: &rollout.Start{Intent: intent(s.operator), Plan: p(s.operator), Release: unlisted.Encode()}}},
		{"start: an unsigned plan", rollout.Decision{Kind: rollout.KindStart, Start: &rollout.Start{Intent: intent(s.operator), Plan: p(), Release: rel}}},
		{"start: a plan of another's", rollout.Decision{Kind: rollout.KindStart, Start: &rollout.Start{Intent: intent(s.operator), Plan: p(thief), Release: rel}}},
		{"start: an unsigned intent", rollout.Decision{Kind: rollout.KindStart, Start: &rollout.Start{Intent: intent(), Plan: p(s.operator), Release: rel}}},
		{"start: an intent of another's", rollout.Decision{Kind: rollout.KindStart, Start: &rollout.Start{Intent: intent(thief), Plan: p(s.operator), Release: rel}}},
		{"start: nothing", rollout.Decision{Kind: rollout.KindStart}},
		{"intent: unsigned", rollout.Decision{Kind: rollout.KindIntent, Intent: intent()}},
		{"intent: of another's", rollout.Decision{Kind: rollout.KindIntent, Intent: intent(thief)}},
		{"intent: for another swarm", rollout.Decision{Kind: rollout.KindIntent, Intent: elsewhere.Sign(s.operator).Encode()}},
		{"intent: a plan in its place", rollout.Decision{Kind: rollout.KindIntent, Intent: p(s.operator)}},
		{"publish: unsigned", rollout.Decision{Kind: rollout.KindPublish, Publish: sealedBy(publish.Seal(), nil)}},
		{"publish: of another's", rollout.Decision{Kind: rollout.KindPublish, Publish: sealedBy(publish.Seal(), []ed25519.PrivateKey{thief})}},
		{"report: unsigned", rollout.Decision{Kind: rollout.KindReport, Report: sealedBy(report.Seal(envelope.TrustScope(v.Root)), nil)}},
		{"report: of another's", rollout.Decision{Kind: rollout.KindReport, Report: sealedBy(report.Seal(envelope.TrustScope(v.Root)), []ed25519.PrivateKey{thief})}},
		{"report: for another trust root", rollout.Decision{Kind: rollout.KindReport, Report: sealedBy(report.Seal(envelope.TrustScope(manifest.Sum([]byte("x")))), []ed25519.PrivateKey{s.operator})}},
		{"advance: the leader's own", rollout.Decision{Kind: rollout.KindAdvance}},
		{"checkpoint: the leader's own", rollout.Decision{Kind: rollout.KindCheckpoint}},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := propose(c.d)
			require.Equal(t, voter.Refused, a.Code, a.Text)
			require.NotEmpty(t, a.Text)
			require.Equal(t, before, files(t, s.op.cluster.Dir.Path("docs")), "something of it was kept")
			require.Equal(t, index, s.op.voter.Replica().State().Index, "it went to the log")
		})
	}
	// A correctly signed start is stored. The leader then checks its claims, and rejects this one.
	a := propose(rollout.Decision{Kind: rollout.KindStart, Start: &rollout.Start{Intent: intent(s.operator), Plan: p(s.operator), Release: rel}})
	require.Equal(t, voter.Refused, a.Code)
	require.NotEqual(t, before, files(t, s.op.cluster.Dir.Path("docs")))
	require.Equal(t, index, s.op.voter.Replica().State().Index)
}

// An intent whose response was lost is applied once, and the retry succeeds. Submitting an already
// applied intent as a new request is rejected.
func TestIntentWithALostResponseIsAppliedOnce(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 0, "1.0.0")
	require.NoError(t, s.op.Begin(s.ctx, 1))
	s.wait("this node leads", func() bool { return s.op.Status().Self.Leader })
	v := s.op.cluster.ReadyView()
	l, _ := v.Trust.Release("app", "1.0.0")
	in := rollout.Intent{Format: rollout.IntentFormat, Swarm: v.Swarm, Counter: 9, Verb: rollout.VerbRollback, Rollout: v.Order.Rollouts, To: l.Ref}
	d := &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindIntent, Intent: in.Seal().Sign(s.operator).Encode()}
	require.NoError(t, s.op.admin.Proposer.Submit(s.ctx, d), "it is active already")
	err := s.op.admin.Proposer.Submit(s.ctx, d)
	require.ErrorIs(t, err, ErrProposal)
	require.ErrorIs(t, err, voter.ErrRepeated)
	require.ErrorIs(t, err, rollout.ErrSeen)

	in.Counter = 10
	d.Intent = in.Seal().Sign(s.operator).Encode()
	asks := 0
	require.NoError(t, s.op.admin.Proposer.Retry(s.ctx, func(v *verified.View) error {
		asks++
		err := s.op.admin.Proposer.ProposeOnce(s.ctx, v, d)
		if asks == 1 {
			require.NoError(t, err)
			return errors.New("the answer was lost")
		}
		return err
	}))
	require.Equal(t, 2, asks)

	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	answers := []error{errors.New("the leader lacks a roster"), context.Canceled}
	require.ErrorContains(t, s.op.admin.Proposer.Retry(ctx, func(*verified.View) (err error) {
		if len(answers) == 1 {
			cancel()
			return answers[0]
		}
		err, answers = answers[0], answers[1:]
		return err
	}), "the leader lacks a roster")
}

func sealedBy(e *envelope.Envelope, by []ed25519.PrivateKey) []byte {
	for _, k := range by {
		e = e.Sign(k)
	}
	return e.Encode()
}

func TestAStartWaitsUntilItsReleaseIsPublished(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 4, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	s.wait("all is published", func() bool {
		v := s.op.View()
		return v.Order.Trust == v.Trust.Ref() && v.Order.Roster == v.RosterRef
	})
	before := s.op.cluster.ReadyView()
	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.sign(rel, star)
	require.NoError(t, s.tryRollOut(rel))

	// The same case without a race: no order names the local roster yet.
	v, o := *before, *before.Order
	v.Order, o.Roster.Epoch, o.Roster.Digest = &o, v.RosterRef.Epoch-1, v.Roster.Previous
	x := rollout.Extract{Trust: v.Trust.Ref().Digest, Roster: v.RosterRef}
	err := s.op.admin.Proposer.ProposeOnce(s.ctx, &v, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindStart, Start: &rollout.Start{Extract: x}})
	require.ErrorContains(t, err, "has not been published yet")
	require.NotErrorIs(t, err, ErrProposal, "it is asked again")
}
