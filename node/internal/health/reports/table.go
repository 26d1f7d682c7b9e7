package reports

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
)

// restartGrace is how long after a robot's first report of a new boot its reports on other components
// may still arrive.
const restartGrace = time.Minute

// A Table is a member.Table that is safe for concurrent use. A report is current if it has the same
// Boot as the robot's latest report on any component. Reports of earlier boots are hidden, because a
// robot never replaces its last report on a component that it has dropped.
type Table struct {
	mu     sync.Mutex // guards the fields below; never held across I/O
	t      *member.Table
	robots map[member.Index]robotState
	all    []member.Report // caches All until the next new report; one status query calls All many times
}

type robotState struct {
	latest   member.Report // the report with the highest sequence number
	at       time.Time     // when the last new report of latest.Boot arrived
	bootedAt time.Time     // when the first report of latest.Boot arrived
}

func (s robotState) hasJustStarted() bool { return time.Since(s.bootedAt) < restartGrace }

// NewTable returns an empty Table.
func NewTable() *Table {
	return &Table{t: member.NewTable(), robots: map[member.Index]robotState{}}
}

// Merge adds a health report to the table and returns whether the report was new.
func (h *Table) Merge(r *member.Health, sealed []byte) bool { return h.mergeAt(r, sealed, time.Now()) }

// mergeAt is like Merge for a report that arrived at the given time.
func (h *Table) mergeAt(r *member.Health, sealed []byte, now time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if was, known := h.robots[r.Robot]; known && r.Boot != was.latest.Boot && signerOf(sealed) != signerOf(was.latest.Sealed) {
		h.t.Forget(r.Robot) // a new member has the index of a revoked one, and its own sequence numbers
		delete(h.robots, r.Robot)
	}
	if !h.t.Merge(r, sealed) {
		return false
	}
	s, known := h.robots[r.Robot]
	if !known || r.Sequence > s.latest.Sequence {
		if !known || r.Boot != s.latest.Boot {
			s.bootedAt = now
		}
		s.latest = member.Report{Health: *r, Sealed: sealed}
	}
	if r.Boot == s.latest.Boot {
		s.at = now
	}
	h.robots[r.Robot], h.all = s, nil
	return true
}

// ForgetOthers drops the reports with index i, unless the given key has signed them.
func (h *Table) ForgetOthers(i member.Index, key envelope.Key) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if was, known := h.robots[i]; known && signerOf(was.latest.Sealed) != key {
		h.t.Forget(i)
		delete(h.robots, i)
		h.all = nil
	}
}

// signerOf returns the key that has signed a verified report.
func signerOf(sealed []byte) (key envelope.Key) {
	if e, err := envelope.Decode(sealed, envelope.Health); err == nil {
		key, _ = e.Signer()
	}
	return key
}

// clone returns a table with the newest reports of h.
func (h *Table) clone() *Table {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := &Table{t: member.NewTable(), robots: maps.Clone(h.robots)}
	for _, r := range h.t.All() {
		c.t.Merge(&r.Health, r.Sealed)
	}
	return c
}

// isOutdated reports whether r is from an earlier boot. The caller holds h.mu.
func (h *Table) isOutdated(r member.Report) bool { return r.Boot != h.robots[r.Robot].latest.Boot }

// All returns the current reports. The slice is shared, so callers must not modify it.
func (h *Table) All() []member.Report {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.all == nil {
		h.all = slices.DeleteFunc(h.t.All(), h.isOutdated)
	}
	return h.all
}

// AllWithFailures is like All, but includes the hidden reports that show a failure. Voters refuse a
// leader that omits a failure, even one from an earlier boot.
func (h *Table) AllWithFailures() []member.Report {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(h.t.All(), func(r member.Report) bool { return h.isOutdated(r) && r.Result != member.Failed })
}

// Newest returns the current report of a robot and component, and the time at which the robot's last
// new report arrived.
func (h *Table) Newest(i member.Index, component string) (member.Report, time.Time, bool) {
	return h.newest(i, component, false)
}

// NewestOrAwaited is like Newest, but returns a report of an earlier boot while the report that
// replaces it may still arrive. It is for decisions that are unsafe if a report is missing.
func (h *Table) NewestOrAwaited(i member.Index, component string) (member.Report, time.Time, bool) {
	return h.newest(i, component, true)
}

func (h *Table) newest(i member.Index, component string, orAwaited bool) (member.Report, time.Time, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.robots[i]
	r, ok := h.t.Newest(i, component)
	if !ok || h.isOutdated(r) && !(orAwaited && s.hasJustStarted()) {
		return member.Report{}, s.at, false
	}
	return r, s.at, true
}

// Awaited returns, by robot, the components whose reports are hidden since a restart while the reports
// that replace them may still arrive. A robot sends each report separately.
func (h *Table) Awaited() map[member.Index][]string {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := map[member.Index][]string{}
	for _, r := range h.t.All() {
		if h.isOutdated(r) && h.robots[r.Robot].hasJustStarted() && r.Component != LevelComponent {
			out[r.Robot] = append(out[r.Robot], r.Component)
		}
	}
	return out
}

// LastHeard returns whether a robot's latest report announced a shutdown, and when it arrived. The
// time is zero if there is no report.
func (h *Table) LastHeard(i member.Index) (leaving bool, at time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.robots[i]
	return s.latest.Leaving, s.at
}

// latest returns a robot's report with the highest sequence number.
func (h *Table) latest(i member.Index) (member.Report, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s, ok := h.robots[i]
	return s.latest, ok
}

// Failure returns the newest failure report of a robot and component, from any boot.
func (h *Table) Failure(i member.Index, component string) (member.Report, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.t.Failure(i, component)
}
