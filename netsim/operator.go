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
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/join"
)

// An operator is a laptop or a CI job that holds signing keys.
type operator struct {
	machine
	w          *World
	key        ed25519.PrivateKey
	starting   time.Duration           // time from the command until the plan is signed
	releaseKey ed25519.PrivateKey      // nil unless the operator is a CI job
	accepted   atomic.Bool             // the owner has authorized key
	backup     *backup                 // the last one; nil if there is none
	seeded     atomic.Pointer[release] // the last release that it has published, or nil
}

// A release is a release that the simulator has built.
type release struct {
	*manifest.Release
	spec   *scenario.Release
	source bundle.Spec
	star   string // path of the bundle
	// files holds the expected contents of each variant, by model and path. The model "" matches
	// any robot.
	files    map[string]map[string][]byte
	settings *settingsVersion // nil for a program

	published atomic.Bool // voters have accepted it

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

// signers returns the keys that the operator holds.
func (o *operator) signers() trust.Signers {
	owner := o.w.owner
	if o.isJob() {
		owner = o.releaseKey
	}
	return trust.Signers{Owner: []ed25519.PrivateKey{owner}, Operator: []ed25519.PrivateKey{o.key}}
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
	out.star, out.source = dir+".star", spec
	return out, w.addRelease(ctx, out)
}

// addRelease writes the bundle of r and registers the release.
func (w *World) addRelease(ctx context.Context, r *release) (err error) {
	if r.Release, err = bundle.Build(ctx, r.source, w.owner, r.star, nil); err != nil {
		return fmt.Errorf("build %s: %w", r.spec.Ref(), err)
	}
	checked := *r.spec // robots may report settings as failed only if they have a bad value
	if i := slices.IndexFunc(checked.Settings, isBadSetting); i >= 0 {
		checked.Behaviour = checked.Settings[i].Behaviour
	}
	w.checks.AddRelease(r.Release, &checked)
	add(w, &w.releases, r)
	return nil
}

// maxFallbacks is the number of earlier releases that a release names as its rollback targets.
const maxFallbacks = 4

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
	return refs[max(0, len(refs)-maxFallbacks):]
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
	o.accepted.Store(true)
	b, err := trust.Init([]envelope.Key{envelope.KeyOf(w.owner)}, 1, []envelope.Key{envelope.KeyOf(o.key)}, o.signers(), time.Now())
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

// activeNode returns the operator's node, or errOff if it is off or has not joined as an operator.
func (o *operator) activeNode() (*node.Node, error) {
	l := o.running()
	if l == nil || l.node.View() == nil || !o.accepted.Load() {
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

// fits reports whether the release has a variant for a model.
func (r *release) fits(model string) bool {
	_, own := r.files[model]
	_, any := r.files[""]
	return own || any
}
