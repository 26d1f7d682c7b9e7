package p2p

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
)

// A Host manages all connections of one robot. It is safe for concurrent use. The caller must close
// it.
type Host struct {
	cfg             Config
	key             envelope.Key
	sec             *security
	strangerLimiter *rate.Limiter // limits new connections and streams of all strangers together
	unread          unreadBudget  // limits unread data from strangers
	links           linkTable
	congestion      atomic.Pointer[CongestionControl] // of the newest connection

	running chan struct{} // closed by Run when streams may be opened
	closing chan struct{} // closed by the first call to Close
	tasks   sync.WaitGroup

	mu             sync.Mutex // guards the fields below; never held during I/O or callbacks
	runCtx         context.Context
	ended          bool
	handlers       map[string]func(context.Context, *Stream)
	conns          map[envelope.Key][]*conn // by peer, oldest first; at most two each; none is direct
	directs        []*conn                  // oldest first; at most MaxPeers
	dials          map[envelope.Key]*dial   // dials in progress; one per peer
	inbound        map[envelope.Key]int     // open incoming streams
	circuits       map[envelope.Key]int     // open incoming streams of circuits, which inbound does not count
	registered     async.Broadcast          // woken when a connection is added to conns
	lastGood       map[envelope.Key]string  // the last address that worked; at most MaxPeers entries
	handshakesFrom map[string]int           // incoming handshakes in progress, by remote host
	handshakes     int                      // sum of handshakesFrom
	strangerConns  int                      // incoming connections of strangers
}

// New returns a Host. It accepts no connections until Run is called.
func New(cfg Config) (*Host, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	sec, err := newSecurity(cfg.Key)
	if err != nil {
		return nil, err
	}
	h := &Host{
		cfg: cfg.withDefaults(), key: envelope.KeyOf(cfg.Key), sec: sec,
		strangerLimiter: rate.NewLimiter(strangersPerSec, strangersBurst),
		running:         make(chan struct{}), closing: make(chan struct{}),
		handlers: map[string]func(context.Context, *Stream){},
		conns:    map[envelope.Key][]*conn{}, dials: map[envelope.Key]*dial{},
		inbound: map[envelope.Key]int{}, lastGood: map[envelope.Key]string{}, handshakesFrom: map[string]int{},
	}
	h.circuits = map[envelope.Key]int{}
	if cfg.Relay != nil {
		h.Handle(CircuitProtocol, h.serveCircuit)
		h.Handle(circuitEndProtocol, h.acceptCircuit)
	}
	sec.allow = h.allow
	sec.alpn = slices.Concat(cfg.DirectProtocols, sec.alpn)
	return h, nil
}

// Key returns the public key of Config.Key.
func (h *Host) Key() envelope.Key { return h.key }

// Addr returns the listener's address, or nil if there is no listener.
func (h *Host) Addr() net.Addr {
	if h.cfg.Listener == nil {
		return nil
	}
	return h.cfg.Listener.Addr()
}

// Handle registers the handler for incoming streams of protocol. Call it before Run, once per
// protocol.
//
// The handler owns the stream and must close it, but may keep it after returning. The handler's
// context is canceled when the connection ends. On a direct connection, only a read or a write
// detects that end.
func (h *Host) Handle(protocol string, handler func(ctx context.Context, s *Stream)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, twice := h.handlers[protocol]; twice || protocol == "" || len(protocol) > maxProtocol {
		panic(fmt.Sprintf("p2p: protocol %q is already registered, or its name is empty or longer than %d bytes", protocol, maxProtocol))
	}
	h.handlers[protocol] = handler
}

// Run accepts connections and streams until ctx ends or Close is called. It then waits for all
// goroutines of the Host and returns nil. Run may be called only once. Calls that open streams
// block until Run has started.
func (h *Host) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	h.mu.Lock()
	again, ended := h.runCtx != nil, h.ended
	h.runCtx = ctx // connections outlive the calls that open them
	h.mu.Unlock()
	switch {
	case again:
		return fmt.Errorf("%w: Run can be called only once; create a new Host", ErrClosed)
	case ended:
		return nil
	}
	close(h.running)

	failed := make(chan error, 1) // receives the single result of accept
	if h.cfg.Listener != nil {
		h.spawn(func() { failed <- h.accept(ctx) })
	}
	h.spawn(func() { h.sweep(ctx) })
	var err error
	select {
	case <-ctx.Done():
	case <-h.closing:
	case err = <-failed:
	}
	cancel()
	closed := h.Close()
	h.tasks.Wait()
	if err != nil {
		return err
	}
	return closed
}

// Close closes the listener and all connections and streams. Unlike Run, it does not wait for
// handlers to return.
func (h *Host) Close() error {
	h.mu.Lock()
	if h.ended {
		h.mu.Unlock()
		return nil
	}
	h.ended = true
	all := h.directs
	for _, cs := range h.conns {
		all = append(all, cs...)
	}
	h.directs = nil
	clear(h.conns)
	h.mu.Unlock()
	slices.SortStableFunc(all, func(a, b *conn) int { return compareKeys(a.key, b.key) })
	close(h.closing)
	for _, c := range all {
		c.close()
	}
	if h.cfg.Listener == nil {
		return nil
	}
	if err := h.cfg.Listener.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("p2p: close the listener: %w", err)
	}
	return nil
}

// spawn runs f in a goroutine that Run waits for. It returns false without running f if the Host is
// closed.
func (h *Host) spawn(f func()) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ended {
		return false
	}
	h.tasks.Go(f)
	return true
}

// accept accepts raw connections until the listener is closed. After other errors, such as running
// out of file descriptors, it pauses and retries.
func (h *Host) accept(ctx context.Context) error {
	const pause = 200 * time.Millisecond
	for {
		raw, err := h.cfg.Listener.Accept()
		switch {
		case err == nil:
			h.handshake(ctx, raw)
		case ctx.Err() != nil || h.isEnded():
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("p2p: the listener on %s was closed unexpectedly: %w", h.Addr(), err)
		default:
			h.cfg.Log.Warn("cannot accept a connection", "err", err)
			select {
			case <-ctx.Done():
			case <-h.closing:
			case <-time.After(pause):
			}
		}
	}
}

func (h *Host) isEnded() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.ended
}

// handshake authenticates and serves an incoming connection in a new goroutine. It closes the
// connection instead if too many handshakes are in progress.
func (h *Host) handshake(ctx context.Context, raw net.Conn) {
	from := remoteHost(raw)
	if !h.startHandshake(from) {
		h.cfg.Log.Warn("connection refused: too many unfinished handshakes", "addr", from)
		h.cfg.Refused(envelope.Key{}, from, "too many unfinished handshakes")
		raw.Close()
		return
	}
	started := h.spawn(func() {
		p := h.wrap(raw)
		mux, key, err := h.sec.upgrade(ctx, p, nil, nil)
		h.endHandshake(from)
		if err != nil {
			h.cfg.Log.Debug("handshake failed", "addr", from, "err", err)
			return
		}
		c := &conn{host: h, key: key, raw: p, mux: mux, since: time.Now()}
		if err := h.register(c); err != nil {
			h.reject(ctx, c, from, err)
			return
		}
		c.serve(ctx)
	})
	if !started {
		h.endHandshake(from)
		raw.Close()
	}
}

// reject closes the incoming connection c and logs err as the reason. If err is not ErrRefused, it
// also reports the rejection to Config.Refused. ErrRefused is not reported because it does not mean
// that a limit was reached. For example, it occurs when this host does not yet know that the peer
// is a member. The peer then falls back to a shared connection.
func (h *Host) reject(ctx context.Context, c *conn, from string, err error) {
	if errors.Is(err, ErrRefused) {
		h.cfg.Log.Debug("connection refused", "peer", c.key.Short(), "addr", from, "err", err)
	} else {
		h.cfg.Log.Warn("connection refused", "peer", c.key.Short(), "addr", from, "err", err)
		h.cfg.Refused(c.key, from, err.Error())
	}
	c.refuse(ctx)
}

// remoteHost returns the remote address of raw without the port.
func remoteHost(raw net.Conn) string {
	if raw.RemoteAddr() == nil {
		return ""
	}
	host, _, err := net.SplitHostPort(raw.RemoteAddr().String())
	if err != nil {
		return raw.RemoteAddr().String()
	}
	return host
}

// startHandshake counts a new incoming handshake. It returns false if a limit is reached.
func (h *Host) startHandshake(from string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	ip := net.ParseIP(from)
	if h.handshakes >= maxHandshakes || h.handshakesFrom[from] >= maxHandshakes/4 && !ip.IsLoopback() {
		return false
	}
	h.handshakes++
	h.handshakesFrom[from]++
	return true
}

func (h *Host) endHandshake(from string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.handshakes--
	if h.handshakesFrom[from]--; h.handshakesFrom[from] == 0 {
		delete(h.handshakesFrom, from)
	}
}

// Disconnect closes all connections to peer, and with them all streams.
func (h *Host) Disconnect(peer envelope.Key) {
	for _, c := range h.connsTo(peer) {
		h.drop(c)
	}
}

// connsTo returns all connections to peer, including direct ones.
func (h *Host) connsTo(peer envelope.Key) []*conn {
	h.mu.Lock()
	defer h.mu.Unlock()
	cs := slices.Clone(h.conns[peer])
	for _, c := range h.directs {
		if c.key == peer {
			cs = append(cs, c)
		}
	}
	return cs
}

// Connected returns the peers that have a shared (not direct) connection, sorted by key. Some of
// these connections may have failed without being detected yet.
func (h *Host) Connected() []envelope.Key {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.SortedFunc(maps.Keys(h.conns), compareKeys)
}
