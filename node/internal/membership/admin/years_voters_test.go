package admin

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
)

// slowHeartbeat is the Raft heartbeat for years of virtual time. Each heartbeat costs real time,
// and the stored state does not depend on the interval.
const slowHeartbeat = 12 * time.Hour

// A voterGroup holds the voters of the current generation, connected by pipes.
type voterGroup struct {
	t   *testing.T
	ctx context.Context
	dir string // for voters without a state directory

	mu    sync.Mutex // guards seats
	seats map[envelope.Key]*testVoter
}

// A testVoter is one voter's replica and its end of the pipes.
type testVoter struct {
	*consensus.Replica
	voter order.Voter
	group *voterGroup
	in    chan pipe
	shut  func()
	done  chan struct{}
	stop  context.CancelFunc
	ended chan error
}

type pipe struct {
	net.Conn
	from envelope.Key
}

func (c *voterGroup) at(k envelope.Key) *testVoter {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seats[k]
}

func (s *testVoter) Dial(ctx context.Context, to envelope.Key) (net.Conn, error) {
	other := s.group.at(to)
	if other == nil {
		return nil, errors.New("no route")
	}
	mine, theirs := net.Pipe()
	select {
	case other.in <- pipe{theirs, s.voter.Key}:
		return mine, nil
	case <-other.done:
		return nil, errors.New("refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *testVoter) Accept() (net.Conn, envelope.Key, error) {
	select {
	case p := <-s.in:
		return p.Conn, p.from, nil
	case <-s.done:
		return nil, envelope.Key{}, net.ErrClosed
	}
}

func (s *testVoter) Close() error {
	s.shut()
	return nil
}

// startReplica starts a voter's replica from the view v.
func (c *voterGroup) startReplica(v *verified.View, seat order.Voter, key ed25519.PrivateKey, dir string) {
	if dir == "" {
		dir = filepath.Join(c.dir, fmt.Sprintf("%s-g%d", seat.Server, v.Generation()))
	}
	s := &testVoter{voter: seat, group: c, in: make(chan pipe), done: make(chan struct{}), ended: make(chan error, 1)}
	s.shut = sync.OnceFunc(func() { close(s.done) })
	r, err := consensus.New(consensus.Config{
		Dir: dir, Key: key, Self: seat.Member, Server: seat.Server, Genesis: v.Genesis, GenesisDigest: v.GenesisRef, TrustRoot: v.Root,
		Known: voter.KnownOrders(v), Streams: s, Heartbeat: slowHeartbeat,
		Push: func(_ context.Context, to order.Voter, signed consensus.SignedStatement) error {
			if other := c.at(to.Key); other != nil {
				return other.AddSignature(seat.Key, signed)
			}
			return errors.New("no route")
		},
	})
	require.NoError(c.t, err)
	s.Replica = r
	c.mu.Lock()
	c.seats[seat.Key] = s
	c.mu.Unlock()
	ctx, cancel := context.WithCancel(c.ctx)
	s.stop = cancel
	go func() { s.ended <- r.Run(ctx) }()
}

// stopReplica stops a voter's replica.
func (c *voterGroup) stopReplica(k envelope.Key) {
	s := c.at(k)
	c.mu.Lock()
	delete(c.seats, k)
	c.mu.Unlock()
	s.stop()
	require.NoError(c.t, <-s.ended)
	require.NoError(c.t, s.Replica.Close())
}

// leader waits for a leader and returns it.
func (c *voterGroup) leader() *testVoter {
	for range 1000 {
		c.mu.Lock()
		for _, s := range c.seats {
			if s.IsLeader() {
				c.mu.Unlock()
				return s
			}
		}
		c.mu.Unlock()
		time.Sleep(slowHeartbeat / 10)
	}
	require.Fail(c.t, "nobody leads")
	return nil
}

// decide proposes d until the result is final, and returns the refusal, if any.
func (c *voterGroup) decide(d *rollout.Decision) error {
	for {
		d.Format, d.Time = rollout.DecisionFormat, time.Now().Unix()
		err := c.leader().Propose(c.ctx, d)
		var elsewhere consensus.ErrNotLeader
		if !errors.As(err, &elsewhere) && !errors.Is(err, consensus.ErrUnsure) {
			return err
		}
		time.Sleep(slowHeartbeat / 10)
	}
}

// certified waits until the newest order is certified, and returns the leader.
func (c *voterGroup) certified() *testVoter {
	for range 1000 {
		if l := c.leader(); l.Certified().Order.Index == l.State().OrderIndex {
			return l
		}
		time.Sleep(slowHeartbeat / 10)
	}
	require.Fail(c.t, "the newest order gets no certificate")
	return nil
}

// swap replaces a voter with another member, as the leader does.
func (c *voterGroup) swap(v *verified.View, out envelope.Key, in order.Voter, keys map[member.Index]ed25519.PrivateKey) {
	l := c.certified()
	c.startReplica(v, in, keys[in.Member], "")
	for {
		err := l.PrepareVoter(c.ctx, in)
		if _, ok := errors.AsType[consensus.ErrNotLeader](err); !ok {
			require.NoError(c.t, err)
			break
		}
		l = c.leader()
	}
	state := l.State()
	was := state.Electorate.Voters[state.Electorate.Seat(out)].Member
	change := &rollout.SetVoters{Remove: &was, Add: &in}
	for _, seat := range state.Electorate.Voters {
		change.Endorse(state, keys[seat.Member])
	}
	require.NoError(c.t, c.decide(&rollout.Decision{Kind: rollout.KindSetVoters, SetVoters: change}))
	c.certified()
	c.stopReplica(out)
}

// end stops all replicas.
func (c *voterGroup) end() {
	c.mu.Lock()
	var all []envelope.Key
	for k := range c.seats {
		all = append(all, k)
	}
	c.mu.Unlock()
	slices.SortFunc(all, func(a, b envelope.Key) int { return slices.Compare(a[:], b[:]) })
	for _, k := range all {
		c.stopReplica(k)
	}
}
