package netsim

import (
	"fmt"
	"math"
	"slices"

	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// neverJoined describes the robots that never joined the swarm. If the likely cause is a robot's
// radio or its distance from the swarm, the description mentions that cause.
func (w *World) neverJoined() (list []string) {
	laptop, err := attachment{preset: w.scenario.Operators[0].Radio}.radio()
	if err != nil {
		return nil // no machine can have been created
	}
	for g := range w.scenario.Fleet {
		group := &w.scenario.Fleet[g]
		var names []string
		nearest := math.Inf(1)
		for _, r := range w.allRobots() {
			if r.group == group && w.observer.seen[&r.machine].view == nil && w.truth.stateOf(r.payloads[0]).Committed.IsZero() {
				names, nearest = append(names, r.name), min(nearest, w.nearestMember(r))
			}
		}
		radio, err := attachmentOf(group).radio()
		if len(names) == 0 || err != nil {
			continue
		}
		text := format.Names(names) + " never joined"
		switch {
		case w.startsBehindNAT(w.scenario.Operators[0].Name, names[0]) && w.observer.order() == nil:
			text += ": the laptop is behind NAT, so the first robots cannot dial it; start it beside the robots, and move it later with the fault relocate"
		case radio.Name != laptop.Name && radio.Range+laptop.Range > 0:
			text += fmt.Sprintf(": radio %s cannot communicate with the laptop's radio %s; give the operators the same radio", radio.Name, laptop.Name)
		case radio.Range > 0 && nearest > 0.8*radio.Range:
			text += fmt.Sprintf(": the nearest member is %.0f m away, and the signal fades before the radio's range of %.0f m; move the robots closer, or add a base station between them", nearest, radio.Range)
		}
		list = append(list, text)
	}
	return list
}

// nearestMember returns the distance in metres from a robot to the nearest machine that has joined.
func (w *World) nearestMember(r *robot) float64 {
	nearest := math.Inf(1)
	for _, m := range w.machines() {
		if w.observer.seen[m].view != nil {
			nearest = min(nearest, scenario.Point(r.host.Position()).Distance(scenario.Point(m.host.Position())))
		}
	}
	return nearest
}

// isCutOff reports whether the laptop has no route to any robot.
func (o *operator) isCutOff() bool {
	for _, island := range o.w.net.Islands() {
		if slices.Contains(island, o.host.Index()) {
			return !slices.ContainsFunc(o.w.allRobots(), func(r *robot) bool { return slices.Contains(island, r.host.Index()) })
		}
	}
	return true
}
