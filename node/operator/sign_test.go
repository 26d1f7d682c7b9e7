package operator

import (
	"crypto/ed25519"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/halt"
)

// StaleCounter reads the errors that nodes and voters return for a counter that is not the highest.
func TestRefusalsNameTheHighestCounter(t *testing.T) {
	f := filepath.Join(t.TempDir(), "halt")
	require.NoError(t, halt.Create(f, "s"))
	file := halt.Load(f)
	require.NoError(t, file.Accept(&halt.Token{Format: 1, Swarm: "s", Counter: 50}, nil))
	old := file.Accept(&halt.Token{Format: 1, Swarm: "s", Counter: 7, Halted: true}, nil)
	got, ok := StaleCounter(api.ProblemOf(old), 7)
	require.True(t, ok)
	require.EqualValues(t, 50, got)

	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	only := envelope.Only(envelope.KeyOf(key))
	refused := func(counter uint64) error {
		s := rollout.NewState(&order.Genesis{
			Roles: order.Roles{Plan: only}, Counters: []order.Counter{{Key: envelope.KeyOf(key), Value: 50}}, Order: order.Order{Swarm: "s", Level: 1},
		}, manifest.Digest{}, manifest.Digest{})
		in := rollout.Intent{Format: rollout.IntentFormat, Swarm: "s", Counter: counter, Verb: rollout.VerbRollback}
		err := s.Apply(1, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindIntent, Intent: in.Seal().Sign(key).Encode()})
		return api.ProblemOf(fmt.Errorf("%w: %w", node.ErrProposal, err))
	}
	got, ok = StaleCounter(refused(7), 7)
	require.True(t, ok, "%v", refused(7))
	require.EqualValues(t, 50, got)
	got, ok = StaleCounter(refused(50), 50)
	require.True(t, ok)
	require.EqualValues(t, 50, got)
	_, ok = StaleCounter(refused(51), 51)
	require.False(t, ok, "refused for another reason")
	_, ok = StaleCounter(api.ProblemOf(fmt.Errorf("%w: %s", node.ErrProposal, refused(7))), 7)
	require.False(t, ok, "quoted text must not choose the next counter")
}

// The voters refuse a long reason, and a very long reason does not fit into a signed command.
func TestALongReasonIsRejectedBeforeSigning(t *testing.T) {
	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	cl := api.Dial(filepath.Join(t.TempDir(), "no-agent"))
	defer cl.Close()
	v := &Operator{Client: cl, Status: &node.Status{Swarm: "orchard"}, Keys: StaticKey(key)}
	for _, n := range []int{rollout.MaxIntentReason + 1, 2000} {
		err := v.Submit(t.Context(), rollout.Intent{Verb: rollout.VerbPause, Rollout: 1, Reason: strings.Repeat("x", n)})
		require.ErrorContains(t, err, fmt.Sprintf("the reason has %d bytes, the limit is 200", n))
		require.Equal(t, api.Usage, api.ProblemOf(err).Code)
	}
}
