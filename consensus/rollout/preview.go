package rollout

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/internal/stats"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// A StagePreview predicts one stage for a particular swarm.
type StagePreview struct {
	Stage order.Stage
	Wave  uint8
	// Robots are the robots that switch in this stage. For the soak stage they are all robots.
	Robots member.Set
	// Batches is the number of batches, and Largest the size of the largest.
	Batches, Largest int
	// Limit is how many robots may fail without failing the gate.
	Limit int
	// Soak and Exposure are the gate's requirements.
	Soak, Exposure time.Duration
	// Opens and Ends are the earliest times after the start, assuming that only trials, soaking and
	// the plan's window take time.
	Opens, Ends time.Duration

	lastBatch time.Duration // when the last batch opens
}

// A Preview shows a plan in concrete numbers for a particular swarm.
type Preview struct {
	Robots        int // robots to update, excluding the bench
	NotApplicable member.Set
	Apart         member.Set // robots that the plan excludes
	Bench         member.Set
	Canaries      member.Set
	BatchSize     int
	Stages        []StagePreview // only stages that have robots
	Earliest      time.Duration  // shortest time from start to completion
	// Warnings are messages for the operator, such as gates that cannot fail or small cohorts.
	Warnings []string
	// Coverage repeats those of Warnings that only state which faults a stage can detect. Every plan
	// has such notes, so they indicate no particular risk.
	Coverage []string
}

// NewPreview predicts how the plan would run on the robots of x with the voters e. If a stage can
// never be satisfied, it returns ErrImpossible together with the preview. That happens if an
// availability floor lets no robot switch, or if the plan expires before its last batch can open.
func NewPreview(plan *Plan, x Extract, e order.Electorate) (*Preview, error) {
	if err := errors.Join(plan.Check(), x.wellFormed()); err != nil {
		return nil, err
	}
	if len(x.Floors) != len(plan.Floors) {
		return nil, fmt.Errorf("%w: the rollout's robot list belongs to another plan", ErrDecision)
	}
	r := &Rollout{Plan: *plan, PlanDigest: plan.Seal().Digest(), Extract: x}
	r.Cohorts, r.Bench = cohorts(plan, r.PlanDigest, &x, &e)
	p := &Preview{Robots: r.all().Count(), Bench: r.Bench, Canaries: r.Cohorts[0], BatchSize: plan.batchSize(r.all().Count())}
	if only := plan.Choice.Only; len(only) > 0 {
		p.Apart = minus(x.Robots, only)
	}
	p.NotApplicable = minus(minus(minus(x.Robots, r.all()), r.Bench), p.Apart)
	if p.Robots == 0 {
		return p, fmt.Errorf("%w: no variant of %s matches any robot", ErrImpossible, plan.Release)
	}
	if err := r.checkFloors(); err != nil {
		return p, err
	}
	p.simulate(r, &e)
	p.warn(r)
	p.warnMetrics(r)
	p.warnWindow(plan)
	return p, p.checkExpiry(plan)
}

// simulate runs the rollout with robots that switch instantly and stay healthy.
func (p *Preview) simulate(r *Rollout, e *order.Electorate) {
	trial := time.Duration(r.Plan.MinHealthySeconds) * time.Second
	at := map[member.Index]time.Duration{} // when each robot commits
	now := time.Duration(0)
	for stage, wave := r.nextStage(order.Verify, 0); stage < order.Done; stage, wave = r.nextStage(stage, wave) {
		if stage == order.Sim {
			continue
		}
		st := StagePreview{Stage: stage, Wave: wave, Robots: r.cohortOf(stage, wave), Opens: now}
		for left := st.Robots; stage != order.Soak && len(left) > 0; {
			batch := r.chooseBatch(left, nil, e)
			if len(batch) == 0 {
				break // blocked by a floor; checkFloors reports that
			}
			now = r.Plan.whenOpen(now)
			if st.lastBatch = now; st.Batches == 0 {
				st.Opens = now
			}
			now += trial
			for _, i := range members(batch) {
				at[i] = now
			}
			left = minus(left, batch)
			st.Batches, st.Largest = st.Batches+1, max(st.Largest, batch.Count())
		}
		if stage != order.HIL {
			g := r.gateOf(stage, wave)
			st.Limit, st.Soak, st.Exposure = g.Limit(g.cohort.Count()), time.Duration(g.SoakSeconds)*time.Second, time.Duration(g.ExposureSeconds)*time.Second
			now = earliestPass(now, g, at)
		}
		st.Ends = now
		p.Stages = append(p.Stages, st)
	}
	p.Earliest = now
}

// earliestPass returns the earliest time at which g's soak time and exposure are met. The result is
// never earlier than the argument now. The map at holds each robot's commit time.
func earliestPass(now time.Duration, g gate, at map[member.Index]time.Duration) time.Duration {
	var sum time.Duration
	robots := members(g.cohort)
	for _, i := range robots {
		now = max(now, at[i]+time.Duration(g.SoakSeconds)*time.Second)
	}
	for _, i := range robots {
		sum += now - at[i]
	}
	if need := time.Duration(g.ExposureSeconds) * time.Second; sum < need && len(robots) > 0 {
		now += (need - sum + time.Duration(len(robots)) - 1) / time.Duration(len(robots))
	}
	return now
}

// checkExpiry rejects a plan that expires before its last batch can open.
func (p *Preview) checkExpiry(plan *Plan) error {
	life := time.Duration(plan.Expires-plan.Created) * time.Second
	if last := p.lastBatch(); !plan.Window.IsZero() && last > life {
		return fmt.Errorf("%w: with the update window %s, the last robots can update after %s at the earliest, but the plan expires after %s; increase --expires, widen the window, or reduce the soak times",
			ErrImpossible, plan.Window.Text, approxDuration(last), approxDuration(life))
	}
	var errs []error
	for _, st := range p.Stages {
		if st.Stage != order.Soak && st.Opens > life {
			errs = append(errs, fmt.Errorf("%w: %s can start after %s at the earliest, but the plan expires after %s; extend the plan, or reduce the soak times and robot-hours of the earlier stages",
				ErrImpossible, stageDisplayName(st.Stage, st.Wave), human.FormatDuration(st.Opens), human.FormatDuration(life)))
		}
	}
	return errors.Join(errs...)
}

// warn collects what an operator should know before signing.
func (p *Preview) warn(r *Rollout) {
	warnf := func(format string, args ...any) { p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...)) }
	p.Coverage = p.detectionNotes()
	p.Warnings = append(p.Warnings, p.Coverage...)
	for _, st := range p.Stages {
		if st.Stage == order.HIL {
			continue
		}
		n, name := st.Robots.Count(), stageDisplayName(st.Stage, st.Wave)
		if st.Limit >= n {
			warnf("%s can never fail: it has %s, and the failure limit is %d", name, human.Count(n, "robot"), st.Limit)
		}
	}
	if len(r.Cohorts[0]) == 0 {
		warnf("no canaries: the first wave installs a release that no robot has tested")
	}
	share := r.Plan.CanaryPermille
	drawn := minus(r.all(), r.Plan.Choice.Together).Count()
	switch n, asked := p.Canaries.Count(), max(int(r.Plan.CanaryMin), ceilPermille(p.Robots, share)); {
	case n > asked && len(r.Plan.Choice.Computers) > 0: // the computers of one robot are canaries together
	case n > asked:
		warnf("%d canaries instead of %d, because each variant needs its own canary", n, asked)
	case len(r.Plan.Choice.First) == 0 && n < min(drawn, max(int(r.Plan.CanaryMin), ceilPermille(drawn, share))):
		warnf("canaries: %d instead of %d, because only one voter can be a canary; the other voters update in the waves", n, min(asked, drawn))
	}
	if len(p.NotApplicable) > 0 {
		warnf("%s will not be updated: no variant of %s matches", human.Count(p.NotApplicable.Count(), "robot"), r.Plan.Release.Version)
	}
	if n := p.Apart.Count(); n > 0 {
		warnf("this rollout excludes %s; excluded robots keep their release until a later rollout includes them", human.Count(n, "robot"))
	}
	if r.Plan.HIL && len(r.Bench) == 0 {
		warnf("bench test: no robot is labelled role=hil, so the result must come from another bench")
	}
}

// percent formats a per mille value as a percentage.
func percent(permille int) string {
	if permille%10 == 0 {
		return fmt.Sprint(permille / 10)
	}
	return fmt.Sprintf("%d.%d", permille/10, permille%10)
}

// warnMetrics warns if the first stage has too few robots for a significance test of the metrics.
func (p *Preview) warnMetrics(r *Rollout) {
	first := *r
	first.Stage, first.Wave = r.nextStage(order.HIL, 0)
	g, ok := first.currentGate()
	if len(r.Plan.Metrics) == 0 || !ok {
		return
	}
	if !g.hasSoakTime() {
		p.Warnings = append(p.Warnings, stageDisplayName(first.Stage, first.Wave)+" has no soak time, so its metrics are not compared")
		return
	}
	kinds, controls := r.kinds(r.pickCompared(g.cohort)), minus(r.Extract.Robots, union(union(g.cohort, r.Bench), r.Plan.Choice.Last))
	alpha := first.alpha(len(kinds) * len(r.Plan.Metrics))
	for _, trial := range kinds {
		m, n := trial.Count(), min(r.sameKind(members(trial)[0], controls).Count(), MaxCompared/len(kinds))
		if !(stats.Chance{Cases: 1, Of: stats.Choose(m+n, m)}).AtMost(alpha.Cases, alpha.Of) {
			p.Warnings = append(p.Warnings, fmt.Sprintf("metrics of %s: too few robots of this model for a significance test (%d updated, %d not updated), so only a change beyond the limit holds the rollout", robots(trial), m, n))
		}
	}
}

// whenOpen returns the earliest time from d on at which the plan's window is open. Both times count
// from the creation of the plan.
func (p *Plan) whenOpen(d time.Duration) time.Duration {
	created := time.Unix(p.Created, 0)
	return p.Window.Next(created.Add(d)).Sub(created)
}

// lastBatch returns when the last batch of the rollout opens.
func (p *Preview) lastBatch() (last time.Duration) {
	for _, st := range p.Stages {
		last = max(last, st.lastBatch)
	}
	return last
}

// warnWindow warns if a delay of one day would make a plan with a window expire.
func (p *Preview) warnWindow(plan *Plan) {
	last, life := p.lastBatch(), time.Duration(plan.Expires-plan.Created)*time.Second
	if !plan.Window.IsZero() && plan.whenOpen(last+24*time.Hour) > life {
		p.Warnings = append(p.Warnings, fmt.Sprintf("the plan may expire too early: the last robots update after at least %s, and the plan expires after %s, so a missed update window can end the rollout; increase --expires",
			approxDuration(last), approxDuration(life)))
	}
}

// detectionNotes describes the faults that the most important gates detect with 95 % probability.
// It covers the canary gate and the final soak. If the second-to-last wave detects much rarer
// faults than the canaries, that wave is covered too.
func (p *Preview) detectionNotes() []string {
	var out []string
	found := 1000 // lowest failure rate mentioned so far, in per mille
	for i, st := range p.Stages {
		n := st.Robots.Count()
		if st.Limit >= n {
			continue // the gate cannot fail; warn reports that
		}
		last := i+2 < len(p.Stages) && p.Stages[i+2].Stage == order.Soak // before the last wave
		switch share := Bound(st.Limit, n); {
		case n < p.Robots && (st.Stage == order.Canary || st.Stage == order.Wave && last && share <= found/2):
			found = share
			out = append(out, st.detectionNote(percent(share)+"%"))
		case st.Stage == order.Soak && st.Soak > 0: // covers all robots, so no share applies
			out = append(out, st.detectionNote(""))
		}
	}
	return out
}

// detectionNote returns a sentence such as "canary: 1 robot soaking for 20h can detect faults that
// affect 95% of robots, or that occur every 6h40m on a robot; rarer faults can pass". The argument is
// the share of affected robots, here "95%". If the stage has a soak time, it may be empty.
func (st *StagePreview) detectionNote(share string) string {
	n := st.Robots.Count()
	robots := human.Count(n, "robot")
	var faults []string
	if share != "" {
		faults = append(faults, "that affect "+share+" of robots")
	}
	if each := max(st.Soak, st.Exposure/time.Duration(n)); each > 0 {
		robots += " soaking for " + approxDuration(each)
		faults = append(faults, "that occur every "+approxDuration(detectableMTBF(st.Limit, time.Duration(n)*each))+" on a robot")
	}
	return fmt.Sprintf("%s: %s can detect faults %s; rarer faults can pass", stageDisplayName(st.Stage, st.Wave), robots, strings.Join(faults, ", or "))
}

// approxDuration formats d to about two significant digits: 45s, 30m, 6h40m, 32h, 12 days.
func approxDuration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 3*day:
		return fmt.Sprintf("%d days", d.Round(day)/day)
	case d >= 10*time.Hour:
		d = d.Round(time.Hour)
	case d >= time.Hour:
		d = d.Round(10 * time.Minute)
	case d >= 2*time.Minute:
		d = d.Round(time.Minute)
	default:
		d = d.Round(time.Second)
	}
	return human.FormatDuration(d)
}

// Bound returns the highest failure rate that is consistent with the given number of failures among
// n robots. The rate is in per mille, rounded up. It is the one-sided 95 % Clopper-Pearson bound: 0
// failures among 5 robots give 451, and n = 0 gives 1000. The result is for display only, so
// floating-point differences between machines do not matter.
func Bound(failed, n int) int {
	if n <= 0 || failed >= n || failed < 0 {
		return 1000
	}
	return min(1000, int(math.Ceil(rate(failed, n)*1000-1e-9)))
}

// rate solves P(X <= failed | n, rate) = 0.05 by bisection. The probability falls as rate rises.
func rate(failed, n int) float64 {
	low, high := 0.0, 1.0
	for range 60 {
		if mid := (low + high) / 2; binomialCDF(failed, n, mid) > 0.05 {
			low = mid
		} else {
			high = mid
		}
	}
	return high
}

// intervals is the number of short intervals into which detectableMTBF divides the total soak time.
// Each interval is treated as one binomial trial, with at most one failure.
const intervals = 1_000_000

// detectableMTBF returns the longest mean time between failures (MTBF) of one robot that a soak
// detects with 95 % probability. The argument failed is the number of failures that are tolerated,
// so detection requires at least one more. The argument watched is the sum of the soak times of all
// robots. If no failure is tolerated, the result is a third of that sum (the statistical rule of
// three).
func detectableMTBF(failed int, watched time.Duration) time.Duration {
	return time.Duration(float64(watched) / (rate(failed, intervals) * intervals))
}

// binomialCDF returns the probability of at most k failures among n robots that each fail with
// probability p, 0 < p < 1.
func binomialCDF(k, n int, p float64) float64 {
	sum := 0.0
	for i := 0; i <= k; i++ {
		sum += math.Exp(logChoose(n, i) + float64(i)*math.Log(p) + float64(n-i)*math.Log1p(-p))
	}
	return sum
}

func logChoose(n, k int) float64 {
	lg := func(x int) float64 { v, _ := math.Lgamma(float64(x) + 1); return v }
	return lg(n) - lg(k) - lg(n-k)
}
