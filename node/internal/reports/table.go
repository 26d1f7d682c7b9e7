package reports

import (
	"sync"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

// Prefixes of the reason in a health report.
const (
	DiskRefuses = "its disk takes nothing: "
	NoRoom      = "store: no space" // not enough disk space for a release
	// FormerComponent is followed by the name of a component that is not configured but still runs.
	FormerComponent = "a former component still runs: "
)

// A Table is a member.Table that is safe for concurrent use.
type Table struct {
	mu  sync.Mutex // guards the fields below; never held across I/O
	t   *member.Table
	at  map[member.Index]time.Time // when each member's last new report arrived
	all []member.Report            // caches All until the next new report; one status query calls All many times
}

// NewTable returns an empty Table.
func NewTable() *Table {
	return &Table{t: member.NewTable(), at: map[member.Index]time.Time{}}
}

// Merge adds a health report to the table and returns whether the report was new.
func (h *Table) Merge(r *member.Health, sealed []byte) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	news := h.t.Merge(r, sealed)
	if news {
		h.at[r.Robot], h.all = time.Now(), nil
	}
	return news
}

// All returns the newest reports. The slice is shared, so callers must not modify it.
func (h *Table) All() []member.Report {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.all == nil {
		h.all = h.t.All()
	}
	return h.all
}

// Newest returns the newest report of a robot and component, and the time at which the robot's last
// new report arrived.
func (h *Table) Newest(i member.Index, component string) (member.Report, time.Time, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r, ok := h.t.Newest(i, component)
	return r, h.at[i], ok
}

// Failure returns the newest failure report of a robot and component.
func (h *Table) Failure(i member.Index, component string) (member.Report, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.t.Failure(i, component)
}
