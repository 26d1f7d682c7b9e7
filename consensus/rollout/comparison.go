package rollout

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/internal/stats"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// MaxCompared bounds the robots of a comparison that run the release, and those that do not.
	MaxCompared = stats.MaxGroup
	// Week is how many seconds before a release a robot is compared with, and the most of it.
	Week = 7 * 24 * 3600
	// answerShare of the silence deadline is how long samples are waited for.
	answerShare = 4
	// comparisonBytes is what a Comparison takes of a state at most.
	comparisonBytes = 12 << 10
)

// A Comparison holds the metrics of a stage's robots against their own from before, and against those of
// robots like them that still run the release before. It begins when the stage's gate would pass, and
// is judged once. It is replaced, never changed in place.
type Comparison struct {
	Stage   order.Stage `cbor:"0,keyasint"`
	Wave    uint8       `cbor:"1,keyasint"`
	Seconds uint32      `cbor:"2,keyasint"` // for how long all of Trial have been healthy on the release
	Until   int64       `cbor:"3,keyasint"` // State.Clock at which it is judged with what has come
	// Trial run the release, Control do not.
	Trial   member.Set `cbor:"4,keyasint"`
	Control member.Set `cbor:"5,keyasint"`
	Answers []Answer   `cbor:"6,keyasint"` // as they came; none once it is judged
	Judged  bool       `cbor:"7,keyasint"`
	// Silent are those without whose sample the stage cannot pass, and Findings, indexed as
	// Plan.Metrics, the gravest of each metric among the kinds of robots.
	Silent   member.Set `cbor:"8,keyasint"`
	Findings []Finding  `cbor:"9,keyasint"`
}

// An Answer is what the state keeps of a Sample.
type Answer struct {
	_        struct{} `cbor:",toarray"`
	Robot    member.Index
	Measures []Measure
}

// ComparisonOf is the newest comparison of a rollout; nil if it has had none, or is forgotten.
func (s *State) ComparisonOf(id uint64) *Comparison {
	for _, r := range append(slices.Clip(s.Beside), s.Rollout) {
		if r != nil && r.ID == id {
			return r.Comparison
		}
	}
	return nil
}

// comparing reports whether r takes samples.
func (r *Rollout) comparing() bool {
	c := r.Comparison
	return c != nil && !c.Judged && c.Stage == r.Stage && c.Wave == r.Wave && r.unfinished() == nil
}

// answered are the robots whose sample is there.
func (c *Comparison) answered() (out member.Set) {
	for _, a := range c.Answers {
		out = out.With(int(a.Robot))
	}
	return normalize(out)
}

// unanswered are those whose sample is waited for: not who has said goodbye since it was drawn, nor
// whom the operator has skipped or excused, unless nobody else runs the release.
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

// compare does what is due for the metrics of a stage whose gate would pass. It reports whether the
// stage may be left; if not, wait says why, or is "" as something was done.
func (s *State) compare(g gate) (wait string, passed bool) {
	r := s.Rollout
	switch c := r.Comparison; {
	case len(r.Plan.Metrics) == 0 || !g.watches():
		return "", true
	case c == nil || c.Stage != r.Stage || c.Wave != r.Wave:
		if c = s.draw(g); c == nil {
			return "", true
		}
		r.Comparison = c
	case c.Judged: // and found good, or a person has resumed
		return "", true
	case len(r.unanswered()) > 0 && s.Clock < c.Until:
		return fmt.Sprintf("%s: waiting for the metrics of %s", g.name, robots(r.unanswered())), false
	default:
		r.Comparison = r.judged()
		if why := r.Comparison.objection(&r.Plan); why != "" {
			s.hold(ByMetrics, g.name+": "+why)
		}
	}
	return "", false
}

// draw begins the comparison of the open stage; nil if no robot of it runs the release.
func (s *State) draw(g gate) *Comparison {
	r := s.Rollout
	var ran, there member.Set
	for _, i := range members(minus(s.robotsWith(intersect(g.cohort, r.Opened), committed, silent), r.Excused)) {
		at, _ := r.record(i)
		if rec := &r.Records[at]; rec.healthy() >= g.SoakSeconds {
			if ran = ran.With(int(i)); !rec.Leaving && s.statusOf(i) == committed {
				there = there.With(int(i))
			}
		}
	}
	if len(there) == 0 {
		there = ran // they are asked all the same: who does not answer is named
	}
	c := &Comparison{
		Stage: r.Stage, Wave: r.Wave, Seconds: Week, Trial: r.share(there),
		Until: s.Clock + max(MinGapSeconds, int64(r.Plan.SilenceDeadlineSeconds)/answerShare),
	}
	if len(c.Trial) == 0 {
		return nil
	}
	var others member.Set
	for _, i := range members(c.Trial) {
		at, _ := r.record(i)
		c.Seconds = max(1, min(c.Seconds, r.Records[at].healthy()))
		others = union(others, r.like(i, r.Extract.Robots))
	}
	c.Control = r.share(minus(others, union(union(r.Opened, r.Bench), union(r.Skipped, r.Plan.Choice.Last))))
	return c
}

// like are those of a set that have the variant and the model of robot i.
func (r *Rollout) like(i member.Index, set member.Set) (out member.Set) {
	a := r.Extract.stratum(i)
	for _, k := range members(set) {
		if b := r.Extract.stratum(k); a.Variant == b.Variant && a.Model == b.Model {
			out = out.With(int(k))
		}
	}
	return normalize(out)
}

// kinds splits a set into robots that are like each other.
func (r *Rollout) kinds(set member.Set) (out []member.Set) {
	for set = normalize(set); len(set) > 0; set = minus(set, out[len(out)-1]) {
		out = append(out, r.like(members(set)[0], set))
	}
	return out
}

// share is MaxCompared robots of a set at most: of each kind in turn the next by the plan's lot.
func (r *Rollout) share(set member.Set) member.Set {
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

// checkComparison checks what a comparison is indexed by.
func (r *Rollout) checkComparison() error {
	c := r.Comparison
	if c == nil {
		return nil
	}
	both := union(c.Trial, c.Control)
	switch {
	case len(r.Plan.Metrics) == 0 || len(c.Trial) == 0 || c.Trial.Count() > MaxCompared || c.Control.Count() > MaxCompared:
		return errors.New("a comparison of nothing, or of too many robots")
	case !isNormalized(c.Trial) || !isNormalized(c.Control) || !subset(both, r.Extract.Robots) || len(intersect(c.Trial, c.Control)) > 0:
		return errors.New("a robot is compared that is not in the roster, or with itself")
	case slices.ContainsFunc(c.Answers, func(a Answer) bool { return !both.Has(int(a.Robot)) || !wellMeasured(a.Measures, &r.Plan) }), c.answered().Count() != len(c.Answers):
		return errors.New("a sample that nobody asked for")
	case c.Judged && len(c.Findings) != len(r.Plan.Metrics), !c.Judged && len(c.Findings) > 0:
		return fmt.Errorf("%d findings for %d metrics", len(c.Findings), len(r.Plan.Metrics))
	}
	return nil
}
