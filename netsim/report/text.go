package report

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/netsim/internal/format"
)

// shownBehind is the maximum number of lines about robots left behind or unmet expectations.
const shownBehind = 10

// Text writes reports as plain text. A single run is shown in full. For several runs it lists the
// failures and summarizes the series.
func Text(out io.Writer, reports []*Report) error {
	var b strings.Builder
	for _, r := range reports {
		if len(reports) == 1 {
			r.text(&b)
		} else if !r.OK() {
			fmt.Fprintf(&b, "seed %d: %s\n%s", r.Seed, r.Why(), r.replayLine("  "))
		}
	}
	if len(reports) > 1 {
		NewSeries(reports).text(&b)
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// replayLine returns the line with the replay command, or "".
func (r *Report) replayLine(indent string) string {
	if r.Replay == "" {
		return ""
	}
	return indent + "replay: " + r.Replay + "\n"
}

func (r *Report) text(b *strings.Builder) {
	exact := "exact"
	if !r.Exact {
		exact = "not exact: a rerun may differ"
	}
	fmt.Fprintf(b, "%s, seed %d: %d nodes, %s simulated in %.1f s (%.1f x), digest %.16s (%s)\n",
		r.Scenario, r.Seed, r.Nodes, format.Seconds(r.Virtual), r.Wall, r.Virtual/max(r.Wall, 0.001), r.Digest, exact)
	if r.CPU > 0 {
		fmt.Fprintf(b, "  CPU time %.1f s (%.1f x), peak memory %d MiB\n", r.CPU, r.Virtual/r.CPU, r.Memory>>20)
	}
	if r.Died != "" {
		fmt.Fprintf(b, "CRASHED %s\n%s", r.Died, r.replayLine(""))
		return
	}
	if len(r.Answers) > 0 {
		fmt.Fprintf(b, "\n%s\n", strings.Join(r.Answers, "\n"))
		if len(r.Rollouts) > 0 {
			b.WriteString("(Times are measured from the ship command. They vary with the seed; use --runs 10 to see the range.)\n")
		}
		b.WriteString("\n")
	}
	r.textTried(b)
	r.textRollouts(b)
	r.textTraffic(b)
	r.textVerdicts(b)
	r.textBehind(b)
	r.textBroken(b)
	r.textUnmet(b)
	for _, n := range slices.Concat(r.Untold, r.Idle) {
		fmt.Fprintf(b, "did not happen: %s\n", n)
	}
	for _, h := range r.Hints {
		fmt.Fprintf(b, "hint: %s\n", h)
	}
	switch {
	case !r.OK():
		b.WriteString(r.replayLine(""))
	case r.shortfall() != "":
		fmt.Fprintf(b, "passed: all invariants held and no expectation failed, but %s\n", r.shortfall())
	case len(r.Untold)+len(r.Idle) > 0:
		b.WriteString("passed: all invariants held and all expectations were met, but some steps, faults or settings had no effect\n")
	default:
		b.WriteString("passed: all invariants held and all expectations were met\n")
	}
}

// textBroken writes each distinct violation, with the trace of the first violation of each
// invariant.
func (r *Report) textBroken(b *strings.Builder) {
	said := map[string][]string{}
	for _, v := range r.Violations {
		before := said[v.Invariant]
		if slices.Contains(before, v.Detail) {
			continue
		}
		said[v.Invariant] = append(before, v.Detail)
		fmt.Fprintf(b, "VIOLATED %s at %s: %s\n", v.Invariant, format.Seconds(v.At), v.Detail)
		if len(before) > 0 {
			continue
		}
		for _, n := range v.Trace {
			fmt.Fprintf(b, "    %9.3f s %-12s %-10s %s\n", n.At, n.Machine, n.Kind, n.Text)
		}
	}
}

// textUnmet writes the unmet expectations. Robots that fail in the same way share a line.
func (r *Report) textUnmet(b *strings.Builder) {
	type line struct{ what, how string }
	var lines []line
	robots := map[line][]string{}
	var inactive []string
	for _, u := range r.Unmet {
		what, rest, _ := strings.Cut(u, ": ")
		robot, how, _ := strings.Cut(rest, " ")
		if strings.HasPrefix(what, "active ") {
			inactive = append(inactive, robot)
		}
		l := line{what, how}
		if !slices.ContainsFunc(r.Machines, func(m Machine) bool { return m.Name == robot }) {
			lines = append(lines, line{what: u})
		} else if robots[l] = append(robots[l], robot); len(robots[l]) == 1 {
			lines = append(lines, l)
		}
	}
	for i, l := range lines {
		if i == shownBehind {
			fmt.Fprintf(b, "NOT MET: %d more not shown\n", len(lines)-i)
			break
		}
		switch who := robots[l]; len(who) {
		case 0:
			fmt.Fprintf(b, "NOT MET %s\n", l.what)
		case 1:
			fmt.Fprintf(b, "NOT MET %s: %s %s\n", l.what, who[0], l.how)
		default:
			fmt.Fprintf(b, "NOT MET %s: each of %s %s\n", l.what, format.Names(who), l.how)
		}
	}
	isOn := func(robot string) bool {
		return !slices.ContainsFunc(r.Behind, func(l Left) bool { return l.Robot == robot && l.Why == WhyOff })
	}
	if len(inactive) > 0 && !slices.ContainsFunc(inactive, isOn) && !slices.ContainsFunc(r.Behind, func(l Left) bool { return l.Why != WhyOff }) {
		fmt.Fprintf(b, "hint: to allow offline robots to miss the release, add this under expect: left_behind: %d\n", len(r.Behind))
	}
}

// textRollouts writes a line for each rollout and a table of completion times.
func (r *Report) textRollouts(b *strings.Builder) {
	for _, x := range r.Rollouts {
		fmt.Fprintf(b, "  rollout %d of %s: %s, ran on %d of %d robots%s\n", x.ID, x.Release, format.Progress(x.Status, x.Stage), len(x.Touched), r.Robots, human.WithCause("", x.Reason))
		if x.Flags != "" {
			fmt.Fprintf(b, "    differences from the default plan: %s\n", x.Flags)
		}
	}
	b.WriteString("\n  RELEASE          ROBOTS   SHIPPED  DOWNLOAD       P50       P90      LAST    UPLOADED\n")
	for _, c := range r.Completion {
		fmt.Fprintf(b, "  %-14s %8s %9s %9s %9s %9s %9s %9.2f x\n", c.Release, fmt.Sprintf("%d/%d", c.Robots, c.For),
			formatSince(c.Shipped, nil), formatSince(c.Fetched, c.Shipped), formatSince(c.P50, c.Shipped), formatSince(c.P90, c.Shipped), formatSince(c.Last, c.Shipped), r.SeedSent[c.Release])
	}
	b.WriteString("  (DOWNLOAD: until the last robot had the image. P50, P90, LAST: until 50%, 90% and all of the robots had committed.\n" +
		"  These times count from SHIPPED, or else from the start of the run; - means never. Offline robots are included.\n  UPLOADED: copies that the operator uploaded, of the most uploaded variant.)\n\n")
}

func (r *Report) textTraffic(b *strings.Builder) {
	fmt.Fprintf(b, "  at most %d of %d robots out of service at once for an update\n  sent:", r.OutOfService, r.Robots)
	for _, c := range slices.Sorted(maps.Keys(r.Bytes)) {
		fmt.Fprintf(b, " %s %.1f MiB", c, float64(r.Bytes[c])/(1<<20))
	}
	b.WriteString("\n")
	r.textStretches(b)
	r.textMetered(b)
	r.textAirtime(b)
	cells := slices.Clone(r.Cells)
	slices.SortStableFunc(cells, func(x, y Cell) int { return int(1e6*y.Peak) - int(1e6*x.Peak) })
	for _, c := range cells[:min(3, len(cells))] {
		fmt.Fprintf(b, "  airtime: cell %s %d,%d was %.0f%% busy on average, %.0f%% at peak\n", c.Radio, c.X, c.Y, 100*c.Busy, 100*c.Peak)
	}
	if len(cells) > 0 {
		b.WriteString("  (A cell is a square area in which radios share their bandwidth. Cells are numbered x,y from [0, 0].)\n")
	}
	r.textUplinks(b)
	r.textFreezes(b)
	r.textWarnings(b)
	b.WriteString("\n")
}

// textVerdicts writes the number of invariants that held, and names the others.
func (r *Report) textVerdicts(b *strings.Builder) {
	held, unchecked := 0, []string(nil)
	for _, v := range r.Verdicts {
		switch v.Verdict {
		case Held:
			held++
		case Unchecked:
			unchecked = append(unchecked, v.Invariant)
		default:
			fmt.Fprintf(b, "  %s VIOLATED %s; the invariant: %s\n", v.Invariant, human.Count(v.Times, "time"), v.Means)
		}
	}
	fmt.Fprintf(b, "  %d of %d invariants held (see: netsim help invariants)", held, len(r.Verdicts))
	if len(unchecked) > 0 {
		fmt.Fprintf(b, "; not checked: %s", format.Names(unchecked))
	}
	b.WriteString("\n\n")
}

func (r *Report) textBehind(b *strings.Builder) {
	for i, l := range r.Behind {
		if i == shownBehind {
			fmt.Fprintf(b, "  and %s left behind\n", human.Count(len(r.Behind)-i, "more robot"))
			break
		}
		says := ""
		if l.Says != "" {
			says = "; the robot reports: " + l.Says
		}
		does := fmt.Sprintf("runs %s, not %s", orNothing(l.Runs), l.Release)
		if l.Why == WhyOff && l.Runs == "" {
			does = "runs nothing"
		} else if l.Runs == l.Release {
			does = "has not committed " + l.Release
		}
		fmt.Fprintf(b, "  left behind: %s %s: %s%s\n", l.Robot, does, l.Why, says)
	}
}

func orNothing(s string) string { return cmp.Or(s, "nothing") }

// formatSince formats the time elapsed from its second argument to its first. It returns "-" if the
// first is nil. If the second is nil, it formats the first unchanged.
func formatSince(at, from *float64) string {
	switch {
	case at == nil:
		return "-"
	case from == nil:
		return format.Seconds(*at)
	}
	return format.Seconds(max(*at-*from, 0)) // at is earlier if a previous rollout delivered the same release
}
