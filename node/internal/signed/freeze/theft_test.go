package freeze

import (
	"crypto/ed25519"
	"math"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node/halt"
)

// The node stored the new keys and then died, with the thief's token still in its file.
func TestTokenOfAStolenKeyExpiresWithTheKey(t *testing.T) {
	t.Parallel()
	r, next := row(t, 1)[0], keyOf(202)
	his := &halt.Token{Format: halt.Format, Swarm: "hall", Counter: math.MaxUint64, Reason: "smoke"}
	require.NoError(t, halt.Load(r.dir.Path("halt")).Accept(his, token(his.Counter, false, operator)))
	r.start(t)
	r.hears(t, math.MaxUint64, false)

	data, err := os.ReadFile(r.dir.Path("trust"))
	require.NoError(t, err)
	b, err := trust.DecodeBundle(data)
	require.NoError(t, err)
	b, err = trust.RotateRoot(b, trust.RootChange{Operator: []envelope.Key{envelope.KeyOf(next)}},
		trust.Signers{Owner: []ed25519.PrivateKey{keyOf(201)}, Operator: []ed25519.PrivateKey{next}}, time.Now())
	require.NoError(t, err)
	require.NoError(t, durable.WriteFile(r.dir.Path("trust"), b.Encode(), 0o600))
	require.Eventually(t, func() bool { kept, err := StoredToken(r.dir); return err == nil && kept == nil }, patience, 10*time.Millisecond)

	s, err := Read(r.dir)
	require.NoError(t, err)
	counter := halt.CounterAt(time.Now().Add(time.Minute))
	conn, err := net.Dial("udp", r.held.LocalAddr().String())
	require.NoError(t, err)
	defer conn.Close()
	_, err = conn.Write(s.seal(message{Counter: counter, Token: token(counter, true, next)}))
	require.NoError(t, err)
	r.hears(t, counter, true)
}
