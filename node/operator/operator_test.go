package operator

import (
	"crypto/ed25519"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
)

func TestMissingRequiredFieldsAreReported(t *testing.T) {
	_, err := (&Operator{}).Plan(t.Context(), PlanRequest{Version: "1.0"})
	require.ErrorContains(t, err, "PlanRequest.Plan is required")

	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	for _, o := range []BuildOptions{{Key: key}, {File: "app.star"}} {
		_, err = Build(t.Context(), &bundle.Spec{}, o)
		require.ErrorContains(t, err, "BuildOptions.File and BuildOptions.Key are required")
	}
}
