package freeze

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

func TestPingNeedsAResponseFromThatMember(t *testing.T) {
	r := row(t, 1)[0]
	at := r.held.LocalAddr().(*net.UDPAddr).AddrPort()
	r.start(t)
	m, err := r.dir.Membership()
	require.NoError(t, err)
	ping := func(peer int, limit time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		return Ping(ctx, m, keyOf(1), envelope.KeyOf(keyOf(peer)), at)
	}
	require.NoError(t, ping(0, patience))
	require.ErrorIs(t, ping(2, 100*time.Millisecond), context.DeadlineExceeded)

	_, err = r.tell(t, token(1, true, operator), 1)
	require.NoError(t, err, "the ping's counter does not block later tokens")
	r.hears(t, 1, true)
}
