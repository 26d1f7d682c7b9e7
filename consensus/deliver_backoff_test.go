package consensus

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A push during a link fade takes about one heartbeat to fail. The next one must follow at once,
// and the backoff must grow only for a voter that stays unreachable.
func TestSignatureBackoffOutlastsAFade(t *testing.T) {
	const h = 3 * time.Second
	var a recipient
	var waits []time.Duration
	began := time.Unix(1e9, 0)
	for range 10 {
		a.record(delivery{began: began, err: context.DeadlineExceeded}, h)
		waits = append(waits, a.retry.Sub(began)/h)
	}
	require.Equal(t, []time.Duration{1, 1, 1, 2, 2, 2, 4, 4, 4, 4}, waits)
}
