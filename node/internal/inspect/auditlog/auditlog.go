// Package auditlog writes a node's audit log, in the format of package audit. It records on voters,
// base stations and operators' nodes. On other robots it runs no timers and accesses no files,
// except to serve records from a period when the robot was a voter.
//
// Events are queued for Config.Batch and then written with one sync. A write error does not affect
// the node. The log later records that events are missing.
package auditlog

import (
	"context"
	"crypto/ed25519"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

const (
	// maxQueued limits the queued bytes. Further events are dropped, and the loss is recorded.
	maxQueued = 4 << 20
	// heartbeatInterval is how often an idle recorder writes a heartbeat record.
	heartbeatInterval = 5 * time.Minute
)

// Config configures a Recorder.
type Config struct {
	Dir  string // the directory of the segment files
	Key  ed25519.PrivateKey
	View func() *verified.View
	Docs verified.Documents
	// Want requests a document from other members. Image returns a local image, or nil.
	Want  func(join.DocumentKind, manifest.Digest) bool
	Image func(manifest.Digest) *store.Image
	// Size is the size of the log in bytes, beyond which the oldest records are deleted. Zero selects a
	// twentieth of the disk, and at least audit.MaxBytes.
	Size int64
	// Keep is the age below which records should not be deleted; see Recorder.Shortage. Zero is ten years.
	Keep time.Duration
	// Batch is how long records are buffered. It bounds the loss in a power cut.
	Batch time.Duration
	// Silence is how long a robot must send no report to be recorded as silent.
	Silence time.Duration
	// ExtraSilence, if not nil, extends Silence for a robot that reports less often.
	ExtraSilence func(member.Index) time.Duration
	Log          *slog.Logger
}

// An event is a view, a health report, a receipt or a decision, with its arrival time.
type event struct {
	at       time.Time
	view     *verified.View
	health   *member.Health
	receipt  *receipt
	decision order.Pointer
	data     []byte
}

// A Recorder writes the audit log. It accepts events from several goroutines. A nil Recorder
// ignores them.
type Recorder struct {
	cfg      Config
	wake     chan struct{} // capacity 1; signals that the queue is not empty
	requests chan func()   // unbuffered; functions that ReadPage runs on Run's goroutine

	mu      sync.Mutex // guards queue, queued and dropped
	queue   []event
	queued  int
	dropped bool

	retention atomic.Pointer[retention] // nil until a segment has been written

	// The fields below are owned by Run.
	segments  segmentStore
	state               // the current content of the log
	recording bool      // this node is recording
	resumed   bool      // state has been loaded from disk
	failing   bool      // the last write failed
	wrote     time.Time // time of the last write attempt
}

// New returns a Recorder. It does not access the disk.
func New(cfg Config) *Recorder {
	return &Recorder{cfg: cfg, wake: make(chan struct{}, 1), requests: make(chan func()), segments: segmentStore{dir: cfg.Dir, budget: budget{size: cfg.Size, disk: store.Disk}, minGrowth: minGrowth}}
}

// shouldRecord reports whether the node with this view keeps an audit log.
func shouldRecord(v *verified.View) bool {
	m := v.Me()
	return m != nil && v.Trust != nil && (m.Role != member.Robot || v.IsVoter())
}

// RecordReport queues a health report for recording. The report must be verified and newer than the
// robot's earlier reports. RecordReport retains both arguments and does not block.
func (r *Recorder) RecordReport(h *member.Health, sealed []byte) {
	r.enqueue(event{health: h, data: sealed})
}

// RecordApplied queues a Raft log entry that was applied successfully. It retains the slice given
// as decision and does not block.
func (r *Recorder) RecordApplied(generation uint32, index uint64, decision []byte) {
	r.enqueue(event{decision: order.Pointer{Generation: generation, Index: index}, data: decision})
}

func (r *Recorder) enqueue(e event) {
	if r == nil {
		return
	}
	if e.view = r.cfg.View(); !shouldRecord(e.view) {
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
	async.Signal(r.wake)
}

// Run records until ctx ends.
func (r *Recorder) Run(ctx context.Context) error {
	var due, look <-chan time.Time
	r.enqueue(event{})
	for v := r.cfg.View(); ; {
		wake := r.wake
		if due != nil {
			wake = nil
		}
		if r.recording && look == nil {
			look = time.After(r.cfg.Silence / 2)
		}
		select {
		case <-ctx.Done():
			r.write(true)
			return nil
		case <-v.Superseded:
			v = r.cfg.View()
			r.enqueue(event{})
			if r.recording && !shouldRecord(v) {
				r.write(true)
			}
		case <-wake:
			due = time.After(r.cfg.Batch)
		case <-due:
			due = nil
			r.write(false)
		case <-look:
			look, r.documentsChecked = nil, false
			r.write(false)
		case answer := <-r.requests:
			answer()
		}
	}
}

// write drains the queue to disk. If the parameter beat is set, it adds a heartbeat record so that
// the log extends to the current time.
func (r *Recorder) write(beat bool) {
	r.mu.Lock()
	queue, dropped := r.queue, r.dropped
	r.queue, r.queued, r.dropped = nil, 0, false
	r.mu.Unlock()
	for _, e := range queue {
		r.process(e)
	}
	if !r.recording {
		return
	}
	v := r.cfg.View()
	now := v.Now()
	r.recordView(now, v)
	r.recordSilences(now)
	r.recordDocuments(now, v)
	if dropped {
		r.record(audit.Missed, now, "", nil)
	}
	if beat || len(r.batch) == 0 && now.Sub(r.wrote).Abs() >= heartbeatInterval {
		r.record(audit.Beat, now, "", nil)
	}
	r.flush(now, v)
	r.recording = shouldRecord(v)
}

func (r *Recorder) process(e event) {
	if !r.recording {
		r.start(e.at, e.view)
	}
	switch {
	case e.health != nil:
		r.report(e)
	case e.receipt != nil:
		r.recordReceipt(e)
	case e.data != nil:
		r.recordDecision(e)
	default: // only Run queues views, so they arrive in order
		r.recordView(e.at, e.view)
	}
}

// start loads the existing log on first use and records that recording has started.
func (r *Recorder) start(now time.Time, v *verified.View) {
	if !r.resumed {
		r.resumed, r.state = true, newState()
		all, unreadable, err := r.segments.resume(v.Root)
		if err != nil || unreadable > 0 {
			r.cfg.Log.Warn("cannot read the end of the audit log; keeping it and starting a new segment", "bytes", unreadable, "err", err)
		}
		r.replay(all, v.Root)
	}
	r.recording = true
	for _, b := range r.robots {
		b.lastSeen = time.Time{}
	}
	r.record(audit.Started, now, "", nil)
	r.recordView(now, v)
	if r.segments.remaining <= 0 {
		r.flush(now, v)
	}
}

// flush writes the batch, and starts a new segment if the current one is full or damaged.
func (r *Recorder) flush(now time.Time, v *verified.View) {
	if len(r.batch) == 0 && !r.failing {
		return
	}
	var err error
	if r.segments.remaining > 0 && len(r.batch) > 0 {
		err = r.segments.add(r.batch)
		if err == nil && r.segments.remaining <= 0 { // a heartbeat extends the segment to the start of the next
			err = r.segments.add([]audit.Record{{Kind: audit.Beat, Time: now}})
		}
	}
	if r.batch = nil; err == nil && r.segments.remaining <= 0 {
		err = r.segments.begin(now, audit.Opening{Root: v.Root, Decided: r.decided}, r.carryOver(v))
		if err == nil && r.failing {
			err = r.segments.add([]audit.Record{{Kind: audit.Missed, Time: now}})
		}
	}
	if err == nil {
		r.publishRetention(now, v.Root)
	} else if !r.failing {
		r.cfg.Log.Error("cannot write the audit log", "err", err)
	}
	r.failing, r.wrote = err != nil, now
}

// A receipt identifies the source of an event that carries a signed control.Receipt.
type receipt struct {
	kind      audit.Kind
	robot     member.Index
	requested bool
}

// receiptLog is the recorded state of one robot's receipts. They have their own rate limit, so that the
// reports of a crash-looping program cannot displace the command that restarts it.
type receiptLog struct {
	limiter
	recent [4]manifest.Digest // newest first; a receipt arrives both as a push and as a response
}

// RecordReceipt queues a robot's verified receipt for a remote command. If this node has sent the
// command, set requested, which exempts the receipt from the rate limit. RecordReceipt retains
// sealed and does not block.
func (r *Recorder) RecordReceipt(kind audit.Kind, robot member.Index, sealed []byte, requested bool) {
	r.enqueue(event{receipt: &receipt{kind, robot, requested}, data: sealed})
}

func (s *state) recordReceipt(e event) {
	l, sum := &s.robotOf(e.receipt.robot, e.view).receipts, manifest.Sum(e.data)
	if slices.Contains(l.recent[:], sum) || !e.receipt.requested && !l.allow(e.at) {
		return
	}
	copy(l.recent[1:], l.recent[:])
	l.recent[0] = sum
	s.record(e.receipt.kind, e.at, strconv.Itoa(int(e.receipt.robot)), e.data)
}
