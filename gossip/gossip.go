// Package gossip tracks which members of a swarm are reachable, and spreads small status updates.
//
// A Membership runs hashicorp/memberlist (SWIM with Lifeguard) over sockets that the caller
// provides, so whole swarms can also run in memory. Members are named by their roster index. Nodes
// outside the roster are rejected individually, without affecting other joins.
//
// Each member publishes a Meta of at most 16 bytes, and announces a Pointer to its newest order.
// Pointers travel in broadcasts, probe responses and full state exchanges. A member sends only
// pointers that its own caller announced. The sender of a pointer therefore claims to hold that
// order, and a false pointer travels only one hop.
//
// memberlist does not find members again after a long partition, so this package keeps retrying
// members that are not alive.
//
// A member that others cannot reach, or whose link is metered, can be relayed instead. It leaves
// memberlist and keeps sessions with other members, its relays; see Attach and Relay.
//
// All gossip data is only a hint. Anyone with the gossip key can forge data about any member, so
// installation decisions must not rely on it.
//
//	m, err := gossip.New(gossip.Config{Self: 3, Swarm: "field", Keys: keys, …})
//	go m.Run(ctx)
//	m.Announce(newest)
//	for h := range m.Pointers() { … } // pull the order from h.From, verify it, Announce it
package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/gossip/member"
)

var (
	// ErrRan is returned by a second Run, or one after Close: make a new Membership.
	ErrRan = errors.New("gossip: a Membership can run only once")
	// ErrNotRunning is returned by Leave and Meet outside Run. Call Leave before ending Run.
	ErrNotRunning = errors.New("gossip: not running")
)

// A Membership is one node's participation in a swarm's gossip. It is safe for concurrent use.
type Membership struct {
	cfg           Config
	log           *slog.Logger
	advertise     atomic.Pointer[netip.AddrPort] // this node's advertised address; see Move
	wanted        ownIndex                       // see Renumber
	keyring       *memberlist.Keyring
	instance      uint64 // random; distinguishes this instance from a clone
	table         *table // the members of memberlist; on a relayed node, as its relays see them
	records       *recordTable
	client        relayClient
	watchers      watchers
	announcements *announcements
	queue         *memberlist.TransmitLimitedQueue // holds the pointer broadcast
	count         counters
	roundTrips    roundTrips
	dialErrors    dialErrors
	latency       latencyMonitor // used only with the profiles LAN and Mesh
	newcomers     newcomers
	meta          atomic.Pointer[Meta]
	list          atomic.Pointer[memberlist.Memberlist] // nil until Run creates it
	keysMu        sync.Mutex                            // serializes SetKeys
	retired       atomic.Bool                           // see RetireKeys
	unseenMoves   sync.Map                              // by member.Index: a Conflict whose HostB is the member's advertised address

	delegateMu sync.Mutex // guards delegate; never held across calls of memberlist
	delegate   *delegate  // of the running memberlist

	started atomic.Bool
	left    atomic.Bool   // Leave has been executed
	stop    chan struct{} // closed by Close
	done    chan struct{} // closed when Run returns
	once    sync.Once     // guards Close

	changes     chan struct{}      // capacity 1, coalescing
	metaChanged chan struct{}      // capacity 1, coalescing; read by sendMeta
	announced   chan struct{}      // capacity 1, coalescing; read by deliverPointers
	forward     chan struct{}      // capacity 1, coalescing; read by forwardPointers
	heard       chan Heard         // unbuffered, so deliverPointers always offers the current best
	events      chan event         // to reportEvents; full: dropped and counted
	clashes     chan Conflict      // to resolveConflicts; full: dropped and counted, they repeat
	queries     chan identityQuery // to answerQueries; full: dropped and counted, they repeat
	replies     chan identityReply // to resolveConflicts; full: dropped and counted
	conflicts   chan Conflict      // to the caller; full: dropped and counted
	leaving     chan chan error    // leave requests to sendMeta
	moved       chan struct{}      // capacity 1, coalescing; read by runMemberlists
	exchanged   chan member.Index  // to shareRecords; full: dropped and counted
}

// queueDepth bounds events, clashes, queries, replies, conflicts and exchanged.
const queueDepth = 64

// New checks cfg and returns a Membership that does nothing until Run. Errors
// wrap ErrConfig.
func New(cfg Config) (*Membership, error) {
	m, err := build(cfg)
	if err != nil {
		if cfg.Packets != nil {
			err = errors.Join(err, ignoreClosed(cfg.Packets.Close()))
		}
		if cfg.Streams != nil {
			err = errors.Join(err, ignoreClosed(cfg.Streams.Close()))
		}
		return nil, err
	}
	return m, nil
}

func build(cfg Config) (*Membership, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	advertise, err := cfg.address()
	if err != nil {
		return nil, err
	}
	keyring := &memberlist.Keyring{}
	if err := replaceKeys(keyring, cfg.Keys); err != nil {
		return nil, err
	}
	log := cfg.Log
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	m := &Membership{
		cfg: cfg, log: log, keyring: keyring,
		table: newTable(cfg.Self), announcements: newAnnouncements(cfg.Profile.Rejoin()),
		instance: newNonce(), newcomers: newcomers{wake: make(chan struct{}, 1)},
		stop: make(chan struct{}), done: make(chan struct{}),
		changes: make(chan struct{}, 1), metaChanged: make(chan struct{}, 1), announced: make(chan struct{}, 1),
		heard: make(chan Heard), events: make(chan event, queueDepth), clashes: make(chan Conflict, queueDepth),
		queries: make(chan identityQuery, queueDepth), replies: make(chan identityReply, queueDepth),
		conflicts: make(chan Conflict, queueDepth), leaving: make(chan chan error), moved: make(chan struct{}, 1),
		forward: make(chan struct{}, 1), exchanged: make(chan member.Index, queueDepth), records: newRecordTable(cfg.Self, cfg.Admit),
	}
	m.advertise.Store(&advertise)
	m.wanted.set(cfg.Self)
	m.meta.Store(&cfg.Meta)
	m.queue = &memberlist.TransmitLimitedQueue{NumNodes: m.table.alive, RetransmitMult: cfg.Profile.memberlist().RetransmitMult}
	return m, nil
}

// Run takes part in gossip until ctx ends or Close is called, and then returns nil. It does not
// announce its departure, so other members will mark this node dead; see Leave.
func (m *Membership) Run(ctx context.Context) error {
	if !m.started.CompareAndSwap(false, true) {
		return ErrRan
	}
	defer close(m.done)
	g, ctx := errgroup.WithContext(ctx)
	t := newTransport(ctx, &m.cfg, &m.count, m.dialErrors.record)
	t.requiredKey = m.requiredKey
	if m.cfg.Profile == LAN {
		t.dial = m.latency.measure(t.dial, func() { notify(m.moved) })
	}
	bridge := newBridge(m.log, &m.count, m.suspect)
	list, err := m.create(t, bridge, false)
	if err != nil {
		return errors.Join(fmt.Errorf("gossip: start memberlist: %w", err), t.Shutdown())
	}

	g.Go(t.readPackets)
	g.Go(t.acceptStreams)
	g.Go(func() error { return m.deliverPointers(ctx) })
	g.Go(func() error { return m.reportEvents(ctx) })
	g.Go(func() error {
		select {
		case <-ctx.Done():
		case <-m.stop:
		}
		bridge.mute.Store(true)
		if err := t.Shutdown(); err != nil {
			return fmt.Errorf("gossip: close the sockets: %w", err)
		}
		return errStopped
	})
	g.Go(func() error { return m.runMemberlists(ctx, t, bridge, list) })
	if err = g.Wait(); errors.Is(err, errStopped) {
		err = nil
	}
	return err
}

// errStopped cancels Run's errgroup. It is not reported to the caller.
var errStopped = errors.New("gossip: stopped")

// Close closes the sockets and ends Run. It may be called at any time, and more than once.
func (m *Membership) Close() error {
	var err error
	m.once.Do(func() {
		close(m.stop)
		if m.started.CompareAndSwap(false, true) { // Run was never called; prevent it
			err = ignoreClosed(m.cfg.Packets.Close(), m.cfg.Streams.Close())
			close(m.done)
		}
	})
	<-m.done
	return err
}

// Members returns every member seen during this run, in any state and including this node, sorted
// by index. The slice is an immutable snapshot that the caller must not modify. It is empty before
// Run.
func (m *Membership) Members() []Member { return m.records.overlay(m.table, time.Now()) }

// Lookup returns the member with index i, if it is in Members.
func (m *Membership) Lookup(i member.Index) (Member, bool) {
	if m.records.empty() {
		return m.table.lookup(i)
	}
	all := m.Members()
	if at, known := findMember(all, i); known {
		return all[at], true
	}
	return Member{}, false
}

// Changes returns a channel that is signalled when Members changes. It is never closed.
func (m *Membership) Changes() <-chan struct{} { return m.changes }

// Conflicts returns a channel that reports members that are running twice. The channel is never
// closed. While 64 conflicts are unread, further conflicts are dropped, but a lasting conflict is
// reported again.
func (m *Membership) Conflicts() <-chan Conflict { return m.conflicts }

// Announce advertises an order to current and future members. This node must have verified the
// order and be able to serve it. If p is not newer than the last announced pointer, Announce
// ignores it.
func (m *Membership) Announce(p Pointer) {
	if m.announcements.announce(p) {
		m.queue.QueueBroadcast(broadcast((&statement{heard: Heard{p, m.self()}}).encode(kindPointer)))
		notify(m.announced)
		m.watchers.wake()
		if m.cfg.Profile.forwards() {
			notify(m.forward)
		}
	}
}

// Pointers returns a channel of other members' pointers that are newer than this node's pointer, or
// conflict with it. Each receive yields the pending pointer that has the highest priority at that
// moment. A pointer is delivered again periodically until this node announces the same pointer or a
// newer one. The channel is never closed.
func (m *Membership) Pointers() <-chan Heard { return m.heard }

// Stats returns the counters.
func (m *Membership) Stats() Stats {
	s := m.count.stats()
	if s.Alive = m.table.alive(); !m.records.empty() {
		s.Alive = len(slices.DeleteFunc(slices.Clone(m.Members()), func(o Member) bool { return o.State > Suspect }))
	}
	if list := m.list.Load(); list != nil {
		s.Health = list.GetHealthScore()
	}
	return s
}

// notify signals a channel of capacity 1 without blocking.
func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
