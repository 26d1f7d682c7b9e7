package freeze

import (
	"context"
	"crypto/ed25519"
	"math"
	"net"
	"net/netip"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// Ping checks that the freeze service of the member with the key peer responds at an address. It
// resends its request until ctx ends. m and key identify this node. The service's state does not change.
func Ping(ctx context.Context, m statedir.Membership, key ed25519.PrivateKey, peer envelope.Key, at netip.AddrPort) (err error) {
	s := &Swarm{key: key}
	if s.aead, err = cipherOf(m); err != nil {
		return err
	}
	conn, err := net.ListenUDP("udp", nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	// With the highest counter and no token, the request is neither an acknowledgement nor news.
	request, buf := s.seal(message{WantReply: true, Counter: math.MaxUint64}), make([]byte, maxDatagram)
	responded := false
	for err == nil {
		if err = send(conn, request, at); err != nil {
			break
		}
		err = s.listen(conn, buf, roundInterval, func(w *message, _ netip.AddrPort) {
			if w.From == peer {
				responded = true
				conn.Close() // ends listen
			}
		})
	}
	switch {
	case responded:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return err
}
