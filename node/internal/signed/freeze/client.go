package freeze

import (
	"context"
	"net"
	"net/netip"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/node/halt"
)

// burst is how many datagrams are sent before responses are read. More would overflow the socket's
// receive buffer.
const burst = 32

// Broadcast sends a freeze token to the freeze services of all members. Until ctx ends, it resends
// the token to members that do not respond. The parameter host is where the local service listens,
// as in Config. The function heard is called once for each member that acknowledges the token, with
// the member's name. If a member presents a newer valid token, the error wraps halt.ErrOld and
// includes that token's counter.
func (s *Swarm) Broadcast(ctx context.Context, host string, sealed []byte, heard func(name string)) error {
	t, err := s.Open(sealed)
	if err != nil {
		return err
	}
	conn, err := net.ListenUDP("udp", nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	here, err := netip.ParseAddr(host)
	if err != nil || here.IsUnspecified() {
		here = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	all := append([]peer{{envelope.KeyOf(s.key), netip.AddrPortFrom(here, s.port)}}, s.peers...)
	have, known := map[envelope.Key]bool{}, t.Counter
	hear := func(w *message, _ netip.AddrPort) {
		if newer, err := s.Open(w.Token); err == nil {
			known = max(known, newer.Counter)
		}
		if name := s.names[w.From]; name != "" && w.Counter == t.Counter && !have[w.From] {
			have[w.From] = true
			heard(name)
		}
	}
	news, buf := s.seal(message{WantReply: true, Counter: t.Counter, Token: sealed}), make([]byte, maxDatagram)
	for i := 0; known == t.Counter; i = (i + 1) % len(all) {
		if !have[all[i].key] {
			_ = send(conn, news, all[i].at) // an unreachable member simply never acknowledges
		}
		switch {
		case i == len(all)-1:
			err = s.listen(conn, buf, roundInterval, hear)
		case i%burst == burst-1:
			err = s.listen(conn, buf, sendTimeout, hear)
		default:
			continue
		}
		if ctx.Err() != nil && known == t.Counter {
			return nil
		}
		if ctx.Err() == nil && err != nil {
			return err
		}
	}
	return legacy.FreezeOutdatedError(halt.ErrOld, t.Counter, known)
}
