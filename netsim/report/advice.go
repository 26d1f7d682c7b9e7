package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// An Alternative is a scenario with one change that an operator could make.
type Alternative struct {
	Change   string
	Scenario *scenario.Scenario

	batch int // the batch size that the change sets, or 0
}

// Tried is the result of comparing the run of an Alternative with the original run.
type Tried struct {
	Change string   `json:"change"`
	Better []string `json:"better"`
	Worse  []string `json:"worse"`
	// Unsure lists findings that did not recur with every seed. See Confirm.
	Unsure []string `json:"unsure,omitempty"`

	stranded bool              // even with the change, no robot can finish the download
	subjects map[string]string // maps each finding that needs confirmation to its text without figures
}

// Confirm compares t with a second result, given as other, from trying the same change with another
// seed. Findings that appear only in t are moved to t.Unsure. This is needed because any change
// also alters the random choice of canaries and lost packets, and that alone can speed up a run. A
// finding about a violated invariant is never moved.
func (t *Tried) Confirm(other Tried) {
	keep := func(found, again []string) []string {
		return slices.DeleteFunc(found, func(f string) bool {
			subject, open := t.subjects[f]
			chance := open && !slices.ContainsFunc(again, func(g string) bool { return other.subjects[g] == subject })
			if chance {
				t.Unsure = append(t.Unsure, f)
			}
			return chance
		})
	}
	t.Better, t.Worse = keep(t.Better, other.Better), keep(t.Worse, other.Worse)
}

// addFinding formats a finding. If the argument better is true, it appends the finding to t.Better.
// Otherwise, if the argument worse is true, it appends the finding to t.Worse. The part of format
// before " instead of " becomes the finding's subject, which Confirm uses to match findings between runs.
func (t *Tried) addFinding(better, worse bool, format string, args ...any) {
	finding := fmt.Sprintf(format, args...)
	if better {
		t.Better = append(t.Better, finding)
	} else if worse {
		t.Worse = append(t.Worse, finding)
	}
	t.subjects[finding], _, _ = strings.Cut(format, " instead of ")
}

// Alternatives returns changes to scenario s that might improve its last rollout. r is the report
// of a run of s.
func Alternatives(s *scenario.Scenario, r *Report) (list []Alternative) {
	if len(r.Rollouts) == 0 {
		return nil
	}
	x := &r.Rollouts[len(r.Rollouts)-1]
	step := slices.IndexFunc(s.Story, func(st scenario.Step) bool { return st.Ship != nil && string(st.Ship.Version) == x.Release })
	if step < 0 {
		return nil
	}
	try := func(worth bool, change string, do func(c *scenario.Scenario, p *scenario.Ship)) {
		c := s.Clone()
		if do(c, c.Story[step].Ship); worth && c.Validate() == nil {
			a := Alternative{Change: change, Scenario: c}
			if batch := c.Story[step].Ship.Batch; batch != s.Story[step].Ship.Batch {
				a.batch = batch.Count
			}
			list = append(list, a)
		}
	}
	was, seeding := s.Story[step].Ship, r.seedingOf(x.Release)
	early := seeding != nil && seeding.Left != nil && seeding.SafeToLeave == nil
	try(early, "keep the laptop online until it is safe to leave", func(c *scenario.Scenario, p *scenario.Ship) { keepOperator(c, step, p.Version) })
	try(betterProfile(s) != "", "profile: "+betterProfile(s), func(c *scenario.Scenario, _ *scenario.Ship) { c.World.Profile = betterProfile(s) })
	for _, prefetch := range []string{"all", "stage"} {
		try(was.Prefetch != prefetch && !x.rolledBack(), "prefetch: "+prefetch, func(_ *scenario.Scenario, p *scenario.Ship) { p.Prefetch = prefetch })
	}
	base := "add another base station"
	if s.Base.Count == 0 {
		base = "add a base station at the laptop's position"
	}
	off, _ := r.waitedFor(x)
	try(len(off) > 0, "skip: "+strings.Join(off, " "), func(c *scenario.Scenario, p *scenario.Ship) {
		started := scenario.Condition{Event: scenario.Started, Release: p.Version}
		c.Story = slices.Insert(c.Story, step+1, scenario.Step{After: &started, By: c.Story[step].By, Skip: new(scenario.Named(off...))})
	})
	try(!x.rolledBack(), base, func(c *scenario.Scenario, _ *scenario.Ship) { addBase(c) })
	try(r.OutOfService > 1, fmt.Sprint("batch: ", r.OutOfService/2), func(_ *scenario.Scenario, p *scenario.Ship) { p.Batch = scenario.Amount{Count: r.OutOfService / 2} })
	try(r.OutOfService > 0 && !x.rolledBack(), fmt.Sprint("batch: ", 2*r.OutOfService), func(_ *scenario.Scenario, p *scenario.Ship) { p.Batch = scenario.Amount{Count: 2 * r.OutOfService} })
	deadline := r.shorterDeadline(x, off, was.InstallDeadline)
	if deadline == 0 && len(x.Without) > 0 && x.Status == statusRunning && was.InstallDeadline > 10*time.Minute {
		deadline = 10 * time.Minute
	}
	try(deadline > 0 && !early, "install_deadline: "+strict.FormatDuration(deadline), func(_ *scenario.Scenario, p *scenario.Ship) { p.InstallDeadline = deadline })
	// A failure after the canary stage took at most the rollout's duration to appear.
	late, soak := failedIn(x) != "" && failedIn(x) != stageCanary && len(x.Touched) > len(x.Canaries), time.Duration(x.ended()-x.began()+60)*time.Second
	soak = soak.Truncate(time.Minute)
	try(late, "soak: "+strict.FormatDuration(soak), func(_ *scenario.Scenario, p *scenario.Ship) { p.Soak = soak })
	return list
}

// keepOperator changes scenario c so that operators stay online until the swarm can distribute the
// release without them. The argument shipped is the index of the story step that starts the
// rollout. Earlier steps are not changed.
func keepOperator(c *scenario.Scenario, shipped int, release scenario.Ref) {
	safe := scenario.Condition{Event: scenario.SafeToLeave, Release: release}
	for i := shipped; i < len(c.Story); i++ {
		if st := &c.Story[i]; st.Leave != nil {
			st.At, st.After = nil, &safe
		}
	}
	laptops := c.Who(scenario.Term{Key: scenario.Operators})
	for i := range c.Faults {
		f := &c.Faults[i]
		if f.SwitchOff != nil && f.Every == 0 && !f.Pick.Truth() && slices.Equal(f.Pick.Choose(0, c.Who), laptops) {
			f.At, f.From, f.When = nil, nil, &safe
		}
	}
}

// addBase adds a base machine to scenario c. If c has none yet, the machine is placed at the
// position of the first operator's laptop.
func addBase(c *scenario.Scenario) {
	if o := c.Operators[0]; c.Base.Count == 0 {
		c.Base = scenario.Base{Radio: o.Radio, Range: o.Range, Up: o.Up, Down: o.Down, Place: scenario.Place{At: &o.At}, Connection: scenario.Connection{Site: o.Site}}
	}
	c.Base.Count++
}

// noticeable is the relative difference from which two times count as different. Smaller
// differences arise from different random canaries and packet losses.
const noticeable = 0.1

// keepsBelow reports whether the alternative sets the batch size below the given number of robots.
// Only such a change reliably reduces the number of robots that are out of service at once. If
// another change reduces that number, the switches merely happened not to overlap.
func (a Alternative) keepsBelow(robots int) bool { return a.batch > 0 && a.batch < robots }

// Compare lists what the alternative makes better and what it makes worse. r is the report of the
// original run, and tried is the report of the run with the alternative.
func (a Alternative) Compare(r, tried *Report) Tried {
	t := Tried{Change: a.Change, Better: []string{}, Worse: []string{}, subjects: map[string]string{}}
	say := t.addFinding
	sooner := func(what string, now, was float64) {
		say(now < was*(1-noticeable)-2, now > was*(1+noticeable)+2, what+" after %s instead of %s", format.Seconds(now), format.Seconds(was))
	}
	x := &r.Rollouts[len(r.Rollouts)-1]
	y := tried.rolloutOf(x.Release)
	if len(tried.Violations) > 0 && len(r.Violations) == 0 {
		t.Worse = append(t.Worse, "the run "+tried.Kind())
	}
	if y == nil {
		say(false, true, "%s never starts", x.Release)
		return t
	}
	was, now := r.completionOf(x.Release), tried.completionOf(x.Release)
	if x.rolledBack() || y.rolledBack() && failedIn(x) != "" {
		say(len(y.Touched) < len(x.Touched), len(y.Touched) > len(x.Touched), "the release runs on %s instead of %d before the rollout stops", human.Count(len(y.Touched), "robot"), len(x.Touched))
		return t
	}
	say(now.Robots > was.Robots, now.Robots < was.Robots, "the run ends with %d of %d robots updated instead of %d", now.Robots, now.For, was.Robots)
	if now.Robots == was.Robots && now.Robots > 0 {
		sooner("the last robot is updated", tried.lastCommit(y)-y.began(), r.lastCommit(x)-x.began())
		say(tried.OutOfService < r.OutOfService && a.keepsBelow(r.OutOfService), tried.OutOfService > r.OutOfService, "robots out of service at once: %d instead of %d", tried.OutOfService, r.OutOfService)
	}
	// If the last robot was offline and caught up later, no plan can speed it up. So also compare
	// the end of the rollout.
	if x.Status == statusDone && y.Status == statusDone && (r.lastCommit(x) > x.ended() || tried.lastCommit(y) > y.ended()) {
		sooner("the rollout completes", y.ended()-y.began(), x.ended()-x.began())
	}
	switch old, s := r.seedingOf(x.Release), tried.seedingOf(x.Release); {
	case old == nil || s == nil:
	case s.SafeToLeave == nil:
		t.stranded = now.Robots == was.Robots && len(s.Stranded) > 0
		say(s.Most > old.Most+noticeable, false, "a robot downloads %d%% of the image instead of %d%%", int(100*s.Most), int(100*old.Most))
		say(false, old.SafeToLeave != nil || old.Left != nil && s.Left == nil, "at the end of the run, %s", s.sentence())
	case old.SafeToLeave == nil:
		say(true, false, "safe to leave after %s", formatSince(s.SafeToLeave, &s.Shipped))
	default:
		sooner("safe to leave", *s.SafeToLeave-s.Shipped, *old.SafeToLeave-old.Shipped)
	}
	return t
}

// Findings summarizes the effects of the change in one line.
func (t *Tried) Findings() string {
	return cmp.Or(strings.Join(slices.Concat(t.Better, t.Worse), "; "), "no effect")
}

// advice summarizes all tried changes in one sentence.
func (r *Report) advice() string {
	var helps, trades []string
	for _, t := range r.Tried {
		switch {
		case len(t.Better) > 0 && len(t.Worse) > 0:
			trades = append(trades, t.Change)
		case len(t.Better) > 0 && !t.stranded:
			helps = append(helps, t.Change)
		}
	}
	switch {
	case len(helps) > 0:
		return "recommended: " + strings.Join(helps, ", or ")
	case len(trades) > 0:
		return "every change that helps also has a drawback; consider: " + strings.Join(trades, ", or ")
	}
	return "none of the simulated changes helps"
}

func (r *Report) textTried(b *strings.Builder) {
	if len(r.Tried) == 0 {
		return
	}
	fmt.Fprintf(b, "advice: %s\neach change was simulated separately; the figures are for this seed:\n", r.advice())
	for _, t := range r.Tried {
		better, worse := strings.Join(t.Better, "; "), strings.Join(t.Worse, "; ")
		switch {
		case better != "" && worse != "":
			fmt.Fprintf(b, "  trade-off  %s → %s; but %s\n", t.Change, better, worse)
		case better != "" && t.stranded:
			fmt.Fprintf(b, "  not enough %s → %s\n", t.Change, better)
		case better != "":
			fmt.Fprintf(b, "  helps      %s → %s\n", t.Change, better)
		case worse != "":
			fmt.Fprintf(b, "  worse      %s → %s\n", t.Change, worse)
		case len(t.Unsure) == 0:
			fmt.Fprintf(b, "  no effect  %s\n", t.Change)
		}
		if len(t.Unsure) > 0 {
			fmt.Fprintf(b, "  uncertain  %s → %s, but not with every seed\n", t.Change, strings.Join(t.Unsure, "; "))
		}
	}
	b.WriteString("\n")
}

// narrowBelow is the rate, in bits per second, below which a busy link causes timeouts with any
// profile but narrow.
const narrowBelow = 1e6

// betterProfile returns the profile that suits the robots' radios, or "" if the scenario needs no
// change.
func betterProfile(s *scenario.Scenario) (profile string) {
	for i := range s.Fleet {
		switch r, ok := fabric.Preset(s.Fleet[i].Radio); {
		case !ok || s.World.Profile == "narrow":
		case cmp.Or(float64(s.Fleet[i].Up), r.Rate) < narrowBelow:
			return "narrow"
		case r.Shared && !r.AccessPoint && s.World.Profile != "mesh":
			profile = "mesh"
		}
	}
	return profile
}
