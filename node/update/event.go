package update

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Kind is the reason why a release is wanted.
type Kind uint8

// The kinds.
const (
	Rollout Kind = 0 // a rollout has reached this robot
	CatchUp Kind = 1 // the release is active and this robot missed its rollout
	Revert  Kind = 2 // the swarm is rolling back to it
)

// String is "rollout", "catch-up" or "revert".
func (k Kind) String() string { return human.Enum(k, "kind", "rollout", "catch-up", "revert") }

// An Event is an input to an Updater. Only this package defines events.
//
// A response to an action carries the action's Op. Responses to abandoned operations are ignored.
type Event interface {
	fmt.Stringer
	event()
}

// Restarted describes what the driver found at startup. It must be the first event; the Updater
// does nothing before it.
type Restarted struct {
	Linked bool // whether the current link exists
	Link   Slot // the link's target
	Marked bool // whether the driver has marked a committed slot
	Mark   Slot // the marked slot
	// Running is true if the payload was found running from Slot, and the driver adopted it.
	Running bool
	Slot    Slot
	// Anew is true if the running payload was started externally, for example by systemd at boot.
	// That start has not been charged yet.
	Anew bool
	// Stopped is not empty if the payload was stopped manually. It explains how to start it again.
	// The payload stays stopped.
	Stopped string
	// Lost is true if a record existed but no copy of it is readable. The marked slot, or else the
	// linked slot, then counts as committed.
	Lost bool
}

// Wanted is the release that the newest order assigns to this robot. The driver resends it whenever
// the order changes and after each restart. It is not persisted, so a stale order cannot take
// effect.
type Wanted struct {
	Release manifest.Ref
	// Variant is the release's variant for this robot, or nil if there is none.
	Variant *manifest.Variant
	MayArm  bool // its batch is open, or it may catch up
	// Waits, if not empty, is a message naming another component that must be updated first. Until
	// then the release is staged but not activated. If Variant is nil, the wait never ends.
	Waits string
	// Window, if not empty, is the reason why an update window forbids a switch now. Until the driver
	// resends Wanted without it, the release is staged but not activated.
	Window string
	// WaitsCode and WindowCode, if set, make Waits and Window the details of causes with these codes.
	WaitsCode, WindowCode cause.Code

	// Unconfigured is true while the values that the release will run with are not on the robot. The release
	// is downloaded, but not staged, because a driver may check it against its values.
	Unconfigured bool
	// Paired is true if the payload's values change with the release, so that it must be restarted even
	// if its image stays the same.
	Paired bool
	// Modified is true if the committed slot no longer matches its image. A release with the same image is
	// then installed in the other slot.
	Modified bool

	Kind    Kind
	Rollout uint64 // ID of the rollout that assigns it; increases
	// Unrelated is true if Rollout is the swarm's latest rollout, but is about another release. It is then
	// no reason to retry a release that has failed.
	Unrelated bool
	// Replaces is the ID of a rollout that Rollout has replaced, or zero. A trial of that rollout ends at once
	// unless its payload is healthy, because it could delay the new release until its deadline.
	Replaces uint64
	// MinHealthy is how long a trial must run without a failed probe to commit. HealthyDeadline is
	// the time after activation at which an uncommitted trial rolls back. Both are rounded up to
	// seconds. Zero means DefaultMinHealthy and DefaultHealthyDeadline.
	MinHealthy, HealthyDeadline time.Duration
	// KnownGood is true if this robot has committed the variant before, and it has not failed here
	// since. The trial of a rollback (Kind Revert) to it then ends at the first healthy probe, but see
	// Updater.SetUntested.
	KnownGood bool
	// ByHand makes the switch a manual rollback of this robot, for the given Reason. Its Kind must be Revert.
	// It has one trial, even if the release has failed before, and does not wait for a stopped payload. If the
	// trial passes, the release that it leaves counts as failed, as after Back. If it fails, nothing does.
	// IgnoreGate lets it proceed while the gate is closed.
	ByHand, IgnoreGate bool
	Reason             string
}

// WaitCause returns Waits as a cause.
func (w Wanted) WaitCause() cause.Cause { return frozenCause(w.WaitsCode, w.Waits) }

// Retry requests another trial of a release that has failed on this robot. It only lifts the ban on
// that release. The update starts when Wanted names the release, and needs the usual permissions.
type Retry struct {
	Release manifest.Digest
	Reason  string // reported during the update, such as "retry requested by laptop"
}

// Unwanted signals that no release is assigned to this robot. A preparation is abandoned, and a
// trial is rolled back.
type Unwanted struct{ Reason string }

// Back requests an immediate rollback. During an update, the robot returns to the committed slot.
// Otherwise it rolls back from the committed release to the previous release.
type Back struct {
	Reason string
	// ByHand marks a manual request for this robot. It ignores a closed gate, counts as a failure of
	// the release, and prevents the same rollout from installing it again.
	ByHand bool
	// OrEmpty permits a rollback to the placeholder Packaged if the previous release is gone. The
	// driver must then treat the other slot as empty.
	OrEmpty bool
	// SkipPrevious makes OrEmpty apply even if the previous release is intact.
	SkipPrevious bool
}

// FetchDone signals that every chunk is in the slot and verified.
type FetchDone struct{ Op uint32 }

// FetchFailed signals that a download has failed: either no peer had the remaining chunks, or the
// disk is full, in which case Space is set.
type FetchFailed struct {
	Op    uint32
	Err   string
	Space bool
	Code  cause.Code // if set, Err is the detail of a cause with this code
}

// Progress reports the progress of a download.
type Progress struct {
	Op       uint32
	Permille uint16
}

// StageDone signals that the slot is verified, synced and ready to run.
type StageDone struct{ Op uint32 }

// StageFailed signals that the slot could not be prepared. With Damaged, it is also a response to Arm.
type StageFailed struct {
	Op      uint32
	Err     string
	Damaged bool       // verification failed: download again
	Later   bool       // temporary error: retry
	Code    cause.Code // if set, Err is the detail of a cause with this code
}

// Granted is the response to Arm that permits the switch. It also signals that the robot's
// interlock (its update lock) is open.
type Granted struct{ Op uint32 }

// Refused signals that this robot may not switch yet.
type Refused struct {
	Op     uint32
	Reason string
	// Turn is true if the robot only has to wait for other robots to switch first.
	Turn bool
	// Queued is true if TurnEnded will follow, so that the request need not be repeated soon. It
	// requires Turn.
	Queued bool
	Code   cause.Code // if set, Reason is the detail of a cause with this code
}

// TurnEnded signals that another robot has finished switching. If the Arm with this Op was refused
// with Turn set, the Updater repeats the request without waiting for its backoff.
type TurnEnded struct{ Op uint32 }

// GateClosed signals that the robot's interlock (its update lock) is closed. The Updater does not
// request permission to switch until it opens.
type GateClosed struct {
	// Hold is true if the application itself holds the gate closed, for example in flight. A
	// rollback then also waits, as long as the payload runs. The hold ends when the application
	// stops renewing it.
	//
	// Without Hold, only a permit is missing. That does not block a rollback, because an
	// application too broken to grant a permit must not be able to keep its own release.
	Hold   bool
	Reason string
}

// GateOpen signals that the interlock is open.
type GateOpen struct{}

// Activated signals that a Switch or Start action has started the payload. If the Switch had its
// Still field set, nothing was started, and Activated only signals that the link points to the new
// slot.
type Activated struct{ Op uint32 }

// ActivateFailed signals that a Switch or Start did not result in a running payload.
type ActivateFailed struct {
	Op  uint32
	Err string
	// Later is true if a hook requested a retry, and nothing was stopped or moved.
	Later bool
	// Unable is true if this robot cannot start the payload for a reason unrelated to the release.
	Unable bool
	Code   cause.Code // if set, Err is the detail of a cause with this code
}

// Stopped signals that a Stop has completed.
type Stopped struct{ Op uint32 }

// Probe is the result of one round of health probes.
type Probe struct {
	OK     bool
	Reason string // why a probe failed
}

// PayloadExited signals that the payload exited unexpectedly.
type PayloadExited struct {
	Slot   Slot
	Reason string // "exit status 3", "signal: killed"
	Again  bool   // it has already been restarted externally
	// Excused is true if something other than the release is suspected, such as new settings. The exit
	// of a committed payload then does not count towards a crash loop.
	Excused bool
}

// PayloadStopped signals a deliberate external stop, by a person or the system. The payload stays
// stopped until PayloadStarted.
type PayloadStopped struct {
	Reason string // message for users, including how to start it again
}

// PayloadStarted signals an external start or restart of the payload.
type PayloadStarted struct{ Slot Slot }

// StopAsked is a manual request to stop the payload. It stays stopped until StartAsked or
// PayloadStarted.
type StopAsked struct {
	Reason string // message for users, including how to start it again
}

// StartAsked is a manual request to start the payload again.
type StartAsked struct{}

// RestartAsked is a request to restart the committed payload. The restart does not count as a crash.
// It is ignored during a trial or a rollback. A payload that was stopped manually stays stopped; the
// Updater then emits a Switch with Still set, so that the driver can prepare the next start.
type RestartAsked struct{}

// Leaving signals a clean shutdown of this process, for example at power-off. A payload exit during
// or just before it is not a failure. It produces at most a Save, and later events are ignored.
type Leaving struct {
	// SwitchReboots is set if the driver reboots the machine for each Switch.
	SwitchReboots bool
}

// CommitDone signals that the driver has marked the committed slot.
type CommitDone struct{ Op uint32 }

// CommitFailed signals that the driver could not mark the slot. The Commit is retried.
type CommitFailed struct {
	Op  uint32
	Err string
}

// Saved signals that the record of the last Save is on disk.
type Saved struct{}

// SaveFailed signals that the record could not be written. The driver has not executed the actions
// that followed the Save.
type SaveFailed struct{ Err string }

// Tick signals that Deadline has passed.
type Tick struct{}

func (Restarted) event()      {}
func (Wanted) event()         {}
func (Unwanted) event()       {}
func (Retry) event()          {}
func (TurnEnded) event()      {}
func (Back) event()           {}
func (FetchDone) event()      {}
func (FetchFailed) event()    {}
func (Progress) event()       {}
func (StageDone) event()      {}
func (StageFailed) event()    {}
func (Granted) event()        {}
func (Refused) event()        {}
func (GateClosed) event()     {}
func (GateOpen) event()       {}
func (Activated) event()      {}
func (ActivateFailed) event() {}
func (Stopped) event()        {}
func (Probe) event()          {}
func (PayloadExited) event()  {}
func (PayloadStopped) event() {}
func (PayloadStarted) event() {}
func (StopAsked) event()      {}
func (RestartAsked) event()   {}
func (StartAsked) event()     {}
func (Leaving) event()        {}
func (CommitDone) event()     {}
func (CommitFailed) event()   {}
func (Saved) event()          {}
func (SaveFailed) event()     {}
func (Tick) event()           {}
