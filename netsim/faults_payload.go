package netsim

import (
	"context"

	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// eachPayload calls f with the payloads of the robots of these names, by their clocks.
func (w *World) eachPayload(names []string, f func(*payload)) {
	for _, name := range names {
		if r := w.robotNamed(name); r != nil {
			for _, p := range r.payloads {
				exact.As(r.number, func() { f(p) })
			}
		}
	}
}

// behave makes payloads behave otherwise.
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

// outOfMemory kills payloads as the kernel does at their limit.
func (w *World) outOfMemory(_ context.Context, _ *scenario.Fault, names []string) (func(), error) {
	w.eachPayload(names, func(p *payload) { p.Kill("signal: killed, out of memory") })
	return nil, nil
}

// stopProgram is a person at the robots that are on. A boot starts what was stopped, too.
func (w *World) stopProgram(ctx context.Context, _ *scenario.Fault, names []string) (func(), error) {
	turn := func(on bool) {
		w.eachPayload(names, func(p *payload) {
			if _, runs := p.Running(); on && p.stoppedByHand() || !on && runs {
				heard, cancel := context.WithTimeout(ctx, tick) // a node that is not there finds it at its start
				defer cancel()
				p.ByHand(heard, on)
			}
		})
	}
	turn(false)
	return func() { turn(true) }, nil
}

func (p *payload) stoppedByHand() bool { return p.Stopping(context.Background()) }
