package gossip

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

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
