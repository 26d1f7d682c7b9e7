package gossip

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// meteredHeartbeat is the longest interval between heartbeats. It is shorter than the time after
	// which carriers drop an idle TCP connection.
	meteredHeartbeat = time.Minute
	// missedHeartbeats is the number of intervals without a frame after which a session ends.
	missedHeartbeats = 3
)

// heartbeat returns the interval between the heartbeats of a session on an unmetered link.
func (p Profile) heartbeat() time.Duration { return 3 * p.memberlist().ProbeInterval }

// sessionGrace returns how long both ends of a broken session wait for its replacement.
func (p Profile) sessionGrace() time.Duration { return 2 * p.heartbeat() }

// A frame is one message of a session. It holds what has changed since the sender's previous frame.
type frame struct {
	heartbeat time.Duration // the sender's next frame follows within this time
	pointers  []wirePointer // at most one
	rows      []row         // only from the relay
	records   []record      // from the relayed member, only its own
}

// A frameHead precedes the three lists of a frame on the wire.
type frameHead struct {
	HeartbeatMillis uint16
	Pointers        uint8
	Rows, Records   uint16
}

type wirePointer struct {
	Generation uint32
	Index      uint64
	Digest     manifest.Digest
}

func (f *frame) encode() (b []byte) {
	head := frameHead{uint16(f.heartbeat.Milliseconds()), uint8(len(f.pointers)), uint16(len(f.rows)), uint16(len(f.records))}
	for _, part := range []any{head, f.pointers, f.rows, f.records} {
		b, _ = binary.Append(b, binary.BigEndian, part) // fails only for types without a fixed size
	}
	return b
}

func readFrame(r io.Reader) (*frame, error) {
	var head frameHead
	if err := binary.Read(r, binary.BigEndian, &head); err != nil {
		return nil, err
	}
	if head.Pointers > 1 || head.Rows > member.MaxMembers || head.Records > member.MaxMembers {
		return nil, errMessage
	}
	f := &frame{
		time.Duration(head.HeartbeatMillis) * time.Millisecond,
		make([]wirePointer, head.Pointers), make([]row, head.Rows), make([]record, head.Records),
	}
	for _, part := range []any{f.pointers, f.rows, f.records} {
		if err := binary.Read(r, binary.BigEndian, part); err != nil {
			return nil, err
		}
	}
	if !allValid(f.rows) || !allValid(f.records) {
		return nil, errMessage
	}
	return f, nil
}

// A session is one end of the connection between a relayed member and a relay. It exchanges heartbeats
// and order pointers. Its two callbacks handle the rest of each frame.
type session struct {
	m    *Membership
	peer member.Index
	conn net.Conn
	// fill adds the changes to the next frame. It may hold them back unless the frame is due anyway.
	fill func(f *frame, due bool) error
	// handle processes a received frame.
	handle func(*frame) error

	mu     sync.Mutex
	theirs Pointer // the peer's latest pointer
}

// run exchanges frames until ctx ends or the session fails, and returns the cause. It closes conn.
func (s *session) run(ctx context.Context) error {
	wake := s.m.watchers.add()
	defer s.m.watchers.remove(wake)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.receive(wake) })
	g.Go(func() error { return s.send(ctx, wake) })
	g.Go(func() error {
		defer s.conn.Close()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.m.done:
			return ErrNotRunning
		}
	})
	return g.Wait()
}

func (s *session) receive(wake chan struct{}) error {
	base := s.m.cfg.Profile.heartbeat()
	for interval := base; ; {
		if err := s.conn.SetReadDeadline(time.Now().Add(missedHeartbeats * interval)); err != nil {
			return err
		}
		f, err := readFrame(s.conn)
		if err != nil {
			return err
		}
		if err := s.handle(f); err != nil {
			return err
		}
		for _, p := range f.pointers {
			h := Heard{Pointer{order.Pointer{Generation: p.Generation, Index: p.Index}, p.Digest}, s.peer}
			s.mu.Lock()
			s.theirs = h.Pointer
			s.mu.Unlock()
			if s.m.announcements.receive(h, time.Now()) {
				notify(s.m.announced)
			}
		}
		interval = max(base, f.heartbeat)
		notify(wake)
	}
}

func (s *session) send(ctx context.Context, wake chan struct{}) error {
	var sent Pointer
	var interval time.Duration
	heartbeat := time.NewTimer(0)
	defer heartbeat.Stop()
	for due := true; ; {
		own := s.m.announcements.announced()
		s.mu.Lock()
		behind := s.theirs.Before(own.Pointer)
		s.mu.Unlock()
		f := &frame{}
		if own != sent || due && behind { // the repetition makes the peer retry a failed pull
			f.pointers = []wirePointer{{own.Generation, own.Index, own.Digest}}
			sent, due = own, true
		}
		if err := s.fill(f, due); err != nil {
			return err
		}
		if due || f.heartbeat != interval || len(f.rows)+len(f.records) > 0 {
			interval = f.heartbeat
			heartbeat.Reset(interval)
			if _, err := s.conn.Write(f.encode()); err != nil { // if this blocks, receive times out
				return err
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-heartbeat.C:
			due = true
		case <-wake:
			due = false
		}
	}
}

// watchers wakes the sessions when this node's members, metadata or pointer have changed.
type watchers struct {
	mu  sync.Mutex
	all []chan struct{} // each of capacity 1
}

func (w *watchers) add() chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := make(chan struct{}, 1)
	w.all = append(w.all, c)
	return c
}

func (w *watchers) remove(c chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = slices.DeleteFunc(w.all, func(o chan struct{}) bool { return o == c })
}

func (w *watchers) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.all {
		notify(c)
	}
}

// maxRelayed bounds the members for which one node is a relay. Further sessions are refused.
const maxRelayed = 256

var (
	errNoCapacity = errors.New("gossip: this node cannot be a relay for more members")
	errRelayed    = errors.New("gossip: this node is relayed")
	errLeft       = errors.New("gossip: the member has shut down")
)

// Relay serves the session that member i has opened with Attach. The caller must have authenticated
// the member. During the session, this node reports the member as online and sends it all changes of
// the swarm's members. Relay closes conn, and returns the reason why the session has ended.
func (m *Membership) Relay(i member.Index, conn net.Conn) error {
	if !m.records.openSession(i) {
		return errors.Join(errNoCapacity, conn.Close())
	}
	r := &relaySession{m: m, peer: i, rows: map[member.Index]Member{}, records: map[member.Index]record{}}
	err := (&session{m: m, peer: i, conn: conn, fill: r.fill, handle: r.handle}).run(context.Background())
	select {
	case <-time.After(m.cfg.Profile.sessionGrace()):
	case <-m.done:
	}
	m.records.closeSession(i)
	if last, ok := m.records.get(i); ok {
		m.acceptRecords(last) // removes this node from the record, unless the member has a new session
	}
	return err
}

// A relaySession is the relay's state of one session.
type relaySession struct {
	m       *Membership
	peer    member.Index
	metered atomic.Bool

	// What the peer has received. Only fill uses these.
	rows    map[member.Index]Member
	records map[member.Index]record
}

func (r *relaySession) handle(f *frame) error {
	r.metered.Store(f.heartbeat >= meteredHeartbeat)
	for _, own := range f.records {
		if own.Endpoint.Index != r.peer {
			return errMessage
		}
		if r.m.acceptRecords(own); own.Endpoint.leaving() {
			return errLeft
		}
	}
	return nil
}

func (r *relaySession) fill(f *frame, due bool) error {
	if r.m.client.active() {
		return errRelayed
	}
	if f.heartbeat = r.m.cfg.Profile.heartbeat(); r.metered.Load() {
		if f.heartbeat = meteredHeartbeat; !due {
			return nil
		}
	}
	for _, m := range r.m.table.all() {
		if r.rows[m.Index] != m {
			r.rows[m.Index] = m
			f.rows = append(f.rows, row{endpointOf(m), m.State})
		}
	}
	for _, rec := range r.m.records.all(time.Now(), true) {
		if i := rec.Endpoint.Index; r.records[i] != rec {
			r.records[i] = rec
			f.records = append(f.records, rec)
		}
	}
	return nil
}
