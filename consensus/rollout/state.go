// Package rollout implements the state machine that rolls a release out across a swarm.
//
// State is replicated on all voters. Apply executes one Decision of the log at a time, and replicas
// that apply the same log have byte-identical states.
//
// Controller runs only on the leader. It proposes decisions based on the state and on incoming
// health reports. It is untrusted: Apply verifies an intent by its signature, and an advance by
// re-evaluating the gate from signed reports. An invalid decision has no effect and returns an
// error.
//
// Robots see only an order.Order, which State.Order derives from the state. DESIGN.md describes the
// rules.
package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// StateFormat is the newest state format this build reads and writes.
	StateFormat = 7
	// MaxStateBytes bounds an encoded state, and therefore a snapshot. A larger snapshot would
	// exceed Raft's timeout on the slowest links.
	MaxStateBytes = 128 << 10
)

// MaxGapSeconds is the most that one decision adds to State.Clock. The step is also limited to a
// quarter of the silence deadline of each plan in the state, but that limit is never below
// MinGapSeconds.
//
// During a rollout the leader proposes decisions more often than that (see Controller). A longer
// gap therefore means that all robots were off or there was no quorum. Such time does not count
// against robots: after any gap they have three quarters of their deadline left.
const (
	MaxGapSeconds = 300
	MinGapSeconds = 15
)

// maxClockStep returns the most that the next decision can add to Clock.
func (s *State) maxClockStep() int64 {
	step := int64(MaxGapSeconds)
	for _, r := range append([]*Rollout{s.Rollout}, s.Beside...) {
		if r != nil {
			step = min(step, int64(r.Plan.SilenceDeadlineSeconds)/4)
		}
	}
	return max(MinGapSeconds, step)
}

// MaxAheadSeconds is the allowed clock skew: a voter signs orders up to this far ahead of its own
// clock. A timestamp further than this below State.Time sets State.Time back.
const MaxAheadSeconds = 300

// MaxReasons bounds the records that store a robot's failure message. Later failures are counted
// without a message.
const MaxReasons = 16

// A Record is the stored status of one robot that has been in a batch.
type Record struct {
	_     struct{} `cbor:",toarray"`
	Robot member.Index
	// Boot is the low 16 bits of the boot ID. If two boots collide, the first boot's healthy
	// seconds are lost, so the total is never too high.
	Boot     uint16
	Sequence uint64
	Phase    member.Phase  // for the rollout's release; Idle while on another release
	Result   member.Result // newest result for the release; Failed is permanent
	Running  bool          // its current slot holds the release
	Leaving  bool          // its latest report announced a shutdown
	// Before and Healthy are the healthy seconds since the commit, in earlier boots and in the
	// current boot.
	Before, Healthy uint32
	ArmedAt         int64  // Clock when it was seen to arm or to enter its trial; 0 is never
	SeenAt          int64  // Clock when its last report was observed
	Reason          string // failure message; at most MaxReasons records have one
}

// HeldBy is the cause of a hold.
type HeldBy uint8

// The causes of a hold.
const (
	Nobody     HeldBy = 0
	ByOperator HeldBy = 1 // pause
	ByGate     HeldBy = 2 // too many failures; resume excuses those known so far
	ByPass     HeldBy = 3 // the stage passed and its OnPass is Hold
	ByLease    HeldBy = 4 // the operator's lease expired
	ByReport   HeldBy = 5 // a sim or hil report failed
	ByStall    HeldBy = 6 // no available robot can provide the evidence that the gate needs
	ByNext     HeldBy = 7 // replaced by another rollout; dropped once no robot is switching
	ByMetrics  HeldBy = 8 // a metric got worse or has no data
)

// A Rollout is the replicated state of one rollout. Its sets are normalized and never modified in
// place.
type Rollout struct {
	ID         uint64          `cbor:"0,keyasint"`
	Plan       Plan            `cbor:"1,keyasint"`
	PlanDigest manifest.Digest `cbor:"2,keyasint"` // of its envelope
	Extract    Extract         `cbor:"3,keyasint"`
	Status     order.Status    `cbor:"4,keyasint"`
	Stage      order.Stage     `cbor:"5,keyasint"`
	Wave       uint8           `cbor:"6,keyasint"`
	Reason     string          `cbor:"7,keyasint"`
	// Cohorts are the robots of the canary stage and of each wave, computed at the start. Bench are
	// the robots of the hil stage.
	Cohorts []member.Set `cbor:"8,keyasint"`
	Bench   member.Set   `cbor:"9,keyasint"`
	Batch   uint16       `cbor:"10,keyasint"` // saturates at its maximum
	Open    member.Set   `cbor:"11,keyasint"`
	Opened  member.Set   `cbor:"12,keyasint"`
	// Deferred are robots that were in a batch but could not switch. They are retried if the stage
	// lacks evidence or, from RecoveryLevel on, when they are ready. Otherwise they catch up after
	// the rollout ends.
	Deferred   member.Set `cbor:"13,keyasint"`
	Start      uint64     `cbor:"14,keyasint"` // log index of the start decision
	StartedAt  int64      `cbor:"15,keyasint"` // State.Time
	StageAt    int64      `cbor:"16,keyasint"` // State.Clock; reset when a rollback starts
	BatchAt    int64      `cbor:"17,keyasint"` // State.Clock
	LeaseUntil int64      `cbor:"18,keyasint"` // State.Time; 0 is never
	Held       HeldBy     `cbor:"19,keyasint"` // Nobody unless Status is Held
	// Excused are robots whose failure or silence the operator has accepted by
	// resuming: they count in no gate.
	Excused   member.Set      `cbor:"20,keyasint"`
	SimReport manifest.Digest `cbor:"21,keyasint"` // of the accepted reports' envelopes
	HILReport manifest.Digest `cbor:"22,keyasint"`
	Records   []Record        `cbor:"23,keyasint"` // sorted by Robot; only robots in Opened
	// Fallbacks and Floor come from the release. They pass to the component on completion.
	Fallbacks    []manifest.Ref  `cbor:"24,keyasint"`
	Floor        uint64          `cbor:"25,keyasint"`
	FailedReport manifest.Digest `cbor:"26,keyasint"` // last failed sim or hil report
	Lapsed       *Lapsed         `cbor:"27,keyasint,omitempty"`
	// Skipped are robots that the operator has taken out of the rollout. They are in no cohort.
	Skipped member.Set `cbor:"28,keyasint,omitempty"`
	// Recalled are robots whose batch was closed before they reported; see recallBatch.
	Recalled member.Set `cbor:"29,keyasint,omitempty"`
	// Gathered is true once the robots of a batch that switches together may switch.
	Gathered bool `cbor:"30,keyasint,omitempty"`
	// Comparison is the latest metric comparison, if any.
	Comparison *Comparison `cbor:"31,keyasint,omitempty"`
	// Deferrals tracks the readiness of deferred robots, from RecoveryLevel on.
	Deferrals deferrals `cbor:"32,keyasint,omitzero"`
	// WindowWaitAt is the State.Clock since which an update window has been closed, or 0.
	WindowWaitAt int64 `cbor:"33,keyasint,omitempty"`
	// Generation is the generation that Start refers to, if the rollout was carried over from an
	// earlier one. It is 0 otherwise.
	Generation uint32 `cbor:"34,keyasint,omitempty"`
	// Confirmed are the robots of State.Offline whose absence the last advance proved; see Witness.
	Confirmed member.Set `cbor:"35,keyasint,omitempty"`
	// Code is the code of Reason. It is empty if the reason was stored below IntermittentLevel.
	Code cause.Code `cbor:"36,keyasint,omitempty"`
	// Awaited are the dependencies that other rollouts were installing at the start. The rollout stays in
	// order.Verify until those have ended. It is never modified in place.
	Awaited []manifest.Need `cbor:"37,keyasint,omitempty"`
}

// State is what the voters agree on. One goroutine owns it; Clone for others.
type State struct {
	Format     uint              `cbor:"0,keyasint"`
	Swarm      string            `cbor:"1,keyasint"`
	Generation uint32            `cbor:"2,keyasint"`
	Index      uint64            `cbor:"3,keyasint"` // of the last decision applied
	OrderIndex uint64            `cbor:"4,keyasint"` // of the last decision that changed the order
	Level      uint              `cbor:"5,keyasint"`
	Time       int64             `cbor:"6,keyasint"` // Unix seconds, set by leaders; see stamp
	Electorate order.Electorate  `cbor:"7,keyasint"`
	Parent     manifest.Digest   `cbor:"8,keyasint"` // see order.Order.Parent
	Roles      order.Roles       `cbor:"9,keyasint"`
	TrustRoot  manifest.Digest   `cbor:"10,keyasint"` // scope of reports
	Trust      order.TrustRef    `cbor:"11,keyasint"`
	Roster     order.RosterRef   `cbor:"12,keyasint"`
	Components []order.Component `cbor:"13,keyasint"`
	Quarantine []manifest.Digest `cbor:"14,keyasint"`
	Counters   []order.Counter   `cbor:"15,keyasint"` // sorted by key
	Halt       uint64            `cbor:"16,keyasint"`
	Rollouts   uint64            `cbor:"17,keyasint"`
	Rollout    *Rollout          `cbor:"18,keyasint"`
	OrderTime  int64             `cbor:"19,keyasint"` // Time at OrderIndex; voters check this value
	// Successor is the digest of the order at OrderIndex if that order changed the voters, and zero
	// otherwise. It becomes the Parent of later orders.
	Successor manifest.Digest `cbor:"20,keyasint"`
	// Clock counts the seconds during which the swarm could make decisions: the increase of Time
	// without long gaps (see MaxGapSeconds). It starts at 1 and never decreases. Robot deadlines
	// are measured on it.
	Clock int64 `cbor:"21,keyasint"`
	// Fallbacks has an entry for each component whose active release came from a rollout and lists
	// fallbacks. It is sorted by component.
	Fallbacks []Fallbacks `cbor:"22,keyasint"`
	// Beside holds the other concurrent rollouts, sorted by ID. Blocked holds the releases blocked
	// at ChoiceLevel or above, oldest first. Quarantine holds those blocked at lower levels.
	Beside  []*Rollout `cbor:"23,keyasint,omitempty"`
	Blocked []Blocked  `cbor:"24,keyasint,omitempty"`
	// Kept holds the releases newer than the active one that some robots run, oldest first; see
	// keep.
	Kept []Kept `cbor:"25,keyasint,omitempty"`
	// Needs holds the dependencies of releases that were started at RecoveryLevel or above, oldest
	// first. It is never modified in place.
	Needs []releaseNeeds `cbor:"26,keyasint,omitempty"`
	// Inheritance is set from the genesis until its Carry arrives. It is never modified in place.
	Inheritance *Inheritance `cbor:"27,keyasint,omitempty"`
	Selections  Selections   `cbor:"28,keyasint,omitempty"`
	// Reinstated holds the releases whose block was overridden at IntermittentLevel or above, oldest
	// first, so that an earlier Withdrawal cannot be replayed. It is never modified in place.
	Reinstated []Reinstated `cbor:"29,keyasint,omitempty"`
	// Offline holds the robots that the leader could not reach at the last advance. It is empty below
	// IntermittentLevel.
	Offline member.Set `cbor:"32,keyasint,omitempty"`
	// Pairs holds the settings that rollouts have carried, oldest first. It is never modified in place.
	Pairs []pair `cbor:"33,keyasint,omitempty"`
}

// Fallbacks are the releases, in addition to the previous one, that a component may roll back to.
// The active release lists them.
type Fallbacks struct {
	_         struct{} `cbor:",toarray"`
	Component string
	Releases  []manifest.Ref // at most manifest.MaxFrom; never changed in place
}

// NewState returns the initial state of a generation. digest identifies the genesis envelope, and
// trustRoot identifies the swarm's first TUF root.
func NewState(g *order.Genesis, digest, trustRoot manifest.Digest) *State {
	o := &g.Order
	return &State{
		Clock: 1, OrderTime: o.Time, Inheritance: inheritanceOf(g, digest),
		Format: stateFormat(o.Level), Swarm: o.Swarm, Generation: o.Generation, Level: o.Level, Time: o.Time,
		Electorate: o.Electorate, Parent: digest, Roles: g.Roles, TrustRoot: trustRoot, Trust: o.Trust, Roster: o.Roster,
		Components: o.Components, Quarantine: o.Quarantine, Counters: g.Counters, Halt: o.Halt, Rollouts: o.Rollouts,
	}
}

// Encode returns the state's bytes: a snapshot.
func (s *State) Encode() []byte { return canonical.Encode(s) }

// Digest returns the digest of the encoded state.
func (s *State) Digest() manifest.Digest { return manifest.Sum(s.Encode()) }

// DecodeState parses a snapshot and checks its invariants. The caller must authenticate the
// contents with a certificate.
func DecodeState(data []byte) (*State, error) {
	var s State
	if err := canonical.DecodeFormat(data, MaxStateBytes, "state", StateFormat, &s); err != nil {
		return nil, err
	}
	if err := s.check(); err != nil {
		return nil, fmt.Errorf("state: %w: %v", canonical.ErrMalformed, err)
	}
	return &s, nil
}

// Clone returns a copy that Apply can modify without affecting s. Values that are never modified in
// place are shared: sets, keys, plans, roles and comparisons.
func (s *State) Clone() *State {
	c := *s
	c.Electorate.Voters = slices.Clone(s.Electorate.Voters)
	c.Components = slices.Clone(s.Components)
	c.Quarantine = slices.Clone(s.Quarantine)
	c.Counters = slices.Clone(s.Counters)
	c.Fallbacks = slices.Clone(s.Fallbacks)
	c.Blocked, c.Kept = slices.Clone(s.Blocked), slices.Clone(s.Kept)
	c.Rollout = s.Rollout.clone()
	c.Beside = slices.Clone(s.Beside)
	for i, r := range c.Beside {
		c.Beside[i] = r.clone()
	}
	return &c
}

func (r *Rollout) clone() *Rollout {
	if r == nil {
		return nil
	}
	c := *r
	c.Records = slices.Clone(r.Records)
	return &c
}

// Order returns the part of the state that robots see.
func (s *State) Order() *order.Order {
	o := &order.Order{
		Format: order.Format, Swarm: s.Swarm, Generation: s.Generation, Index: s.OrderIndex, Level: s.Level, Time: s.OrderTime,
		Electorate: s.Electorate, Parent: s.Parent, Roster: s.Roster, Trust: s.Trust,
		Components: s.Components, Quarantine: s.blockedDigests(), Halt: s.Halt, Rollouts: s.Rollouts,
	}
	if r := s.Rollout; r != nil {
		o.Rollout = r.inOrder()
	} else if s.Inheritance != nil {
		shown := s.Inheritance.Rollout
		o.Rollout = &shown
	}
	return o
}

// inOrder returns r as an order shows it.
func (r *Rollout) inOrder() *order.Rollout {
	return &order.Rollout{
		ID: r.ID, Component: r.Plan.Component, Release: r.Plan.Release, From: r.Plan.From, Plan: r.PlanDigest,
		Status: r.Status, Stage: r.Stage, Wave: r.Wave, Batch: r.Batch, Open: r.Open, Opened: minus(r.Opened, r.Recalled), Fetch: r.mayFetch(),
		Reason: r.Reason, Start: r.Start,
	}
}

// OpenRollouts returns all unfinished rollouts, newest first. An order contains at most one of them.
func (s *State) OpenRollouts() []*order.Rollout {
	return lists.Map(s.openRollouts(), (*Rollout).inOrder)
}

// Statement returns the statement that a voter signs about s. It is meaningful only if Index ==
// OrderIndex.
func (s *State) Statement() order.Statement {
	o := s.Order()
	return order.Statement{Swarm: s.Swarm, Generation: s.Generation, Index: s.OrderIndex, Order: o.Digest(), State: s.Digest()}
}
