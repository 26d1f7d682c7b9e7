package storage

import (
	"slices"
	"sync"

	"github.com/starling-swarm/starling/node/internal/model"
)

// A Work is something that this node does for somebody who waits, and that takes as long as an
// image is large.
type Work struct {
	Kind  string `json:"kind"` // "import", "pack" or "verify"
	Name  string `json:"name"` // the file, or the releases: "1.4.2 to 1.5.0"; empty for verify
	Done  int64  `json:"done_bytes"`
	Total int64  `json:"total_bytes"` // 0 is not known yet
}

// Works is what this node is at.
type Works struct {
	Schema string `json:"schema"`
	Works  []Work `json:"works"`
}

// works is what a node is at. Its zero value is ready, and it is safe for concurrent use.
type works struct {
	mu  sync.Mutex // guards all, and what it leads to
	all []*Work
}

// begin enters a work, until end is called. tell says how far it is.
func (l *works) begin(kind, name string) (tell func(done, total int64), end func()) {
	w := &Work{Kind: kind, Name: name}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, w)
	tell = func(done, total int64) {
		l.mu.Lock()
		defer l.mu.Unlock()
		w.Done, w.Total = done, total
	}
	return tell, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.all = slices.DeleteFunc(l.all, func(o *Work) bool { return o == w })
	}
}

// Works is what this node does for those who wait for it, the oldest first.
func (im *Images) Works() *Works {
	im.works.mu.Lock()
	defer im.works.mu.Unlock()
	out := &Works{Schema: model.WorksSchema, Works: []Work{}}
	for _, w := range im.works.all {
		out.Works = append(out.Works, *w)
	}
	return out
}
