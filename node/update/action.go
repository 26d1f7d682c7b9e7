package update

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// An Action is an instruction to the driver. Only this package defines actions. The driver executes
// them in order. A step has at most one Save, which comes first and must be on disk before the next
// action starts.
type Action interface {
	fmt.Stringer
	action()
}

// Save writes the record. The driver responds with Saved or SaveFailed.
type Save struct{ Record Record }

// Fetch downloads the image of Variant into Slot, reusing valid data that is already there. It
// cancels any earlier Fetch. The driver responds with Progress events, then FetchDone or
// FetchFailed.
type Fetch struct {
	Op      uint32
	Slot    Slot
	Release manifest.Ref
	Variant manifest.Variant
}

// CancelFetch cancels the Fetch with this Op. Downloaded data is kept.
type CancelFetch struct{ Op uint32 }

// Stage verifies Slot against its manifest and prepares it to run. The driver responds with
// StageDone or StageFailed.
type Stage struct {
	Op      uint32
	Slot    Slot
	Content SlotRecord
}

// Arm requests permission to switch. The driver responds with Granted or Refused.
type Arm struct {
	Op      uint32
	Slot    Slot
	Release manifest.Ref
	Kind    Kind
	Rollout uint64
}

// Switch stops the payload, points the link that selects the current slot at the slot To, and
// starts the payload from that slot. The driver responds with Activated or ActivateFailed.
type Switch struct {
	Op      uint32
	To      Slot
	Content SlotRecord // the contents of To
	Back    bool       // a rollback: run the revert hooks
	// Still is true if the payload was stopped manually. The driver moves the link but starts
	// nothing.
	Still bool
}

// Start starts the payload in Slot, even if the link points elsewhere. The driver responds with
// Activated or ActivateFailed.
type Start struct {
	Op      uint32
	Slot    Slot
	Content SlotRecord
}

// Stop stops the payload. The driver responds with Stopped.
type Stop struct{ Op uint32 }

// Commit makes the driver store its own mark, separate from the Record, that Slot is the committed
// slot. The mark is used if the Record is lost. The operation must be idempotent. The driver
// responds with CommitDone or CommitFailed.
type Commit struct {
	Op      uint32
	Slot    Slot
	Content SlotRecord
}

// Report sends a changed Status to the swarm.
type Report struct{ Status Status }

func (Save) action()        {}
func (Fetch) action()       {}
func (CancelFetch) action() {}
func (Stage) action()       {}
func (Arm) action()         {}
func (Switch) action()      {}
func (Start) action()       {}
func (Stop) action()        {}
func (Commit) action()      {}
func (Report) action()      {}
