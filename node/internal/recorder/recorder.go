// Package recorder keeps a node's audit, in the form of package audit: on voters, base nodes and operators'
// nodes. On other robots it has no timer and touches no file, unless it is asked for what it wrote while the
// robot had a seat.
//
// What it is told waits in a queue for Config.Batch, and is then written with one sync. A disk that refuses
// stops nothing else: the audit says afterwards that something is missing.
package recorder

import (
	"context"
	"crypto/ed25519"
	"log/slog"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

const (
	// maxQueued bounds the bytes that wait to be written; what comes beyond is dropped, and that is recorded.
	maxQueued = 4 << 20
	// beatEvery is how often a recorder that has nothing else to write says that it listens.
	beatEvery = 5 * time.Minute
)

// Config is what a Recorder needs of its node.
type Config struct {
	Dir  string // of the segments
	Key  ed25519.PrivateKey
	View func() *verified.View
	Docs verified.Documents
	// Want asks other members for a document, and Image returns one that is here, or nil.
	Want  func(join.DocumentKind, manifest.Digest) bool
	Image func(manifest.Digest) *store.Image
	// Batch is how long records wait for others: what a power cut costs.
	Batch time.Duration
	// Silence is how long a robot must not be heard to count as silent.
	Silence time.Duration
	Log     *slog.Logger
}

// An event is a view, a report or a decision, with when it came.
type event struct {
	at       time.Time
	view     *verified.View
	health   *member.Health
	decision order.Pointer
	data     []byte
}

// A Recorder may be told by several goroutines. A nil one hears nothing.
type Recorder struct {
	cfg  Config
	wake chan struct{} // of depth 1: the queue has something
	asks chan func()   // unbuffered; from Answer to Run

	mu      sync.Mutex // guards the next three
	queue   []event
	queued  int
	dropped bool

	// The rest belongs to Run.
	shelf   shelf
	state             // what the audit says so far
	on      bool      // it records
	resumed bool      // state is that of the files
	failing bool      // the last write was refused
	wrote   time.Time // when the last one was not
}

// New touches no file.
func New(cfg Config) *Recorder {
	return &Recorder{cfg: cfg, wake: make(chan struct{}, 1), asks: make(chan func()), shelf: shelf{dir: cfg.Dir, most: audit.MaxBytes, least: leastGrowth}}
}

// keeps reports whether the node of a view keeps an audit.
func keeps(v *verified.View) bool {
	m := v.Me()
	return m != nil && v.Trust != nil && (m.Role != member.Robot || v.Votes())
}

// Heard takes a verified report that is newer than those before. It keeps both arguments, and does not block.
func (r *Recorder) Heard(h *member.Health, sealed []byte) { r.tell(event{health: h, data: sealed}) }

// Applied takes an entry of the log that held. It keeps it, and does not block.
func (r *Recorder) Applied(generation uint32, index uint64, decision []byte) {
	r.tell(event{decision: order.Pointer{Generation: generation, Index: index}, data: decision})
}

func (r *Recorder) tell(e event) {
	if r == nil {
		return
	}
	if e.view = r.cfg.View(); !keeps(e.view) {
		return
	}
	e.at = e.view.Now()
	size := max(len(e.data), 256)
	r.mu.Lock()
	if r.queued+size > maxQueued {
		r.dropped = true
	} else {
		r.queue, r.queued = append(r.queue, e), r.queued+size
	}
	r.mu.Unlock()
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Run records until ctx ends.
func (r *Recorder) Run(ctx context.Context) error {
	var due, look <-chan time.Time
	r.tell(event{})
	for v := r.cfg.View(); ; {
		wake := r.wake
		if due != nil {
			wake = nil
		}
		if r.on && look == nil {
			look = time.After(r.cfg.Silence / 2)
		}
		select {
		case <-ctx.Done():
			r.write(true)
			return nil
		case <-v.Superseded:
			v = r.cfg.View()
			r.tell(event{})
			if r.on && !keeps(v) {
				r.write(true)
			}
		case <-wake:
			due = time.After(r.cfg.Batch)
		case <-due:
			due = nil
			r.write(false)
		case <-look:
			look, r.looked = nil, false
			r.write(false)
		case answer := <-r.asks:
			answer()
		}
	}
}

// write empties the queue. With beat the audit then reaches up to now, though nothing has happened.
func (r *Recorder) write(beat bool) {
	r.mu.Lock()
	queue, dropped := r.queue, r.dropped
	r.queue, r.queued, r.dropped = nil, 0, false
	r.mu.Unlock()
	for _, e := range queue {
		r.take(e)
	}
	if !r.on {
		return
	}
	v := r.cfg.View()
	now := v.Now()
	r.see(now, v)
	r.silences(now)
	r.documents(now, v)
	if dropped {
		r.note(audit.Missed, now, "", nil)
	}
	if beat || len(r.batch) == 0 && now.Sub(r.wrote).Abs() >= beatEvery {
		r.note(audit.Beat, now, "", nil)
	}
	r.flush(now, v)
	r.on = keeps(v)
}

func (r *Recorder) take(e event) {
	if !r.on {
		r.start(e.at, e.view)
	}
	switch {
	case e.health != nil:
		r.report(e)
	case e.data != nil:
		r.decision(e)
	default: // only Run tells of views, so they come in their order
		r.see(e.at, e.view)
	}
}

// start reads what was written before this run, and says that the recorder listens again.
func (r *Recorder) start(now time.Time, v *verified.View) {
	if !r.resumed {
		r.resumed, r.state = true, newState()
		all, unreadable, err := r.shelf.resume(v.Root)
		if err != nil || unreadable > 0 {
			r.cfg.Log.Warn("the end of the audit cannot be read; it is kept, and a new segment begins", "bytes", unreadable, "err", err)
		}
		r.replay(all, v.Root)
	}
	r.on = true
	for _, b := range r.robots {
		b.heard = time.Time{}
	}
	r.note(audit.Started, now, "", nil)
	r.see(now, v)
	if r.shelf.room <= 0 {
		r.flush(now, v)
	}
}

// flush writes the batch, and begins the next segment if this one is full or broken.
func (r *Recorder) flush(now time.Time, v *verified.View) {
	if len(r.batch) == 0 && !r.failing {
		return
	}
	var err error
	if r.shelf.room > 0 && len(r.batch) > 0 {
		err = r.shelf.add(r.batch)
		if err == nil && r.shelf.room <= 0 { // it reaches up to the next
			err = r.shelf.add([]audit.Record{{Kind: audit.Beat, Time: now}})
		}
	}
	if r.batch = nil; err == nil && r.shelf.room <= 0 {
		err = r.shelf.begin(now, audit.Opening{Root: v.Root, Decided: r.decided}, r.carried(v))
		if err == nil && r.failing {
			err = r.shelf.add([]audit.Record{{Kind: audit.Missed, Time: now}})
		}
	}
	if err != nil && !r.failing {
		r.cfg.Log.Error("the audit is not written", "err", err)
	}
	r.failing, r.wrote = err != nil, now
}
