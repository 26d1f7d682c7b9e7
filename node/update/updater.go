package update

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// DefaultMinHealthy is Wanted.MinHealthy when it is zero.
	DefaultMinHealthy = time.Minute
	// DefaultHealthyDeadline is Wanted.HealthyDeadline when it is zero.
	DefaultHealthyDeadline = 15 * time.Minute
	// DefaultLateWindow is the default for Config.LateWindow. A day is common with greenboot and
	// RAUC.
	DefaultLateWindow = 24 * time.Hour
	// SettledAfter is how long a payload must run before its earlier exits and boots are forgotten.
	SettledAfter = 10 * time.Minute
	// CrashLoop is the number of exits within SettledAfter, or of consecutive bad boots, that
	// counts as a crash loop.
	CrashLoop = 5

	// exitGrace is the delay before a payload exit counts as a crash. A shutdown often ends the
	// payload just before this process, for example when both are in one systemd unit.
	exitGrace = time.Second

	// shortTrial is the least time for which a known good release must run before it is committed.
	// It catches a payload that has no probes and exits at once, for example because the failed
	// release has migrated its data.
	shortTrial = 2 * time.Second
	// untestedTrial is the least healthy time of a rollback to an untested pair; see SetUntested. A
	// rollback has no fallback after its commit, which a shorter MinHealthy relies on.
	untestedTrial = 30 * time.Second

	// interruptionSteps is how many of the MaxTransitions a reboot during a trial uses up. It limits
	// a trial to about nine power cuts or hangs. The record cannot gain a counter of its own.
	interruptionSteps = 3

	maxStageFailures = 3               // excluding temporary errors
	maxMoves         = 12              // phase changes per step; the rest wait for the next event
	deferAfter       = 3               // consecutive failures before the robot reports a deferral
	firstBackoff     = time.Second     // doubles with each retry
	turnBackoff      = 4 * time.Second // maximum while other robots switch first
	maxBackoff       = time.Minute     // except for a full disk
	spaceBackoff     = 2 * time.Minute // a full disk rarely clears, and each check counts chunks
	saveBackoff      = 10 * time.Second
	maxTrialSave     = 30 * time.Second // maximum save interval during a trial
	lateSave         = 10 * time.Minute // save interval during the late window
)

// Config configures an Updater. The zero value is valid.
type Config struct {
	// TrialRestarts is how often the payload may be restarted after exiting during a trial. Each
	// restart costs an attempt. With zero, the first exit ends the trial.
	TrialRestarts int
	// LateWindow is how long after a commit a crash loop causes a fallback to the previous release.
	// Zero means DefaultLateWindow.
	LateWindow time.Duration
	// NoLateFallback leaves a robot on a committed release that crash-loops, and
	// only reports it.
	NoLateFallback bool
	// CrashLoopExits is the number of exits within SettledAfter that counts as a crash loop. Zero
	// means CrashLoop.
	CrashLoopExits int
}

// prep identifies the pending operation that prepares the target release: a Fetch, Stage or Arm.
// The type act identifies the pending operation on the payload.
type prep uint8

const (
	prepNone prep = iota
	prepFetch
	prepStage
	prepArm
)

type act uint8

const (
	actNone act = iota
	actSwitch
	actStart
	actStop
)

// An Updater is the update state machine for one component of one robot. It does no I/O and reads
// no clock: the caller passes in events and the time, and executes the returned actions. It is
// deterministic and not safe for concurrent use.
type Updater struct {
	cfg Config
	rec Record
	why cause.Cause // see RecordCause
	// durable is the record on disk. saving is the record being written.
	durable, saving Record
	began           bool // Restarted was seen
	now             time.Time
	out             []Action
	save            bool   // rec must be on disk before out is executed
	op              uint32 // last Op assigned
	batchOp         uint32 // last Op assigned before the latest step with a Save

	want   Wanted
	wanted bool
	gate   GateClosed
	closed bool
	forced bool // the rollback ignores the gate

	prep      prep
	prepOp    uint32
	prepTries int       // consecutive failures
	turnTries int       // consecutive refusals because it is another robot's turn
	prepAt    time.Time // earliest next operation on the target
	progress  uint16    // download progress, per mille

	doubt   bool // see SetDoubt
	doubted doubtedFailure

	untested bool // see SetUntested

	watch        failureWatch
	retryAt      time.Time // next automatic retry of a failed release; zero if none is scheduled
	earlyRetryAt time.Time // before this time, a recovery does not bring a retry forward
	retry        Retry     // the retry in progress; zero if there is none

	act       act
	actOp     uint32
	actTo     Slot
	actTries  int            // consecutive failures
	actAt     time.Time      // earliest next start or rollback
	stuck     bool           // the last switch back failed, so try a plain start next
	earlyExit *PayloadExited // an exit that arrived while act was pending

	stoppedBy cause.Cause    // reason for an external stop; zero if not stopped
	toStop    bool           // a requested stop is pending, even if the record cannot be saved
	toRestart bool           // a requested restart is pending
	blocked   cause.Cause    // why the payload cannot be started; it is retried
	leaving   bool           // shutting down
	ended     *PayloadExited // an exit that is waiting for exitGrace
	endedAt   time.Time      // time of that exit
	charged   bootCharge     // refundable charge of the last start
	bootSteps uint16         // transitions charged for this boot, which only a deliberate stop refunds
	crashed   bool           // the payload has crashed since it last settled

	up          bool          // the payload runs, from rec.Current
	upAt        time.Time     // when it started
	exits       []time.Time   // recent exits of the committed payload, at most Config.CrashLoopExits
	restarts    int           // during this trial
	unswitched  bool          // the switch of this trial has failed, so the link may still point to the old slot
	resumed     bool          // this trial was interrupted, and its batch goes on without it
	healthyAt   time.Time     // start of the current healthy period; zero if not healthy
	healthyFor  time.Duration // earlier healthy time of the committed payload, before clean stops
	trialEnd    time.Time
	lateEnd     time.Time // zero: the late window is closed
	saveAt      time.Time // next periodic save
	unsaved     bool      // rec has changes that could not be saved
	saveRetryAt time.Time // no save is retried before this time
	marked      bool      // the driver has marked rec.Committed
	markOp      uint32    // Op of the pending Commit
	markAt      time.Time
	crashes     uint16
	// releaseExits counts the exits of exitedRelease after its commit; see Status.Exits.
	releaseExits  uint16
	exitedRelease manifest.Ref
	failures      uint16
	reportedAs    Status
}

// New returns an Updater that resumes from rec, which must come from NewRecord or pass Check.
func New(rec Record, cfg Config) *Updater {
	cfg.LateWindow = cmp.Or(cfg.LateWindow, DefaultLateWindow)
	cfg.CrashLoopExits = cmp.Or(cfg.CrashLoopExits, CrashLoop)
	return &Updater{cfg: cfg, rec: rec, durable: rec, saving: rec}
}

// Record returns the current record, which may not be saved yet.
func (u *Updater) Record() Record { return u.rec }

// Step handles e and returns the actions to execute, in order. now must never decrease.
func (u *Updater) Step(now time.Time, e Event) []Action {
	u.pauseTrialClock(now)
	u.now, u.out, u.save = now, nil, false
	if u.leaving {
		return nil
	}
	before := u.op
	u.elapse()
	u.handle(e)
	u.advance()
	u.prependSave(before)
	if s := u.Status(); u.began && shouldReport(s, u.reportedAs) {
		u.reportedAs = s
		u.emit(Report{s})
	}
	return u.out
}

// advance runs the current phase's handler until the phase stops changing. Each handler starts one
// operation, changes the phase, or does nothing.
func (u *Updater) advance() {
	if !u.began || u.leaving {
		return
	}
	u.processExit()
	if u.toStop && u.act == actNone {
		u.stop()
	}
	was := Phase(member.Phases)
	for range maxMoves {
		if was == u.rec.Phase {
			break
		}
		was = u.rec.Phase
		switch {
		case preparing(was):
			u.prepare()
		case was == member.Trial:
			u.checkTrial()
		case was == member.Reverting:
			u.runRollback()
		default:
			u.maybeBegin()
		}
	}
	u.restartIfRequested()
	u.supervise()
	u.mark()
}

// preparing reports whether p is a phase of an update before the switch.
func preparing(p Phase) bool { return p >= member.Fetching && p <= member.Armed }

// emit appends an action to the step's output.
func (u *Updater) emit(a Action) { u.out = append(u.out, a) }

func (u *Updater) nextOp() uint32 {
	u.op++
	return u.op
}

// prependSave puts a Save in front of the step's actions if the record has changed. The argument is
// the last operation number (Op) that was assigned before this step.
func (u *Updater) prependSave(before uint32) {
	if !u.save {
		return
	}
	u.rec.TrialLeft, u.rec.LateLeft = 0, 0
	if u.rec.Phase == member.Trial {
		u.rec.TrialLeft = secondsUntil(u.now, u.trialEnd)
		if u.leaving { // offset the deduction at restart: a clean shutdown loses no time
			u.rec.TrialLeft += uint32(u.trialSave() / time.Second)
		}
	}
	u.rec.LateLeft = secondsUntil(u.now, u.lateEnd)
	if u.now.Before(u.saveRetryAt) {
		u.saveAt, u.unsaved = u.saveRetryAt, true
		return
	}
	u.saving, u.batchOp = u.rec, before
	u.out = append([]Action{Save{u.rec}}, u.out...)
	u.saveAt = time.Time{}
	switch {
	case u.rec.Phase == member.Trial && !u.leaving && u.stopCause().Code == "":
		u.saveAt = u.now.Add(u.trialSave())
	case u.rec.LateLeft > 0:
		u.saveAt = u.now.Add(lateSave)
	}
}

// trialSave returns the interval at which a trial's remaining time is saved. After a power failure,
// the saved time may be too high by up to one interval, so each restart subtracts one interval from
// it.
func (u *Updater) trialSave() time.Duration {
	d := time.Duration(u.rec.HealthyDeadline) * time.Second / 8
	return min(max(d, time.Second), maxTrialSave)
}

func secondsUntil(now, end time.Time) uint32 {
	if !end.After(now) {
		return 0
	}
	return uint32(end.Sub(now) / time.Second)
}

// Deadline returns when Step next needs a Tick, or the zero time if it needs none.
func (u *Updater) Deadline() time.Time {
	var first time.Time
	sooner := func(t time.Time) {
		if t.After(u.now) && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	sooner(u.prepAt)
	sooner(u.retryAt)
	sooner(u.doubted.until)
	sooner(u.actAt)
	sooner(u.saveAt)
	sooner(u.saveRetryAt)
	sooner(u.markAt)
	sooner(u.refundAt())
	if u.crashLooped() || u.isRetryDue() {
		sooner(u.recoveryTime())
		sooner(u.earlyRetryAt)
	}
	if u.ended != nil {
		sooner(u.endedAt.Add(exitGrace))
	}
	if u.rec.Phase == member.Trial && u.stopCause().Code != "" {
		return first
	}
	if u.rec.Phase == member.Trial {
		sooner(u.trialEnd)
		sooner(u.commitTime())
	} else if u.up && (u.rec.Boots > 0 || len(u.exits) > 0 || u.crashed) {
		sooner(u.upAt.Add(SettledAfter))
	}
	return first
}

func (u *Updater) minHealthy() time.Duration {
	return time.Duration(u.rec.MinHealthy) * time.Second
}

// elapse applies the timers that have expired.
func (u *Updater) elapse() {
	if !u.lateEnd.IsZero() && !u.now.Before(u.lateEnd) {
		u.lateEnd, u.rec.Boots, u.save = time.Time{}, 0, true
	}
	if u.up && u.rec.Phase != member.Trial && !u.now.Before(u.upAt.Add(SettledAfter)) {
		u.exits, u.actTries, u.crashed, u.charged.boots = nil, 0, false, 0
		if u.rec.Boots > 0 {
			u.rec.Boots, u.save = 0, true
		}
	}
	if at := u.refundAt(); !at.IsZero() && !u.now.Before(at) {
		u.refund()
	}
	u.clearFailure()
	if !u.saveAt.IsZero() && !u.now.Before(u.saveAt) {
		u.save = true
	}
}

// move enters phase p and schedules a save.
func (u *Updater) move(p Phase, reason cause.Cause) {
	u.rec.Phase, u.save = p, true
	u.setReason(reason)
}

// countTransition counts a step that discards work, such as a restarted download, towards
// MaxTransitions. It reports false if the update has already reached that limit.
func (u *Updater) countTransition() bool {
	if u.rec.Transitions >= MaxTransitions {
		return false
	}
	u.rec.Transitions++
	return true
}

// backoff returns the delay after n consecutive failures.
func backoff(n int) time.Duration {
	return min(firstBackoff<<min(max(n-1, 0), 10), maxBackoff)
}

// allowedSlot returns the slot that may run, if any.
func (u *Updater) allowedSlot() (Slot, bool) {
	if u.rec.Phase == member.Trial {
		return u.rec.Into, true
	}
	return u.rec.Committed, u.rec.HasCommitted
}

// failedBefore reports whether release d failed on this robot in the rollout with the given ID or
// in a later rollout.
func (u *Updater) failedBefore(d manifest.Digest, id uint64) bool {
	return slices.ContainsFunc(u.rec.Failed, func(f Failure) bool { return f.Release == d && id <= f.Rollout })
}
