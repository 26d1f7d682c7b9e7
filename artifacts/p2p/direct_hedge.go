package p2p

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

const (
	// hedgedDials limits the parallel attempts to establish one direct connection.
	hedgedDials = 3
	// An attempt is late after dialRTTs round trips plus dialSlack. Without loss it takes two round
	// trips, but TCP waits a whole second before it retransmits a lost SYN.
	dialRTTs  = 3
	dialSlack = 100 * time.Millisecond
)

// hedgeDial is like dialOne, but dials a direct connection with hedged attempts. If there is no
// direct connection to the peer yet and the round-trip time is known, it starts another attempt in
// parallel whenever the previous attempt takes too long. It returns the result of the attempt that
// finishes first.
func (h *Host) hedgeDial(ctx context.Context, addr string, peer envelope.Key, alpn []string) (*conn, error) {
	link, measured := h.Link(peer)
	if !measured || slices.ContainsFunc(h.connsTo(peer), (*conn).isDirect) {
		return h.dialOne(ctx, addr, peer, alpn)
	}
	type result struct {
		c   *conn
		err error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result, hedgedDials)
	late := time.NewTicker(dialRTTs*link.RTT + dialSlack)
	defer late.Stop()
	for started := 1; ; started++ {
		go func() {
			c, err := h.dialOne(ctx, addr, peer, alpn)
			results <- result{c, err}
		}()
		if started == hedgedDials {
			late.Stop()
		}
		select {
		case <-late.C:
		case first := <-results:
			cancel()
			for range started - 1 {
				if other := <-results; other.err == nil {
					other.c.close()
				}
			}
			return first.c, first.err
		}
	}
}
