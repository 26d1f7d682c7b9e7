package gossip

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/gossip/member"
)

// Records spread as memberlist's own state does: each change is broadcast, and all records follow each
// full state exchange. A swarm without relayed members sends neither. Older builds drop both.

// sharesAtOnce bounds the concurrent streams of shareRecords.
const sharesAtOnce = 8

// Relays returns the online relays of member i. It is empty unless the member is relayed.
func (m *Membership) Relays(i member.Index) []member.Index {
	if i == m.cfg.Self {
		return m.client.relays()
	}
	r, ok := m.records.get(i)
	if !ok {
		return nil
	}
	return r.liveRelays(m.table.all())
}

// acceptRecords merges valid records, and broadcasts the changes.
func (m *Membership) acceptRecords(records ...record) {
	for _, r := range records {
		before, after, clone := m.records.merge(r, time.Now())
		if before == after {
			continue
		}
		if clone {
			enqueue(m, m.conflicts, Conflict{after.Endpoint.Index, before.Endpoint.member(Alive).Addr(), after.Endpoint.member(Alive).Addr()})
		}
		if !m.client.active() {
			m.queue.QueueBroadcast(recordBroadcast{encodeRecords(after), after.Endpoint.Index})
		}
		m.membersChanged()
	}
}

// A recordBroadcast replaces the queued broadcast about the same member.
type recordBroadcast struct {
	broadcast
	index member.Index
}

// Name is part of memberlist.NamedBroadcast.
func (b recordBroadcast) Name() string { return strconv.Itoa(int(b.index)) }

// shareRecords sends all records to each member with which this node has exchanged its full state.
func (m *Membership) shareRecords(ctx context.Context, list *memberlist.Memberlist) error {
	var g errgroup.Group
	g.SetLimit(sharesAtOnce)
	for {
		select {
		case <-ctx.Done():
			return g.Wait()
		case i := <-m.exchanged:
			to, known := m.table.lookup(i)
			records := m.records.all(time.Now(), false)
			if !known || len(records) == 0 {
				continue
			}
			g.Go(func() error {
				node := &memberlist.Node{Name: strconv.Itoa(int(i)), Addr: net.ParseIP(to.Host), Port: to.Port}
				if err := list.SendReliable(node, encodeRecords(records...)); err != nil {
					m.log.Debug("cannot send the list of relayed members", "member", i, "err", err)
				}
				return nil
			})
		}
	}
}
