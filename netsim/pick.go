package netsim

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// pick returns the names of the machines that p currently selects.
func (w *World) pick(p *scenario.Pick, draw uint64) []string {
	if p == nil {
		return nil
	}
	return p.Choose(draw, w.resolveTerm)
}

// resolveTerm returns the machines that one term of a Pick selects. A term such as "leader" is
// resolved from the current state of the swarm.
func (w *World) resolveTerm(t scenario.Term) []string {
	if !t.Truth() {
		return w.scenario.Who(t)
	}
	switch t.Key {
	case scenario.Leader:
		return w.leaders()
	case scenario.TheVoters:
		return w.voters()
	case scenario.Followers:
		lead := w.leaders()
		return slices.DeleteFunc(w.voters(), func(n string) bool { return slices.Contains(lead, n) })
	case scenario.Canaries:
		if o := w.observer.order(); o != nil && o.Rollout != nil {
			return w.canaries(o.Rollout)
		}
		return nil
	case scenario.Opened:
		if o := w.observer.order(); o != nil && o.Rollout != nil {
			return w.memberNames(o.Rollout.Open)
		}
		return nil
	}
	var list []string
	for _, p := range w.payloads() {
		running := w.refOf(p.component, w.truth.stateOf(p).Running.Version)
		if t.Key == "phase" && w.observer.phaseOf(p) == t.Value || t.Key == "running" && running == scenario.Ref(t.Value) {
			list = lists.AppendNew(list, p.r.name)
		}
	}
	return list
}

// memberNames converts a set of roster indexes to names.
func (w *World) memberNames(s member.Set) []string {
	v := w.anyView()
	if v == nil || v.Roster == nil {
		return nil
	}
	var names []string
	for _, id := range v.Roster.Names(s) {
		if m := w.machineNamed(id); m != nil {
			id = m.name // a restored laptop keeps its name in the scenario
		}
		names = append(names, id)
	}
	return names
}

// voters returns the names of the voters in the newest order.
func (w *World) voters() []string {
	o := w.observer.order()
	if o == nil {
		return nil
	}
	var set member.Set
	for _, v := range o.Electorate.Voters {
		set = set.With(int(v.Member))
	}
	return w.memberNames(set)
}

// leaders returns the machines that consider themselves the leader. There can briefly be two, in
// different terms.
func (w *World) leaders() []string {
	var names []string
	for _, name := range w.voters() {
		if m := w.machineNamed(name); m != nil && m.view() != nil {
			if _, leads := m.running().node.Leads(); leads {
				names = append(names, name)
			}
		}
	}
	return names
}

// canaries returns the robots that have been in a batch of the rollout's canary stage.
func (w *World) canaries(r *order.Rollout) []string {
	w.observer.mu.Lock()
	defer w.observer.mu.Unlock()
	if w.observer.canaryOf == r.ID {
		return w.observer.canaries
	}
	return nil
}
