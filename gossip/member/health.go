package member

import (
	"fmt"
	"math"
	"slices"
	"sort"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// HealthFormat is the newest health report format this build reads and writes.
	HealthFormat = 1
	// MaxReason bounds Health.Reason, in bytes.
	MaxReason = 80
	// MaxMetrics bounds the metrics in a report.
	MaxMetrics = 3
	// MaxComponents bounds the components that a Table stores per member. No honest member has
	// more, so reports on further components are dropped.
	MaxComponents = 8
)

// A Phase is the progress of one robot's update of one component. Package node/update implements
// the transitions. The type is defined here because reports carry it.
type Phase uint8

// The phases of a successful update in order, followed by those of a rollback.
const (
	Idle      Phase = 0 // no update is in progress
	Fetching  Phase = 1
	Fetched   Phase = 2 // every chunk verified
	Staging   Phase = 3
	Staged    Phase = 4 // read back from the slot and verified
	Armed     Phase = 5 // has requested or received permission to switch
	Trial     Phase = 6 // runs the new slot, but has not committed it
	Committed Phase = 7
	Reverting Phase = 8
	Reverted  Phase = 9 // runs the old slot again, with a reason
)

var phaseNames = [...]string{"idle", "fetching", "fetched", "staging", "staged", "armed", "trial", "committed", "reverting", "reverted"}

// String is the phase's lower-case name.
func (p Phase) String() string { return human.Enum(p, "phase", phaseNames[:]...) }

// Phases is the number of phases.
const Phases = len(phaseNames)

// A Result is the outcome of a release on one robot.
type Result uint8

// The results, in order of severity. The worst one reported during a boot persists.
const (
	Unknown  Result = 0
	Good     Result = 1 // committed, and healthy since
	Deferred Result = 2 // cannot update yet: busy, disk full or unsafe
	Failed   Result = 3 // did not start, failed a probe, crashed or rolled back
)

// String is "unknown", "good", "deferred" or "failed".
func (r Result) String() string {
	return human.Enum(r, "result", "unknown", "good", "deferred", "failed")
}

// A Metric is one measured number: Value × 10^-Scale.
type Metric struct {
	_     struct{} `cbor:",toarray"`
	Name  string   // 1 to 12 bytes
	Value int64
	Scale uint8 // 0 to 9
}

// FirstSequence returns the number that a node counts its reports from after the given number of starts.
func FirstSequence(starts uint64) uint64 { return starts << sequenceBitsPerStart }

// SameStart reports whether a node has not restarted between two values of Health.Sequence.
func SameStart(a, b uint64) bool { return a>>sequenceBitsPerStart == b>>sequenceBitsPerStart }

const sequenceBitsPerStart = 32

// Health is a robot's signed report on one component. Reports are ordered only by Sequence, which
// never decreases, even across reboots.
type Health struct {
	Format    uint   `cbor:"0,keyasint"`
	Robot     Index  `cbor:"1,keyasint"`
	Boot      uint64 `cbor:"2,keyasint"` // random, new at each start of the node
	Sequence  uint64 `cbor:"3,keyasint"`
	Component string `cbor:"4,keyasint"`
	// Release is the subject of the report: the release being installed, on trial or just rolled
	// back, or else the committed one. It is zero if there is none.
	Release manifest.Digest `cbor:"5,keyasint"`
	// Running is the release that the current slot holds.
	Running manifest.Digest `cbor:"6,keyasint"`
	Phase   Phase           `cbor:"7,keyasint"`
	Result  Result          `cbor:"8,keyasint"` // applies to Release
	// Healthy is how many seconds the committed slot has run without a failed probe during this
	// boot, measured on the robot's monotonic clock.
	Healthy  uint32 `cbor:"9,keyasint"`
	Progress uint16 `cbor:"10,keyasint"` // download progress, per mille
	// Generation and Order name the newest order that the robot has verified.
	Generation uint32   `cbor:"11,keyasint"`
	Order      uint64   `cbor:"12,keyasint"`
	Crashes    uint16   `cbor:"13,keyasint,omitempty"` // program crashes during this boot
	Failures   uint16   `cbor:"14,keyasint,omitempty"` // failed probes during this boot
	Leaving    bool     `cbor:"15,keyasint,omitempty"` // the robot is shutting down
	Held       bool     `cbor:"16,keyasint,omitempty"` // its update gate is closed
	Level      uint     `cbor:"17,keyasint"`           // highest feature level that it supports
	Reason     string   `cbor:"18,keyasint,omitempty"` // at most MaxReason bytes; see Cause
	Metrics    []Metric `cbor:"19,keyasint,omitempty"`
}

// Check returns an error wrapping ErrInvalid if a field is out of range.
func (h *Health) Check() error {
	if h.Format != HealthFormat || int(h.Phase) >= Phases || h.Result > Failed || h.Progress > 1000 ||
		len(h.Reason) > MaxReason || len(h.Metrics) > MaxMetrics || !manifest.ValidName(h.Component) {
		return fmt.Errorf("%w health report of member %d", ErrInvalid, h.Robot)
	}
	for _, m := range h.Metrics {
		if m.Name == "" || len(m.Name) > 12 || m.Scale > 9 {
			return fmt.Errorf("%w health report of member %d: metric %q", ErrInvalid, h.Robot, m.Name)
		}
	}
	return nil
}

// Seal puts h into an unsigned envelope for the swarm.
func (h *Health) Seal(swarm string) *envelope.Envelope {
	return envelope.New(envelope.Health, HealthFormat, envelope.SwarmScope(swarm), h)
}

// OpenHealth verifies and parses a report. keyOf returns the key of a member, or
// the zero key if there is none.
func OpenHealth(data []byte, swarm string, keyOf func(Index) envelope.Key) (*Health, *envelope.Envelope, error) {
	e, err := envelope.Decode(data, envelope.Health)
	if err != nil {
		return nil, nil, err
	}
	var h Health
	if err := e.Open(HealthFormat, &h); err != nil {
		return nil, nil, err
	}
	k := keyOf(h.Robot)
	if k.IsZero() {
		return nil, nil, fmt.Errorf("%w: health report of unknown member %d", envelope.ErrUnsigned, h.Robot)
	}
	if err := e.Verify(envelope.SwarmScope(swarm), envelope.Only(k)); err != nil {
		return nil, nil, err
	}
	if err := h.Check(); err != nil {
		return nil, nil, err
	}
	return &h, e, nil
}

// A Table stores the newest report and the newest failure report for each member and component. It
// is not safe for concurrent use.
type Table struct {
	newest, failed map[row]Report
	components     map[Index]int // rows in newest of each member, at most MaxComponents
	rows           []row         // keys of newest, sorted by member and component
}

type row struct {
	robot     Index
	component string
}

func (a row) before(b row) bool {
	return a.robot < b.robot || a.robot == b.robot && a.component < b.component
}

// A Report is a verified Health together with its encoded, signed envelope.
type Report struct {
	Health
	Sealed []byte
}

// NewTable returns an empty table.
func NewTable() *Table {
	return &Table{newest: map[row]Report{}, failed: map[row]Report{}, components: map[Index]int{}}
}

// Merge stores a verified report and reports whether it was new. It ignores old sequence numbers,
// and a robot's components beyond the first MaxComponents. The table keeps the slice sealed without
// copying it.
func (t *Table) Merge(h *Health, sealed []byte) bool {
	k := row{h.Robot, h.Component}
	old, known := t.newest[k]
	if known && h.Sequence <= old.Sequence {
		return false
	}
	if !known {
		if t.components[h.Robot] == MaxComponents {
			return false
		}
		t.components[h.Robot]++
		at := sort.Search(len(t.rows), func(i int) bool { return k.before(t.rows[i]) })
		t.rows = slices.Insert(t.rows, at, k)
	}
	r := Report{Health: *h, Sealed: sealed}
	t.newest[k] = r
	if h.Result == Failed {
		t.failed[k] = r
	}
	return true
}

// Forget removes the reports of a member, whose index has passed to another machine.
func (t *Table) Forget(i Index) {
	t.rows = slices.DeleteFunc(t.rows, func(k row) bool {
		if k.robot == i {
			delete(t.newest, k)
			delete(t.failed, k)
		}
		return k.robot == i
	})
	delete(t.components, i)
}

// Newest returns the newest report of a member on a component.
func (t *Table) Newest(i Index, component string) (Report, bool) {
	r, ok := t.newest[row{i, component}]
	return r, ok
}

// Failure returns a member's newest failure report for a component. Later healthy reports do not
// clear it.
func (t *Table) Failure(i Index, component string) (Report, bool) {
	r, ok := t.failed[row{i, component}]
	return r, ok
}

// All returns the newest reports, ordered by member and component.
func (t *Table) All() []Report {
	out := make([]Report, len(t.rows))
	for i, at := range t.rows {
		out[i] = t.newest[at]
	}
	return out
}

// Reports cannot gain fields, and have room for only one more metric. Its value holds these bit fields.
// A report in which all of them are zero omits it.
const (
	extraMetric = "extra"

	causeBits         = 0xff // an index into causeCodes
	shortenedBit      = 0x100
	healthyBeforeBits = math.MaxUint32 << healthyBeforeAt
	healthyBeforeAt   = 9
	temporaryBit      = 1 << (healthyBeforeAt + 32) // see MarkHeldTemporarily
	attemptAt         = healthyBeforeAt + 33
	maxAttempt        = 1<<(63-attemptAt) - 1 // see SetAttempt
	modifiedBit       = math.MinInt64         // the sign bit; see MarkModified
)

// causeCodes numbers the causes, so new codes must be appended. Number 0 is a report without a code.
var causeCodes = [...]cause.Code{
	"", cause.Other, cause.ProgramExited, cause.StartFailed, cause.ProbesFailing, cause.KeepsExiting, cause.CrashLoop,
	cause.StoppedLocally, cause.StoppedRemotely, cause.TrialResumed, cause.NoPreviousRelease,
	cause.DownloadPaused, cause.PiecesUnavailable, cause.AwaitsComponent, cause.MissingComponent,
	cause.AwaitsQuorum, cause.AwaitsVoter, cause.AwaitsOtherRobots,
	cause.OutsideWindow, cause.WindowUnusable, cause.WindowsDisjoint, cause.WindowClockUnsynchronized, cause.WindowClockWrong,
	cause.ClockUnsynchronized, cause.ClockWrong,
	cause.NoDiskSpace, cause.NoInodes, cause.DiskUnwritable, cause.FilesModified, cause.FilesAdded, cause.FormerComponents,
	cause.AwaitsSettings, cause.AwaitsProgram, cause.AwaitsSecrets, cause.Inconclusive, cause.MissingPackages, cause.ManualRollback,
	cause.DataNotRestored, cause.LeftEarlier,
}

func isExtra(m Metric) bool { return m.Name == extraMetric }

func (h *Health) extra() int64 {
	if i := slices.IndexFunc(h.Metrics, isExtra); i >= 0 {
		return h.Metrics[i].Value
	}
	return 0
}

// setExtra replaces the bits in mask.
func (h *Health) setExtra(mask, value int64) {
	value |= h.extra() &^ mask
	if h.Metrics = slices.DeleteFunc(slices.Clone(h.Metrics), isExtra); value != 0 {
		h.Metrics = append(h.Metrics, Metric{Name: extraMetric, Value: value})
	}
}

// SetCause replaces the report's cause. Its code travels in a metric. Its fields travel in Reason, in
// the wording that older builds read, and are cut to MaxReason bytes.
func (h *Health) SetCause(c cause.Cause) {
	value := int64(slices.Index(causeCodes[:], c.Code))
	if value < 0 {
		value = int64(slices.Index(causeCodes[:], cause.Other))
	}
	text, shortened := legacy.ShortReportText(c)
	if h.Reason = text; shortened {
		value |= shortenedBit
	}
	h.setExtra(causeBits|shortenedBit, value)
}

// Cause returns the reason for the report's phase and result. It is zero if there is none. The code of
// an older build's report is derived from its text, and a newer build's unknown code is cause.Other.
func (h *Health) Cause() cause.Cause {
	extra := h.extra()
	number, code := int(extra&causeBits), cause.Other
	if number == 0 {
		return legacy.ParseReport(h.Reason)
	} else if number < len(causeCodes) {
		code = causeCodes[number]
	}
	c := legacy.ReportFields(code, h.Reason)
	c.Shortened = extra&shortenedBit != 0
	return c
}

// SetHealthyBefore adds the seconds for which the running release was healthy in earlier boots.
func (h *Health) SetHealthyBefore(seconds uint32) {
	h.setExtra(healthyBeforeBits, int64(seconds)<<healthyBeforeAt)
}

// HealthyBefore returns the seconds for which the running release was healthy in earlier boots during
// its rollout. It is 0 if the report does not state them.
func (h *Health) HealthyBefore() uint32 { return uint32(h.extra() >> healthyBeforeAt) }

// crashesMetric holds the result of NodeCrashes. Older builds ignore it.
const crashesMetric = "died"

// SetNodeCrashes adds how often the robot's node has crashed recently. Call it last, because it does nothing if
// the report has no space left.
func (h *Health) SetNodeCrashes(n int) { h.setCount(crashesMetric, n) }

// NodeCrashes returns how often the robot's node has crashed recently, or 0 if the report does not state that.
func (h *Health) NodeCrashes() int { return h.count(crashesMetric) }

// exitsMetric holds the result of Exits. Older builds ignore it.
const exitsMetric = "exits"

// SetExits adds how often the running release has crashed since it passed its trial, during this boot. Like
// SetNodeCrashes, it does nothing if the report has no space left.
func (h *Health) SetExits(n int) { h.setCount(exitsMetric, n) }

// Exits returns the count of SetExits, or 0 if the report does not state it.
func (h *Health) Exits() int { return h.count(exitsMetric) }

func (h *Health) setCount(metric string, n int) {
	if n > 0 && len(h.Metrics) < MaxMetrics {
		h.Metrics = append(h.Metrics, Metric{Name: metric, Value: int64(n)})
	}
}

func (h *Health) count(metric string) int {
	i := slices.IndexFunc(h.Metrics, func(m Metric) bool { return m.Name == metric })
	if i < 0 {
		return 0
	}
	return int(min(max(h.Metrics[i].Value, 0), math.MaxUint16))
}

// MarkHeldTemporarily adds that Held ends without a permit, because its cause is a hold or an update
// window. The mark is needed only while the program is failing.
func (h *Health) MarkHeldTemporarily() { h.setExtra(temporaryBit, temporaryBit) }

// MarkModified adds that files of the running release are modified, whatever the report's cause is.
func (h *Health) MarkModified() { h.setExtra(modifiedBit, modifiedBit) }

// Modified reports whether files of the running release are modified. An older build reports that only
// while it has no other cause.
func (h *Health) Modified() bool { return h.extra() < 0 || h.Cause().Code == cause.FilesModified }

// NeedsPermit reports whether the program is failing while its update lock waits for a permit, which
// normally comes from that program. A failed trial needs no permit to roll back. In the report of an
// older build, a hold looks like a missing permit.
func (h *Health) NeedsPermit() bool {
	return h.Held && h.extra()&temporaryBit == 0 && h.Program().Failing() && h.Phase != Trial && h.Phase != Reverting
}

// SetAttempt adds the ID of the rollout in which the robot tried the release that it is rolling back or has
// rolled back. It does nothing in other phases, or if the ID has more than 21 bits.
func (h *Health) SetAttempt(rollout uint64) {
	if h.Phase >= Reverting && rollout <= maxAttempt {
		h.setExtra(maxAttempt<<attemptAt, int64(rollout)<<attemptAt)
	}
}

// RolledBackBefore reports whether the report is about the rollback of an attempt in an earlier rollout
// than the given one. It is false if the report does not name the attempt.
func (h *Health) RolledBackBefore(rollout uint64) bool {
	attempt := uint64(h.extra()>>attemptAt) & maxAttempt
	return h.Phase >= Reverting && attempt != 0 && attempt < rollout
}
