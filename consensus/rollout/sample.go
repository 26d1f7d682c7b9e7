package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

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
