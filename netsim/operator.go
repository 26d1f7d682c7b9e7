package netsim

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/internal/report"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/join"
	planning "github.com/starling-swarm/starling/node/operator"
)

// An operator is a laptop that holds signing keys.
type operator struct {
	machine
	w        *World
	key      ed25519.PrivateKey
	starting time.Duration // time from the command until the plan is signed
	intents  uint64        // guarded by World.mu: the last intent counter used with this key
}

// A release is a release that the simulator has built.
type release struct {
	*manifest.Release
	spec *scenario.Release
	star string // path of the bundle
	// files holds the expected contents of each variant, by model and path. The model "" matches
	// any robot.
	files    map[string]map[string][]byte
	settings *settingsVersion // nil for a program

	named  sync.Once
	digest manifest.Digest
}

// Digest returns the digest of the release. It is cached because every health probe needs it.
func (r *release) Digest() manifest.Digest {
	r.named.Do(func() { r.digest = r.Release.Digest() })
	return r.digest
}

var errOff = errors.New("the operator's laptop is offline")

// operatorKey returns the key of the operator with index i in the scenario.
func (w *World) operatorKey(i int) ed25519.PrivateKey { return w.random("operator", i).key() }

// operatorKeys returns the keys of all operators.
func (w *World) operatorKeys() (keys []ed25519.PrivateKey) {
	for i := range w.scenario.Operators {
		keys = append(keys, w.operatorKey(i))
	}
	return keys
}

// signers returns the keys that the operator holds.
func (o *operator) signers() trust.Signers {
	return trust.Signers{Owner: []ed25519.PrivateKey{o.w.owner}, Operator: []ed25519.PrivateKey{o.key}}
}

// build builds a release with pseudorandom contents that depend on the seed and the release's name.
func (w *World) build(ctx context.Context, s *scenario.Release) (*release, error) {
	out := &release{spec: s, files: map[string]map[string][]byte{}}
	dir := filepath.Join(w.dir, "src", s.Component+"-"+s.Version)
	models := []string{""}
	if len(s.Variants) > 0 {
		models = nil
		for _, v := range s.Variants {
			models = append(models, v.Model)
		}
	}
	spec := bundle.Spec{Component: s.Component, Version: s.Version, Counter: w.nextCounter(s.Component), Fallbacks: w.fallbacks(s.Component)}
	for _, model := range models {
		files := map[string][]byte{"run": fmt.Appendf(nil, "%s %s %s\n", s.Component, s.Version, model), "data": w.imageBytes(s, model)}
		v := bundle.VariantSpec{Name: "all", Path: filepath.Join(dir, "v-"+model), Run: []string{"run"}}
		if model != "" {
			v.Name, v.Match = model, map[string]string{"model": model}
		}
		if err := os.MkdirAll(v.Path, 0o755); err != nil {
			return nil, err
		}
		for f, data := range files {
			if err := os.WriteFile(filepath.Join(v.Path, f), data, 0o755); err != nil {
				return nil, err
			}
		}
		spec.Variants, out.files[model] = append(spec.Variants, v), files
	}
	out.star = dir + ".star"
	var err error
	if out.Release, err = bundle.Build(ctx, spec, w.owner, out.star, nil); err != nil {
		return nil, fmt.Errorf("build %s: %w", s.Ref(), err)
	}
	w.checks.AddRelease(out.Release, s)
	add(w, &w.releases, out)
	return out, nil
}

// nextCounter returns the counter of a component's next release.
func (w *World) nextCounter(component string) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counters[component]++
	return w.counters[component]
}

// fallbacks returns the most recent releases of a component, which are the allowed rollback
// targets.
func (w *World) fallbacks(component string) []manifest.Ref {
	var refs []manifest.Ref
	for _, r := range w.built() {
		if r.Component == component {
			refs = append(refs, r.Ref())
		}
	}
	return refs[max(0, len(refs)-4):]
}

// imageBytes generates a pseudorandom image. The first part of the image is copied from the
// component's previous release. s.Shared is the size of that part as a fraction of the image.
func (w *World) imageBytes(s *scenario.Release, model string) []byte {
	data := make([]byte, s.Bytes(model))
	w.random("image", s.Ref(), model).fill(data)
	for _, r := range slices.Backward(w.built()) {
		if r.Component == s.Component {
			before, ok := r.files[model]
			if !ok {
				before = r.files[""]
			}
			copy(data[:int64(len(data))*int64(s.Shared)/int64(scenario.Whole)], before["data"])
			break
		}
	}
	return data
}

// createSwarm creates the swarm, publishes its first releases, and boots the first operator's node.
func (w *World) createSwarm(ctx context.Context, o *operator, first []*release) error {
	var keys []envelope.Key
	for _, k := range w.operatorKeys() {
		keys = append(keys, envelope.KeyOf(k))
	}
	b, err := trust.Init([]envelope.Key{envelope.KeyOf(w.owner)}, 1, keys, o.signers(), time.Now())
	if err != nil {
		return fmt.Errorf("create the swarm: %w", err)
	}
	for _, r := range first {
		if b, err = trust.Publish(b, []*manifest.Release{r.Release}, o.signers(), time.Now()); err != nil {
			return fmt.Errorf("publish %s: %w", r.Version, err)
		}
	}
	if err := node.Found(o.cfg.Dir, w.swarm, member.ID(o.name), b, o.key); err != nil {
		return err
	}
	if err := o.start(ctx); err != nil {
		return err
	}
	if err := o.ready(ctx); err != nil {
		return err
	}
	for _, r := range first {
		if _, err := o.running().node.Import(ctx, r.star); err != nil {
			return fmt.Errorf("seed %s: %w", r.Version, err)
		}
	}
	return nil
}

// ready waits until the node is ready.
func (m *machine) ready(ctx context.Context) error {
	l := m.running()
	if l == nil {
		return fmt.Errorf("%s is offline", m.name)
	}
	select {
	case <-l.node.Ready():
		return nil
	case <-l.done:
		return fmt.Errorf("%s exited: %w", m.name, l.err)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// activeNode returns the operator's node, or errOff if it is off or has not joined.
func (o *operator) activeNode() (*node.Node, error) {
	l := o.running()
	if l == nil || l.node.View() == nil {
		return nil, errOff
	}
	return l.node, nil
}

// invite creates an invite for one machine.
func (o *operator) invite(ctx context.Context, r node.InviteRequest) (*join.Invite, error) {
	n, err := o.activeNode()
	if err != nil {
		return nil, err
	}
	r.Seconds = int64(30 * 24 * time.Hour / time.Second)
	return n.Invite(ctx, r)
}

// publish seeds a release and adds it to the trust metadata. If the metadata already lists the
// release, publish only waits for the voters to accept the metadata.
func (o *operator) publish(ctx context.Context, r *release) error {
	n, err := o.activeNode()
	if err != nil {
		return err
	}
	if n.View().Order == nil { // otherwise the swarm would bootstrap with this release
		return errors.New("the swarm is not bootstrapped yet")
	}
	o.w.transfers.begin(o.w.net, r)
	if _, err := n.Import(ctx, r.star); err != nil {
		return fmt.Errorf("seed %s: %w", r.Version, err)
	}
	have := n.View().Trust
	if l, ok := have.Release(r.Component, r.Version); ok && l.Ref == r.Ref() {
		return awaitTrust(ctx, n, r)
	}
	b, err := trust.Publish(have.Bundle(), []*manifest.Release{r.Release}, o.signers(), o.clock())
	if err != nil {
		return fmt.Errorf("publish %s: %w", r.Version, err)
	}
	if done, err := n.TakeTrust(ctx, b.Encode()); err != nil {
		return fmt.Errorf("publish %s: %w", r.Version, err)
	} else if done {
		return nil
	}
	return awaitTrust(ctx, n, r)
}

// awaitTrust waits until the voters have accepted the trust metadata of node n. That metadata lists
// release r.
func awaitTrust(ctx context.Context, n *node.Node, r *release) error {
	for v := n.View(); v.Order == nil || v.Order.Trust != v.Trust.Ref(); v = n.View() {
		if err := sleepUntil(ctx, time.Now().Add(tick)); err != nil {
			return fmt.Errorf("publish %s: the voters have not accepted the release yet: %w", r.Version, err)
		}
	}
	return nil
}

// ship starts a rollout of a release.
func (o *operator) ship(ctx context.Context, r *release, s *scenario.Ship, a *attempt) error {
	if !a.started {
		if v := o.view(); v == nil || !a.began(v.Order) {
			if err := o.proposeStart(ctx, r, s, a); err != nil {
				return err
			}
		}
		a.started = true
		o.w.started.Add(1)
	}
	if o.w.isRehearsed(r) {
		return o.openGates(ctx, r)
	}
	return nil
}

// proposeStart publishes a release and proposes a plan for it.
func (o *operator) proposeStart(ctx context.Context, r *release, s *scenario.Ship, a *attempt) error {
	if s.WithConfig != "" {
		settings, err := o.releaseToPublish(ctx, s.WithConfig)
		if err != nil {
			return err
		}
		if err := o.publish(ctx, settings); err != nil {
			return err
		}
	}
	if err := o.publish(ctx, r); err != nil {
		return err
	}
	asked := time.Now()
	full, err := o.queryRobots(ctx, r)
	if err != nil {
		return err
	}
	if err := sleepUntil(ctx, asked.Add(o.starting)); err != nil { // the real command unlocks its key in this time
		return err
	}
	n, err := o.activeNode()
	if err != nil {
		return err
	}
	v := n.View()
	if v.Order == nil {
		return errors.New("the swarm is not bootstrapped yet")
	}
	if a.began(v.Order) {
		return nil
	}
	var p *rollout.Plan
	exact.As(o.number, func() { p, err = o.w.plan(r, s) })
	if err != nil {
		return err
	}
	if c := v.Order.Component(p.Component); c != nil {
		p.From = c.Active
	}
	if o.w.isRehearsed(r) {
		p.Choose(rehearsedChoice(p.Choice, v.Roster, v.Order.Generation))
	} else if err := o.assign(n, p, r, s, full); err != nil {
		return err
	}
	if err := p.Check(); err != nil {
		return err
	}
	sealed := p.Seal().Sign(o.key)
	x, err := rollout.NewExtract(p, r.Release, v.Roster, v.RosterRef, v.Order.Trust.Digest)
	if err != nil {
		return err
	}
	if err := o.preflight(ctx, func(v *planning.Operator) error { return v.CheckPlan(ctx, p, r.Release, x) }); err != nil {
		return err
	}
	o.w.checks.OnShip(p, sealed.Digest(), r.Release, v)
	o.w.noteShipped(r)
	o.w.observer.shipped(p, sealed.Digest(), asked.Sub(Start))
	start := &rollout.Start{
		Intent: o.signIntent(rollout.Intent{Verb: rollout.VerbStart, Plan: sealed.Digest(), Extract: x.Digest()}),
		Plan:   sealed.Encode(), Release: r.Encode(), Extract: x,
	}
	if p.From.Counter > p.Release.Counter {
		for _, b := range o.w.built() {
			if b.Ref() == p.From {
				start.From = b.Encode()
			}
		}
	}
	if p.DespiteQuarantine {
		if err := o.sendWithdrawal(ctx, n, &rollout.Withdrawal{Component: p.Component, Releases: []manifest.Ref{p.Release}, Rollouts: v.Order.Rollouts + 1, Reinstate: true}); err != nil {
			return err
		}
	}
	a.proposes(sealed.Digest(), v.Order)
	return n.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindStart, Start: start})
}

// signIntent signs an operator command (an intent). It first fills in the format, the swarm and the
// next counter value.
func (o *operator) signIntent(in rollout.Intent) []byte {
	in.Format, in.Swarm, in.Counter = max(in.Format, rollout.IntentFormat), o.w.swarm, o.w.count(&o.intents)
	return in.Seal().Sign(o.key).Encode()
}

// submitIntent signs an operator command (an intent) for the last rollout, and proposes it to the
// swarm.
func (o *operator) submitIntent(ctx context.Context, in rollout.Intent, a *attempt) error {
	return a.deliver(ctx, o, func(n *node.Node) ([][]byte, error) {
		if err := o.checkIntent(ctx, in); err != nil {
			return nil, err
		}
		if v := n.View(); v.Order != nil && v.Order.Rollout != nil {
			in.Rollout = v.Order.Rollout.ID
		}
		switch in.Verb {
		case rollout.VerbResume:
			o.w.checks.OnResume(in.Rollout)
		case rollout.VerbPause:
			o.w.checks.OnPause(in.Rollout)
		}
		return [][]byte{o.signIntent(in)}, nil
	})
}

// halt freezes or unfreezes updates.
func (o *operator) halt(ctx context.Context, halted bool, reason string) error {
	n, err := o.activeNode()
	if err != nil {
		return err
	}
	t := halt.Token{Format: halt.Format, Swarm: o.w.swarm, Counter: o.w.count(&o.w.halts), Halted: halted, Reason: reason}
	e := t.Seal()
	for _, each := range clone(o.w, &o.w.operators) { // with two operators, clearing a halt needs both signatures
		e = e.Sign(each.key)
	}
	if halted && !o.w.observer.isHalted() { // a retry belongs to the same freeze
		add(o.w, &o.w.freezes, report.FreezeCommand{At: time.Since(Start), Reason: reason})
	}
	out, err := n.Halt(ctx, e.Encode())
	if err != nil {
		return err
	}
	o.w.observer.halt(halted)
	if !slices.ContainsFunc(out.Told, func(name string) bool { return o.w.robotNamed(name) != nil }) {
		return errors.New("no robot has received the freeze yet; the laptop forwards it when it reaches a robot")
	}
	return nil
}

// fits reports whether the release has a variant for a model.
func (r *release) fits(model string) bool {
	_, own := r.files[model]
	_, any := r.files[""]
	return own || any
}
