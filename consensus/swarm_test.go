package consensus

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

const testH = 100 * time.Millisecond

// key returns the same key for the same number.
func key(i int) ed25519.PrivateKey {
	seed := manifest.Sum(fmt.Appendf(nil, "voter %d", i))
	return ed25519.NewKeyFromSeed(seed[:])
}

func voter(i int) order.Voter {
	return order.Voter{Member: member.Index(i), Key: envelope.KeyOf(key(i)), Server: fmt.Sprintf("robot-%d", i)}
}

// founding returns a genesis with n voters.
func founding(n int) *order.Genesis {
	g := &order.Genesis{Format: order.GenesisFormat, Reason: "test"}
	g.Order = order.Order{Format: order.Format, Swarm: "test", Generation: 1, Level: 1, Time: 1_700_000_000}
	g.Order.Electorate.Version = 1
	for i := range n {
		g.Order.Electorate.Voters = append(g.Order.Electorate.Voters, voter(i))
	}
	return g
}

// testNetwork is a network of pipes between keys.
type testNetwork struct {
	mu    sync.Mutex
	ports map[envelope.Key]*port
	off   map[envelope.Key]bool
	conns []*pipe
	bytes int // total bytes written
}

type pipe struct {
	net.Conn
	hub  *testNetwork
	a, b envelope.Key
}

func (p *pipe) Write(b []byte) (int, error) {
	p.hub.mu.Lock()
	p.hub.bytes += len(b)
	p.hub.mu.Unlock()
	return p.Conn.Write(b)
}

type port struct {
	hub  *testNetwork
	key  envelope.Key
	in   chan *pipe
	done chan struct{}
	once sync.Once
}

func newTestNetwork() *testNetwork {
	return &testNetwork{ports: map[envelope.Key]*port{}, off: map[envelope.Key]bool{}}
}

// port returns k's endpoint, replacing any earlier one.
func (h *testNetwork) port(k envelope.Key) *port {
	p := &port{hub: h, key: k, in: make(chan *pipe), done: make(chan struct{})}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ports[k] = p
	return p
}

// cut disconnects or reconnects k.
func (h *testNetwork) cut(k envelope.Key, off bool) {
	h.mu.Lock()
	h.off[k] = off
	conns := h.conns
	h.mu.Unlock()
	for _, c := range conns {
		if off && (c.a == k || c.b == k) {
			c.Close()
		}
	}
}

func (h *testNetwork) reach(a, b envelope.Key) (*port, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.ports[b]
	if h.off[a] || h.off[b] || p == nil {
		return nil, errors.New("no route")
	}
	return p, nil
}

func (p *port) Dial(ctx context.Context, to envelope.Key) (net.Conn, error) {
	q, err := p.hub.reach(p.key, to)
	if err != nil {
		return nil, err
	}
	x, y := net.Pipe()
	mine, theirs := &pipe{x, p.hub, p.key, to}, &pipe{y, p.hub, p.key, to}
	p.hub.mu.Lock()
	p.hub.conns = append(p.hub.conns, mine, theirs)
	p.hub.mu.Unlock()
	select {
	case q.in <- theirs:
		return mine, nil
	case <-q.done:
		return nil, errors.New("refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (p *port) Accept() (net.Conn, envelope.Key, error) {
	select {
	case c := <-p.in:
		return c, c.a, nil
	case <-p.done:
		return nil, envelope.Key{}, net.ErrClosed
	}
}

func (p *port) Close() error {
	p.once.Do(func() { close(p.done) })
	return nil
}

// swarm is a set of voters on one testNetwork.
type swarm struct {
	t       *testing.T
	hub     *testNetwork
	genesis *order.Genesis
	seats   map[int]*seat
	dir     string        // each voter has a subdirectory
	moved   chan struct{} // signalled on any change
	every   uint64        // Config.SnapshotEvery
	log     slog.Handler
	// supervised reopens a voter that ends with errReplacedTail, as its node would. A test needs this
	// if voters restart while entries are in flight and the log is compacted.
	supervised bool

	mu      sync.Mutex
	running map[envelope.Key]*Replica
	checker map[int]func(prev, next *rollout.State) error
}

// seat is one voter, running or not.
type seat struct {
	voter order.Voter
	dir   string
	r     *Replica
	stop  context.CancelFunc
	done  chan error
}

func newSwarm(t *testing.T, founders int) *swarm {
	s := &swarm{
		t: t, dir: t.TempDir(), hub: newTestNetwork(), genesis: founding(founders), seats: map[int]*seat{}, moved: make(chan struct{}, 1),
		log:     slog.NewTextHandler(t.Output(), nil),
		running: map[envelope.Key]*Replica{}, checker: map[int]func(_, _ *rollout.State) error{},
	}
	t.Cleanup(func() {
		for i := range s.seats {
			s.stop(i)
		}
	})
	return s
}

// found starts all voters of the genesis.
func (s *swarm) found() *swarm {
	for i := range s.genesis.Order.Electorate.Voters {
		s.start(i)
	}
	return s
}

func (s *swarm) config(i int) Config {
	if s.seats[i] == nil {
		s.seats[i] = &seat{voter: voter(i), dir: filepath.Join(s.dir, fmt.Sprint(i))}
	}
	v := s.seats[i].voter
	return Config{
		Log: slog.New(s.log).With("at", i),
		Dir: s.seats[i].dir, Key: key(i), Self: v.Member, Server: v.Server, Genesis: s.genesis,
		GenesisDigest: s.genesis.Seal().Digest(), TrustRoot: manifest.Sum([]byte("root")),
		Streams: s.hub.port(v.Key), Heartbeat: testH, SnapshotEvery: s.every,
		Checker: func(prev, next *rollout.State) error {
			s.mu.Lock()
			f := s.checker[i]
			s.mu.Unlock()
			if f == nil {
				return nil
			}
			return f(prev, next)
		},
		Push: func(_ context.Context, to order.Voter, sig SignedStatement) error { return s.push(v.Key, to.Key, sig) },
	}
}

// push delivers a signature in its encoded form.
func (s *swarm) push(from, to envelope.Key, sig SignedStatement) error {
	if _, err := s.hub.reach(from, to); err != nil {
		return err
	}
	s.mu.Lock()
	r := s.running[to]
	s.mu.Unlock()
	if r == nil {
		return errors.New("not running")
	}
	got, err := DecodeSigned(sig.Encode())
	if err != nil {
		return err
	}
	return r.AddSignature(from, got)
}

// start runs voter i. known are the orders that its node has verified.
func (s *swarm) start(i int, known ...order.Proven) *Replica {
	c := s.config(i)
	c.Known = known
	r, err := New(c)
	require.NoError(s.t, err)
	s.run(i, r)
	return r
}

func (s *swarm) run(i int, r *Replica) {
	ctx, cancel := context.WithCancel(s.t.Context())
	n := s.seats[i]
	n.r, n.stop, n.done = r, cancel, make(chan error, 1)
	s.mu.Lock()
	s.running[n.voter.Key] = r
	s.mu.Unlock()
	go func() { n.done <- r.Run(ctx) }()
	go func() {
		for {
			select {
			case <-r.Changed():
			case <-r.NewCertificate():
			case <-ctx.Done():
				return
			}
			async.Signal(s.moved)
		}
	}()
}

// stop stops voter i and returns the result of Run.
func (s *swarm) stop(i int) error {
	n := s.seats[i]
	if n == nil || n.r == nil {
		return nil
	}
	s.mu.Lock()
	delete(s.running, n.voter.Key)
	s.mu.Unlock()
	n.stop()
	err := <-n.done
	require.NoError(s.t, n.r.Close())
	require.NoError(s.t, n.r.Close(), "twice")
	n.r = nil
	if s.supervised && errors.Is(err, errReplacedTail) {
		return nil
	}
	return err
}

// supervise reopens the voters that have ended by themselves. Only errReplacedTail may end one.
func (s *swarm) supervise() {
	for i, n := range s.seats {
		if n.r != nil && len(n.done) > 0 {
			require.NoError(s.t, s.stop(i))
			s.start(i)
		}
	}
}

// ends waits until voter i stops by itself, and returns the result of Run.
func (s *swarm) ends(i int) error {
	s.t.Helper()
	n := s.seats[i]
	select {
	case err := <-n.done:
		n.done <- err // for stop
		return err
	case <-time.After(300 * testH):
		s.t.Fatalf("seat %d goes on: %s", i, s)
		return nil
	}
}

// until waits for cond. what describes it in a failure message.
func (s *swarm) until(what string, cond func() bool) {
	s.t.Helper()
	limit := time.NewTimer(300 * testH)
	defer limit.Stop()
	look := time.NewTicker(testH / 10)
	defer look.Stop()
	for !cond() {
		select {
		case <-s.moved:
		case <-look.C:
		case <-limit.C:
			s.t.Fatalf("waited too long until %s: %s", what, s)
		}
		if s.supervised {
			s.supervise()
		}
	}
}

// String describes the state of every voter.
func (s *swarm) String() string {
	out := ""
	for i, n := range s.seats {
		if n.r != nil {
			out += fmt.Sprintf(" [%d term %d leader %v state %d/%d certified %s]", i, n.r.Term(), n.r.IsLeader(), n.r.State().OrderIndex, n.r.State().Index, n.r.Certified().Order.Pointer())
		}
	}
	return out
}

// leader waits for a leader and returns its number.
func (s *swarm) leader() int {
	s.t.Helper()
	at := -1
	s.until("somebody leads", func() bool {
		for i, n := range s.seats {
			if n.r != nil && n.r.IsLeader() && !s.cutOff(i) {
				at = i
				return true
			}
		}
		return false
	})
	return at
}

func (s *swarm) cutOff(i int) bool {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	return s.hub.off[s.seats[i].voter.Key]
}

func checkpoint() *rollout.Decision {
	return &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindCheckpoint, Time: 1_700_000_001}
}

// propose commits d through the current leader and returns the resulting order index.
func (s *swarm) propose(d *rollout.Decision) uint64 {
	s.t.Helper()
	for {
		l := s.seats[s.leader()].r
		before := l.State().OrderIndex
		err := l.Propose(s.t.Context(), d)
		var not ErrNotLeader
		if errors.As(err, &not) || errors.Is(err, ErrUnsure) && l.State().OrderIndex == before {
			continue
		}
		if !errors.Is(err, ErrUnsure) {
			require.NoError(s.t, err)
		}
		return l.State().OrderIndex
	}
}

// certified waits until all running voters that are on the network have a
// certified order at index or above.
func (s *swarm) certified(index uint64) {
	s.t.Helper()
	s.until(fmt.Sprintf("order %d is certified", index), func() bool {
		for i, n := range s.seats {
			if n.r != nil && !s.cutOff(i) && n.r.Certified().Order.Index < index {
				return false
			}
		}
		return true
	})
}

// sameState requires that voters have equal states once they have applied the same entries. A
// follower may receive the certificate of an entry before it applies the entry.
func (s *swarm) sameState(seats ...int) {
	s.t.Helper()
	states := make([]*rollout.State, len(seats))
	s.until("the voters have applied the same entries", func() bool {
		for i, seat := range seats {
			if states[i] = s.seats[seat].r.State(); states[i].Index != states[0].Index {
				return false
			}
		}
		return true
	})
	for _, state := range states {
		require.Equal(s.t, states[0].Digest(), state.Digest())
	}
}

// bubble runs f in virtual time.
func bubble(t *testing.T, f func(t *testing.T)) { t.Helper(); synctest.Test(t, f) }

func quietLog() *slog.Logger { return slog.New(slog.DiscardHandler) }
