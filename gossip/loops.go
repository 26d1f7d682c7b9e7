package gossip

import (
	"context"
	"time"

	"github.com/hashicorp/memberlist"
)

// leaveTimeout bounds each of the two steps of leaving: spreading FlagLeaving, and memberlist's own
// leave message.
const leaveTimeout = 5 * time.Second

// leaveRounds is the number of gossip rounds after which FlagLeaving is broadcast again. Three or
// four rounds normally reach a hundred members. The repeat is needed because memberlist v0.7.0 can
// lose a broadcast (hashicorp/memberlist#322). This happens if the broadcast replaces the only
// entry in the queue, and other broadcasts of the same length are queued after it. A member that
// transfers leadership and then leaves triggers this bug.
const leaveRounds = 5

// SetMeta changes this node's metadata. It never blocks. Changes within Profile.MetaInterval are
// coalesced, and only the last is sent.
func (m *Membership) SetMeta(meta Meta) {
	m.queueMeta(meta)
	notify(m.metaChanged)
}

// queueMeta stores the metadata to send next. Once set, FlagLeaving is never cleared.
func (m *Membership) queueMeta(meta Meta) {
	for {
		old := m.meta.Load()
		meta.Flags |= old.Flags & FlagLeaving
		if m.meta.CompareAndSwap(old, &meta) {
			break
		}
	}
	m.table.setOwnMeta(meta)
	m.watchers.wake()
}

// Leave announces this node's departure, so that other members show it as left instead of dead. It
// returns when the announcement has been sent or there are no other members. To rejoin afterwards,
// create a new Membership.
//
// It returns ErrNotRunning outside Run, and ctx's error if ctx ends first.
func (m *Membership) Leave(ctx context.Context) error {
	if m.list.Load() == nil {
		return ErrNotRunning
	}
	reply := make(chan error, 1)
	select {
	case m.leaving <- reply:
	case <-m.done:
		return ErrNotRunning
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-reply:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// sendMeta is the goroutine that broadcasts this node's metadata and its departure.
func (m *Membership) sendMeta(ctx context.Context, list *memberlist.Memberlist) error {
	sent := m.cfg.Meta.Encode()
	var last time.Time
	timer := time.NewTimer(0)
	timer.Stop()
	if *m.meta.Load() != m.cfg.Meta { // for example after a move
		notify(m.metaChanged)
	}
	for waiting := false; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-m.metaChanged:
			if !waiting && !m.left.Load() {
				waiting = true
				timer.Reset(m.cfg.Profile.MetaInterval(m.table.alive()) - time.Since(last))
			}
		case <-timer.C:
			waiting = false
			now := m.meta.Load().Encode()
			if m.left.Load() || string(now) == string(sent) {
				continue
			}
			sent, last = now, time.Now()
			m.count.metaUpdates.Add(1)
			m.update(list, time.Nanosecond)
		case reply := <-m.leaving:
			reply <- m.announceLeave(ctx, list)
		}
	}
}

// update broadcasts this node's metadata and reports whether the broadcast completed within the
// timeout given as wait. After a timeout, the broadcast usually still completes; leaveRounds
// describes the exception.
func (m *Membership) update(list *memberlist.Memberlist, wait time.Duration) bool {
	err := list.UpdateNode(wait) // the only possible error is a timeout
	if err != nil {
		m.log.Debug("gossip metadata is still propagating", "member", m.self())
	}
	return err == nil
}

func (m *Membership) announceLeave(ctx context.Context, list *memberlist.Memberlist) error {
	if m.left.Load() {
		return nil
	}
	meta := *m.meta.Load()
	meta.Flags |= FlagLeaving
	relays := len(m.client.relays())
	m.queueMeta(meta)
	if relays > 0 {
		m.left.Store(true)
		return m.awaitDetached(ctx, relays)
	}
	// memberlist's callbacks do not distinguish leaving from dying, so spread the flag first.
	again := leaveRounds * m.cfg.Profile.memberlist().GossipInterval
	announced := m.update(list, again)
	for end := time.Now().Add(leaveTimeout); !announced && time.Now().Before(end); announced = m.update(list, again) {
		if ctx.Err() != nil {
			return ctx.Err() // gossip has stopped
		}
	}
	m.left.Store(true)
	// The broadcast continues while this node runs, so keep the wait short. It never completes when
	// all robots shut down together, and must not delay the shutdown. Its timeout is no failure
	// once the flag has spread, because members then record a departure either way.
	if err := list.Leave(min(again, leaveTimeout)); !announced {
		return err
	}
	return nil
}

// deliverPointers offers the best pending pointer on the Pointers channel.
func (m *Membership) deliverPointers(ctx context.Context) error {
	for {
		h, ok := m.announcements.next()
		out := m.heard
		if !ok {
			out = nil
		}
		select {
		case out <- h:
			m.announcements.read(h, time.Now())
		case <-m.announced:
		case <-ctx.Done():
			return nil
		}
	}
}

// reportEvents logs member state changes outside memberlist's lock.
func (m *Membership) reportEvents(ctx context.Context) error {
	for {
		select {
		case e := <-m.events:
			row, _ := m.table.lookup(e.index)
			m.log.Info("member "+e.state.String(), "member", e.index, "addr", row.Addr())
		case <-ctx.Done():
			return nil
		}
	}
}
