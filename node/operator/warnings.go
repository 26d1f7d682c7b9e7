package operator

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// Warnings returns the warnings to show to a user before starting the rollout, one sentence each.
func (p *Draft) Warnings(v *Operator) []string {
	out := []string{}
	if p.Undeliverable != "" {
		out = append(out, p.Undeliverable)
	}
	if w := p.versionWarning(); w != "" {
		out = append(out, w)
	}

	if r := p.mustRollBack(v); r != nil {
		out = append(out, fmt.Sprintf("rollout %d will be rolled back first, which blocks %s %s: replacing a rollout directly requires feature level %d, but the swarm is at level %d",
			r.ID, r.Component, &r.Release, rollout.ChoiceLevel, v.Status.Order.Level))
	}
	for _, w := range p.Preview.Warnings {
		out = append(out, order.NameRobots(w, v.Roster))
	}
	for i := range p.unmet {
		out = append(out, p.unmet[i].warnings(v, p.Release)...)
	}
	if w := p.diskSpaceWarning(v); w != "" {
		out = append(out, w)
	}
	out = append(out, p.offlineWarnings(v)...)
	if unlike := p.unlikeCanaries(v.Roster); len(unlike) > 0 {
		out = append(out, fmt.Sprintf("no canary has the same model and role labels as %s; consider adding one of these robots to --canary", human.JoinFirst(unlike, 8, " ")))
	}
	out = append(out, p.factWarnings(v)...)
	if pins := v.Roster.Names(v.Swarm().Pinned(p.Plan.Component).Minus(p.ignoresPins)); len(pins) > 0 {
		out = append(out, fmt.Sprintf("pinned robots will be skipped: %s; to unpin a robot, run: starling pin ROBOT --clear", human.JoinFirst(pins, 8, " ")))
	}
	if pins := v.Roster.Names(p.ignoresPins); len(pins) > 0 {
		out = append(out, fmt.Sprintf("these pinned robots may update anyway, because their version of Starling may not support pins: %s; update Starling there first", human.JoinFirst(pins, 8, " ")))
	}
	out = append(out, p.metricWarnings()...)
	return out
}

// participants returns the robots that take part in a plan.
func participants(p *rollout.Preview) member.Set {
	in := member.Set(nil)
	for _, st := range p.Stages {
		for _, i := range st.Robots.All() {
			in = in.With(i)
		}
	}
	return in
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
	for _, s := range p.Preview.Stages {
		if s.Stage == order.Wave {
			for _, i := range s.Robots.All() {
				if affected := p.selection.Affected; !seen[kind(i)] && (affected.Count() == 0 || affected.Has(i)) {
					out = append(out, string(r.At(member.Index(i)).ID))
				}
			}
		}
	}
	slices.Sort(out)
	return out
}

// pinLevel is the lowest feature level that guarantees support for pins. Robots at a lower level
// may ignore their pin and update with the others.
const pinLevel = 3

// MayIgnorePins reports whether a robot's version of Starling may be too old to respect pins.
func MayIgnorePins(w *node.NodeView) bool { return w.Level > 0 && w.Level < pinLevel }

// robotsIgnoringPins returns the pinned robots that may be too old to respect pins.
func robotsIgnoringPins(pinned member.Set, all *node.Nodes) (out member.Set) {
	for i := range all.Nodes {
		if w := &all.Nodes[i]; pinned.Has(int(w.Index)) && MayIgnorePins(w) {
			out = out.With(int(w.Index))
		}
	}
	return out
}
