package maintenance

import (
	"slices"
	"sync"

	"github.com/starling-swarm/starling/node/internal/model"
)

// A Work is a running operation that a client waits for, and whose duration depends on the size of
// an image.
type Work struct {
	Kind  string `json:"kind"` // "import", "pack" or "verify"
	Name  string `json:"name"` // the file, or the releases, as in "1.4.2 to 1.5.0"; empty for verify
	Done  int64  `json:"done_bytes"`
	Total int64  `json:"total_bytes"` // 0 if not yet known
}

// Works lists the long operations that are running on this node.
type Works struct {
	Schema string `json:"schema"`
	Works  []Work `json:"works"`
}

// operations tracks the running operations. The zero value is ready to use, and it is safe for
// concurrent use.
type operations struct {
	mu  sync.Mutex // guards all and its elements
	all []*Work
}

// begin adds an operation to the list of running operations. The returned function progress updates
// the operation's byte counts, and the returned function end removes the operation from the list.
func (l *operations) begin(kind, name string) (progress func(done, total int64), end func()) {
	w := &Work{Kind: kind, Name: name}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, w)
	progress = func(done, total int64) {
		l.mu.Lock()
		defer l.mu.Unlock()
		w.Done, w.Total = done, total
	}
	return progress, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.all = slices.DeleteFunc(l.all, func(o *Work) bool { return o == w })
	}
}

// Works returns the running operations, oldest first.
func (im *Images) Works() *Works {
	im.operations.mu.Lock()
	defer im.operations.mu.Unlock()
	out := &Works{Schema: model.WorksSchema, Works: []Work{}}
	for _, w := range im.operations.all {
		out.Works = append(out.Works, *w)
	}
	return out
}
