// Package order defines the swarm's decisions in a form that a robot can verify by itself.
//
// An Order is the part of the replicated state that robots need: the voters, the active and blocked
// releases, and the progress of the rollout. A Certificate holds the signatures of a quorum of
// voters on one order. A Genesis, signed by the operator, bootstraps a generation with its first
// voters and its first order. A Ledger holds the newest order that a robot has verified, follows
// voter changes, and rejects older orders.
package order

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// Format is the newest order format this build reads and writes.
	Format = 1
	// Level is the highest feature level that this build supports. Level 2 adds transfer limits,
	// level 3 adds robot selection and concurrent rollouts, level 4 adds metric comparisons,
	// level 5 has stricter rules for deferred robots and rollbacks, level 6 adds update windows, and
	// level 7 has the rules for fleets that are mostly switched off. Level 8 refuses outdated rollbacks,
	// and level 9 knows robots with several computers.
	Level = 9
	// MaxBytes bounds an encoded order.
	MaxBytes = 4 << 10
	// MaxVoters bounds an electorate.
	MaxVoters = 7
	// MaxComponents bounds the components of a swarm.
	MaxComponents = 8
	// MaxQuarantine bounds the blocked releases in an order; the oldest is dropped. With all other
	// fields at their longest, 20 just fit into MaxBytes.
	MaxQuarantine = 20
	// MaxReasonBytes bounds the message that explains a rollout's status.
	MaxReasonBytes = 240
)

var (
	// ErrInvalid is wrapped by every error about an order's contents.
	ErrInvalid = errors.New("invalid swarm state")
	// ErrUncertified is returned if an order lacks a quorum of the required voters.
	ErrUncertified = errors.New("the swarm state is not signed by a quorum of its voters")
	// ErrOld is returned for an order that is older than the newest verified order.
	ErrOld = errors.New("the swarm state is outdated")
	// ErrFork is returned if two different orders are certified for one index, or two genesis
	// documents are signed for one generation. Suspend updates and alert an operator.
	ErrFork = errors.New("two conflicting swarm states have the same index")
)

// A Voter is one member of an electorate.
type Voter struct {
	_      struct{} `cbor:",toarray"`
	Member member.Index
	Key    envelope.Key
	// Server is the voter's Raft server ID. It is the member's ID, with a suffix if the voter lost
	// its log and was added again.
	Server string
}

// An Electorate is the set of voters, sorted by Member, together with a version number.
type Electorate struct {
	Version uint32  `cbor:"0,keyasint"` // 1 in a genesis; each set-voters adds one
	Voters  []Voter `cbor:"1,keyasint"`
}

// Quorum returns how many of n voters must sign an order: ⌈(n+f+1)/2⌉, where f = ⌊(n−1)/3⌋ is the
// number of Byzantine voters tolerated. That is 1 of 1, 2 of 2, 2 of 3, 3 of 4, 4 of 5, 4 of 6 and
// 5 of 7.
func Quorum(n int) int {
	f := (n - 1) / 3
	return (n + f + 2) / 2
}

// Seat returns the index in Voters of the voter with this key, or -1.
func (e *Electorate) Seat(key envelope.Key) int {
	return slices.IndexFunc(e.Voters, func(v Voter) bool { return v.Key == key })
}

// Has reports whether member i is a voter.
func (e *Electorate) Has(i member.Index) bool {
	return slices.ContainsFunc(e.Voters, func(v Voter) bool { return v.Member == i })
}

func (e *Electorate) check() error {
	if e.Version == 0 || len(e.Voters) == 0 || len(e.Voters) > MaxVoters {
		return fmt.Errorf("%w: voter list %d has %d voters", ErrInvalid, e.Version, len(e.Voters))
	}
	for i, v := range e.Voters {
		if i > 0 && v.Member <= e.Voters[i-1].Member {
			return fmt.Errorf("%w: the voters are not sorted", ErrInvalid)
		}
		if v.Key.IsZero() || v.Server == "" || len(v.Server) > 48 {
			return fmt.Errorf("%w: voter %d has no key or no Raft server ID", ErrInvalid, v.Member)
		}
		if slices.ContainsFunc(e.Voters[:i], func(w Voter) bool { return w.Key == v.Key || w.Server == v.Server }) {
			return fmt.Errorf("%w: voter %d has the key or Raft server ID of another voter", ErrInvalid, v.Member)
		}
	}
	return nil
}

// RosterRef identifies a roster.
type RosterRef struct {
	_      struct{} `cbor:",toarray"`
	Epoch  uint64
	Digest manifest.Digest // of the roster's envelope
}

// TrustRef identifies a set of TUF metadata (a trust.Bundle) by its versions and its digest.
type TrustRef struct {
	_                                  struct{} `cbor:",toarray"`
	Root, Timestamp, Snapshot, Targets uint64
	Digest                             manifest.Digest
}

// A Component is one separately versioned part of the robots' software.
type Component struct {
	_        struct{} `cbor:",toarray"`
	Name     string
	Active   manifest.Ref // the release that robots run outside a rollout; may be zero
	Previous manifest.Ref // the previously active release
	Floor    uint64       // no release with a lower counter may run
}

// A Stage is a step of a rollout.
type Stage uint8

// The stages, in order. Wave repeats; Rollout.Wave counts it.
const (
	Verify Stage = 0
	Sim    Stage = 1
	HIL    Stage = 2
	Canary Stage = 3
	Wave   Stage = 4
	Soak   Stage = 5
	Done   Stage = 6
)

var stageNames = [...]string{"verify", "sim", "hil", "canary", "wave", "soak", "done"}

// String is the stage's lower-case name.
func (s Stage) String() string { return human.Enum(s, "stage", stageNames[:]...) }

// A Status is the overall state of a rollout.
type Status uint8

// The statuses. The last five are final.
const (
	Running    Status = 0
	Held       Status = 1 // no further robots switch; Reason gives the cause
	RollingOff Status = 2 // updated robots are rolling back
	Finished   Status = 3
	Reverted   Status = 4
	Aborted    Status = 5
	Expired    Status = 6
	Superseded Status = 7
)

var statusNames = [...]string{"running", "held", "reverting", "done", "reverted", "aborted", "expired", "superseded"}

// String is the status's lower-case name.
func (s Status) String() string { return human.Enum(s, "status", statusNames[:]...) }

// Final reports whether a rollout with this status has ended.
func (s Status) Final() bool { return s >= Finished }

// A Rollout is the part of a rollout's state that robots need. An order contains at most one
// rollout, even if several are in progress.
type Rollout struct {
	ID        uint64          `cbor:"0,keyasint"` // 1, 2, … over all generations
	Component string          `cbor:"1,keyasint"`
	Release   manifest.Ref    `cbor:"2,keyasint"`
	From      manifest.Ref    `cbor:"3,keyasint"` // active when it started; may be zero
	Plan      manifest.Digest `cbor:"4,keyasint"` // of the plan's envelope
	Status    Status          `cbor:"5,keyasint"`
	Stage     Stage           `cbor:"6,keyasint"`
	Wave      uint8           `cbor:"7,keyasint"` // 1 for the first wave; 0 before
	Batch     uint16          `cbor:"8,keyasint"` // rises by one with each batch opened
	// Open are the members that may arm now: the open batch.
	Open member.Set `cbor:"9,keyasint"`
	// Opened are the members of all batches so far, Open among them.
	Opened member.Set `cbor:"10,keyasint"`
	// Fetch are the members that may fetch the release.
	Fetch  member.Set `cbor:"11,keyasint"`
	Reason string     `cbor:"12,keyasint"` // explanation for users
	Start  uint64     `cbor:"13,keyasint"` // index of the decision that started it
}

// An Order is the state on which the voters have agreed at one log index. Robots derive from it
// which releases to run. Orders are sorted by Generation, then by Index.
type Order struct {
	Format     uint       `cbor:"0,keyasint"`
	Swarm      string     `cbor:"1,keyasint"`
	Generation uint32     `cbor:"2,keyasint"`
	Index      uint64     `cbor:"3,keyasint"` // of the log entry that last changed it; 0 in a genesis
	Level      uint       `cbor:"4,keyasint"`
	Time       int64      `cbor:"5,keyasint"` // Unix seconds, stamped by the leader; for expiry and leases only
	Electorate Electorate `cbor:"6,keyasint"`
	// Parent is the digest of the order that introduced the certifying electorate, or of the
	// genesis envelope for the first voters. A Ledger follows these links. It is zero in a genesis.
	Parent     manifest.Digest   `cbor:"7,keyasint"`
	Roster     RosterRef         `cbor:"8,keyasint"`
	Trust      TrustRef          `cbor:"9,keyasint"`
	Components []Component       `cbor:"10,keyasint"` // sorted by name
	Quarantine []manifest.Digest `cbor:"11,keyasint"` // releases, oldest first
	Halt       uint64            `cbor:"12,keyasint"` // highest freeze counter that the voters have seen
	Rollout    *Rollout          `cbor:"13,keyasint"` // nil before the first
	Rollouts   uint64            `cbor:"14,keyasint"` // how many were ever started

	alsoBlocked []manifest.Digest // see WithBlocked
}

// Encode returns the order's bytes.
func (o *Order) Encode() []byte { return canonical.Encode(o) }

// Digest returns the digest of the encoded order.
func (o *Order) Digest() manifest.Digest { return manifest.Sum(o.Encode()) }

// Pointer returns o's position in the sequence of orders.
func (o *Order) Pointer() Pointer { return Pointer{Generation: o.Generation, Index: o.Index} }

// A Pointer is a position in the sequence of orders.
type Pointer struct {
	_          struct{} `cbor:",toarray"`
	Generation uint32
	Index      uint64
}

// Before reports whether p comes before q.
func (p Pointer) Before(q Pointer) bool {
	return p.Generation < q.Generation || (p.Generation == q.Generation && p.Index < q.Index)
}

// String formats p as generation and index: "g1/42".
func (p Pointer) String() string { return fmt.Sprintf("g%d/%d", p.Generation, p.Index) }

// Component returns the component called name, or nil.
func (o *Order) Component(name string) *Component {
	return lists.FirstPointer(o.Components, func(c Component) bool { return c.Name == name })
}

// Quarantined reports whether the release with digest d may not run.
func (o *Order) Quarantined(d manifest.Digest) bool {
	return slices.Contains(o.Quarantine, d) || slices.Contains(o.alsoBlocked, d)
}

// WithBlocked returns a copy of o for which Quarantined also reports the given releases. They are not
// part of the encoding, so the copy has the same digest.
func (o *Order) WithBlocked(releases []manifest.Digest) *Order {
	out := *o
	out.alsoBlocked = releases
	return &out
}

// Without returns c after the owners have withdrawn releases. usable lists the component's remaining
// releases that are not blocked, oldest first. If the active release was withdrawn, the previous
// release becomes active, or else the newest older release, or none. Its security floor no longer applies.
func (c Component) Without(withdrawn func(manifest.Digest) bool, usable []manifest.Ref) Component {
	if withdrawn(c.Previous.Digest) {
		c.Previous = manifest.Ref{}
	}
	if !withdrawn(c.Active.Digest) {
		return c
	}
	var to manifest.Ref
	for _, r := range usable {
		if r.Counter < c.Active.Counter && (to.IsZero() || to != c.Previous) {
			to = r
		}
	}
	return Component{Name: c.Name, Active: to, Floor: min(c.Floor, to.Counter)}
}

// Decode parses and validates an order. It does not verify any signature.
func Decode(data []byte) (*Order, error) {
	var o Order
	if err := canonical.DecodeFormat(data, MaxBytes, "order", Format, &o); err != nil {
		return nil, err
	}
	if err := o.Check(); err != nil {
		return nil, err
	}
	return &o, nil
}

// Check returns the first problem that makes o invalid. Errors wrap ErrInvalid.
func (o *Order) Check() error {
	if o.Format != Format || o.Swarm == "" || len(o.Swarm) > member.MaxSwarmBytes || o.Generation == 0 || o.Level == 0 {
		return fmt.Errorf("%w: malformed header: format %d, swarm %q, generation %d, feature level %d", ErrInvalid, o.Format, o.Swarm, o.Generation, o.Level)
	}
	if err := o.Electorate.check(); err != nil {
		return err
	}
	if len(o.Components) > MaxComponents || len(o.Quarantine) > MaxQuarantine {
		return fmt.Errorf("%w: too many components (%d) or blocked releases (%d)", ErrInvalid, len(o.Components), len(o.Quarantine))
	}
	for i, c := range o.Components {
		if !manifest.ValidName(c.Name) || (i > 0 && c.Name <= o.Components[i-1].Name) {
			return fmt.Errorf("%w: component name %q is invalid or out of order", ErrInvalid, c.Name)
		}
	}
	if r := o.Rollout; r != nil {
		if int(r.Stage) >= len(stageNames) || int(r.Status) >= len(statusNames) || len(r.Reason) > MaxReasonBytes ||
			!manifest.ValidName(r.Component) || len(r.Open) > member.MaxMembers/8 || len(r.Opened) > member.MaxMembers/8 || len(r.Fetch) > member.MaxMembers/8 {
			return fmt.Errorf("%w: rollout %d is malformed", ErrInvalid, r.ID)
		}
	}
	return nil
}

// Code returns the code of r's reason, or "" if r has no reason.
func (r *Rollout) Code() cause.Code { return legacy.ParseRolloutReason(r.Reason).Code() }

// Why returns r's reason. Robots have their names in the roster, or their indexes if roster is nil.
func (r *Rollout) Why(roster *member.Roster) cause.Reason {
	why := legacy.ParseRolloutReason(r.Reason)
	for i := range why {
		c := &why[i]
		for j := range c.Robots {
			c.Robots[j] = NameRobots(c.Robots[j], roster)
		}
		switch c.Code {
		case cause.NoteRobotFailed:
			c.Detail = legacy.RecordedFailure(c.Detail)
		case cause.Other: // the end of a truncated reason
			c.Detail = NameRobots(c.Detail, roster)
		}
	}
	return why
}

var robotIndex = regexp.MustCompile(`\brobot (\d{1,4})\b`)

// NameRobots replaces references such as "robot 3" with the robots' names, unless roster is nil. The
// replicated state knows robots only by their indexes.
func NameRobots(text string, roster *member.Roster) string {
	return robotIndex.ReplaceAllStringFunc(text, func(reference string) string {
		i, err := strconv.Atoi(robotIndex.FindStringSubmatch(reference)[1])
		if err != nil || roster == nil || i >= len(roster.Members) {
			return reference
		}
		return string(roster.Members[i].ID)
	})
}
