package component

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/internal/images"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/update"
)

// A Runner drives a component: it owns the update machine, executes what that
// wants, and brings it what happens.
type Runner struct {
	node   Node
	env    Env
	cfg    Config
	log    *slog.Logger
	record *recordfile.File
	probes *install.Probes
	images *images.Slots
	lost   bool
	now    atomic.Pointer[Standing]
	exit   atomic.Pointer[install.Exit] // the last that nobody had asked for; nil before
	ill    atomic.Pointer[illness]      // of the payload that runs; nil if its probes are well
	marred atomic.Pointer[string]       // what the program has changed of its own image; nil or empty is nothing
	waits  atomic.Pointer[string]       // which conditions of a fetch do not hold; nil or empty is none
	fails  atomic.Int32                 // how often in a row the payload did not start, or ended soon; for mend
	since  atomic.Int64                 // when it was last started, in nanoseconds since 1970
	looked time.Time                    // when mend last read the payload's files; of the start under way
	// unstopped is why the payload still runs though it was to be stopped; nil if it does not.
	unstopped atomic.Pointer[error]
	// events come from operations, the judge and the API; unbuffered, given up
	// when the sender's context ends.
	events chan update.Event
	judged chan struct{} // of depth 1: what runs here or beside it has changed, judge again
	kept   chan struct{} // of depth 1: another release is committed
	bye    chan struct{} // closed by Leave: this process is being ended in good order
	runs   chan struct{} // closed by own, which takes events
	began  chan struct{} // closed when the first start of the program was tried, or there is none

	last update.Wanted // of the newest order that wanted anything; belongs to judge

	// The fields below belong to run.
	u     *update.Updater
	busy  bool               // the program is being started, or stopped
	fetch context.CancelFunc // of the fetch under way
	// probing ends the probes that run; nil if none do.
	probing context.CancelFunc
	// gathers ends the waiting for others that switch together with this robot; nil before the first.
	gathers context.CancelFunc
	phase   update.Phase  // last told to the fail points; at first the record's
	told    update.Status // to the swarm
	toldAt  time.Time

	unstarted string // why the payload was not started last time; of the one start or switch under way
}

// Standing is what others may know of a component.
type Standing struct {
	update.Status
	Committed manifest.Ref // of the slot that is always allowed to run
	Filled    [2]bool      // slots that hold something, whole or not
	Gate      install.GateState

	record update.Record
}

// Close ends the serving of its images. The program goes on.
func (r *Runner) Close() error { return r.images.Close() }

// publish lets others see how the component stands.
func (r *Runner) publish() {
	rec := r.u.Record()
	s := &Standing{Status: r.u.Status(), Gate: r.cfg.Gate.State(), record: rec}
	for i := range rec.Slots {
		s.Filled[i] = rec.Slots[i].State != update.Empty
	}
	if rec.HasCommitted {
		s.Committed = rec.Slots[rec.Committed].Release
	}
	if s.Phase != member.Armed && r.gathers != nil { // it is not ready any more, or on its way
		r.gathers()
	}
	old := r.now.Swap(s)
	if old != nil && old.Phase != s.Phase && s.Phase == member.Reverted {
		r.Rejudge() // it may be this robot's turn for another release
	}
	if old != nil && old.Healthy < s.Healthy {
		r.node.Healthy(s.Committed, old.Healthy, s.Healthy)
	}
	if old != nil && old.Committed != s.Committed {
		r.Rejudge()
		r.node.Moved(r.cfg.Name)
		select {
		case r.kept <- struct{}{}:
		default:
		}
	}
}

// Rejudge has the component ask anew what is wanted of it: what runs on the machine has changed.
func (r *Runner) Rejudge() {
	select {
	case r.judged <- struct{}{}:
	default:
	}
}

// note records an event of the component.
func (r *Runner) note(kind, text string) {
	r.node.Note(r.cfg.Name, kind, text)
}

// Health is the robot's report, but for what only the node knows.
func (r *Runner) Health() *member.Health {
	s := r.Status()
	if w := r.Waiting(); w != "" {
		s.Reason = text.Clip(w, member.MaxReason)
	} else if m := r.Marred(); m != "" && s.Reason == "" {
		s.Reason = text.Clip(m, member.MaxReason)
	} else if why := r.node.Trouble(); why != "" && s.Reason == "" {
		s.Reason = text.Clip(why, member.MaxReason)
	}
	return &member.Health{
		Format: member.HealthFormat, Component: r.cfg.Name, Release: s.Release.Digest, Running: s.Running.Digest,
		Phase: s.Phase, Result: s.Result, Healthy: s.Healthy, Progress: s.Progress, Crashes: s.Crashes, Failures: s.Failures,
		Held: s.Held, Reason: s.Reason,
	}
}

// Run brings the component from release to release until ctx ends. The payload
// goes on when it does.
func (r *Runner) Run(ctx context.Context) error {
	found, err := r.cfg.Installer.Find(ctx)
	if err != nil {
		close(r.began)
		return fmt.Errorf("component %s: %w", r.cfg.Name, err)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.cfg.Installer.Run(ctx) })
	g.Go(func() error { return r.own(ctx, g, found) })
	g.Go(func() error { return r.watchImage(ctx) })
	return g.Wait()
}

// own is the goroutine of the machine.
func (r *Runner) own(ctx context.Context, g *errgroup.Group, found install.Found) error {
	kept, began := r.node.Joined(), r.began
	had := found.Marked || found.Linked || found.Running
	if !had && blank(r.u.Record()) { // the swarm says what comes first
		close(began)
		began = nil
		select {
		case <-kept:
		case <-ctx.Done():
			return nil
		}
	}
	close(r.runs)
	r.step(ctx, g, r.cfg.Gate.State().Event())
	r.step(ctx, g, r.rests(found).Event(r.lost || had && blank(r.u.Record())))
	timer := time.NewTimer(0)
	defer timer.Stop()
	bye, turns, served := r.bye, r.turns(), true
	for {
		if began != nil && !r.busy {
			close(began)
			began = nil
		}
		r.probe(ctx, g)
		timer.Reset(r.sleep())
		var e update.Event
		select {
		case <-ctx.Done():
			if r.node.Leaving() && bye != nil {
				r.step(ctx, g, update.Leaving{})
			}
			return nil
		case <-kept:
			kept, e = nil, update.Tick{}
			if r.u.Record().Phase != member.Fetching {
				r.images.SweepPack()
			}
			served = r.images.Resume(r.u.Record())
			g.Go(func() error { return r.judge(ctx) })
		case <-bye:
			bye, e = nil, update.Leaving{}
		case e = <-r.events:
		case p := <-r.probes.Results():
			e = r.answered(ctx, p)
			r.feel(e)
		case x := <-r.cfg.Installer.Exited():
			e = r.exited(x)
		case t := <-turns:
			e = r.turned(t)
		case <-r.cfg.Gate.Changed():
			e = r.cfg.Gate.State().Event()
		case <-timer.C:
			served = served || r.images.Resume(r.u.Record())
			r.step(ctx, g, r.cfg.Gate.State().Event())
			e = update.Tick{}
		}
		r.step(ctx, g, e)
	}
}

// blank reports whether a record says that nothing was ever installed. If the driver knows of
// something all the same, the record was deleted.
func blank(rec update.Record) bool {
	return !rec.HasCommitted && rec.Slots[update.A].State == update.Empty && rec.Slots[update.B].State == update.Empty
}

// sleep is how long nothing needs to be done.
func (r *Runner) sleep() time.Duration {
	at := r.u.Deadline()
	if next := r.cfg.Gate.State().Next; !next.IsZero() && (at.IsZero() || next.Before(at)) {
		at = next
	}
	if at.IsZero() {
		return time.Minute
	}
	return max(time.Until(at), time.Millisecond)
}

// step hands an event to the machine and executes what it wants, in order; a Save
// comes first and is on disk before the next action begins.
func (r *Runner) step(ctx context.Context, g *errgroup.Group, e update.Event) {
	switch e.(type) {
	case update.Activated, update.ActivateFailed, update.Stopped:
		r.busy = false
	}
	queue := []update.Event{e}
	for len(queue) > 0 {
		actions := r.u.Step(time.Now(), queue[0])
		queue = queue[1:]
		if len(actions) > 0 {
			if s, ok := actions[0].(update.Save); ok {
				actions = actions[1:]
				if err := r.record.Save(s.Record); err != nil {
					r.log.Error("record not saved", "err", err)
					queue = append(queue, update.SaveFailed{Err: err.Error()})
					continue
				}
				queue = append(queue, update.Saved{})
			}
		}
		r.failPoints()
		if len(actions) > 0 || len(queue) > 0 {
			r.publish() // hooks say how things stand
		}
		for _, a := range actions {
			r.execute(ctx, g, a)
		}
	}
	r.publish()
}

// failPoints names the phase that the last step led to, and before it those on the
// way to armed that the step passed through. What is worth a write is on disk, and
// nothing of what the phase wants has begun.
func (r *Runner) failPoints() {
	to := r.u.Status().Phase
	if to == r.phase {
		return
	}
	r.log.Info("phase", "phase", to, "release", r.u.Status().Release.Version, "reason", r.u.Status().Reason)
	from := to
	if r.phase >= member.Fetching && r.phase < to && to <= member.Armed {
		from = r.phase + 1
	}
	r.phase = to
	for p := from; p <= to; p++ {
		r.failPoint(p.String())
	}
}

// failPoint stops the process at a step if a test asks for it.
func (r *Runner) failPoint(step string) {
	r.node.FailPoint(r.cfg.Name + "/" + step)
}

// send hands an event to the machine's goroutine.
func (r *Runner) send(ctx context.Context, e update.Event) {
	select {
	case r.events <- e:
	case <-ctx.Done():
	}
}
