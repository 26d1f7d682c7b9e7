package gossip

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

// behindNAT drops everything that is sent to the members from index first on.
func behindNAT(first int) func(from, to netip.AddrPort) bool {
	return func(_, to netip.AddrPort) bool { return int(to.Addr().As4()[3])-1 >= first }
}

// A link is one end of a session's connection. It counts the written bytes, and loses them once it is cut.
type link struct {
	net.Conn
	cut   *atomic.Bool
	bytes *atomic.Int64
}

func (l link) Write(b []byte) (int, error) {
	if l.bytes.Add(int64(len(b))); l.cut.Load() {
		return len(b), nil
	}
	return l.Conn.Write(b)
}

type testSession struct {
	cut   atomic.Bool
	bytes atomic.Int64
	stop  context.CancelFunc
}

func (s *swarm) attach(n, relay *node) *testSession {
	near, far := net.Pipe()
	ts := &testSession{}
	var ctx context.Context
	ctx, ts.stop = context.WithCancel(s.ctx)
	go relay.Relay(n.cfg.Self, link{far, &ts.cut, &ts.bytes})
	go n.Attach(ctx, relay.cfg.Self, link{near, &ts.cut, &ts.bytes})
	return ts
}

// relayedSwarm starts members 0 to 3, and member 4 behind NAT with the relays 0 and 1.
func (s *swarm) relayedSwarm() (nodes []*node, sessions []*testSession) {
	s.net.lose(behindNAT(4))
	nodes = s.startAll(5)
	sessions = []*testSession{s.attach(nodes[4], nodes[0]), s.attach(nodes[4], nodes[1])}
	s.within(settle, "all see the relayed member", func() bool {
		return allAlive(nodes) && !slices.ContainsFunc(nodes, func(n *node) bool { return len(n.Relays(4)) != 2 })
	})
	return nodes, sessions
}

func allSee(nodes []*node, i int, want State) func() bool {
	return func() bool { return !slices.ContainsFunc(nodes, func(n *node) bool { return !n.sees(i, want) }) }
}

// stays fails unless ok is true for the whole period.
func (s *swarm) stays(period time.Duration, what string, ok func() bool) {
	s.t.Helper()
	for end := time.Now().Add(period); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
		if !ok() {
			for _, n := range s.nodes {
				s.t.Logf("node %d: %v", n.cfg.Self, n.states())
			}
			s.t.Fatalf("%s: false with %v left", what, time.Until(end))
		}
	}
}

func TestRelayedMemberIsAFullMember(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes, _ := s.relayedSwarm()
		time.Sleep(time.Minute)
		quiet := nodes[4].Stats().SentBytes
		s.stays(3*time.Minute, "all are alive", func() bool { return allAlive(nodes) })
		require.Equal(t, quiet, nodes[4].Stats().SentBytes, "it takes no part in memberlist")
		for _, n := range nodes {
			m, _ := n.Lookup(4)
			require.True(t, m.Relayed)
			require.Equal(t, addrOf(4), m.Addr())
			require.Equal(t, 5, n.Stats().Alive)
		}

		nodes[1].Announce(pointer(7))
		require.Equal(t, Heard{pointer(7), 1}, <-nodes[4].Pointers())
		nodes[4].Announce(pointer(8))
		require.Equal(t, Heard{pointer(8), 4}, <-nodes[1].Pointers())

		nodes[4].SetMeta(Meta{Bulk: 1, Control: 2})
		s.within(settle, "its metadata spreads", func() bool { m, _ := nodes[3].Lookup(4); return m.Meta.Bulk == 1 })

		s.halt(nodes[3])
		s.within(settle, "it sees a failure", func() bool { return nodes[4].sees(3, Dead) })
		nodes[3] = s.start(3)
		s.within(3*time.Second, "a starting member learns of it", func() bool { return nodes[3].sees(4, Alive) })
	})
}

func TestRelayedMemberSurvivesOneRelay(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes, sessions := s.relayedSwarm()
		s.halt(nodes[0])
		s.stays(2*time.Minute, "online through the other relay", allSee(nodes[1:], 4, Alive))
		require.Equal(t, []member.Index{1}, nodes[2].Relays(4))

		sessions[1].cut.Store(true)
		s.net.lose(split(4)) // or it would return to memberlist
		s.within(40*time.Second, "the relay notices", allSee(nodes[1:2], 4, Dead))
		s.within(settle, "offline without a relay", allSee(nodes[1:4], 4, Dead))
		s.attach(nodes[4], nodes[2])
		s.within(settle, "online through a new relay", allSee(nodes[1:], 4, Alive))
	})
}

func TestRelayedMemberLeavesAndRestarts(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes, _ := s.relayedSwarm()
		for _, absence := range []time.Duration{0, tombstoneLife + time.Minute} {
			time.Sleep(time.Minute)
			require.NoError(t, nodes[4].Leave(t.Context()))
			s.halt(nodes[4])
			// A broadcast may miss a member, which then waits for a state exchange.
			s.within(3*time.Second, "the departure is broadcast", func() bool { return nodes[2].sees(4, Left) || nodes[3].sees(4, Left) })
			s.within(settle, "shut down", allSee(nodes[:4], 4, Left))
			time.Sleep(absence)
			s.halt(nodes[2]) // the new relay has never seen the old record
			nodes[2] = s.start(2)
			nodes[4] = s.start(4, func(c *Config) { c.Seeds = nil })
			s.attach(nodes[4], nodes[2])
			s.within(settle, "back", func() bool { return allAlive(nodes) })
		}
		for _, n := range nodes {
			require.Empty(t, n.Conflicts(), "a restart is no clone")
		}
	})
}

func TestRestartedRelayDropsItsFormerMembers(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes, _ := s.relayedSwarm()
		s.halt(nodes[1])
		nodes[1] = s.start(1)
		s.halt(nodes[4])
		s.within(settle, "offline", allSee(nodes[:4], 4, Dead))
	})
}

func TestRelayedMemberReturnsToMemberlist(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes, sessions := s.relayedSwarm()
		time.Sleep(time.Minute)
		s.net.lose(nil)
		for _, ts := range sessions {
			ts.stop()
		}
		synctest.Wait() // its own row is briefly dead while its memberlist is replaced
		s.stays(LAN.sessionGrace()-time.Second, "no gap", allSee(nodes, 4, Alive))
		s.within(settle, "in memberlist", func() bool {
			return allAlive(nodes) && !slices.ContainsFunc(nodes, func(n *node) bool { m, _ := n.Lookup(4); return m.Relayed })
		})
	})
}

func TestMeteredSessionsSendLess(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes, sessions := s.relayedSwarm()
		idleBytes := func() int64 {
			time.Sleep(2 * time.Minute)
			sessions[0].bytes.Store(0)
			s.stays(4*time.Minute, "all are alive", func() bool { return allAlive(nodes) })
			return sessions[0].bytes.Load()
		}
		unmetered := idleBytes()
		nodes[4].SetMetered(true)
		require.Less(t, idleBytes(), unmetered/4)
		m, _ := nodes[3].Lookup(4)
		require.True(t, m.Metered)

		nodes[0].Announce(pointer(3))
		began := time.Now()
		require.Equal(t, pointer(3), (<-nodes[4].Pointers()).Pointer)
		require.Zero(t, time.Since(began), "a pointer waits for no heartbeat")
	})
}

func TestRelayedCloneIsReported(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes, _ := s.relayedSwarm()
		s.attach(s.startAt(4, "10.0.0.99:7946", func(c *Config) { c.Seeds = nil }), nodes[2])
		s.within(time.Minute, "a conflict", func() bool { return len(nodes[3].Conflicts()) > 0 })
		c := <-nodes[3].Conflicts()
		require.ElementsMatch(t, []string{addrOf(4), "10.0.0.99:7946"}, []string{c.HostA, c.HostB})
	})
}

func TestRecordOfANonMemberIsHidden(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		var members atomic.Int32
		members.Store(1)
		relay := s.start(0, func(c *Config) { c.Admit = func(i member.Index, _ string) bool { return int32(i) < members.Load() } })
		synctest.Wait() // for the first sweep
		s.attach(s.start(1, func(c *Config) { c.Seeds = nil }), relay)
		synctest.Wait()
		require.Len(t, relay.Members(), 1)
		members.Store(2)
		require.True(t, relay.sees(1, Alive), "as soon as the roster has it")
	})
}

func testRecord(version uint32, relays ...member.Index) record {
	return record{Endpoint: endpointOf(Member{Index: 9, Host: "10.0.0.9", Port: 1}), Instance: 1, Version: version, Relays: [MaxRelays]member.Index(relays)}
}

func TestRecordsMergeInAnyOrder(t *testing.T) {
	for name, c := range map[string]struct{ a, b, want record }{
		"newer":            {testRecord(1, 1, 2), testRecord(2, 3, noRelay), testRecord(2, 3, noRelay)},
		"both relays lost": {testRecord(1, 1, noRelay), testRecord(1, noRelay, 2), testRecord(1, noRelay, noRelay)},
		"wrapped around":   {testRecord(1<<32-1, 1, 2), testRecord(0, 3, 4), testRecord(0, 3, 4)},
	} {
		require.Equal(t, c.want, c.a.merge(c.b), name)
		require.Equal(t, c.want, c.b.merge(c.a), name)
	}
}

func FuzzRelayMessages(f *testing.F) {
	r := testRecord(1, 1, noRelay)
	f.Add(encodeRecords(r))
	f.Add((&frame{time.Second, []wirePointer{{Index: 1}}, []row{{r.Endpoint, Dead}}, []record{r}}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if records, err := decodeRecords(b); err == nil {
			again, err := decodeRecords(encodeRecords(records...))
			require.NoError(t, err)
			require.Equal(t, records, again)
		}
		if first, err := readFrame(bytes.NewReader(b)); err == nil {
			again, err := readFrame(bytes.NewReader(first.encode()))
			require.NoError(t, err)
			require.Equal(t, first, again)
		}
	})
}

// While member 1 is switched off, the relay restarts and forgets its record. Member 2 still has it.
func TestRelayedMemberDropsARecordThatItsRelaysHaveForgotten(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		s.net.lose(behindNAT(1))
		nodes := s.startAll(3)
		s.attach(nodes[1], nodes[0])
		s.attach(nodes[2], nodes[0])
		s.within(settle, "all are online", func() bool { return allAlive(nodes) })
		require.NoError(t, nodes[1].Leave(t.Context()))
		s.halt(nodes[1])
		s.within(settle, "the departure is known", allSee(nodes[2:], 1, Left))

		s.halt(nodes[0])
		nodes[0], nodes[1] = s.start(0), s.start(1)
		synctest.Wait() // the old sessions end
		s.attach(nodes[1], nodes[0])
		s.attach(nodes[2], nodes[0])
		s.within(settle, "all are online again", func() bool { return allAlive(nodes) })
	})
}

// Only the other members of memberlist must see a moving member as dead, or they would refuse its new
// address. A relayed member would lose the only member that it can reach.
func TestMovingRelayStaysOnlineForItsSessions(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes, sessions := s.relayedSwarm()
		sessions[1].stop()
		s.within(settle, "one relay is left", func() bool { return len(nodes[4].Relays(4)) == 1 })
		s.changeAddress(nodes[0], "10.0.0.77:7946")
		require.NoError(t, nodes[0].Move("10.0.0.77:7946"))
		for range 500 { // the departure takes a fraction of a second
			time.Sleep(10 * time.Millisecond)
			require.True(t, nodes[0].sees(0, Alive), "on the relay")
			require.True(t, nodes[4].sees(0, Alive), "on the relayed member")
		}
		m, _ := nodes[4].Lookup(0)
		require.Equal(t, "10.0.0.77:7946", m.Addr())
	})
}
