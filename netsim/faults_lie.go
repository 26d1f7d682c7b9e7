package netsim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/internal/adversary"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// lie replaces the nodes of machines with adversaries. Each replacement waits until the machine has
// committed its first releases, because a robot that has not joined has no keys to steal.
func (w *World) lie(ctx context.Context, f *scenario.Fault, names []string) (func(), error) {
	lying, free := context.WithCancel(ctx)
	var out sync.WaitGroup
	lift := func() {
		free()
		out.Wait()
	}
	if f.Lie.How == scenario.LieStranger {
		s, err := w.newOutsider(lying)
		if err != nil {
			free()
			return nil, err
		}
		out.Go(func() { s.Run(lying) })
		return lift, nil
	}
	w.eachMachine(names, func(m *machine) {
		out.Go(func() {
			if err := w.capture(ctx, lying, m, f.Lie, f.Draw); err != nil && ctx.Err() == nil {
				w.truth.note(m.name, "lie-failed", "%v", err)
			}
		})
	})
	return lift, nil
}

// capture replaces the node of a machine with an adversary. It takes two contexts: ctx covers the
// whole run, and lying limits how long the adversary runs. When the adversary stops, capture
// restarts the real node, unless ctx has also ended.
func (w *World) capture(ctx, lying context.Context, m *machine, l *scenario.Lie, draw uint64) error {
	if err := poll(lying, func() bool { return w.hasCommitted(m) }); err != nil {
		return err
	}
	life, view := m.running(), m.view()
	if life == nil || view == nil || !m.crash() {
		return errors.New("the machine is offline")
	}
	<-life.done // the adversary may use the directory once the node has stopped writing
	m.host.Start()
	w.checks.OnCompromise(m.name)
	w.truth.note(m.name, "lie", "%s: the machine is compromised", l.How)
	lies, err := adversary.Run(lying, adversary.Config{
		World: exposedWorld{w}, Host: m.host, Node: m.cfg, View: view, Lie: l, Seed: w.random("lie", m.name, l.How, draw),
	})
	if m.running() == nil {
		m.host.Crash()
	}
	w.truth.note(m.name, "lie-over", "%s: malicious actions: %d", l.How, lies)
	if ctx.Err() == nil {
		w.boot(ctx, m)
	}
	return err
}

// hasCommitted reports whether a machine has joined and has committed its first releases.
func (w *World) hasCommitted(m *machine) bool {
	v := m.view()
	return v != nil && v.Me() != nil && v.Order != nil &&
		!slices.ContainsFunc(w.payloadsOf(m.name), func(p *payload) bool { return w.truth.stateOf(p).Committed.IsZero() })
}

// newOutsider adds a machine that is not a member of the swarm. The machine is placed at the
// position of the first operator.
func (w *World) newOutsider(ctx context.Context) (*adversary.Outsider, error) {
	spec := w.scenario.Operators[0]
	radio, ok := fabric.Preset(spec.Radio)
	if !ok {
		return nil, fmt.Errorf("unknown radio %q", spec.Radio)
	}
	name := fmt.Sprintf("stranger-%d", len(w.net.Hosts()))
	h, err := w.net.AddHost(name, radio, point(spec.At))
	if err != nil {
		return nil, err
	}
	return adversary.NewOutsider(ctx, exposedWorld{w}, h, w.random(name).key(), w.log.With("me", name))
}

// exposedWorld implements adversary.World.
type exposedWorld struct{ w *World }

func (e exposedWorld) Order() *order.Order            { return e.w.observer.order() }
func (e exposedWorld) Random(purpose ...any) [32]byte { return e.w.random(purpose...) }
func (e exposedWorld) Violate(name, detail string)    { e.w.violate(name, detail) }

func (e exposedWorld) Note(machine, kind, format string, args ...any) {
	e.w.truth.note(machine, kind, format, args...)
}

func (e exposedWorld) Peers() []adversary.Peer {
	return lists.Map(e.w.machines(), (*machine).asPeer)
}

func (e exposedWorld) Peer(k envelope.Key) (adversary.Peer, bool) {
	if v := e.w.anyView(); v != nil && v.Member(k) != nil {
		if m := e.w.machineNamed(string(v.Member(k).ID)); m != nil {
			return m.asPeer(), true
		}
	}
	return adversary.Peer{}, false
}

func (m *machine) asPeer() adversary.Peer {
	p := adversary.Peer{Name: m.name, Gossip: m.address(m.cfg.Gossip), Bulk: m.address(m.cfg.Bulk), Control: m.address(m.cfg.Control)}
	if v := m.view(); v != nil && v.Me() != nil {
		p.Key = v.Me().Key
	}
	return p
}

func (e exposedWorld) Payloads(robot string) []adversary.Payload {
	return lists.Map(e.w.payloadsOf(robot), func(p *payload) adversary.Payload {
		s := e.w.truth.stateOf(p) // capture has waited for a commit, so Ran is not empty
		return adversary.Payload{Component: p.component, Committed: s.Committed, First: s.Ran[0]}
	})
}

func (e exposedWorld) Image(d manifest.Digest) (*bundle.Bundle, *manifest.Manifest, error) {
	for _, r := range e.w.built() {
		if slices.ContainsFunc(r.Variants, func(v manifest.Variant) bool { return v.Manifest == d }) {
			b, err := bundle.Open(r.star)
			if err != nil {
				return nil, nil, err
			}
			m, err := b.Manifest(d)
			return b, m, err
		}
	}
	return nil, nil, fmt.Errorf("image %s was never built", d.Short())
}

func (e exposedWorld) DefaultPlan() (*rollout.Plan, *manifest.Release, error) {
	all := e.w.built()
	r := all[len(all)-1]
	ship := &scenario.Ship{Version: r.spec.Ref()}
	strict.Fill(ship)
	p, err := e.w.plan(r, ship)
	return p, r.Release, err
}
