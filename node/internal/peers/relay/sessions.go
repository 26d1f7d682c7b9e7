package relay

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
)

// sparePulls is the longest pause of a metered node's search for a second relay, in intervals of
// Timing.Pull. There may be no second member that the node can dial.
const sparePulls = 20

var errDeclined = errors.New("declined")

// KeepSessions keeps sessions with gossip.MaxRelays relays whenever this node should be relayed.
func (s *Service) KeepSessions(ctx context.Context) error {
	for metered := false; ; {
		s.History.Await(ctx, s.wanted)
		if ctx.Err() != nil {
			return nil
		}
		relayed, stop := context.WithCancel(ctx)
		var sessions sync.WaitGroup
		for range gossip.MaxRelays {
			sessions.Go(func() { s.keepSession(relayed) })
		}
		s.History.Await(ctx, func() bool {
			if now := s.Cluster.Metered.Load(); now != metered {
				metered = now
				s.Cluster.Gossip.SetMetered(now)
			}
			return !s.wanted()
		})
		stop()
		sessions.Wait()
	}
}

// keepSession runs one session at a time, with any relay that accepts it, until ctx ends.
func (s *Service) keepSession(ctx context.Context) {
	t := s.Cluster.Timing
	for backoff := t.Retry / rpc.RedialShare; ctx.Err() == nil && !s.Cluster.Leaving.Load(); {
		began := time.Now()
		if m := s.choice.take(s.candidates()); m != nil {
			accepted, err := s.attach(ctx, m)
			s.Log.Debug("no session with the relay", "peer", m.ID, "accepted", accepted, "err", err)
			s.choice.release(m.Index, accepted && time.Since(began) > t.Call, string(m.ID)+" "+describe(accepted, err))
			s.History.NotifyChange()
			if accepted {
				backoff = t.Retry / rpc.RedialShare
			}
		}
		backoff = min(backoff+backoff/4, s.longestPause())
		s.pause(ctx, async.Jitter(backoff)-time.Since(began))
	}
}

// pause waits for the duration d. It returns early if this node loses its last relay meanwhile.
func (s *Service) pause(ctx context.Context, d time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	had := s.isRelayed()
	s.History.Await(ctx, func() bool { return had && !s.isRelayed() })
}

func (s *Service) longestPause() time.Duration {
	switch t, metered := s.Cluster.Timing, s.Cluster.Metered.Load(); {
	case s.isRelayed() && metered:
		return sparePulls * t.Pull
	case s.isRelayed() || metered:
		return t.Pull
	default:
		return 2 * t.Retry
	}
}

func (s *Service) isRelayed() bool { return len(s.Cluster.Gossip.Relays(s.Cluster.View().Self)) > 0 }

// attach runs a session with m, over a connection that needs no other relay.
func (s *Service) attach(ctx context.Context, m *member.Member) (accepted bool, err error) {
	host := s.RPC.Control
	if host.Relayed(m.Key) || !slices.Contains(host.Connected(), m.Key) {
		if err := host.Connect(ctx, m.Key); err != nil {
			return false, err
		}
	}
	stream, err := host.Open(ctx, m.Key, sessionProtocol)
	if err != nil {
		return false, err
	}
	defer s.RPC.Reset(stream)
	if host.Relayed(m.Key) { // the earlier connection had failed
		return false, p2p.ErrUnreachable
	}
	s.choice.dialed(m.Index, stream.RemoteAddr())
	var pull sync.WaitGroup
	defer pull.Wait()
	pull.Go(func() { // this node may have missed a freeze
		if err := s.Discovery.Contact(ctx, m.Key, ""); err != nil {
			s.Log.Debug("cannot pull from the relay", "peer", m.ID, "err", err)
		}
	})
	if accepted, err = s.Cluster.Gossip.Attach(ctx, m.Index, stream); !accepted {
		err = errors.Join(errDeclined, err)
	}
	return accepted, err
}

// describe explains the result of attach to users.
func describe(accepted bool, err error) string {
	switch {
	case accepted:
		return "has ended its session"
	case errors.Is(err, p2p.ErrRefused):
		return "runs an older Starling version that cannot be a relay, or is still starting"
	case errors.Is(err, errDeclined):
		return "needs a relay itself, or has no capacity left"
	}
	return rpc.WhyUnreachable(err)
}

// handleSession makes this node a relay for the peer.
func (s *Service) handleSession(_ context.Context, stream *p2p.Stream) {
	defer s.RPC.Reset(stream)
	m := s.Cluster.View().Member(stream.Peer())
	if m == nil || s.wanted() || s.Cluster.Metered.Load() || s.Cluster.Leaving.Load() {
		return
	}
	err := s.Cluster.Gossip.Relay(m.Index, stream)
	s.Log.Debug("relay session ended", "peer", m.ID, "err", err)
}

// candidates lists the members that could be this node's relays.
func (s *Service) candidates() (out []candidate) {
	v, connected := s.Cluster.View(), s.RPC.Control.Connected()
	for i := range v.Roster.Members {
		m := &v.Roster.Members[i]
		g, known := s.Cluster.Gossip.Lookup(m.Index)
		_, hasAddress := s.Discovery.Book.Lookup(m.Index)
		if m.Index == v.Self || m.Revoked || !hasAddress || g.Relayed && g.State == gossip.Alive {
			continue
		}
		out = append(out, candidate{
			Member: m, voter: isAnchor(v, m), online: known && g.State <= gossip.Suspect, public: len(s.Discovery.Paths.Outside(m.Key)) > 0,
			connected: slices.Contains(connected, m.Key) && !s.RPC.Control.Relayed(m.Key),
		})
	}
	return out
}

// A candidate is a member that could be a relay.
type candidate struct {
	*member.Member
	voter, online, connected bool
	public                   bool // it has further addresses, such as a port forward
}

// rank orders candidates that have failed equally often. Base stations and voters stay in range of the
// swarm, and a node is connected to the voters anyway. A laptop may leave at any time.
func (c candidate) rank() (rank int) {
	switch {
	case c.Role == member.Base || c.public:
	case c.Role == member.Operator:
		rank = 6
	case c.voter:
		rank = 2
	default:
		rank = 4
	}
	if !c.connected {
		rank++
	}
	if !c.online && !c.connected {
		rank += 8
	}
	return rank
}

// A choice selects relays, and remembers how each attempt has ended. It is safe for concurrent use, and
// its zero value is ready.
type choice struct {
	mu      sync.Mutex
	members map[member.Index]*attempts
	last    string // why the latest attempt has failed
}

type attempts struct {
	inUse    bool
	proven   bool // it has been this node's relay
	failures int  // since the last session
	host     string
}

func (c *choice) of(i member.Index) *attempts {
	if c.members[i] == nil {
		if c.members == nil {
			c.members = map[member.Index]*attempts{}
		}
		c.members[i] = &attempts{}
	}
	return c.members[i]
}

// take returns the best candidate that is not in use, or nil. The caller must release it.
//
// The node may be able to dial only one member of a hundred. Former relays, base stations and voters
// are therefore retried more often than the others, even though they have already failed.
func (c *choice) take(all []candidate) *member.Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	all = slices.DeleteFunc(all, func(m candidate) bool { return c.of(m.Index).inUse })
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	proven := func(m candidate) bool { return c.of(m.Index).proven }
	likely := func(m candidate) bool { return m.voter || m.public || m.Role == member.Base }
	untried := func(m candidate) bool { return c.of(m.Index).failures == 0 }
	if !slices.ContainsFunc(all, func(m candidate) bool { return untried(m) && (proven(m) || likely(m)) }) {
		if only := []func(candidate) bool{proven, likely, nil}[rand.IntN(3)]; only != nil && slices.ContainsFunc(all, only) {
			all = slices.DeleteFunc(all, func(m candidate) bool { return !only(m) })
		}
	}
	if len(all) == 0 {
		return nil
	}
	best := slices.MinFunc(all, func(a, b candidate) int {
		return cmp.Or(c.of(a.Index).failures-c.of(b.Index).failures, a.rank()-b.rank())
	})
	c.of(best.Index).inUse = true
	return best.Member
}

// release ends the use of a member. lasted is set if it has been a relay for more than a moment.
func (c *choice) release(i member.Index, lasted bool, why string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := c.of(i)
	if a.inUse, a.failures = false, a.failures+1; lasted {
		a.proven, a.failures = true, 0
		c.last = ""
		return
	}
	c.last = why
}

func (c *choice) problem() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// dialed records the address of the connection to a relay.
func (c *choice) dialed(i member.Index, at net.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.of(i).host, _, _ = net.SplitHostPort(at.String()) // empty if it is no such address
}

func (c *choice) hostOf(i member.Index) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.of(i).host
}
