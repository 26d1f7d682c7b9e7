package inspectcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

var verdictColors = map[node.Verdict]string{node.VerdictHealthy: cli.Green, node.VerdictCaveat: cli.Yellow, node.VerdictProblem: cli.Red}

// printStatus prints the headline, the problems and the summary. departure may be nil.
func printStatus(c *cli.Env, s *node.Status, members []node.NodeView, departure *node.Departure) {
	a := node.Assess(s, members)
	if color := verdictColors[a.Verdict]; color == "" {
		c.Print("%s", a.Headline)
	} else {
		c.Print("%s", c.Color(color, a.Headline))
	}
	if len(a.Problems) > 0 {
		c.Print("")
	}
	for _, p := range a.Problems {
		if s.Swarm != "" && (p.Code == "not_joined" || p.Code == "not_ready") { // these texts have no subject
			p.Text = "this node " + p.Text
		}
		c.Print("%s %s", c.Color(cli.Yellow, "!"), p.Text)
		if p.Next != "" && !c.Quiet {
			c.Print("  hint: %s", cli.WithSwarm(c, p.Next))
		}
		for _, w := range p.Consequences {
			if c.Print("  related: %s", w.Text); w.Next != "" && c.Verbose {
				c.Print("    hint: %s", cli.WithSwarm(c, w.Next))
			}
		}
	}
	rows := localRows(s)
	if s.Joined {
		rows = slices.Concat(swarmRows(s, members, a), rows, nodeRows(s, departure, c.Verbose))
	}
	if len(rows) > 0 {
		c.Print("")
		c.Table(rows)
	}
}

// labelled returns one row for each text. Only the first row has the label.
func labelled(label string, texts ...string) (rows [][]string) {
	for _, text := range texts {
		if text != "" {
			rows, label = append(rows, []string{label, text}), ""
		}
	}
	return rows
}

// withoutLabel omits the first word of a row's text if it would only repeat the row's label.
func withoutLabel(label, text string) string {
	if first, rest, _ := strings.Cut(text, " "); strings.EqualFold(first, label) {
		return rest
	}
	return text
}

// swarmRows returns the rows about the swarm as a whole.
func swarmRows(s *node.Status, members []node.NodeView, a *node.Assessment) [][]string {
	var relayed, metered, locked, stopped []string
	for i := range members {
		w := &members[i]
		if a.Members[i].Presence != node.PresenceOnline || w.RoleValue() == member.Operator {
			continue
		}
		if w.Relayed {
			relayed = append(relayed, string(w.ID))
		}
		if w.Metered {
			metered = append(metered, string(w.ID))
		}
		if slices.ContainsFunc(w.Reports, func(r node.ReportView) bool { return r.Held }) {
			locked = append(locked, string(w.ID))
		}
		for _, r := range w.Reports {
			if r.Program == member.ProgramStopped && !w.Self {
				stopped = append(stopped, fmt.Sprintf("%s: %s %s", r.Component, w.ID, cmp.Or(r.DescribeProblem(), r.Describe())))
			}
		}
	}
	health := ""
	if a.Verdict != node.VerdictHealthy {
		health = a.DescribeHealth()
	}
	voters := s.Quorum.Text
	if s.Warns("no_voters") { // that warning has the same text
		voters = "none yet"
	}
	remedy := ""
	if s.Order != nil && !s.Quorum.OK && !s.Quorum.TakesTurns && s.IntermittentPower && (!s.Quorum.Fixed || s.Self.Operator) && !s.Warns("no_quorum") {
		remedy = "to ship without these voters, run: starling voters set laptop"
	}
	rows := slices.Concat(labelled("Robots", a.DescribePresence()), labelled("Health", health), labelled("Relayed", nameList(relayed)), labelled("Metered", nameList(metered)),
		labelled("Locked", nameList(locked)), labelled("Voters", voters, remedy), labelled("Release", describeReleases(s)...), labelled("Settings", describeSettings(s)...))
	if at := s.OutdatedSince; at != nil {
		rows = append(rows, labelled("Contact", fmt.Sprintf("none since %s; this laptop knows of no later changes", at.Local().Format("2006-01-02 15:04")))...)
	}
	if more := len(stopped) - maxNamed; more > 0 {
		stopped = append(stopped[:maxNamed:maxNamed], fmt.Sprintf("and %d more; see: starling node ls", more))
	}
	rows = append(rows, labelled("Stopped", stopped...)...)
	rollouts := s.Beside
	if s.Rollout != nil {
		rollouts = append([]node.RolloutView{*s.Rollout}, rollouts...)
	}
	for i := range rollouts {
		r, counts := &rollouts[i], ""
		if r.StatusValue() != order.Reverted { // the text of a rollback names the robots that still have the release
			counts = cli.FormatCounts(r.Counts)
		}
		rows = append(rows, labelled("Rollout", withoutLabel("Rollout", r.Text), counts)...)
	}
	waits := lists.Map(s.Waits, func(w node.Wait) string { return w.Component + ": " + cli.FormatWait(w, s.Time) })
	return append(rows, labelled("Waiting", waits...)...)
}

// describeReleases returns one line for each component.
func describeReleases(s *node.Status) (lines []string) {
	for _, comp := range s.Components {
		if comp.Name == fleetconfig.Component {
			continue
		}
		text := fmt.Sprintf("%s %s is active", comp.Name, comp.Active)
		if comp.Active == nil {
			text = comp.Name + " has no active release"
		} else if comp.Previous != nil {
			text += fmt.Sprintf(" (previous: %s)", comp.Previous)
		}
		for _, o := range s.Others {
			if o.Component == comp.Name {
				text += fmt.Sprintf("; %s on %s", human.Count(o.Robots, "robot"), &o.Release)
			}
		}
		lines = append(lines, text)
	}
	if len(lines) == 0 {
		lines = []string{"no active release yet"}
	}
	switch {
	case s.Adopted == 1:
		lines = append(lines, "1 robot still runs the program that it had before Starling")
	case s.Adopted > 1:
		lines = append(lines, fmt.Sprintf("%d robots still run the programs that they had before Starling", s.Adopted))
	}
	return lines
}

// localRows returns the rows about this robot's own components, whether or not it has joined a
// swarm.
func localRows(s *node.Status) (rows [][]string) {
	for _, here := range s.Here {
		if here.Name == fleetconfig.Component {
			continue // see describeSettings
		}
		text := fmt.Sprintf("%s %s (phase %s)", here.Name, here.Describe(), here.Phase)
		switch {
		case here.Stopped != "":
			stop, start := here.Stop(), ""
			if stop.Command != "" {
				stop.Command, start = "", "; to start it, run: "+stop.Command
			}
			text = fmt.Sprintf("%s %s is installed but not running: %s%s", here.Name, here.Running, cause.DescribeRobot(stop), start)
		case here.Reason != "" && (here.PhaseValue() != member.Committed || here.ResultValue() == member.Failed):
			text += ": " + here.Why()
		}
		rows = append(rows, []string{"Program", text})
		if here.Program.Failing() && here.ProgramCause != "" && here.Stopped == "" {
			rows = append(rows, []string{"", "cause: " + here.ProgramCause})
		}
		if here.Running != nil {
			rows = append(rows, labelled("Log", here.Log)...)
		}
	}
	return rows
}

// nodeRows returns the rows about this node, and with verbose the details.
func nodeRows(s *node.Status, departure *node.Departure, verbose bool) [][]string {
	laptop := describeLaptop(s)
	if departure != nil {
		laptop = cli.DescribeDeparture(departure)
	}
	rows := append(labelled("Laptop", laptop), labelled("Stored", describeMirrored(s.Mirrored)...)...)
	if s.Transfer.Waits != "" {
		rows = append(rows, []string{"Downloads", "paused: " + s.Transfer.Waits})
	}
	if l := s.FeatureLevel; l != nil && len(l.WaitsFor) == 0 && (l.Asks || verbose) { // with WaitsFor, it is a warning
		rows = append(rows, labelled("Features", l.Text)...)
	}
	if verbose {
		rows = append(rows, detailRows(s)...)
	}
	self := string(s.Self.ID)
	if s.Self.Address != "" {
		self += " (" + s.Self.Address + ")"
	}
	if s.Self.Relayed {
		self += ", relayed"
	}
	for i, relay := range s.Self.Relays {
		self += []string{" by ", " and "}[min(i, 1)] + string(relay)
	}
	return append(rows, []string{"Seen by", self})
}

// describeLaptop tells the operator whether the swarm still needs this laptop's copy of a release. It
// returns "" on other nodes, and while no rollout or download is in progress. It considers only upload
// counters, so a node.Departure takes precedence.
func describeLaptop(s *node.Status) string {
	if !s.Self.Operator {
		return ""
	}
	needed := map[manifest.Digest]bool{}
	for _, r := range s.Open() {
		if r.StatusValue() != order.RollingOff {
			needed[r.Release.Digest] = true
		} else if r.From != nil {
			needed[r.From.Digest] = true
		}
	}
	var copied, incomplete []string
	for _, seed := range s.Seeds {
		switch name := seed.Release.Component + " " + seed.Release.String(); {
		case !needed[seed.Release.Digest] && seed.Takers == 0:
		case seed.SafeToLeave:
			copied = append(copied, name)
		default:
			incomplete = append(incomplete, name)
		}
	}
	switch { // the variants of a release are adjacent
	case len(incomplete) > 0:
		return "keep it on: the robots do not have a complete copy of " + nameList(slices.Compact(incomplete)) + " yet"
	case len(copied) > 0:
		return "safe to switch off: the robots have a complete copy of " + nameList(slices.Compact(copied))
	}
	return ""
}

// detailRows returns the rows that only --verbose shows.
func detailRows(s *node.Status) [][]string {
	blocked := lists.Map(s.Quarantine, func(q node.ReleaseName) string { return q.Component + " " + q.String() })
	state := ""
	if o := s.Order; o != nil {
		state = fmt.Sprintf("order %d, generation %d, signed %s ago", o.Index, o.Generation, human.FormatAge(o.AgeSeconds))
	}
	return slices.Concat(
		labelled("Members", describeMembers(s.Members)), labelled("Blocked", strings.Join(blocked, ", ")), labelled("Seeding", describeSeeds(s)...),
		transferRows(&s.Transfer), congestionRows(s.Transfer.CongestionControl), labelled("Prometheus", s.Prometheus), labelled("State", state),
	)
}

// describeMembers counts all members, including laptops and base stations.
func describeMembers(m node.MemberCounts) string {
	text := fmt.Sprintf("%d of %d online", m.Alive, m.Total)
	for _, w := range []struct {
		n     int
		state node.Presence
	}{{m.Suspect, node.PresenceNotResponding}, {m.Dead, node.PresenceOffline}, {m.Left, node.PresenceShutDown}, {m.Unheard, node.PresenceNotSeen}} {
		if w.n > 0 {
			text += fmt.Sprintf(", %d %s", w.n, w.state)
		}
	}
	return text
}

// describeSeeds returns one line for each image that this node serves. Images that are neither active
// nor rolling out are only counted, unless a member is downloading them.
func describeSeeds(s *node.Status) (lines []string) {
	wanted := map[manifest.Digest]bool{}
	for _, comp := range s.Components {
		if comp.Active != nil {
			wanted[comp.Active.Digest] = true
		}
	}
	for _, r := range s.Open() {
		wanted[r.Release.Digest] = true
	}
	idle := 0
	for _, seed := range s.Seeds {
		if s.Order != nil && seed.Takers == 0 && !wanted[seed.Release.Digest] {
			idle++
			continue
		}
		elsewhere := ""
		if seed.SafeToLeave {
			elsewhere = "; other members have a complete copy"
		} else if s.Self.Operator || seed.Takers > 0 { // a robot may not know which images its peers have
			elsewhere = "; other members have no complete copy yet"
		}
		lines = append(lines, fmt.Sprintf("%s %s (%s, %s): %.2f copies uploaded in the %s since this node started, %s downloading%s",
			seed.Release.Component, &seed.Release, seed.Variant, human.FormatBytes(seed.Bytes), seed.SentRatio,
			human.FormatAge(int64(s.Time.Sub(seed.Since).Seconds())), human.Count(seed.Takers, "member"), elsewhere))
	}
	if idle > 0 {
		lines = append(lines, human.Count(idle, "inactive image")+" (listed by starling status --json)")
	}
	return lines
}

// transferRows returns the rows about limits on this machine's transfers, and about misbehaving
// peers.
func transferRows(t *node.Transfer) [][]string {
	var limits, faults []string
	if p := t.Plan; p != nil {
		limits = append(limits, p.Text)
	}
	if t.Slowed || t.Floored {
		why := "the link is congested"
		if t.Floored {
			why = "this robot's download conditions are not met (see starling condition show)"
		}
		limits = append(limits, fmt.Sprintf("uploads are limited to %s/s: %s", human.FormatBytes(t.Now), why))
	}
	for _, f := range t.Faults {
		if f.Kind == "stalled" || f.Kind == "flood" {
			continue // normal when robots drive away or many join at once; --json has the counts
		}
		faults = append(faults, fmt.Sprintf("%s: %s since this node started; latest: %s", f.Member, human.Count(int(f.Count), f.Kind+" fault"), f.Text))
	}
	return append(labelled("Transfers", limits...), labelled("Faults", faults...)...)
}

func nameList(names []string) string { return human.JoinFirst(names, maxNamed, ", ") }
