package rollout

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/internal/stats"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// MaxCompared bounds the size of a comparison's trial group and of its control group.
	MaxCompared = stats.MaxGroup
	// Week is the length in seconds of a robot's baseline before a release. It also bounds the
	// measurement window.
	Week = 7 * 24 * 3600
	// sampleTimeoutDivisor divides the silence deadline to give the timeout for samples.
	sampleTimeoutDivisor = 4
	// comparisonBytes is the maximum encoded size of a Comparison.
	comparisonBytes = 12 << 10
)

// A Comparison compares the metrics of a stage's robots with their own baseline and with similar
// robots that still run the previous release. It starts when the stage's gate would pass and is
// evaluated once. It is replaced, never modified in place.
type Comparison struct {
	Stage   order.Stage `cbor:"0,keyasint"`
	Wave    uint8       `cbor:"1,keyasint"`
	Seconds uint32      `cbor:"2,keyasint"` // shortest healthy time on the release among Trial
	Until   int64       `cbor:"3,keyasint"` // State.Clock at which waiting for samples ends
	// Trial are robots that run the new release. Control are robots that do not.
	Trial   member.Set `cbor:"4,keyasint"`
	Control member.Set `cbor:"5,keyasint"`
	Answers []Answer   `cbor:"6,keyasint"` // in order of arrival; cleared by the evaluation
	Judged  bool       `cbor:"7,keyasint"`
	// Silent are the robots whose missing samples keep the stage from passing. Findings is indexed
	// like Plan.Metrics and holds each metric's most severe finding over all kinds of robots.
	Silent   member.Set `cbor:"8,keyasint"`
	Findings []Finding  `cbor:"9,keyasint"`
}

// An Answer is the part of a Sample that the state stores.
type Answer struct {
	_        struct{} `cbor:",toarray"`
	Robot    member.Index
	Measures []Measure
}

// ComparisonOf returns a rollout's latest comparison. It returns nil if there is none or the
// rollout is not in the state.
func (s *State) ComparisonOf(id uint64) *Comparison {
	for _, r := range append(slices.Clip(s.Beside), s.Rollout) {
		if r != nil && r.ID == id {
			return r.Comparison
		}
	}
	return nil
}

// comparing reports whether r is collecting samples.
func (r *Rollout) comparing() bool {
	c := r.Comparison
	return c != nil && !c.Judged && c.Stage == r.Stage && c.Wave == r.Wave && r.checkInProgress() == nil
}

// answered returns the robots whose samples have arrived.
func (c *Comparison) answered() (out member.Set) {
	for _, a := range c.Answers {
		out = out.With(int(a.Robot))
	}
	return normalize(out)
}

// unanswered returns the robots whose metric samples are still expected. The trial group consists
// of the compared robots that run the new release. A robot of that group is omitted if it has
// failed or shut down, or if the operator has skipped or excused it. If this rule would leave the
// trial group empty, no robot of the group is omitted.
func (r *Rollout) unanswered() member.Set {
	c := r.Comparison
	trial := minus(c.Trial, union(r.Skipped, r.Excused))
	for _, rec := range r.Records {
		if rec.Result == member.Failed || rec.Leaving {
			trial = minus(trial, setOf(rec.Robot))
		}
	}
	if len(trial)+len(intersect(c.Trial, c.answered())) == 0 {
		trial = c.Trial
	}
	return minus(union(trial, minus(c.Control, r.Skipped)), c.answered())
}

// compare starts or evaluates the metric comparison of a stage that has met all other conditions of
// its gate. The result passed is true if the stage may end. Otherwise wait is the reason for
// waiting. If this call has just started or evaluated the comparison, wait is "".
func (s *State) compare(g gate) (wait string, passed bool) {
	r := s.Rollout
	switch c := r.Comparison; {
	case len(r.Plan.Metrics) == 0 || !g.hasSoakTime():
		return "", true
	case c == nil || c.Stage != r.Stage || c.Wave != r.Wave:
		if c = s.newComparison(g); c == nil {
			return "", true
		}
		if subset(c.Trial, s.switchedOff(c.Trial)) {
			return fmt.Sprintf("%s: waiting for the metrics of %s (offline)", stageDisplayName(r.Stage, r.Wave), robots(c.Trial)), false
		}
		r.Comparison = c
	case c.Judged: // it passed, or the operator has resumed
		return "", true
	case len(r.unanswered()) > 0 && s.Clock < c.Until:
		return fmt.Sprintf("%s: waiting for the metrics of %s", stageDisplayName(r.Stage, r.Wave), robots(r.unanswered())), false
	default:
		r.Comparison = r.evaluateComparison()
		if why := r.Comparison.holdReason(&r.Plan); why != nil {
			s.hold(ByMetrics, why)
		}
	}
	return "", false
}

// newComparison selects the robots to compare in the current stage: a trial group that runs the new
// release and a control group that does not. It returns nil if no robot of the stage has completed
// its soak time.
func (s *State) newComparison(g gate) *Comparison {
	r := s.Rollout
	var ran, there member.Set
	for _, i := range members(minus(s.robotsWith(intersect(g.cohort, r.Opened), committed, silent), r.Excused)) {
		at, _ := r.record(i)
		if rec := &r.Records[at]; rec.healthy() >= g.SoakSeconds {
			if ran = ran.With(int(i)); !rec.Leaving && !s.Offline.Has(int(i)) && s.statusOf(i) == committed {
				there = there.With(int(i))
			}
		}
	}
	if len(there) == 0 {
		there = ran // poll them anyway, so that missing samples are reported
	}
	c := &Comparison{
		Stage: r.Stage, Wave: r.Wave, Seconds: Week, Trial: r.pickCompared(there),
		Until: s.Clock + max(MinGapSeconds, int64(r.Plan.SilenceDeadlineSeconds)/sampleTimeoutDivisor),
	}
	if len(c.Trial) == 0 {
		return nil
	}
	var others member.Set
	for _, i := range members(c.Trial) {
		at, _ := r.record(i)
		c.Seconds = max(1, min(c.Seconds, r.Records[at].healthy()))
		others = union(others, r.sameKind(i, r.Extract.Robots))
	}
	c.Control = r.pickCompared(minus(others, union(union(r.Opened, r.Bench), union(union(r.Skipped, s.Offline), r.Plan.Choice.Last))))
	return c
}

// sameKind returns the robots in set that have the same variant and model as robot i.
func (r *Rollout) sameKind(i member.Index, set member.Set) (out member.Set) {
	a := r.Extract.stratum(i)
	for _, k := range members(set) {
		if b := r.Extract.stratum(k); a.Variant == b.Variant && a.Model == b.Model {
			out = out.With(int(k))
		}
	}
	return normalize(out)
}

// kinds groups a set by variant and model.
func (r *Rollout) kinds(set member.Set) (out []member.Set) {
	for set = normalize(set); len(set) > 0; set = minus(set, out[len(out)-1]) {
		out = append(out, r.sameKind(members(set)[0], set))
	}
	return out
}

// pickCompared selects at most MaxCompared robots from set. It groups the robots by variant and
// model, and takes one robot from each group in turn, in the pseudorandom order that the plan
// defines.
func (r *Rollout) pickCompared(set member.Set) member.Set {
	type drawn struct {
		robot member.Index
		rank  manifest.Digest
		turn  int
	}
	var all []drawn
	for _, kind := range r.kinds(set) {
		from := len(all)
		for _, i := range members(kind) {
			all = append(all, drawn{robot: i, rank: rank(r.PlanDigest, r.Plan.Seed, r.Extract.Key(i))})
		}
		slices.SortStableFunc(all[from:], func(a, b drawn) int { return bytes.Compare(a.rank[:], b.rank[:]) })
		for turn := range all[from:] {
			all[from+turn].turn = turn
		}
	}
	slices.SortStableFunc(all, func(a, b drawn) int { return cmp.Compare(a.turn, b.turn) })
	var out member.Set
	for _, d := range all[:min(len(all), MaxCompared)] {
		out = out.With(int(d.robot))
	}
	return normalize(out)
}

// checkComparison checks the values in r.Comparison that other code uses as indexes.
func (r *Rollout) checkComparison() error {
	c := r.Comparison
	if c == nil {
		return nil
	}
	both := union(c.Trial, c.Control)
	switch {
	case len(r.Plan.Metrics) == 0 || len(c.Trial) == 0 || c.Trial.Count() > MaxCompared || c.Control.Count() > MaxCompared:
		return errors.New("the comparison has no metrics, no robots or too many robots")
	case !isNormalized(c.Trial) || !isNormalized(c.Control) || !subset(both, r.Extract.Robots) || len(intersect(c.Trial, c.Control)) > 0:
		return errors.New("a compared robot is not in the member list, or is in both groups")
	case slices.ContainsFunc(c.Answers, func(a Answer) bool { return !both.Has(int(a.Robot)) || !validMeasures(a.Measures, &r.Plan) }), c.answered().Count() != len(c.Answers):
		return errors.New("the comparison contains metric values that were not requested")
	case c.Judged && len(c.Findings) != len(r.Plan.Metrics), !c.Judged && len(c.Findings) > 0:
		return fmt.Errorf("the comparison has the wrong number of results: %d results for %d metrics", len(c.Findings), len(r.Plan.Metrics))
	}
	return nil
}

// SampleFormat is the newest format of samples that this build reads and writes.
const SampleFormat = 1

// A Question is the request for samples that identifies one comparison.
type Question struct {
	_          struct{} `cbor:",toarray"`
	Generation uint32
	Rollout    uint64
	Plan       manifest.Digest // the plan lists the metrics
	Stage      order.Stage
	Wave       uint8
	Seconds    uint32 // length of the measurement window, which ends now
}

// A Measure holds one robot's medians of one metric. A nil value means that there is no data.
type Measure struct {
	_ struct{} `cbor:",toarray"`
	// Now is the median over the requested window. Before is the median over the preceding week or,
	// on a robot that runs the rollout's release, over the week before that release started.
	Now, Before *Value
}

// A Sample is a robot's signed response to a Question.
type Sample struct {
	Format   uint         `cbor:"0,keyasint"`
	Robot    member.Index `cbor:"1,keyasint"`
	Question Question     `cbor:"2,keyasint"`
	// Running is the robot's current release, which it has run for RanSeconds.
	Running    manifest.Digest `cbor:"3,keyasint"`
	RanSeconds uint32          `cbor:"4,keyasint"`
	Measures   []Measure       `cbor:"5,keyasint"` // indexed as Plan.Metrics
}

// Seal puts m into an unsigned envelope.
func (m *Sample) Seal(swarm string) *envelope.Envelope {
	return envelope.New(envelope.Sample, SampleFormat, envelope.SwarmScope(swarm), m)
}

// A Poll is a Question together with the robots that have not responded yet.
type Poll struct {
	Question
	Robots member.Set
}

// Polls returns the sample requests that the leader should send.
func (s *State) Polls() (out []Poll) {
	for _, r := range s.unfinishedRollouts() {
		if r.comparing() && len(r.unanswered()) > 0 {
			out = append(out, Poll{s.question(r), r.unanswered()})
		}
	}
	return out
}

func (s *State) question(r *Rollout) Question {
	c := r.Comparison
	return Question{Generation: s.Generation, Rollout: r.ID, Plan: r.PlanDigest, Stage: c.Stage, Wave: c.Wave, Seconds: c.Seconds}
}

// CheckSample returns an error unless the envelope sealed holds a sample from the given robot, and
// a comparison is waiting for that sample.
func (s *State) CheckSample(robot member.Index, sealed []byte) error {
	_, m, err := s.openSample(sealed)
	if err == nil && m.Robot != robot {
		return fmt.Errorf("%w: robot %d sent the metrics of robot %d", ErrDecision, robot, m.Robot)
	}
	return err
}

// openSample verifies a sample, and returns the rollout that waits for it.
func (s *State) openSample(sealed []byte) (*Rollout, *Sample, error) {
	e, err := envelope.Decode(sealed, envelope.Sample)
	if err != nil {
		return nil, nil, err
	}
	var m Sample
	if err := e.Open(SampleFormat, &m); err != nil {
		return nil, nil, err
	}
	all := s.unfinishedRollouts()
	i := slices.IndexFunc(all, func(r *Rollout) bool { return r.comparing() && s.question(r) == m.Question })
	if i < 0 || !all[i].unanswered().Has(int(m.Robot)) {
		return nil, nil, fmt.Errorf("%w: no comparison is waiting for these metrics of robot %d", ErrOldNews, m.Robot)
	}
	r := all[i]
	if err := e.Verify(envelope.SwarmScope(s.Swarm), envelope.Only(r.Extract.Key(m.Robot))); err != nil {
		return nil, nil, err
	}
	if m.Format != SampleFormat || e.Format != SampleFormat || !validMeasures(m.Measures, &r.Plan) {
		return nil, nil, fmt.Errorf("%w: the metrics of robot %d do not match the plan's metrics", ErrDecision, m.Robot)
	}
	// Otherwise a leader could collect a sample before the release had any effect, and submit it
	// later.
	if r.Comparison.Trial.Has(int(m.Robot)) && (m.Running != r.Plan.Release.Digest || m.RanSeconds < m.Question.Seconds/2) {
		return nil, nil, fmt.Errorf("%w: the metrics of robot %d do not cover %ds of running the release", ErrDecision, m.Robot, m.Question.Seconds)
	}
	return r, &m, nil
}

func validMeasures(all []Measure, p *Plan) bool {
	beyond := func(v *Value) bool { return v != nil && (*v > maxValue || *v < -maxValue) }
	return len(all) == len(p.Metrics) && !slices.ContainsFunc(all, func(m Measure) bool { return beyond(m.Now) || beyond(m.Before) })
}

// sample adds samples to the comparisons that wait for them. One unexpected sample rejects the
// whole decision, because an honest leader checks each one.
func (s *State) sample(all [][]byte) error {
	if len(all) > MaxObserved {
		return fmt.Errorf("%w: %d metric reports exceed the limit of %d", ErrDecision, len(all), MaxObserved)
	}
	for i, sealed := range all {
		r, m, err := s.openSample(sealed)
		if err != nil {
			return fmt.Errorf("metric report %d of %d: %w", i+1, len(all), err)
		}
		c := *r.Comparison
		if c.Control.Has(int(m.Robot)) && !r.Plan.From.IsZero() && m.Running != r.Plan.From.Digest {
			m.Measures = make([]Measure, len(m.Measures)) // counts as a response, but not as control data
		}
		c.Answers = append(slices.Clip(c.Answers), Answer{Robot: m.Robot, Measures: m.Measures})
		r.Comparison = &c
	}
	return nil
}
