package netsim

import (
	"context"

	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// eachPayload calls f for each payload of the named robots. f runs with the robot's clock.
func (w *World) eachPayload(names []string, f func(*payload)) {
	for _, name := range names {
		if r := w.robotNamed(name); r != nil {
			for _, p := range r.payloads {
				exact.As(r.number, func() { f(p) })
			}
		}
	}
}

// behave overrides the behaviour of payloads.
func (w *World) behave(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	set := func(as *scenario.Behaviour) {
		for _, n := range names {
			if r := w.robotNamed(n); r != nil {
				r.force(f.Behave.Release, as)
				for _, p := range r.payloads {
					p.Reconsider()
				}
			}
		}
	}
	set(&f.Behave.As)
	return func() { set(nil) }, nil
}

// outOfMemory kills payloads as the kernel does when they exceed their memory limit.
func (w *World) outOfMemory(_ context.Context, _ *scenario.Fault, names []string) (func(), error) {
	w.eachPayload(names, func(p *payload) { p.Kill("signal: killed, out of memory") })
	return nil, nil
}

// stopProgram simulates a person who stops the programs on running robots, and starts them again
// when the fault ends. A reboot also starts them.
func (w *World) stopProgram(ctx context.Context, _ *scenario.Fault, names []string) (func(), error) {
	turn := func(on bool) {
		w.eachPayload(names, func(p *payload) {
			if _, runs := p.Running(); on && p.stoppedByHand() || !on && runs {
				heard, cancel := context.WithTimeout(ctx, tick) // a node that is down finds out when it starts
				defer cancel()
				p.ByHand(heard, on)
			}
		})
	}
	turn(false)
	return func() { turn(true) }, nil
}

func (p *payload) stoppedByHand() bool { return p.Stopping(context.Background()) }
