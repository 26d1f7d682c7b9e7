package netsim

import (
	"fmt"
	"maps"

	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// This file detects faults that had no effect. A run in which a fault hit no machine can pass
// without proving anything.

// A faultCount records the effect of one fault of the scenario over all its repetitions.
type faultCount struct {
	occurrences int    // how often the fault fired
	hits        int    // how often it had a target
	early       string // see hitEarly
}

// countFault records one occurrence of a fault. The argument source is the fault's index in the
// scenario, hit is true if the occurrence affected any machine, and early is the result of
// hitEarly.
func (w *World) countFault(source int, hit bool, early string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := w.faultCounts[source]
	t.occurrences, t.early = t.occurrences+1, early
	if hit {
		t.hits++
		key, _ := w.scenario.Faults[source].Action()
		w.reached.add("fault", key)
	}
	w.faultCounts[source] = t
}

// hitEarly detects a likely mistake in a scenario: a fault targets one robot by name, but starts
// when any robot enters an update phase. If the named robot has not reached that phase yet,
// hitEarly returns its name. Otherwise it returns "".
func (w *World) hitEarly(f *scenario.Fault, names []string) string {
	if f.When == nil || !f.When.IsPhase() || f.When.Robot != "" || len(names) != 1 || w.robotNamed(names[0]) == nil ||
		f.Pick.String() != names[0] || crashStep(f) != "" {
		return ""
	}
	own := *f.When
	if own.Robot = names[0]; w.isMet(own) {
		return ""
	}
	return names[0]
}

// lateFaults returns a hint for each fault that came too late. Such a fault was to start in a wave
// or in the soak stage, but the rollout completed at the moment that it reached that stage.
func (w *World) lateFaults() (list []string) {
	for i, f := range w.scenario.Faults {
		if f.When == nil || f.When.Event != scenario.Soak && f.When.Event != scenario.Wave {
			continue
		}
		began, _ := w.observer.reachedAt(scenario.Condition{Event: f.When.Event, Release: f.When.Release})
		if done, is := w.observer.reachedAt(scenario.Condition{Event: scenario.Done, Release: f.When.Release}); is && done == began {
			list = append(list, fmt.Sprintf("faults[%d] started only after the rollout had completed, because the rollout spent no time in stage %s; see EVENT in netsim help scenario", i, f.When.Event))
		}
	}
	return list
}

// earlyFaults returns a hint for each fault that hitEarly has flagged.
func (w *World) earlyFaults() (list []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.scenario.Faults {
		if robot, f := w.faultCounts[i].early, &w.scenario.Faults[i]; robot != "" {
			own := *f.When
			own.Robot = robot
			list = append(list, fmt.Sprintf("faults[%d] was triggered when another robot reached %s, before %s did; to wait for the selected robot, write \"when: %s\"", i, own.Event, robot, own))
		}
	}
	return list
}

// idleFaults describes each fault that had no effect, with the reason.
func (w *World) idleFaults() []string {
	w.mu.Lock()
	counts := maps.Clone(w.faultCounts)
	w.mu.Unlock()
	list := []string{}
	for i := range w.scenario.Faults {
		f, t := &w.scenario.Faults[i], counts[i]
		key, _ := f.Action()
		switch {
		case t.hits > 0:
		case t.occurrences > 0:
			list = append(list, fmt.Sprintf("faults[%d] (%s) had no effect: none of the selected machines was available at that time", i, key))
		case f.When != nil:
			list = append(list, fmt.Sprintf("faults[%d] (%s) never started: the event %q did not occur", i, key, f.When))
		default:
			list = append(list, fmt.Sprintf("faults[%d] (%s) never started: the run ended first", i, key))
		}
	}
	for _, r := range w.allRobots() {
		r.mu.Lock()
		for _, d := range r.plannedCrashes {
			list = append(list, fmt.Sprintf("%s was set to crash at step %s, but never reached that step", r.name, d.step))
		}
		r.mu.Unlock()
	}
	return list
}

// hasTargets reports whether a fault that starts now affects any machine. names are the machines
// that the fault's Pick selects.
func (w *World) hasTargets(f *scenario.Fault, names []string) bool {
	switch {
	case f.Partition != nil:
		return len(w.groups(f)) > 1 || len(w.groups(f)) == 1 && len(w.groups(f)[0]) < len(w.machines())
	case f.Pick != nil && len(names) == 0:
		return false
	}
	found := !needsPayload(f) || len(w.payloadsOf(names...)) > 0
	strict.Each(f, func(_ string, p *scenario.Pick) {
		if p != f.Pick && !p.IsZero() {
			found = found && len(w.present(p, f.Draw)) > 0
		}
	})
	return found
}

// needsPayload reports whether a fault applies only to machines that have payloads.
func needsPayload(f *scenario.Fault) bool {
	return f.Behave != nil || f.OutOfMemory != nil || f.StopProgram != nil || f.HoldLock != nil || crashStep(f) != ""
}

// crashStep returns the update step at which a crash or power cut should happen, or "".
func crashStep(f *scenario.Fault) string {
	switch {
	case f.Crash != nil:
		return f.Crash.Step
	case f.PowerCut != nil:
		return f.PowerCut.Step
	}
	return ""
}
