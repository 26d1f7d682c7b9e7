package auditreport

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
)

// recorderLogs verifies the audit log segments in f, and returns one log for each recorder (a
// member that keeps an audit log). Recorders that were recording at the given time come first,
// followed by those with the most recent record.
func (f *File) recorderLogs(now *swarm, at time.Time) (all []*recorderLog, err error) {
	var keys []envelope.Key
	parts := map[envelope.Key][]*Segment{}
	for i := range f.Segments {
		key, err := f.Segments[i].signer()
		if err != nil {
			return nil, err
		}
		if now.roster.ByKey(key) == nil {
			return nil, fmt.Errorf("%w: a segment is signed by key %s, which does not belong to a member", ErrDamaged, key.Short())
		}
		if parts[key] == nil {
			keys = append(keys, key)
		}
		parts[key] = append(parts[key], &f.Segments[i])
	}
	for _, key := range keys {
		w := now.read(key, parts[key], at)
		w.name = string(now.roster.ByKey(key).ID)
		all = append(all, w)
	}
	slices.SortStableFunc(all, func(a, b *recorderLog) int {
		return cmp.Or(trueFirst(a.wasRecording(at), b.wasRecording(at)), b.lastWritten().Compare(a.lastWritten()))
	})
	return all, nil
}

// trueFirst is a comparison function that sorts true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// findRobot looks up the robot in the roster that was valid at the queried time. The current roster
// is not sufficient, because the robot may have been renamed since then, and its name may have been
// reused.
func (s *Sheet) findRobot(f *File, now *swarm, all []*recorderLog) error {
	var then *member.Roster
	var begins time.Time
	for _, w := range all {
		if k := w.stateAtTime(); k != nil && (then == nil || k.roster.Epoch > then.Epoch && w.wasRecording(s.At)) {
			then = k.roster
		}
		if !w.begins.IsZero() && (begins.IsZero() || w.begins.Before(begins)) {
			begins = w.begins
		}
	}
	if then == nil && begins.IsZero() {
		return fmt.Errorf("%w: no audit log could be read", ErrNotCovered)
	} else if then == nil {
		return fmt.Errorf("%w: the oldest available log starts at %s", ErrNotCovered, begins.Format(fullStamp))
	}
	var named []string
	m, today := then.ByID(member.ID(f.Robot)), now.roster.ByID(member.ID(f.Robot))
	for _, r := range []*member.Roster{then, now.roster} {
		for _, o := range slices.Backward(r.Members) {
			if named = append(named, string(o.ID)); m == nil && string(o.ID) == f.Robot {
				m = memberWith(then, o.Key)
			}
		}
	}
	switch near := human.Nearest(f.Robot, named); {
	case m == nil && slices.Contains(named, f.Robot):
		return fmt.Errorf("%w: %s joined later", ErrNoRobot, f.Robot)
	case m == nil && near != "":
		return fmt.Errorf("%w: %q; did you mean %s?", ErrNoRobot, f.Robot, near)
	case m == nil:
		return fmt.Errorf("%w: %q", ErrNoRobot, f.Robot)
	case m.Role != member.Robot:
		return fmt.Errorf("%w: %s is a base station or a laptop, and runs no program", ErrNoRobot, f.Robot)
	}
	s.Robot = *m
	switch since := memberWith(now.roster, m.Key); {
	case m.Revoked:
		s.note("%s was already revoked at that time, so its reports were ignored", m.ID)
	case since == nil || since.Revoked:
		s.note("%s was revoked after that time", m.ID)
	case since.ID != m.ID:
		s.note("%s has since been renamed to %s", m.ID, since.ID)
	}
	if today != nil && today.Key != m.Key {
		s.note("the name %s now belongs to a different computer (key %s); this report is about key %s", f.Robot, today.Key.Short(), m.Key.Short())
	}
	return nil
}

// rank sorts the accounts so that the primary account, on which the audit report is based, comes
// first. An account is what the audit log of one member (a recorder) shows about the robot. Among
// the recorders that were in contact with the robot, rank prefers those that agree with the
// majority. It then prefers voters, because they hold the evidence for the swarm's decisions. If no
// recorder was in contact, it prefers the account with the robot's newest report.
func rank(all []*account, at time.Time) {
	agreed, summary, decided := map[string]int{}, map[*account]string{}, map[*account]bool{}
	for _, h := range all {
		if summary[h] = h.summary(); h.inContact {
			agreed[summary[h]]++
		}
		k := h.stateAtTime()
		decided[h] = k != nil && k.order.Order != nil && k.order.Order.Electorate.Seat(h.key) >= 0
	}
	newest := func(h *account) (sequence uint64) {
		for _, r := range h.runs {
			sequence = max(sequence, r.report.Sequence)
		}
		return sequence
	}
	slices.SortStableFunc(all, func(a, b *account) int {
		by := cmp.Or(trueFirst(a.stateAtTime() != nil, b.stateAtTime() != nil), trueFirst(a.inContact, b.inContact))
		if a.inContact {
			by = cmp.Or(by, agreed[summary[b]]-agreed[summary[a]])
		} else if summary[a] != summary[b] {
			by = cmp.Or(by, cmp.Compare(newest(b), newest(a)))
		}
		return cmp.Or(by, trueFirst(a.wasRecording(at), b.wasRecording(at)), trueFirst(decided[a], decided[b]), cmp.Compare(a.name, b.name))
	})
}
