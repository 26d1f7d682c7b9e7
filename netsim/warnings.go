package netsim

import (
	"maps"
	"time"
)

const (
	// warningPollInterval is a multiple of sampleEvery.
	warningPollInterval = 15 * time.Second
	// lastingWarning is how long a warning must be shown to be reported. It is the shortest delay
	// after which a real node raises an alert about a condition that can pass by itself.
	lastingWarning = time.Minute
	// codeOffline is the code under which a running member that is shown as offline is reported.
	codeOffline = "offline"
)

// A warningLog records the lasting warnings of all nodes. Simulated nodes run no alerting service,
// so these warnings stand for its alerts.
//
// A nil *warningLog belongs to a scenario that records no warnings. Its methods do nothing.
type warningLog struct {
	next     time.Duration                // when the next poll is due
	since    map[warningKey]time.Duration // the warnings that were shown at the last poll
	reported map[warningKey]bool
	list     []Warning // oldest first; at most one entry for each key
}

// A warningKey identifies a warning on one machine.
type warningKey struct {
	machine, code string
	member        string // the member that is shown as offline
}

func newWarningLog() *warningLog {
	return &warningLog{since: map[warningKey]time.Duration{}, reported: map[warningKey]bool{}}
}

// poll reads the status of every running node, if that is due. It does nothing before the swarm is
// bootstrapped.
func (l *warningLog) poll(w *World, now time.Duration) {
	if l == nil || now < l.next || w.observer.order() == nil {
		return
	}
	l.next = now + warningPollInterval
	shown := map[warningKey]bool{}
	see := func(k warningKey, text string) {
		shown[k] = true
		l.observe(now, k, text)
	}
	for _, m := range w.machines() {
		run := m.running()
		if run == nil || run.node.View() == nil {
			continue
		}
		for _, x := range run.node.Status().Warnings {
			see(warningKey{machine: m.name, code: x.Code}, x.Text)
		}
		if r := w.robotNamed(m.name); r != nil && r.group != nil {
			continue // only laptops and base stations monitor other members
		}
		for _, n := range run.node.Nodes().Nodes {
			if other := w.machineNamed(string(n.ID)); other != nil && other.isUp() && !n.Self && !n.Revoked && !n.Online() {
				see(warningKey{m.name, codeOffline, other.name}, other.name+" is running, but is shown as offline")
			}
		}
	}
	maps.DeleteFunc(l.since, func(k warningKey, _ time.Duration) bool { return !shown[k] })
}

// observe records that a warning is shown now.
func (l *warningLog) observe(now time.Duration, k warningKey, text string) {
	since, known := l.since[k]
	if !known {
		l.since[k] = now
	} else if now-since >= lastingWarning && !l.reported[k] {
		l.reported[k] = true
		l.list = append(l.list, Warning{From: since.Seconds(), Machine: k.machine, Code: k.code, Text: text})
	}
}

// lasting returns the warnings that were shown for lastingWarning.
func (l *warningLog) lasting() []Warning {
	if l == nil {
		return nil
	}
	return l.list
}
