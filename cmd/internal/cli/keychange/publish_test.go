package keychange

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
)

func TestPublishReportsADraftThatTheVotersLackAsPending(t *testing.T) {
	out, err := review(t, func(c *cli.Env) error {
		a, err := Begin(t.Context(), c, false)
		require.NoError(t, err)
		d, file := cosign.New("orchard", a.Operator.Trust), filepath.Join(t.TempDir(), "keys.draft")
		d.Trust = d.Base
		require.NoError(t, d.Write(file))
		c.JSON = true
		return Publish(t.Context(), c, file, false)
	})
	require.NoError(t, err)
	var r Result
	require.NoError(t, json.Unmarshal([]byte(out), &r))
	require.True(t, r.Pending)
}
