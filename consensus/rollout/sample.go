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

// A Question names one comparison, and what robots are asked for it.
type Question struct {
	_          struct{} `cbor:",toarray"`
	Generation uint32
	Rollout    uint64
	Plan       manifest.Digest // it names the metrics
	Stage      order.Stage
	Wave       uint8
	Seconds    uint32 // how far back from now
}

// A Measure is one metric of one robot, as medians. Nil is that it has measured nothing.
type Measure struct {
	_ struct{} `cbor:",toarray"`
	// Now is that of the seconds that were asked for. Before is that of the week before them or, on a
	// robot that runs the rollout's release, before that began.
	Now, Before *Value
}

// A Sample is a robot's answer to a Question, signed by it.
type Sample struct {
	Format   uint         `cbor:"0,keyasint"`
	Robot    member.Index `cbor:"1,keyasint"`
	Question Question     `cbor:"2,keyasint"`
	// Running is the release that it runs, since RanSeconds.
	Running    manifest.Digest `cbor:"3,keyasint"`
	RanSeconds uint32          `cbor:"4,keyasint"`
	Measures   []Measure       `cbor:"5,keyasint"` // indexed as Plan.Metrics
}

// Seal puts m into an unsigned envelope.
func (m *Sample) Seal(swarm string) *envelope.Envelope {
	return envelope.New(envelope.Sample, SampleFormat, envelope.SwarmScope(swarm), m)
}

// A Poll is a Question, and who has not answered it yet.
type Poll struct {
	Question
	Robots member.Set
}

// Polls are what the leader should ask now.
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

// CheckSample says why what a robot has sent is no sample of its own that a comparison waits for; nil if it is.
func (s *State) CheckSample(robot member.Index, sealed []byte) error {
	_, m, err := s.openSample(sealed)
	if err == nil && m.Robot != robot {
		return fmt.Errorf("%w: robot %d sends the sample of robot %d", ErrDecision, robot, m.Robot)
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
		return nil, nil, fmt.Errorf("%w: no comparison waits for this sample of robot %d", ErrOldNews, m.Robot)
	}
	r := all[i]
	if err := e.Verify(envelope.SwarmScope(s.Swarm), envelope.Only(r.Extract.Key(m.Robot))); err != nil {
		return nil, nil, err
	}
	if m.Format != SampleFormat || e.Format != SampleFormat || !wellMeasured(m.Measures, &r.Plan) {
		return nil, nil, fmt.Errorf("%w: the sample of robot %d has other metrics than the plan", ErrDecision, m.Robot)
	}
	// Else a leader could ask before the release has had time to show anything, and bring that later.
	if r.Comparison.Trial.Has(int(m.Robot)) && (m.Running != r.Plan.Release.Digest || m.RanSeconds < m.Question.Seconds/2) {
		return nil, nil, fmt.Errorf("%w: the sample of robot %d is not of %d s with the release", ErrDecision, m.Robot, m.Question.Seconds)
	}
	return r, &m, nil
}

func wellMeasured(all []Measure, p *Plan) bool {
	beyond := func(v *Value) bool { return v != nil && (*v > maxValue || *v < -maxValue) }
	return len(all) == len(p.Metrics) && !slices.ContainsFunc(all, func(m Measure) bool { return beyond(m.Now) || beyond(m.Before) })
}

// sample takes robots' samples into the comparisons that wait for them. One that none waits for
// refuses the whole decision: an honest leader has looked at each.
func (s *State) sample(all [][]byte) error {
	if len(all) > MaxObserved {
		return fmt.Errorf("%w: %d samples, the limit is %d", ErrDecision, len(all), MaxObserved)
	}
	for i, sealed := range all {
		r, m, err := s.openSample(sealed)
		if err != nil {
			return fmt.Errorf("sample %d of %d: %w", i+1, len(all), err)
		}
		c := *r.Comparison
		if c.Control.Has(int(m.Robot)) && !r.Plan.From.IsZero() && m.Running != r.Plan.From.Digest {
			m.Measures = make([]Measure, len(m.Measures)) // it has answered, and is no measure of the release before
		}
		c.Answers = append(slices.Clip(c.Answers), Answer{Robot: m.Robot, Measures: m.Measures})
		r.Comparison = &c
	}
	return nil
}
