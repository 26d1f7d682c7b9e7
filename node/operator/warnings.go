package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// Warnings returns the warnings to show to a user before starting the rollout, one sentence each.
func (p *Draft) Warnings(v *Operator) []string {
	out := []string{p.Undeliverable, p.versionWarning(), p.settingsRolloutWarning(v), p.canaryWarning(v.Roster), computersWarning(v)}

	if r := p.mustRollBack(v); r != nil {
		out = append(out, fmt.Sprintf("rollout %d will be rolled back first, which blocks %s %s: replacing a rollout directly requires feature level %d, but the swarm is at level %d",
			r.ID, r.Component, &r.Release, feature.Replacement, v.Status.Order.Level))
	}
	for _, w := range p.Preview.Warnings {
		out = append(out, order.NameRobots(w, v.Roster))
	}
	for i := range p.unmet {
		out = append(out, p.unmet[i].warnings(v, p.Release)...)
	}
	out = append(out, p.diskSpaceWarning(v))
	out = append(out, p.packages.warnings(v.Roster, p.Preview)...)
	out = append(out, p.offlineWarnings(v)...)
	if unlike := p.unlikeCanaries(v.Roster); len(unlike) > 0 {
		out = append(out, fmt.Sprintf("no canary has the same model and role labels as %s; consider adding one of these robots to --canary", human.JoinFirst(unlike, 8, " ")))
	}
	out = append(out, p.factWarnings(v)...)
	out = append(out, p.embeddedWarnings(v.Roster)...)
	if pins := v.Roster.Names(v.Swarm().Pinned(p.Plan.Component).Minus(p.ignoresPins)); len(pins) > 0 {
		out = append(out, fmt.Sprintf("pinned robots will be skipped: %s; to unpin a robot, run: starling pin ROBOT --clear", human.JoinFirst(pins, 8, " ")))
	}
	if pins := v.Roster.Names(p.ignoresPins); len(pins) > 0 {
		out = append(out, fmt.Sprintf("these pinned robots may update anyway, because their version of Starling may not support pins: %s; update Starling there first", human.JoinFirst(pins, 8, " ")))
	}
	return slices.DeleteFunc(append(out, p.metricWarnings()...), func(w string) bool { return w == "" })
}

// participants returns the robots that take part in a plan.
func participants(p *rollout.Preview) (robots member.Set) {
	for _, s := range p.Stages {
		robots = robots.Union(s.Robots)
	}
	return robots
}

// offlineRobots returns the names of the plan's robots that are offline, as seen by this machine.
func offlineRobots(all *node.Nodes, p *rollout.Preview) []string {
	in := participants(p)
	var out []string
	for _, w := range all.Nodes {
		if in.Has(int(w.Index)) && !w.Online() {
			out = append(out, string(w.ID))
		}
	}
	return out
}

// unlikeCanaries returns the robots in the waves that differ from every canary in their model and
// role labels. The canary stage gives little evidence for these robots.
func (p *Draft) unlikeCanaries(r *member.Roster) []string {
	if p.Preview.Canaries.Count() == 0 {
		return nil
	}
	kind := func(i int) string {
		m := r.At(member.Index(i))
		return m.Labels["model"] + "\x00" + m.Labels["role"]
	}
	seen := map[string]bool{}
	for _, i := range p.Preview.Canaries.All() {
		seen[kind(i)] = true
	}
	var out []string
	for _, i := range inWaves(p.Preview).All() {
		if affected := p.selection.Affected; !seen[kind(i)] && (affected.Count() == 0 || affected.Has(i) || !p.selection.Settings.IsZero()) {
			out = append(out, string(r.At(member.Index(i)).ID))
		}
	}
	slices.Sort(out)
	return out
}

// MayIgnorePins reports whether a robot's version of Starling may be too old to respect pins.
func MayIgnorePins(w *node.NodeView) bool { return w.Level > 0 && w.Level < feature.Pins }

// robotsIgnoringPins returns the pinned robots that may be too old to respect pins.
func robotsIgnoringPins(pinned member.Set, all *node.Nodes) (out member.Set) {
	for i := range all.Nodes {
		if w := &all.Nodes[i]; pinned.Has(int(w.Index)) && MayIgnorePins(w) {
			out = out.With(int(w.Index))
		}
	}
	return out
}

// DeliveryWarning returns a warning if members are online and none of those checked can download a
// release from the local node. Otherwise it returns "".
func (v *Operator) DeliveryWarning(ctx context.Context) (string, error) {
	d, err := v.Client.Delivery(ctx)
	if err != nil || d.Problem == "" {
		return "", err
	}
	return "no member that was checked can download the release from this machine: " + d.Problem + "; for the remedy, run: starling doctor", nil
}

// queryDiskSpace queries whether the robots have enough disk space for the release. It sends the
// query only once per draft.
func (p *Draft) queryDiskSpace(ctx context.Context, v *Operator) error {
	if p.diskSpace.Schema == "" {
		room, err := v.Client.Room(ctx, p.Release)
		if err != nil {
			return err
		}
		p.diskSpace = *room
	}
	return nil
}

// markFullDisks marks robots without enough disk space as unready, so that they update last.
func (p *Draft) markFullDisks(v *Operator) {
	for _, r := range p.diskSpace.Robots {
		if m := v.Roster.ByID(r.ID); m != nil && r.LackBytes > 0 {
			p.unready = p.unready.With(int(m.Index))
		}
	}
}

// diskSpaceWarning returns a warning that names the plan's robots without enough disk space, and
// the remedy. It returns "" if there are none.
func (p *Draft) diskSpaceWarning(v *Operator) string {
	var full []string
	var lack int64
	reserved := false // a robot would have enough space without its configured reserve
	awaited := false  // other robots must switch at the same time as an affected robot
	for _, r := range p.diskSpace.Robots {
		if m := v.Roster.ByID(r.ID); m != nil && r.LackBytes > 0 && participants(p.Preview).Has(int(m.Index)) {
			full = append(full, string(r.ID))
			lack, reserved = max(lack, r.LackBytes), reserved || r.LackBytes < r.ReserveBytes
			awaited = awaited || p.Plan.Choice.Together.Has(int(m.Index))
		}
	}
	if len(full) == 0 {
		return ""
	}
	slices.Sort(full)
	lacks, then := "needs", "the rollout continues without this robot"
	if len(full) > 1 {
		lacks, then = "need up to", "the rollout continues without these robots"
	}
	switch {
	case len(full) == p.Preview.Robots:
		then = "no robot can update"
	case awaited:
		then = fmt.Sprintf("the robots of --together wait for up to %s (--install-deadline)", human.FormatDuration(time.Duration(p.Plan.InstallDeadlineSeconds)*time.Second))
	}
	next := "free disk space there (try starling store gc)"
	if reserved {
		next += " or lower the reserve setting in robot.yaml"
	}
	return fmt.Sprintf("not enough disk space for %s on %s (%s %s more): %s; until then, %s",
		p.Release.Version, human.JoinFirst(full, 8, " "), lacks, human.FormatBytes(lack), next, then)
}

// knownMetrics holds the robots that responded to a metrics query, and the names of all their
// metrics.
type knownMetrics struct{ robots, names []string }

// lacks returns the plan's metrics that none of the robots has.
func (m *knownMetrics) lacks(p *rollout.Plan) []rollout.Watch {
	return slices.DeleteFunc(slices.Clone(p.Metrics), func(w rollout.Watch) bool { return slices.Contains(m.names, w.Name) })
}

// metricsQueryTimeout limits the total duration of the metrics queries. maxMetricsQueries limits
// the number of robots whose responses are collected.
const metricsQueryTimeout, maxMetricsQueries = 3 * time.Second, 8

// queryMetrics queries robots until every metric of the plan has been found. It is not an error if
// no robot responds; the draft then has no warnings about metrics.
func (p *Draft) queryMetrics(ctx context.Context, v *Operator) {
	if p.measured != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, metricsQueryTimeout)
	defer cancel()
	m := &knownMetrics{}
	for _, name := range v.Roster.Names(participants(p.Preview)) {
		if len(m.lacks(p.Plan)) == 0 || len(m.robots) == maxMetricsQueries || ctx.Err() != nil {
			return
		}
		if answer, err := v.Client.Metrics(ctx, member.ID(name), false); err == nil {
			p.measured, m.robots = m, append(m.robots, name)
			for _, metric := range answer.Metrics {
				m.names = append(m.names, metric.Name)
			}
		}
	}
}

// metricWarnings returns a warning for each watched metric that the queried robots do not have. The
// usual cause is a typo.
func (p *Draft) metricWarnings() (out []string) {
	if p.measured == nil {
		return nil
	}
	for _, w := range p.measured.lacks(p.Plan) {
		hint := ""
		if near := human.Nearest(w.Name, p.measured.names); near != "" {
			hint = "; did you mean " + near + "?"
		}
		out = append(out, fmt.Sprintf("metric %s was not found on the queried robots (%s), so the rollout will be held unless the release adds this metric%s",
			w.Name, strings.Join(p.measured.robots, " "), hint))
	}
	return out
}

// maxFactWarnings is the maximum number of separate warnings about robots that differ from the
// canaries. Further robots are summarized in one warning.
const maxFactWarnings = 3

// queryRobots queries disk space, system packages and facts, and checks that robots can download from this
// node. It does so concurrently, so that unreachable robots cause only one timeout.
func (p *Draft) queryRobots(ctx context.Context, v *Operator) error {
	var g errgroup.Group
	g.Go(func() error { return p.queryDiskSpace(ctx, v) })
	if p.facts == nil {
		g.Go(func() error {
			p.packages = surveyPackages(ctx, v, p.Release, p.star)
			return nil
		})
		g.Go(func() (err error) {
			p.Undeliverable, err = v.DeliveryWarning(ctx)
			return err
		})
		g.Go(func() (err error) {
			p.facts, err = v.Client.Facts(ctx)
			return err
		})
	}
	return g.Wait()
}

// factWarnings warns about robots in the waves that differ from every canary in their system facts.
func (p *Draft) factWarnings(v *Operator) []string {
	if p.facts == nil {
		return nil
	}
	return factMismatchWarnings(p.facts, v.Roster.Names(p.Preview.Canaries), v.Roster.Names(inWaves(p.Preview)))
}

// factMismatchWarnings compares each of the other robots with its most similar canary, and returns
// one warning per distinct set of differences. Robots that have not reported their facts are
// ignored.
func factMismatchWarnings(facts *node.Facts, canaries, others []string) (out []string) {
	of := func(name string) map[string]string { return facts.Robots[member.ID(name)] }
	silent := slices.DeleteFunc(slices.Clone(canaries), func(name string) bool { return of(name) != nil })
	canaries = slices.DeleteFunc(slices.Sorted(slices.Values(canaries)), func(name string) bool { return of(name) == nil })
	var ways []string
	robots := map[string][]string{} // keyed by the description of the differences
	for _, name := range slices.Sorted(slices.Values(others)) {
		var least []string
		for i, canary := range canaries {
			if d := factDifferences(of(name), of(canary), canary); i == 0 || len(d) < len(least) {
				least = d
			}
		}
		if way := strings.Join(least, "; "); way != "" {
			if robots[way] = append(robots[way], name); len(robots[way]) == 1 {
				ways = append(ways, way)
			}
		}
	}
	heard := ""
	if len(silent) > 0 {
		heard = fmt.Sprintf(" that responded (%s did not)", human.JoinFirst(silent, 4, " "))
	}
	var rest []string
	for i, way := range ways {
		verb, which := "differ", "one of these robots"
		if len(robots[way]) == 1 {
			verb, which = "differs", "this robot"
		}
		if i < maxFactWarnings {
			out = append(out, fmt.Sprintf("%s %s from every canary%s: %s; consider adding %s to --canary", human.JoinFirst(robots[way], 8, " "), verb, heard, way, which))
		} else {
			rest = append(rest, robots[way]...)
		}
	}
	if len(rest) > 0 {
		out = append(out, fmt.Sprintf("more robots differ from every canary: %s; to see the system facts, run: starling metrics %s", human.JoinFirst(rest, 8, " "), rest[0]))
	}
	return out
}

// factDifferences describes the facts for which a robot and a canary report different values. It
// ignores facts that only one of them reports. The last argument is the canary's name.
func factDifferences(robot, canary map[string]string, name string) (out []string) {
	for _, fact := range slices.Sorted(maps.Keys(robot)) {
		if theirs, known := canary[fact]; known && theirs != robot[fact] {
			out = append(out, fmt.Sprintf("%s is %q, but %q on %s", fact, robot[fact], theirs, name))
		}
	}
	return out
}
