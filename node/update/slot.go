package update

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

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
func (s Slot) String() string {
	switch s {
	case A:
		return "a"
	case B:
		return "b"
	}
	return fmt.Sprintf("slot %d", uint8(s))
}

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

var slotStateNames = [...]string{"empty", "dirty", "whole"}

// String is "empty", "dirty" or "whole".
func (s SlotState) String() string {
	if int(s) < len(slotStateNames) {
		return slotStateNames[s]
	}
	return fmt.Sprintf("slot state %d", uint8(s))
}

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
