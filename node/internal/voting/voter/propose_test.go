package voter

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

func TestAVerdictCarriesItsCause(t *testing.T) {
	replay := fmt.Errorf("consensus: proposal rejected: %w", legacy.CounterUsedError(rollout.ErrReplay, 7, "9c41e7a2", 50))
	current := Verdict{Format: verdictFormat}
	current.fail(Refused, replay)
	current.Text = "in other words"
	for _, sent := range []Verdict{current, {Format: 1, Code: Refused, Text: replay.Error()}} {
		a, err := ProposeProtocol.Decode(canonical.Encode(sent))
		require.NoError(t, err)
		require.ErrorIs(t, a.reason(), rollout.ErrReplay)
		require.EqualValues(t, 50, cause.Of(a.reason()).Counter)
	}
	require.NotErrorIs(t, (&Verdict{Format: verdictFormat, Text: replay.Error()}).reason(), rollout.ErrReplay)
}

// The voters and the robots download the documents of a start from its proposer.
func TestAProposerStoresTheDocumentsOfAStart(t *testing.T) {
	pr := &Proposer{Cluster: clustertest.State(t, &verified.View{})}
	pr.Cluster.MarkReady()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	plan := envelope.New(envelope.Plan, 1, envelope.SwarmScope("field"), 0).Sign(clustertest.Key(1))
	d := &rollout.Decision{Kind: rollout.KindStart, Start: &rollout.Start{Release: []byte("release"), Plan: plan.Encode()}}
	require.ErrorIs(t, pr.Propose(ctx, d), nodeerr.ErrNoQuorum)
	for kind, digest := range map[join.DocumentKind]manifest.Digest{join.ReleaseDocument: manifest.Sum(d.Start.Release), join.PlanDocument: plan.Digest()} {
		_, err := pr.Cluster.Docs.Get(kind, digest)
		require.NoError(t, err)
	}

	d.Start.Plan = nil
	require.ErrorIs(t, pr.Propose(ctx, d), nodeerr.ErrRequest)
	require.ErrorIs(t, pr.Propose(ctx, &rollout.Decision{Kind: rollout.KindAdvance}), nodeerr.ErrRequest)
}
