package component

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/update"
)

// A Runner runs the updates of one component. It owns the update state machine, feeds it events and
// executes its actions.
type Runner struct {
	node       Node
	env        Env
	cfg        Config
	log        *slog.Logger
	record     *recordfile.File
	probes     *install.Probes
	images     *inventory.Slots
	repairer   *Repairer
	staged     stagedSlot
	recordLost bool
	current    atomic.Pointer[Snapshot]
	exit       atomic.Pointer[install.Exit]  // the last unexpected exit, or nil
	failure    atomic.Pointer[probeFailure]  // nil while the running program passes its probes
	modified   atomic.Pointer[modifications] // the result of CheckImage; nil before the first check
	waitCause  atomic.Pointer[cause.Cause]   // why the download is blocked; nil or zero if it is not
	fails      atomic.Int32                  // consecutive failed starts or early exits
	differing  atomic.Uint64                 // counter of the last release whose system packages were logged as different
	startedAt  atomic.Int64                  // time of the last start, in Unix nanoseconds
	verifiedAt time.Time                     // when repair last verified the image; owned by the start in progress
	// stopErr is the error of the last attempt to stop the program, or nil if it succeeded.
	stopErr atomic.Pointer[error]
	remote  remoteState
	// manual is the manual rollback that waits for its switch, or nil. manualBegan signals a new one.
	manual      atomic.Pointer[manualRequest]
	manualBegan async.Broadcast
	// events receives from running actions, reconcile and the API. It is unbuffered, and senders
	// give up when their context ends.
	events       chan update.Event
	reconcileNow chan struct{} // capacity 1; wakes reconcile after this or another component changed
	committed    chan struct{} // capacity 1; signals that the committed slot has other content
	mayPrefill   chan struct{} // capacity 1; signals a commit to prefillSpareSlot
	probeFailed  chan struct{} // capacity 1; see ProbeFailed
	checking     chan struct{} // capacity 1; a semaphore for CheckImage
	shutdown     chan struct{} // closed by Shutdown at a clean shutdown
	ready        chan struct{} // closed when the event loop starts to accept events
	started      chan struct{} // closed after the first start attempt, or if no program is installed

	// The fields below are owned by the event loop.
	u           *update.Updater
	program     programHistory
	saved       savedReason        // the last one written
	busy        bool               // the program is being started or stopped
	doubt       bool               // the last result of Env.Doubt
	cancelFetch context.CancelFunc // cancels the download in progress
	// cancelProbes stops the running probes. It is nil if none are running.
	cancelProbes context.CancelFunc
	// cancelGather cancels the wait for robots that switch together with this one. It is nil before
	// the first wait.
	cancelGather context.CancelFunc
	phase        update.Phase  // the last phase passed to the fail points; initially the recorded phase
	reported     update.Status // the last status reported to the swarm
	reportedAt   time.Time

	startErr string // the last start error; owned by the start or switch in progress
}

// Snapshot is a snapshot of a component's state for other goroutines.
type Snapshot struct {
	update.Status
	// Cause and StopCause supersede the short texts Reason and Stopped. Cause includes what the Runner
	// has observed itself.
	Cause, StopCause cause.Cause

	Committed manifest.Ref // the release in the committed slot, which may always run
	Filled    [2]bool      // whether each slot holds an image, complete or not
	Modified  []string     // the modified files of the release Committed; set only by DetailedStatus

	// Program is the state of the program of the release Running. ProgramCause explains a state that is
	// failing or stopped, and is not shortened.
	Program      member.ProgramState
	ProgramCause string

	record     update.Record
	busy       bool           // a start or stop is in progress
	startError string         // why the last start failed; empty if it succeeded
	doubt      bool           // the last result of Env.Doubt
	history    programHistory // of the release Running
}

// Close stops serving the component's images. The program keeps running.
func (r *Runner) Close() error { return r.images.Close() }

// publish stores a new snapshot of the component's state and signals the changes.
func (r *Runner) publish() {
	rec := r.u.Record()
	s := &Snapshot{Status: r.u.Status(), record: rec, busy: r.busy, doubt: r.doubt, startError: r.program.startError}
	for i := range rec.Slots {
		s.Filled[i] = rec.Slots[i].State != update.Empty
	}
	if rec.HasCommitted {
		s.Committed = rec.Slots[rec.Committed].Release
	}
	if s.Phase != member.Armed && r.cancelGather != nil { // the robot is not ready any more, or is already switching
		r.cancelGather()
	}
	if !r.busy && s.Up {
		r.program.follow(time.Now(), s.Running.Digest) // the driver may have adopted the program, or deferred a switch
	}
	s.Cause, s.StopCause = r.u.Causes()
	s.Program, s.ProgramCause = r.program.state(time.Now(), s)
	s.history = r.program
	r.saveReason(&rec)
	old := r.current.Swap(s)
	if old == nil {
		return
	}
	if r.env.Pairs != nil && old.Phase == member.Trial && old.Release == s.Committed {
		r.env.Pairs.OnPassed(r.cfg.Name)
	}
	if old.Program != s.Program {
		r.node.Reporter.SendReport()
	}
	if r.env.Config != nil && (old.Program != s.Program || old.Phase != s.Phase || old.Held != s.Held) {
		r.env.Config.OnChange()
	}
	if rec.OnManualTrial() {
		r.manual.Store(nil)
	}
	if old.Phase != s.Phase && (s.Phase == member.Reverted || old.record.OnManualTrial()) {
		r.Reconcile() // the robot may be due for another release
	}
	if old.Healthy < s.Healthy {
		r.node.Reporter.Healthy(s.Committed, old.Healthy, s.Healthy)
	}
	if old.Committed != s.Committed {
		r.Reconcile()
		r.node.Targets.OnCommit(r.cfg.Name)
		async.Signal(r.committed)
		async.Signal(r.mayPrefill)
	}
}

// Reconcile makes the component recompute its desired state. Call it when the software running on the
// machine has changed.
func (r *Runner) Reconcile() {
	async.Signal(r.reconcileNow)
}

// note records an event of the component.
func (r *Runner) note(kind, text string) {
	r.node.History.RecordEvent(r.cfg.Name, kind, text)
}

// DetailedStatus is like Status, but its cause includes a blocked download, modified files and data that
// a rollback has not restored.
func (r *Runner) DetailedStatus() Snapshot {
	s := r.Status()
	w := r.modificationsOf(s.Committed)
	s.Modified = w.changed
	if c := r.waitCause.Load(); c != nil && c.Code != "" {
		s.Cause = *c
	} else if s.Cause.Code == "" && s.Phase != member.Trial { // a trial runs the other slot
		s.Cause = w.cause()
	}
	if d, ok := r.cfg.Installer.(dataRestorer); ok {
		s.Cause = withRestoreFailure(s.Cause, s.Phase, d.RestoreFailure())
	}
	return s
}

// Health returns the component's health report. The node fills in the remaining fields.
func (r *Runner) Health() *member.Health {
	h, _ := r.Report()
	return h
}

// Report is like Health, but also returns the status behind the report, which has the full cause.
func (r *Runner) Report() (*member.Health, Snapshot) {
	s := r.DetailedStatus()
	if s.Cause.Code == "" {
		s.Cause = r.node.Reporter.MachineProblem()
	}
	if !s.Declined.IsZero() && (s.Cause.Code == "" || s.Cause.Code == cause.Other) { // other nodes would expect an update
		s.Cause = cause.Cause{Code: cause.LeftEarlier, Detail: s.Declined.Version}
	}
	h := &member.Health{
		Format: member.HealthFormat, Component: r.cfg.Name, Release: s.Release.Digest, Running: s.Running.Digest,
		Phase: s.Phase, Result: s.Result, Healthy: s.Healthy, Progress: s.Progress, Crashes: s.Crashes, Failures: s.Failures,
		Held: s.Held || r.reportsWindowAsLock(&s),
	}
	h.SetProgram(s.Program)
	h.SetCause(s.Cause)
	h.SetAttempt(s.Rollout)
	if len(s.Modified) > 0 && s.Running == s.Committed {
		h.MarkModified()
	}
	if h.Held && s.Program.Failing() && (!s.Held || r.cfg.Gate.State().Mode != install.GatePermit) {
		h.MarkHeldTemporarily()
	}
	return h, s
}

// Run updates the component until ctx ends. The program keeps running after Run returns.
func (r *Runner) Run(ctx context.Context) error {
	found, err := r.cfg.Installer.Find(ctx)
	if err != nil {
		close(r.started)
		return fmt.Errorf("component %s: %w", r.cfg.Name, err)
	}
	if found.Running {
		r.followLock(found.Slot)
	} else if found.Linked {
		r.followLock(found.Link)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.cfg.Installer.Run(ctx) })
	g.Go(func() error { return r.eventLoop(ctx, g, found) })
	g.Go(func() error { return r.watchImage(ctx) })
	g.Go(func() error { return r.prefillSpareSlot(ctx) })
	g.Go(func() error { return r.repairer.run(ctx) })
	g.Go(func() error { r.cfg.Gate.Run(ctx, r.log); return nil })
	return g.Wait()
}

// eventLoop runs the state machine.
func (r *Runner) eventLoop(ctx context.Context, g *errgroup.Group, found install.Found) error {
	kept, began := r.node.Swarm.Joined(), r.started
	had := found.Marked || found.Linked || found.Running
	if !had && isBlank(r.u.Record()) { // nothing is installed, so wait for the swarm to name the first release
		close(began)
		began = nil
		select {
		case <-kept:
		case <-ctx.Done():
			return nil
		}
	}
	r.loadReason()
	close(r.ready)
	r.step(ctx, g, r.Lock().Event())
	r.step(ctx, g, r.applyRemoteMarker(r.applyStopMarker(found)).Event(r.recordLost || had && isBlank(r.u.Record())))
	timer := time.NewTimer(0)
	defer timer.Stop()
	bye, turns, served := r.shutdown, r.externalChanges(), true
	for {
		if began != nil && !r.busy {
			close(began)
			began = nil
		}
		r.startProbes(ctx, g)
		r.endRemoteStop(ctx, g)
		timer.Reset(r.nextWakeup())
		var e update.Event
		select {
		case <-ctx.Done():
			if r.node.Swarm.Leaving() && bye != nil {
				r.step(ctx, g, r.leaving())
			}
			return nil
		case <-kept:
			kept, e = nil, update.Tick{}
			if r.u.Record().Phase != member.Fetching {
				r.images.SweepPack()
			}
			served = r.images.Resume(r.u.Record())
			g.Go(func() error { return r.reconcile(ctx) })
		case <-bye:
			bye, e = nil, r.leaving()
		case e = <-r.events:
		case p := <-r.probes.Results():
			p.Reason = r.env.Secrets.String(p.Reason)
			e = r.onProbe(ctx, p)
			r.trackHealth(e)
		case x := <-r.cfg.Installer.Exited():
			e = r.onExit(r.redactExit(x))
		case t := <-turns:
			e = r.onExternalChange(t)
		case <-r.cfg.Gate.Changed():
			e = r.Lock().Event()
		case <-timer.C:
			served = served || r.images.Resume(r.u.Record())
			r.step(ctx, g, r.Lock().Event())
			e = update.Tick{}
		}
		if r.env.Lock != nil {
			r.step(ctx, g, r.Lock().Event())
		}
		r.step(ctx, g, e)
	}
}

// leaving returns the event for a clean shutdown.
func (r *Runner) leaving() update.Leaving {
	script, ok := r.cfg.Installer.(*install.Script)
	return update.Leaving{SwitchReboots: ok && script.Capabilities().Reboot}
}

// isBlank reports whether an update record shows that nothing was ever installed. If the record is
// blank but the driver finds an installation, the original record must have been deleted.
func isBlank(rec update.Record) bool {
	return !rec.HasCommitted && rec.Slots[update.A].State == update.Empty && rec.Slots[update.B].State == update.Empty
}

// nextWakeup returns the time until the next deadline.
func (r *Runner) nextWakeup() time.Duration {
	at := r.u.Deadline()
	if next := r.cfg.Gate.State().Next; !next.IsZero() && (at.IsZero() || next.Before(at)) {
		at = next
	}
	if next := r.program.settledAt(); next.After(time.Now()) && (at.IsZero() || next.Before(at)) {
		at = next
	}
	if at.IsZero() {
		return time.Minute
	}
	return max(time.Until(at), time.Millisecond)
}

// step feeds an event to the state machine and executes the resulting actions in order. A Save
// action comes first, and reaches the disk before the next action starts.
func (r *Runner) step(ctx context.Context, g *errgroup.Group, e update.Event) {
	if d, ok := e.(decision); ok {
		e = d.decide()
	}
	if w, ok := e.(update.Wanted); ok && w.ByHand && r.Manual() == nil { // the rollback has ended since the decision
		e = update.Tick{}
	}
	switch e.(type) {
	case update.Activated, update.ActivateFailed, update.Stopped:
		r.busy = false
	case update.RestartAsked: // the exits before a requested restart do not describe the new run
		r.program.exits = 0
	}
	e = r.redactEvent(e)
	if r.env.Doubt != nil {
		r.doubt = r.env.Doubt()
		r.u.SetDoubt(r.doubt)
	}
	r.u.SetUntested(r.runsUntestedPair())
	r.program.observe(time.Now(), e)
	queue := []update.Event{e}
	for len(queue) > 0 {
		actions := r.u.Step(time.Now(), queue[0])
		queue = queue[1:]
		if len(actions) > 0 {
			if s, ok := actions[0].(update.Save); ok {
				actions = actions[1:]
				if err := r.record.Save(s.Record); err != nil {
					r.log.Error("cannot save the update record", "err", err)
					if m := r.manual.Load(); m != nil {
						m.fail(fmt.Errorf("%w: %w", errUnsaved, err))
					}
					queue = append(queue, update.SaveFailed{Err: err.Error()})
					continue
				}
				queue = append(queue, update.Saved{})
			}
		}
		r.failPoints()
		for _, a := range actions {
			r.announce(a)
		}
		if len(actions) > 0 || len(queue) > 0 {
			r.publish() // hooks read the published status
		}
		for _, a := range actions {
			r.execute(ctx, g, a)
		}
	}
	r.publish()
}

// failPoints triggers the crash-test hooks (fail points) after the update phase has changed. One
// step of the state machine may pass through several preparation phases. The fail points of these
// phases are triggered first, followed by the fail point of the new phase. When failPoints runs,
// the update record is on disk, and no action of the new phase has started.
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

// failPoint terminates the process at a step if a test has requested it.
func (r *Runner) failPoint(step string) {
	if r.env.FailPoint != nil {
		r.env.FailPoint(r.cfg.Name + "/" + step)
	}
}

// send passes an event to the event loop.
func (r *Runner) send(ctx context.Context, e update.Event) {
	select {
	case r.events <- e:
	case <-ctx.Done():
	}
}
