package update

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// RecordFormat is the newest record format this build reads and writes.
	RecordFormat = 1
	// MaxRecordBytes bounds an encoded record.
	MaxRecordBytes = 32 << 10
	// MaxAttempts is how many starts of an uncommitted release may fail.
	MaxAttempts = 3
	// MaxTransitions bounds the steps of one update that discard work: a restarted download, a
	// switch, or a restart during the trial. A reboot counts as three steps. It is a last resort
	// against loops. The value is Mender's.
	MaxTransitions = 28
	// MaxFailed bounds the failures in a record. The oldest is dropped.
	MaxFailed = 8

	checksumBytes = 8
)

var (
	// ErrDamaged is wrapped by errors for bytes that are not a record. Try the previous copy;
	// without one, run the slot that the link points to.
	ErrDamaged = errors.New("update: damaged record")
	// ErrInvalid is wrapped by every error about a record's contents.
	ErrInvalid = errors.New("update: invalid update state")
)

// A Failure is a release that this robot rolled back, and the rollout that installed it. The robot
// installs it again only for a later rollout.
type Failure struct {
	_       struct{} `cbor:",toarray"`
	Release manifest.Digest
	Rollout uint64
}

// A Record is the state that must survive a power failure. There is one per component, in a small
// file outside both slots. Only an Updater modifies it.
type Record struct {
	Format    uint   `cbor:"0,keyasint"`
	Component string `cbor:"1,keyasint"`
	// Phase is the last saved phase. Fetched and Staging are not saved: after a restart, the update
	// resumes at Fetching with the data on disk.
	Phase Phase `cbor:"2,keyasint"`
	// Current is the last known target of the link. The link itself is authoritative (see
	// Restarted).
	Current Slot          `cbor:"3,keyasint"`
	Slots   [2]SlotRecord `cbor:"4,keyasint"`
	// Committed is the slot that is always allowed to run. It is Whole if HasCommitted is set.
	// Before the first commit, only a trial may run.
	Committed    Slot `cbor:"5,keyasint"`
	HasCommitted bool `cbor:"6,keyasint"`
	// Into is the slot that Target is installed in. During a trial it is never the committed slot.
	Into Slot `cbor:"7,keyasint"`
	// Target is the release of the current or the last update.
	Target  manifest.Ref `cbor:"8,keyasint"`
	Kind    Kind         `cbor:"9,keyasint"`  // why Target is wanted
	Rollout uint64       `cbor:"10,keyasint"` // the rollout that wants Target
	// Attempts is how many more starts of Target may fail. It is decremented and saved before each
	// start, and restored after a good one.
	Attempts    uint8  `cbor:"11,keyasint"`
	Transitions uint16 `cbor:"12,keyasint"` // at most MaxTransitions
	// TrialLeft is the remaining trial time in seconds. It is rounded down at each save and reduced
	// by one save interval at each restart, so it is never too high.
	TrialLeft uint32 `cbor:"13,keyasint"`
	// MinHealthy and HealthyDeadline come from the plan, in seconds. During a trial, MinHealthy is
	// reduced by the time that Target was healthy before a clean shutdown.
	MinHealthy      uint32 `cbor:"14,keyasint"`
	HealthyDeadline uint32 `cbor:"15,keyasint"`
	// LateLeft is the remaining seconds of the late window, in which a crash loop of the committed
	// release causes a fallback. It is zero after the window or after a fallback.
	LateLeft uint32 `cbor:"16,keyasint"`
	// Boots counts the bad starts within the late window, including the latest start until it
	// proves healthy. Running for SettledAfter resets it.
	Boots  uint8         `cbor:"17,keyasint"`
	Result member.Result `cbor:"18,keyasint"` // applies to Target or to the committed release
	Reason string        `cbor:"19,keyasint"` // at most member.MaxReason bytes; see Updater.RecordCause
	Failed []Failure     `cbor:"20,keyasint"` // oldest first, at most MaxFailed
	// Retries counts the automatic retries of Target; see MaxRetries. On a robot with a committed
	// release, its highest bit is set while a retry is due. A commit or a new target resets it.
	Retries uint8 `cbor:"21,keyasint"`
}

// NewRecord returns the record of a component that is not installed yet.
func NewRecord(component string) Record {
	return Record{Format: RecordFormat, Component: component}
}

// Spare returns the slot to write image d to. Normally that is the uncommitted slot. Before the
// first commit, it is the slot that already holds d, or slot A if neither slot holds d.
func (r *Record) Spare(d manifest.Digest) Slot {
	if r.HasCommitted {
		return r.Committed.Other()
	}
	if r.Slots[B].holds(d) {
		return B
	}
	return A
}

// Runs reports whether the committed slot holds image d, which then needs no download.
func (r *Record) Runs(d manifest.Digest) bool {
	return r.HasCommitted && r.Slots[r.Committed].holds(d)
}

// Baseline returns the record of a robot that already runs a program from slot s. The slot counts
// as committed, so that the first update can roll back to it.
func Baseline(component string, s Slot, content SlotRecord) Record {
	r := NewRecord(component)
	content.State, content.Good = Whole, true
	r.Slots[s] = content
	r.Current, r.Committed, r.HasCommitted = s, s, true
	r.Phase, r.Result, r.Target = member.Committed, member.Good, content.Release
	return r
}

// Encode returns the bytes of the file: a checksum, then the record.
func (r *Record) Encode() []byte {
	body := canonical.Encode(r)
	sum := manifest.Sum(body)
	return append(sum[:checksumBytes:checksumBytes], body...)
}

// DecodeRecord is the inverse of Encode. For any other input it returns the zero Record and an
// error wrapping ErrDamaged, ErrInvalid or canonical.ErrFuture.
func DecodeRecord(data []byte) (Record, error) {
	if len(data) <= checksumBytes || len(data) > MaxRecordBytes {
		return Record{}, fmt.Errorf("%w: invalid size of %d bytes", ErrDamaged, len(data))
	}
	body := data[checksumBytes:]
	sum := manifest.Sum(body)
	if !bytes.Equal(sum[:checksumBytes], data[:checksumBytes]) {
		return Record{}, fmt.Errorf("%w: checksum mismatch", ErrDamaged)
	}
	var r Record
	if err := canonical.DecodeFormat(body, MaxRecordBytes, "update record", RecordFormat, &r); err != nil {
		if errors.Is(err, canonical.ErrFuture) {
			return Record{}, err
		}
		return Record{}, fmt.Errorf("%w: %v", ErrDamaged, err)
	}
	if err := r.Check(); err != nil {
		return Record{}, err
	}
	return r, nil
}

// Check returns the first problem that makes r invalid. Errors wrap ErrInvalid.
func (r *Record) Check() error {
	bad := func(format string, args ...any) error {
		return fmt.Errorf("%w of %q: "+format, append([]any{ErrInvalid, r.Component}, args...)...)
	}
	if r.Format != RecordFormat || !manifest.ValidName(r.Component) {
		return bad("unknown format %d, or invalid component name", r.Format)
	}
	if int(r.Phase) >= member.Phases || r.Result > member.Failed || r.Kind > Revert {
		return bad("a value is out of range: phase %d, result %d, kind %d", r.Phase, r.Result, r.Kind)
	}
	if r.Current > B || r.Committed > B || r.Into > B {
		return bad("a slot is neither a nor b")
	}
	for i := range r.Slots {
		if err := r.Slots[i].check(); err != nil {
			return bad("slot %s: %v", Slot(i), err)
		}
	}
	if r.HasCommitted && r.Slots[r.Committed].State != Whole {
		return bad("committed slot %s must hold a complete release, but is %s", r.Committed, r.Slots[r.Committed].State)
	}
	if r.Phase == member.Committed && !r.HasCommitted {
		return bad("the phase is committed, but no slot is committed")
	}
	if r.Phase == member.Trial && (r.Slots[r.Into].State != Whole || r.HasCommitted && r.Into == r.Committed) {
		return bad("the trial needs a complete, uncommitted slot, but uses slot %s (state: %s)", r.Into, r.Slots[r.Into].State)
	}
	if r.Attempts > MaxAttempts || r.Transitions > MaxTransitions || len(r.Failed) > MaxFailed || len(r.Reason) > member.MaxReason {
		return bad("a value exceeds its limit: attempts %d, transitions %d, failures %d, reason of %d bytes", r.Attempts, r.Transitions, len(r.Failed), len(r.Reason))
	}
	return nil
}

func (s *SlotRecord) check() error {
	if s.State > Whole || len(s.Variant) > 32 || len(s.Run) > 32 || (s.Driver != "" && !manifest.ValidName(s.Driver)) {
		return fmt.Errorf("a value is invalid: state %d, variant %q, driver %q, %d command arguments", s.State, s.Variant, s.Driver, len(s.Run))
	}
	for _, w := range s.Run {
		if len(w) > 256 {
			return errors.New("an argument of the release's run command is longer than 256 bytes")
		}
	}
	return nil
}

// A Phase is the progress of an update. Package member defines the values, because health reports
// carry them.
type Phase = member.Phase

// A Slot is one of the two locations (A/B) that hold a component's image.
type Slot uint8

// The slots.
const (
	A Slot = 0
	B Slot = 1
)

// Other returns the other slot.
func (s Slot) Other() Slot { return s ^ 1 }

// String returns "a" or "b", the name of the slot's directory.
func (s Slot) String() string { return human.Enum(s, "slot", "a", "b") }

// ParseSlot is the inverse of String.
func ParseSlot(text string) (Slot, error) {
	switch text {
	case "a":
		return A, nil
	case "b":
		return B, nil
	}
	return A, fmt.Errorf("invalid slot %q: expected a or b", text)
}

// A SlotState is the condition of a slot's contents.
type SlotState uint8

// The states of a slot.
const (
	Empty SlotState = 0
	// Dirty means that the slot has unverified writes. It must not run.
	Dirty SlotState = 1
	// Whole means that every byte was read back and matches the manifest.
	Whole SlotState = 2
)

// String is "empty", "dirty" or "whole".
func (s SlotState) String() string { return human.Enum(s, "slot state", "empty", "dirty", "whole") }

// A SlotRecord describes the contents of a slot.
type SlotRecord struct {
	_ struct{} `cbor:",toarray"`
	// Release is the release that the slot holds or is receiving. It is zero for an empty slot, and
	// for a program of unknown origin that was found running.
	Release  manifest.Ref
	Variant  string // name of the release's variant
	Manifest manifest.Digest
	State    SlotState
	// Good is true once the release was committed from this slot: only then may
	// the robot fall back to it on its own.
	Good   bool
	Run    []string // the variant's command, relative to the slot; may be empty
	Driver string   // the variant's driver
}

// holds reports whether the slot holds or is receiving the image with digest d.
func (s *SlotRecord) holds(d manifest.Digest) bool { return !d.IsZero() && s.Manifest == d }

// Adopted is the placeholder release for the program that a robot ran before Starling was
// installed. It is unsigned, and any release may replace it.
var Adopted = manifest.Ref{Version: "adopted", Digest: manifest.Sum([]byte("starling: what this robot ran before"))}

// Packaged is the placeholder release for the agent that was installed on the robot, outside any
// rollout.
var Packaged = manifest.Ref{Version: "installed", Digest: manifest.Sum([]byte("starling: the agent that was installed here"))}
