package watchcmd

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/tree"
)

// An action returns a wrong passphrase from --passphrase-file as a problem, like any other error.
func TestWrongPassphraseFromAFileCausesAPrompt(t *testing.T) {
	act := withTreeErrors(func([]byte) (action.Run, error) {
		return nil, problem.Of(fmt.Errorf("open the operator key: %w", trust.ErrPassphrase))
	})
	_, err := act(t.Context(), nil, action.Request{})
	require.ErrorIs(t, err, tree.ErrPassphrase)
}
