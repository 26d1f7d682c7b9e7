package status

import (
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// lacksPermit is the consequence of a failing program in lock mode permit. It follows a colon.
const lacksPermit = "no release and no settings can arrive without a permit for the update lock"

// needsPermit reports whether only a person can let an update reach the failing program of a report.
func (sn *Snapshot) needsPermit(h *member.Health) bool {
	if h.Component == fleetconfig.Component || h.Leaving || !h.NeedsPermit() {
		return false
	}
	settings, _, _ := sn.Health.Newest(h.Robot, fleetconfig.Component)
	return settings.Phase != member.Trial && settings.Phase != member.Reverting // they roll back without a permit
}

// permitHint returns the next step for robots whose component needs a permit.
func permitHint(robots []*model.NodeView, component string) string {
	var names []string
	sole := true
	for _, w := range robots {
		names, sole = append(names, string(w.ID)), sole && hasOneProgram(w)
	}
	if !robots[0].Self {
		return wording.PermitHint(strings.Join(names[:min(len(names), maxPermitted)], " "), component, sole)
	}
	return "make sure that an interruption is safe, and run on this robot: sudo starling lock permit --component " + component
}

// maxPermitted bounds the robots in the command of a hint. The next hint then names further robots.
const maxPermitted = 32

// hasOneProgram reports whether commands for a robot need no --component.
func hasOneProgram(w *model.NodeView) bool {
	return lists.Count(w.Reports, func(r model.ReportView) bool {
		return r.Component != fleetconfig.Component && r.Component != manifest.AgentComponent
	}) == 1
}

// warnPermits warns once for each component that needs a permit on an online robot.
func warnPermits(c *localCheck) {
	robots := map[string][]*model.NodeView{}
	for _, h := range c.Health.All() {
		if !c.needsPermit(&h.Health) || h.Robot != c.View.Self && !c.watchesSwarm() {
			continue
		}
		all := c.nodes().Nodes
		if i := slices.IndexFunc(all, func(w model.NodeView) bool { return w.Index == h.Robot }); i >= 0 && all[i].Online() && !all[i].Revoked {
			robots[h.Component] = append(robots[h.Component], &all[i])
		}
	}
	for _, component := range slices.Sorted(maps.Keys(robots)) {
		names := lists.Map(robots[component], func(w *model.NodeView) string { return string(w.ID) })
		a := c.warn(true, "needs_permit", permitHint(robots[component], component),
			"%s is down or unhealthy on %s, and does not permit updates: %s", component, nameList(names), lacksPermit)
		a.warning.About = &model.Subject{Robots: names, Component: component}
	}
}

// explainPermit extends the explanation of a failing or locked robot if one of its programs needs a
// permit. The permit comes first among the next steps, because a fix and a rollback both depend on it.
func (sn *Snapshot) explainPermit(w *model.NodeView, x *model.Explanation) {
	if x.CodeValue() != model.ExplainUnhealthy && x.CodeValue() != model.ExplainFailed && x.CodeValue() != model.ExplainLocked {
		return
	}
	for i := range w.Reports {
		h, _, _ := sn.Health.Newest(w.Index, w.Reports[i].Component)
		if !sn.needsPermit(&h.Health) {
			continue
		}
		x.Text += "; " + h.Component + " is " + string(h.Program()) + " and does not permit updates: " + lacksPermit
		hint := permitHint([]*model.NodeView{w}, h.Component)
		if x.Node == "" { // the explanation of a rollout shows only the text
			x.Text += "; " + hint
		}
		if x.CodeValue() != model.ExplainLocked { // its advice is to wait
			hint = "to let a fix or a rollback arrive, " + hint + "; " + x.Next
		}
		x.Next, x.Until = hint, "a person grants a permit, or the program recovers"
		return
	}
}
