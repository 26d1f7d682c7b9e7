package p2p

import (
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/internal/tcp"
	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

// A Socket gives access to the TCP state of a connection. Connections from Config.Dial and
// Config.Listener that do not come from the operating system may implement it.
type Socket = tcpinfo.Socket

// The reasons why a congestion control algorithm is not in use.
var (
	// ErrCongestionDenied means that net.ipv4.tcp_allowed_congestion_control does not list the
	// algorithm, or that a route locks another one.
	ErrCongestionDenied = tcp.ErrDenied
	// ErrCongestionMissing means that the kernel lacks the algorithm or has not loaded its module.
	ErrCongestionMissing = tcp.ErrMissing
)

// CongestionControl is the congestion control algorithm of a connection.
type CongestionControl struct {
	Name string // the algorithm in use
	Err  error  // why it is not the configured one; nil if it is
}

// CongestionControl returns the TCP congestion control of the host's newest connection. It returns
// the zero value if there has been no connection yet.
func (h *Host) CongestionControl() CongestionControl {
	if c := h.congestion.Load(); c != nil {
		return *c
	}
	return CongestionControl{}
}

// CongestionControl returns the name of the TCP congestion control algorithm of the stream's
// connection, or "" if it is unknown.
func (s *Stream) CongestionControl() string {
	if t := s.c.raw.tuner; t != nil {
		return t.congestion
	}
	return ""
}

// AwaitSendable blocks until the stream's socket holds fewer unsent bytes than the given number.
// Bytes that were already transmitted once do not count as unsent. Errors are as for Write.
func (s *Stream) AwaitSendable(bytes int) error {
	if t := s.c.raw.tuner; t != nil {
		return s.translateError(t.socket.AwaitSendable(bytes))
	}
	return nil
}

// wrap tunes an established connection for lossy links. It selects the congestion control algorithm
// only now, because an algorithm that is configured for the route would override a selection made
// before connecting.
func (h *Host) wrap(raw net.Conn) *meteredConn {
	if _, relayed := raw.(circuitConn); relayed { // the connection to the relay is tuned, and counts the bytes
		return newMeteredConn(raw, nil)
	}
	p := newMeteredConn(raw, h.cfg.Wrote)
	socket := tcp.SocketOf(raw)
	if socket == nil {
		return p
	}
	c, ok := selectCongestionControl(socket, h.cfg.CongestionControl)
	if ok {
		if before := h.congestion.Swap(&c); c.Err != nil && (before == nil || before.Err == nil) {
			h.cfg.Log.Info("using the host's congestion control", "algorithm", c.Name, "err", c.Err)
		}
	}
	p.tuner = &tuner{socket: socket, congestion: c.Name, floor: h.cfg.DialTimeout / retransmitsPerDial}
	return p
}

// selectCongestionControl applies Config.CongestionControl. It reports false if the socket is not
// an open TCP socket.
func selectCongestionControl(s Socket, want string) (c CongestionControl, ok bool) {
	if want == "" || want == "auto" {
		want = "bbr" // unlike cubic, it does not take random loss for congestion
	}
	var refused error
	if want != "system" {
		refused = s.SetCongestionControl(want)
	}
	name, err := s.CongestionControl()
	if c.Name = name; refused != nil && name != want {
		c.Err = fmt.Errorf("select congestion control %s: %w", want, refused)
	}
	return c, err == nil
}

const (
	// retransmitsPerDial is how many retransmissions fit into Config.DialTimeout when the
	// retransmission timeout is at its lowest cap.
	retransmitsPerDial = 3
	// backoffRTTs is the cap on the retransmission timeout in round trips, on links that are too
	// slow for tuner.floor. A lower cap would retransmit packets that are only waiting in a queue.
	backoffRTTs = 3
	// stallCaps is how long a connection may stall, in multiples of the cap, if the kernel cannot
	// cap the retransmission timeout.
	stallCaps = 4
	// retuneInterval is how often the cap follows the round-trip time while a connection sends.
	retuneInterval = time.Second
)

// A tuner keeps a connection out of TCP's exponential backoff, in which it would stay idle after
// an outage for up to as long as the outage lasted. It caps the retransmission timeout. If the
// kernel cannot do that, a multiplexed connection fails early instead, and its users dial again.
//
// It is safe for concurrent use.
type tuner struct {
	socket     Socket
	congestion string        // the algorithm in use
	floor      time.Duration // lowest cap

	mu          sync.Mutex
	last        Link          // kept for after the connection has closed
	tuned       time.Time     // when cap was last checked
	cap         time.Duration // as last set; zero before that
	multiplexed bool
}

// stats returns the current statistics, or the last ones if the connection is closed.
func (t *tuner) stats() Link {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.refresh()
}

func (t *tuner) refresh() Link {
	s, err := t.socket.Stats()
	if err != nil {
		return t.last
	}
	if s.MinRTT == 0 { // not every system reports it
		if s.MinRTT = s.RTT; t.last.MinRTT > 0 {
			s.MinRTT = min(s.RTT, t.last.MinRTT)
		}
	}
	t.last = s
	return s
}

// setMultiplexed marks the connection as multiplexed, which allows the tuner to set
// TCP_USER_TIMEOUT. That timeout also expires while the peer's application is not reading. It is
// safe with a multiplexer, which always reads, but must not be set on a direct connection.
func (t *tuner) setMultiplexed() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.multiplexed, t.tuned, t.cap = true, time.Time{}, 0
}

// beforeWrite adapts the upper limit of TCP's retransmission timeout to the current round-trip
// time. It does so at most once per retuneInterval.
func (t *tuner) beforeWrite() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.tuned) < retuneInterval {
		return
	}
	t.tuned = time.Now()
	want := max(t.floor, backoffRTTs*t.refresh().RTT)
	if want == t.cap {
		return
	}
	t.cap = want
	if t.socket.SetMaxRetransmitTimeout(want) != nil && t.multiplexed {
		// If this fails too, Open's check for silence still replaces a stalled connection.
		_ = t.socket.SetUserTimeout(stallCaps * want)
	}
}
