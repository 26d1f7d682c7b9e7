package netsim

import (
	"time"

	"github.com/starling-swarm/starling/netsim/internal/format"
)

// A Beat is a progress report of a running simulation.
type Beat struct {
	At        float64 `json:"at"` // seconds of virtual time
	Release   string  `json:"release,omitempty"`
	Status    string  `json:"status,omitempty"`
	Stage     string  `json:"stage,omitempty"`
	Committed int     `json:"committed"` // Committed of the For targeted robots have committed the release
	For       int     `json:"for"`
}

// Standing describes the state of the rollout, such as "running in wave 1" or "completed".
func (b Beat) Standing() string { return format.Progress(b.Status, b.Stage) }

func (w *World) beat() Beat {
	b := Beat{At: time.Since(Start).Seconds()}
	o := w.observer.order()
	if o == nil || o.Rollout == nil {
		return b
	}
	x := o.Rollout
	b.Release, b.Status, b.Stage = string(w.refOf(x.Component, x.Release.Version)), x.Status.String(), format.Stage(x)
	rel := w.release(x.Release.Digest)
	if rel == nil {
		return b
	}
	for _, r := range w.allRobots() {
		for _, p := range r.payloads {
			if p.component != x.Component || !rel.fits(r.model) {
				continue
			}
			b.For++
			if w.truth.stateOf(p).Committed == x.Release {
				b.Committed++
			}
		}
	}
	return b
}
