// Package reports signs and sends this robot's health reports, receives those of other robots, and
// on a voter forwards them. Table keeps the newest report of each robot and component.
package reports

import (
	"sync"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

// How the reason in a report begins.
const (
	DiskRefuses = "its disk takes nothing: "
	NoRoom      = "store: no space" // for a release
)

// Table is member.Table for several goroutines.
type Table struct {
	mu  sync.Mutex // guards all below; never held across I/O
	t   *member.Table
	at  map[member.Index]time.Time // when each member was last heard
	all []member.Report            // as All has returned them since the last news; a status asks a dozen times
}

// NewTable has heard nobody yet.
func NewTable() *Table {
	return &Table{t: member.NewTable(), at: map[member.Index]time.Time{}}
}

// Merge takes a report, and reports whether it was news.
func (h *Table) Merge(r *member.Health, sealed []byte) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	news := h.t.Merge(r, sealed)
	if news {
		h.at[r.Robot], h.all = time.Now(), nil
	}
	return news
}

// All are the newest reports. Callers share them, and must not change them.
func (h *Table) All() []member.Report {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.all == nil {
		h.all = h.t.All()
	}
	return h.all
}

// Newest is the newest report of a robot and component, and when that robot was last heard.
func (h *Table) Newest(i member.Index, component string) (member.Report, time.Time, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r, ok := h.t.Newest(i, component)
	return r, h.at[i], ok
}

// Failure is the newest report of a robot and component that says failed.
func (h *Table) Failure(i member.Index, component string) (member.Report, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.t.Failure(i, component)
}
