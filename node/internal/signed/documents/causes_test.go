package documents

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

func TestEachCauseIsListedOnce(t *testing.T) {
	missing := verified.ErrNoDocument
	require.NoError(t, otherCauses(missing))
	require.NoError(t, otherCauses(errors.Join(missing, missing)))
	require.EqualError(t, otherCauses(errors.Join(errors.New("timeout"), missing, errors.New("timeout"))), "timeout")
}
