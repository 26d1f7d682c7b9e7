package rollout

import (
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// SkipIntentFormat is the format of an intent that lists robots to skip.
	SkipIntentFormat = 2
	// IntentFormat, PublishFormat, ReportFormat and DecisionFormat are the newest
	// formats this build reads and writes.
	IntentFormat   = 1
	PublishFormat  = 1
	ReportFormat   = 1
	DecisionFormat = 1

	// MaxDecisionBytes bounds an encoded decision: a start with the extract of
	// 1,024 robots is the largest.
	MaxDecisionBytes = 128 << 10
	// MaxObserved bounds the reports of one observe, and MaxObservedBytes their sum.
	MaxObserved      = 64
	MaxObservedBytes = 32 << 10
	// MaxStrata bounds the kinds of robots that cohorts are distributed over.
	MaxStrata = 64
)

// A Verb is the operation that an operator requests for a rollout.
type Verb string

// The verbs of intents.
const (
	VerbStart    Verb = "start"
	VerbPause    Verb = "pause"
	VerbResume   Verb = "resume"   // also continues past a gate that holds after passing
	VerbRollback Verb = "rollback" // rolls back all robots, even after completion
	VerbRenew    Verb = "renew"    // renews the operator's lease
	VerbSkip     Verb = "skip"     // continues without some robots; requires ChoiceLevel
)

// An Intent is an operator's command, signed by the keys of the plan role.
type Intent struct {
	Format uint   `cbor:"0,keyasint"`
	Swarm  string `cbor:"1,keyasint"`
	// Counter is above every counter this key has used before.
	Counter uint64          `cbor:"2,keyasint"`
	Verb    Verb            `cbor:"3,keyasint"`
	Rollout uint64          `cbor:"4,keyasint"` // rollout ID; 0 for start
	Plan    manifest.Digest `cbor:"5,keyasint"` // for start
	// To is the target of a rollback. Zero means the previously active release.
	To     manifest.Ref `cbor:"6,keyasint"`
	Reason string       `cbor:"7,keyasint"` // free text, at most 200 bytes
	// Extract is the digest of the extract that a start carries. It is zero for other verbs.
	Extract manifest.Digest `cbor:"8,keyasint"`
	// Robots are the robots to skip. It requires SkipIntentFormat.
	Robots *member.Set `cbor:"9,keyasint,omitempty"`
}

// Seal puts i into an unsigned envelope.
func (i *Intent) Seal() *envelope.Envelope {
	return envelope.New(envelope.Intent, max(i.Format, IntentFormat), envelope.SwarmScope(i.Swarm), i)
}

// A Publish is an operator's request to replace the swarm's roster or trust metadata. It is signed
// by the plan role. It works as a compare-and-swap: if two operators publish concurrently, the
// second gets an error.
type Publish struct {
	Format uint   `cbor:"0,keyasint"`
	Swarm  string `cbor:"1,keyasint"`
	// ExpectTrust and ExpectRoster are the digests that must be current.
	ExpectTrust  manifest.Digest `cbor:"2,keyasint"`
	ExpectRoster manifest.Digest `cbor:"3,keyasint"`
	// Trust and Roster are the new values. Either may be unchanged.
	Trust  order.TrustRef  `cbor:"4,keyasint"`
	Roster order.RosterRef `cbor:"5,keyasint"`
	// Roles are the keys that the new trust metadata delegates to. A voter signs only after it has
	// verified that the metadata lists exactly these keys.
	Roles order.Roles `cbor:"6,keyasint"`
}

// Seal puts p into an unsigned envelope.
func (p *Publish) Seal() *envelope.Envelope {
	return envelope.New(envelope.Publish, PublishFormat, envelope.SwarmScope(p.Swarm), p)
}

// A Report is the result of a plan's sim or hil (hardware-in-the-loop) stage, signed by the report
// role. Its envelope is scoped to the trust root, so one report can serve several swarms.
type Report struct {
	Format  uint            `cbor:"0,keyasint"`
	Stage   order.Stage     `cbor:"1,keyasint"` // Sim or HIL
	Release manifest.Digest `cbor:"2,keyasint"`
	Passed  bool            `cbor:"3,keyasint"`
	By      string          `cbor:"4,keyasint"` // name of the tool or bench, at most 64 bytes
	Runs    uint32          `cbor:"5,keyasint"` // total runs
	Failed  uint32          `cbor:"6,keyasint"` // failed runs
	Summary string          `cbor:"7,keyasint"` // free text, at most 1,000 bytes
	Details manifest.Digest `cbor:"8,keyasint"` // digest of the full report, if kept
}

// A Stratum is a group of robots with the same variant, model, site and role, as in stratified
// sampling. Cohorts are distributed over strata.
type Stratum struct {
	_       struct{} `cbor:",toarray"`
	Variant string   // release variant; empty if none matches these robots
	Model   string   // labels, empty if the robot has none
	Site    string
	Role    string
	Bench   bool // labelled role=hil; excluded from canaries and waves
}

// An Extract is the part of the roster that the state needs for one rollout. The operator builds it
// with NewExtract and signs its digest in the start intent, so a leader cannot substitute another.
// Apply checks that it is well-formed and current. A voter signs only if it computes the same
// extract itself.
type Extract struct {
	Roster order.RosterRef `cbor:"0,keyasint"`
	Robots member.Set      `cbor:"1,keyasint"` // members with role robot, unrevoked
	// Keys are the robots' public keys, concatenated in order of member index.
	Keys []byte `cbor:"2,keyasint"`
	// Strata has one byte per robot, in order of member index. Each is an index into Table.
	Strata []byte    `cbor:"3,keyasint"`
	Table  []Stratum `cbor:"4,keyasint"`
	// Floors has, for each Plan.Floors, the robots that it covers.
	Floors []member.Set `cbor:"5,keyasint"`
	// Trust is the digest of the trust metadata that lists the release. The start is rejected if
	// newer metadata was published, because that may have withdrawn the release.
	Trust manifest.Digest `cbor:"6,keyasint"`
}

// Digest returns the digest of x, for Intent.Extract.
func (x *Extract) Digest() manifest.Digest { return manifest.Sum(canonical.Encode(x)) }

// A Start opens a rollout.
type Start struct {
	Intent  []byte  `cbor:"0,keyasint"` // envelope, VerbStart, for this plan and extract
	Plan    []byte  `cbor:"1,keyasint"` // envelope
	Release []byte  `cbor:"2,keyasint"` // encoded manifest.Release
	Extract Extract `cbor:"3,keyasint"`
	// From is the encoded active release. Only a downgrade needs it, to prove that the active
	// release lists the older one as a fallback.
	From []byte `cbor:"4,keyasint,omitempty"`
}

// A Kind is the type of a decision.
type Kind uint8

// The kinds of decisions. Numbers are part of the log's format.
const (
	KindStart      Kind = 1
	KindIntent     Kind = 2 // pause, resume, rollback, renew
	KindObserve    Kind = 3
	KindAdvance    Kind = 4 // re-evaluates the gates; has no payload
	KindPublish    Kind = 5
	KindSetVoters  Kind = 6
	KindLevel      Kind = 7
	KindCheckpoint Kind = 8  // a new order index, so that a snapshot can be certified
	KindReport     Kind = 9  // of a sim or hil stage
	KindSample     Kind = 10 // robots' metrics; requires MetricsLevel
	KindCarry      Kind = 11 // the state of the previous generation; requires IntermittentLevel
	KindWithdraw   Kind = 12 // records a rollback that was signed without a quorum; requires IntermittentLevel
)

var kindNames = [...]string{"?", "start", "intent", "observe", "advance", "publish", "set-voters", "level", "checkpoint", "report", "sample", "carry", "withdraw"}

// String returns the name of k.
func (k Kind) String() string { return human.Enum(k, "decision", kindNames[:]...) }

// A Decision is one entry of the replicated log. Only the field for its Kind is set.
type Decision struct {
	Format uint   `cbor:"0,keyasint"`
	Kind   Kind   `cbor:"1,keyasint"`
	Time   int64  `cbor:"2,keyasint"` // Unix seconds, stamped by the leader: see State.Time
	Start  *Start `cbor:"3,keyasint,omitempty"`
	Intent []byte `cbor:"4,keyasint,omitempty"` // envelope
	// Observe holds envelopes of health reports. For KindLevel it holds one report from each voter,
	// announcing support for the level. For KindSample it holds envelopes of samples.
	Observe   [][]byte   `cbor:"5,keyasint,omitempty"`
	Publish   []byte     `cbor:"6,keyasint,omitempty"` // envelope
	SetVoters *SetVoters `cbor:"7,keyasint,omitempty"`
	Level     uint       `cbor:"8,keyasint,omitempty"`
	Report    []byte     `cbor:"9,keyasint,omitempty"`  // envelope
	Carry     []byte     `cbor:"11,keyasint,omitempty"` // envelope
	// Offline lists the robots that the leader cannot reach. Only an advance has it, from
	// IntermittentLevel on.
	Offline member.Set `cbor:"13,keyasint,omitempty"`
	// Witnesses confirm Offline, with at most one entry per voter.
	Witnesses []Witness `cbor:"15,keyasint,omitempty"`
	// Withdrawal is an envelope. Active is the encoded active release, if the withdrawal's target is
	// one of its fallbacks.
	Withdrawal []byte `cbor:"12,keyasint,omitempty"`
	Active     []byte `cbor:"14,keyasint,omitempty"`
}

// Encode returns the log entry.
func (d *Decision) Encode() []byte { return canonical.Encode(d) }

// DecodeDecision parses a log entry. Nothing in it is verified: Apply does that.
func DecodeDecision(data []byte) (*Decision, error) {
	var d Decision
	if err := canonical.DecodeFormat(data, MaxDecisionBytes, "decision", DecisionFormat, &d); err != nil {
		return nil, err
	}
	return &d, nil
}
