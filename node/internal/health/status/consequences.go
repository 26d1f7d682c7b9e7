package status

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/model"
)

// offlineCode is the code of the problem about members for which the alert "silent" is not due yet.
const offlineCode = "offline"

var (
	// cutOff lists the warnings of a node that is cut off, so that other members may well be online.
	cutOff       = []string{"alone", "no_network", "no_relay", "revoked", "turned_away"}
	programCodes = []string{"both_fail", "program_down", "keeps_ending", "ill"}
	updateCodes  = []string{"failed_active", "robot_rolled_back"}
	waitCodes    = []string{"rollout_waits", "rollout_stands", "rollout_missing", "watch_waits"}
)

// causation lists which warnings can cause which others. The most fundamental causes come first, and
// no cause is an effect in its own row or a later one.
var causation = []struct {
	causes, effects []string
	// anyRobot is set if the cause is about this node. Any other cause must name each robot that its
	// effect names.
	anyRobot bool
}{
	{causes: []string{"no_network", "revoked", "turned_away"}, effects: []string{"no_quorum"}, anyRobot: true},
	{causes: []string{"relay_offline"}, effects: slices.Concat([]string{"silent"}, waitCodes)},
	{causes: cutOff, effects: slices.Concat([]string{"silent", "quorum_at_risk"}, waitCodes), anyRobot: true},
	{causes: []string{"node_crashed"}, effects: []string{"robot_node_crashed"}},
	{causes: []string{"secrets_unsealed"}, effects: slices.Concat(programCodes, updateCodes, waitCodes)},
	{causes: []string{offlineCode, "silent", "disk_refuses", "robot_full", "no_inodes", "window_unusable", "robot_frozen"}, effects: waitCodes},
	{causes: updateCodes, effects: slices.Concat([]string{"program_down", "rollout_held"}, waitCodes)},
	{causes: programCodes, effects: slices.Concat([]string{"rollout_held"}, waitCodes)},
}

// causeOf returns the index of the warning in all that is the most fundamental cause of w, or -1.
func causeOf(all []model.Warning, w *model.Warning) int {
	if w.Code == "silent" && w.About == nil { // from an older agent, so the problem about offline members includes its robots
		if i := slices.IndexFunc(all, func(c model.Warning) bool { return c.Code == offlineCode }); i >= 0 {
			return i
		}
	}
	if w.About != nil && w.About.Component == fleetconfig.Component && slices.Contains(updateCodes, w.Code) { // the program also fails without those settings
		if i := slices.IndexFunc(all, func(c model.Warning) bool {
			return slices.Contains(programCodes, c.Code) && covers(c.About, &model.Subject{Robots: w.Robots()}) && c.About.Component != fleetconfig.Component
		}); i >= 0 {
			return i
		}
	}
	for _, row := range causation {
		if !slices.Contains(row.effects, w.Code) {
			continue
		}
		i := slices.IndexFunc(all, func(c model.Warning) bool {
			return slices.Contains(row.causes, c.Code) && (row.anyRobot || covers(c.About, w.About))
		})
		if i >= 0 {
			return i
		}
	}
	return -1
}

// rootOf returns the index of the root cause of all[i], which is i itself if it has no known cause.
func rootOf(all []model.Warning, i int) int {
	if cause := causeOf(all, &all[i]); cause >= 0 {
		return rootOf(all, cause)
	}
	return i
}

// foldConsequences groups warnings by their root cause. Each group takes the place of its first
// warning, so the most severe problems stay first.
func foldConsequences(all []model.Warning) []model.HealthProblem {
	out, place := []model.HealthProblem{}, map[int]int{}
	for i, w := range all {
		root := rootOf(all, i)
		if _, placed := place[root]; !placed {
			place[root], out = len(out), append(out, model.HealthProblem{Warning: all[root]})
		}
		if p := &out[place[root]]; i != root {
			p.Consequences = append(p.Consequences, w)
		}
	}
	return out
}

// nameRootCause adds the root cause to an alert about a robot, and replaces its next step. The alert
// still fires, because receivers route by rule, and the cause may have a lower severity.
func nameRootCause(all []model.Warning, f *Finding) {
	if f.Member == "" {
		return
	}
	if i := causeOf(all, &model.Warning{Code: f.Code, About: &model.Subject{Robots: []string{f.Member}, Component: f.component}}); i >= 0 && all[i].About != nil {
		root := &all[rootOf(all, i)]
		f.Text, f.Next = human.OneLine(f.Text+"; probable cause: "+root.Text, maxAlertText), human.OneLine(root.Next, maxAlertText)
	}
}

// covers reports whether s includes the subject other. It is false if either is nil.
func covers(s, other *model.Subject) bool {
	return s != nil && other != nil && (s.Component == "" || other.Component == "" || s.Component == other.Component) &&
		!slices.ContainsFunc(other.Robots, func(name string) bool { return !slices.Contains(s.Robots, name) })
}
