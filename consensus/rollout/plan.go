package rollout

import (
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// PlanFormat, which every build reads, is the format of a plan without Transfer and Choice.
	// LimitedPlanFormat adds Transfer, and ChosenPlanFormat adds Choice. A build that cannot read a
	// format rejects the plan with a hint to update.
	PlanFormat, LimitedPlanFormat, ChosenPlanFormat = 1, 2, 3
	// WatchedPlanFormat is the format of a plan with Metrics.
	WatchedPlanFormat = 4
	// WindowPlanFormat is the format of a plan with a Window.
	WindowPlanFormat = 5
	// IntermittentPlanFormat is the format of a plan with OnSilence, Settings, Choice.Fixed or
	// Choice.Substitutes.
	IntermittentPlanFormat = 6
	// ComputersPlanFormat is the format of a plan with Choice.Computers.
	ComputersPlanFormat = 7
	// MaxWaves bounds the waves of a plan.
	MaxWaves = 16
	// MaxFloors bounds the availability floors of a plan.
	MaxFloors = 8
)

// ErrPlan is wrapped by every error about a plan's contents.
var ErrPlan = errors.New("rollout: invalid plan")

// Prefetch selects the robots that may download a release before their batch opens.
type Prefetch uint8

// The choices of Plan.Prefetch.
const (
	FetchStage Prefetch = 0 // the robots of the current stage
	FetchNext  Prefetch = 1 // the robots of the current and the next stage
	FetchAll   Prefetch = 2 // every robot, from the start
)

// Then is the action to take when a stage passes, a gate fails or a lease expires.
type Then uint8

// The choices of the plan's On… fields.
const (
	Advance    Then = 0
	Hold       Then = 1
	Revert     Then = 2
	FinishHold Then = 3 // finish the open stage, then hold
)

// A Gate defines how many robots of a stage may fail and how long the others must stay healthy.
type Gate struct {
	_ struct{} `cbor:",toarray"`
	// MaxFailures is how many robots may fail without failing the gate. MaxFailuresPermille is the
	// same limit as a share of the stage's robots. The lower limit applies; a share of 0 is
	// ignored.
	MaxFailures         uint16
	MaxFailuresPermille uint16
	// SoakSeconds is how long each robot must have been healthy on the new
	// release, after its commit, by its own clock.
	SoakSeconds uint32
	// ExposureSeconds is the required sum of healthy seconds over all robots.
	ExposureSeconds uint64
	OnFail          Then // Hold or Revert
	OnPass          Then // Advance or Hold
}

// A Floor is an availability floor: it keeps a minimum number of matching robots in service.
type Floor struct {
	_            struct{} `cbor:",toarray"`
	Label, Value string   // selects robots by label
	MinAvailable uint16   // how many must not be switching
}

// A Plan holds the signed limits of one rollout. Within them, the swarm decides which robots are
// updated and when. Each field documents its zero value. DefaultPlan returns cautious settings.
type Plan struct {
	Format    uint         `cbor:"0,keyasint" json:"format"`
	Swarm     string       `cbor:"1,keyasint" json:"swarm"`
	Component string       `cbor:"2,keyasint" json:"component"`
	Release   manifest.Ref `cbor:"3,keyasint" json:"release"`
	// From is the release that was active when the plan was made; it may be zero. The plan is
	// rejected if another release is active.
	From manifest.Ref `cbor:"4,keyasint" json:"from"`
	// Seed determines the cohorts, so that the leader cannot influence them.
	Seed    [16]byte `cbor:"5,keyasint" json:"seed"`
	Created int64    `cbor:"6,keyasint" json:"created"` // Unix seconds
	Expires int64    `cbor:"7,keyasint" json:"expires"` // Unix seconds; nothing starts after it

	// Sim and HIL enable the simulation and hardware-in-the-loop stages. Each needs a signed
	// Report.
	Sim bool `cbor:"8,keyasint" json:"sim"`
	HIL bool `cbor:"9,keyasint" json:"hil"`
	// Waived is the reason for omitting a report that the swarm normally requires.
	Waived string `cbor:"10,keyasint" json:"waived"`

	// CanaryPermille of the robots, at least CanaryMin and one per variant, are
	// canaries; CanaryMin 0 and CanaryPermille 0 mean no canary stage.
	CanaryPermille uint16 `cbor:"11,keyasint" json:"canary_permille"`
	CanaryMin      uint16 `cbor:"12,keyasint" json:"canary_min"`
	CanaryGate     Gate   `cbor:"13,keyasint" json:"canary_gate"`
	// Waves are cumulative shares of the robots, in per mille, rising; the last
	// is 1000.
	Waves    []uint16 `cbor:"14,keyasint" json:"waves"`
	WaveGate Gate     `cbor:"15,keyasint" json:"wave_gate"`
	// SoakGate applies to all robots after the last wave.
	SoakGate Gate `cbor:"16,keyasint" json:"soak_gate"`

	// BatchPermille is the share of robots that may switch at once. BatchMax caps their number; 0
	// means no cap. A batch has at least one robot.
	BatchPermille uint16  `cbor:"17,keyasint" json:"batch_permille"`
	BatchMax      uint16  `cbor:"18,keyasint" json:"batch_max"`
	Floors        []Floor `cbor:"19,keyasint" json:"floors"`

	// MinHealthySeconds is how long a trial must run without a failed probe before it commits.
	MinHealthySeconds uint32 `cbor:"20,keyasint" json:"min_healthy_seconds"`
	// HealthyDeadlineSeconds is the time after activation at which an uncommitted robot rolls back.
	HealthyDeadlineSeconds uint32 `cbor:"21,keyasint" json:"healthy_deadline_seconds"`
	// InstallDeadlineSeconds is the time after its batch opens at which an unarmed robot is
	// deferred.
	InstallDeadlineSeconds uint32 `cbor:"22,keyasint" json:"install_deadline_seconds"`
	// SilenceDeadlineSeconds is how long a robot may be silent after arming before it counts as
	// failed. It exceeds HealthyDeadlineSeconds, so the robot has rolled itself back by then.
	SilenceDeadlineSeconds uint32 `cbor:"23,keyasint" json:"silence_deadline_seconds"`

	Prefetch Prefetch `cbor:"24,keyasint" json:"prefetch"`
	// LeaseSeconds is the time without an operator command after which OnOperatorLost applies. With
	// 0 the lease lasts as long as the plan.
	LeaseSeconds   uint32 `cbor:"25,keyasint" json:"lease_seconds"`
	OnOperatorLost Then   `cbor:"26,keyasint" json:"on_operator_lost"`
	// DespiteQuarantine allows a blocked release to roll out again. It requires a Reason.
	DespiteQuarantine bool   `cbor:"27,keyasint" json:"despite_quarantine"`
	Reason            string `cbor:"28,keyasint" json:"reason"` // free text, at most 200 bytes

	// Transfer limits image transfers during the rollout. It requires LimitedPlanFormat.
	Transfer Transfer `cbor:"29,keyasint,omitzero" json:"transfer,omitzero"`
	// Choice holds the operator's manual selections. It requires ChosenPlanFormat.
	Choice Choice `cbor:"30,keyasint,omitzero" json:"choice,omitzero"`
	// Metrics are compared at the end of each stage with a soak time. They require
	// WatchedPlanFormat.
	Metrics []Watch `cbor:"31,keyasint,omitempty" json:"metrics,omitempty"`
	// Window limits when batches open and robots switch. It requires WindowPlanFormat.
	Window window.Window `cbor:"32,keyasint,omitzero" json:"window,omitzero"`
	// OnSilence is Hold if robots lose their power routinely. A robot that stops reporting during its
	// update then holds its stage until it returns. With 0 it counts as failed after the silence
	// deadline. Hold requires IntermittentPlanFormat.
	OnSilence Then `cbor:"33,keyasint,omitempty" json:"on_silence,omitempty"`
	// Settings is a release of the fleet configuration that the rollout carries, or zero. Robots switch
	// to it together with Release. SettingsFrom is to Settings what From is to Release. Both require
	// IntermittentPlanFormat; see MarshalCBOR.
	Settings     manifest.Ref `cbor:"34,keyasint" json:"settings,omitzero"`
	SettingsFrom manifest.Ref `cbor:"35,keyasint" json:"settings_from,omitzero"`
}

// MarshalCBOR omits Settings and SettingsFrom if they are zero, so that other plans keep their bytes. The
// option omitzero cannot do that, because it ignores a struct that is encoded as an array.
func (p Plan) MarshalCBOR() ([]byte, error) {
	type fields Plan // without this method
	optional := func(r manifest.Ref) *manifest.Ref {
		if r == (manifest.Ref{}) {
			return nil
		}
		return &r
	}
	return canonical.Encode(struct {
		fields
		Settings     *manifest.Ref `cbor:"34,keyasint,omitempty"`
		SettingsFrom *manifest.Ref `cbor:"35,keyasint,omitempty"`
	}{fields(p), optional(p.Settings), optional(p.SettingsFrom)}), nil
}

// DefaultPlan returns a cautious plan: 5 % canaries that soak for 2 hours and 20 robot-hours, waves
// of 10, 20, 40 and 100 %, and batches of a quarter of the robots. The caller sets the release and
// the expiry.
func DefaultPlan() Plan {
	const minute, hour = 60, 3600
	return Plan{
		Format: PlanFormat, Component: manifest.DefaultComponent,
		CanaryPermille: 50, CanaryMin: 1,
		CanaryGate:    Gate{SoakSeconds: 2 * hour, ExposureSeconds: 20 * hour, OnFail: Revert},
		Waves:         []uint16{100, 200, 400, 1000},
		WaveGate:      Gate{MaxFailures: 1, MaxFailuresPermille: 50, SoakSeconds: 30 * minute, OnFail: Hold},
		SoakGate:      Gate{MaxFailures: 1, MaxFailuresPermille: 50, SoakSeconds: 24 * hour, OnFail: Hold},
		BatchPermille: 250, MinHealthySeconds: 60, HealthyDeadlineSeconds: 15 * minute,
		InstallDeadlineSeconds: 2 * hour, SilenceDeadlineSeconds: 30 * minute,
		Prefetch: FetchNext, OnOperatorLost: FinishHold,
	}
}

// Check returns all problems that make p invalid, each wrapping ErrPlan. NewPreview checks whether
// a particular swarm can satisfy the plan.
func (p *Plan) Check() error {
	var errs []error
	bad := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("%w: "+format, append([]any{ErrPlan}, args...)...))
	}
	if p.Format != p.minFormat() {
		bad("the format is %d, but the contents require format %d", p.Format, p.minFormat())
	}
	p.Transfer.check(bad)
	p.Choice.check(bad)
	p.checkMetrics(bad)
	p.checkSettings(bad)
	if err := p.Window.Check(); err != nil {
		bad("%v", err)
	}
	if !manifest.ValidName(p.Component) || p.Release.IsZero() || !manifest.ValidVersion(p.Release.Version) || p.Release.Counter == 0 {
		bad("no release is named")
	}
	if p.Release.Digest == p.From.Digest {
		bad("release %s is already the active release", p.Release.Version)
	}
	if p.Expires <= p.Created {
		bad("the expiry time is not after the creation time")
	}
	if p.CanaryPermille > 1000 || p.BatchPermille > 1000 {
		bad("canary_permille (%d) and batch_permille (%d) must not exceed 1000, which means 100%%", p.CanaryPermille, p.BatchPermille)
	}
	if p.BatchPermille == 0 && p.BatchMax == 0 {
		bad("the batch size is missing: set batch_permille or batch_max")
	}
	if n := len(p.Waves); n == 0 || n > MaxWaves || p.Waves[n-1] != 1000 {
		bad("waves %v: expected 1 to %d increasing shares that end with 1000 (100%%)", p.Waves, MaxWaves)
	}
	for i := range p.Waves {
		if p.Waves[i] == 0 || p.Waves[i] > 1000 || (i > 0 && p.Waves[i] <= p.Waves[i-1]) {
			bad("waves %v: shares must increase, from above 0 to 1000 (100%%)", p.Waves)
			break
		}
	}
	for _, g := range []struct {
		name string
		Gate
	}{{"canary", p.CanaryGate}, {"wave", p.WaveGate}, {"final soak", p.SoakGate}} {
		if g.MaxFailuresPermille > 1000 || (g.OnFail != Hold && g.OnFail != Revert) || (g.OnPass != Advance && g.OnPass != Hold) {
			bad("invalid settings for the %s stage: failure limit %d (in units of 0.1%%), on_fail %d, on_pass %d", g.name, g.MaxFailuresPermille, g.OnFail, g.OnPass)
		}
	}
	if p.MinHealthySeconds == 0 || p.HealthyDeadlineSeconds <= p.MinHealthySeconds {
		bad("healthy_deadline (%ds) must be longer than min_healthy (%ds), and min_healthy must not be 0", p.HealthyDeadlineSeconds, p.MinHealthySeconds)
	}
	if p.SilenceDeadlineSeconds <= p.HealthyDeadlineSeconds {
		bad("silence_deadline (%ds) must be longer than healthy_deadline (%ds), so that a robot has time to roll back", p.SilenceDeadlineSeconds, p.HealthyDeadlineSeconds)
	}
	if p.InstallDeadlineSeconds == 0 {
		bad("install_deadline must not be 0: every robot would be deferred immediately")
	}
	if p.Prefetch > FetchAll || p.OnOperatorLost == Revert || p.OnOperatorLost > FinishHold {
		bad("invalid value for \"prefetch\" (%d) or \"on_operator_lost\" (%d)", p.Prefetch, p.OnOperatorLost)
	}
	if p.OnSilence > Hold {
		bad("invalid value for \"on_silence\" (%d)", p.OnSilence)
	}
	if len(p.Floors) > MaxFloors || len(p.Reason) > 200 || len(p.Waived) > 200 {
		bad("more than %d availability floors, or a reason longer than 200 bytes", MaxFloors)
	}
	for _, f := range p.Floors {
		if !manifest.ValidName(f.Label) || f.Value == "" || len(f.Value) > 64 {
			bad("invalid label %s=%q in an availability floor", f.Label, f.Value)
		}
	}
	if p.DespiteQuarantine && p.Reason == "" {
		bad("rolling out a blocked release requires a reason")
	}
	return errors.Join(errs...)
}

// Seal puts p into an unsigned envelope.
func (p *Plan) Seal() *envelope.Envelope {
	return envelope.New(envelope.Plan, p.Format, envelope.SwarmScope(p.Swarm), p)
}

// OpenPlan parses a plan, and verifies that it belongs to the given swarm and is signed by the
// given keys.
func OpenPlan(data []byte, swarm string, keys envelope.Keys) (*Plan, *envelope.Envelope, error) {
	var p Plan
	e, err := open(data, envelope.Plan, swarm, keys, ComputersPlanFormat, &p)
	if err != nil {
		return nil, nil, err
	}
	if e.Format != p.Format {
		return nil, nil, fmt.Errorf("%w: the plan has format %d, but its envelope has format %d", ErrPlan, p.Format, e.Format)
	}
	if p.Swarm != swarm {
		return nil, nil, fmt.Errorf("%w: the plan is for swarm %q, but its envelope is for swarm %q", ErrPlan, p.Swarm, swarm)
	}
	return &p, e, p.Check()
}

// open decodes, verifies and opens an envelope of the swarm.
func open(data []byte, k envelope.Kind, swarm string, keys envelope.Keys, newest uint, v any) (*envelope.Envelope, error) {
	e, err := envelope.Decode(data, k)
	if err != nil {
		return nil, err
	}
	if err := e.Verify(envelope.SwarmScope(swarm), keys); err != nil {
		return nil, err
	}
	return e, e.Open(newest, v)
}

// A Choice holds the operator's manual selections for a rollout, whose cohorts are otherwise
// random. The zero value selects nothing.
type Choice struct {
	// Generation is the swarm generation that the sets refer to. A later generation may assign the
	// same roster indexes to other robots.
	Generation uint32 `cbor:"0,keyasint" json:"generation"`
	// First are the canaries. Last are updated after all other robots. If Only is not empty, the
	// rollout is limited to those robots.
	First member.Set `cbor:"1,keyasint" json:"-"`
	Last  member.Set `cbor:"2,keyasint" json:"-"`
	Only  member.Set `cbor:"3,keyasint" json:"-"`
	// Together are robots that switch simultaneously, in a final batch of their own. It is for
	// robots that cannot communicate across different releases.
	Together member.Set `cbor:"4,keyasint" json:"-"`
	// Replaces is the ID of an unfinished rollout of the component that this rollout ends.
	Replaces uint64 `cbor:"5,keyasint" json:"replaces"`
	// InUse makes soak time count only while a robot is in use.
	InUse bool `cbor:"6,keyasint" json:"in_use"`
	// Fixed are robots that never take the place of an offline robot in an earlier stage, because
	// they cannot test the release. It requires IntermittentPlanFormat.
	Fixed member.Set `cbor:"7,keyasint,omitempty" json:"-"`
	// Substitutes, if not empty, are the only robots that may take the place of an offline canary.
	// Otherwise any robot may, unless First names the canaries. It requires IntermittentPlanFormat.
	Substitutes member.Set `cbor:"8,keyasint,omitempty" json:"-"`
	// Computers lists the computers of each robot that has several, both in ascending order. They update in
	// the same batch. It requires ComputersPlanFormat.
	Computers [][]member.Index `cbor:"9,keyasint,omitempty" json:"-"`
}

// IsZero reports whether c selects nothing. A zero Choice is omitted from the plan's encoding.
func (c Choice) IsZero() bool {
	return c.Generation == 0 && len(c.First)+len(c.Last)+len(c.Only)+len(c.Together)+len(c.Fixed)+len(c.Substitutes)+len(c.Computers) == 0 && c.Replaces == 0 && !c.InUse
}

// Choose sets the plan's Choice and updates its Format to match.
func (p *Plan) Choose(c Choice) {
	p.Choice = c
	p.Format = p.minFormat()
}

// minFormat returns the lowest format that can represent p.
func (p *Plan) minFormat() uint {
	switch {
	case len(p.Choice.Computers) > 0:
		return ComputersPlanFormat
	case p.OnSilence != 0 || !p.Settings.IsZero() || len(p.Choice.Fixed)+len(p.Choice.Substitutes) > 0:
		return IntermittentPlanFormat
	case !p.Window.IsZero():
		return WindowPlanFormat
	case len(p.Metrics) > 0:
		return WatchedPlanFormat
	case !p.Choice.IsZero():
		return ChosenPlanFormat
	case !p.Transfer.IsZero():
		return LimitedPlanFormat
	}
	return PlanFormat
}

// check reports each inconsistency in c by calling the function bad.
func (c *Choice) check(bad func(string, ...any)) {
	if c.IsZero() {
		return
	}
	if c.Generation == 0 {
		bad("robots are selected, but the swarm's generation is missing")
	}
	for _, set := range []member.Set{c.First, c.Last, c.Only, c.Together, c.Fixed, c.Substitutes} {
		if !isNormalized(set) {
			bad("a set of robots has more than %d entries, or trailing zero bytes", member.MaxMembers)
		}
	}
	c.checkComputers(bad)
	if len(intersect(c.First, union(c.Last, c.Together))) > 0 {
		bad("a robot that is selected to update first is also selected to update last or together with others")
	}
	if len(c.Only) > 0 && !subset(union(c.First, c.Together), c.Only) {
		bad("a robot that is selected to update first or together with others is excluded from the rollout")
	}
}

// includes reports whether robot i takes part in the rollout.
func (c *Choice) includes(i int) bool { return len(c.Only) == 0 || c.Only.Has(i) }

// mayChoose returns an error if the swarm cannot carry out c.
func (s *State) mayChoose(c *Choice, x *Extract) error {
	switch {
	case c.IsZero():
		return nil
	case s.Level < feature.RobotSelection:
		return fmt.Errorf("%w: selecting robots or replacing a rollout requires feature level %d, but the swarm is at level %d", ErrImpossible, feature.RobotSelection, s.Level)
	case len(c.Computers) > 0 && s.Level < feature.SeveralComputers:
		return fmt.Errorf("%w: robots with several computers require feature level %d, but the swarm is at level %d", ErrImpossible, feature.SeveralComputers, s.Level)
	case c.Generation != s.Generation:
		return fmt.Errorf("%w: the plan selects robots of generation %d, but the swarm is at generation %d; create a new plan", ErrStale, c.Generation, s.Generation)
	}
	if gone := minus(c.First, x.Robots); len(gone) > 0 {
		return fmt.Errorf("%w: some robots are selected to update first, but are not in the member list: %s; create a new plan", ErrImpossible, robots(gone))
	}
	return nil
}

// violatesVoterRule reports whether batch breaks the rule that a voter switches alone. A batch must
// never contain two voters. It may contain one voter and other robots only if the plan requires all
// of them to switch together, or if they are the computers of one robot.
func (r *Rollout) violatesVoterRule(batch member.Set, e *order.Electorate) bool {
	n := lists.Count(e.Voters, func(v order.Voter) bool { return batch.Has(int(v.Member)) })
	if n != 1 || subset(batch, r.Plan.Choice.Together) {
		return n > 1
	}
	return !subset(batch, r.Plan.Choice.computersOf(members(batch)[0]))
}
