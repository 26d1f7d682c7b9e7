// Package plans tracks the open rollouts and their plans, and evaluates them for a robot. An order
// names one rollout only, so concurrent rollouts are remembered from earlier orders, and
// requested from a voter.
package plans

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// A Tracker remembers the open rollouts and caches their verified plans. It is safe for concurrent
// use.
type Tracker struct {
	Cluster *cluster.State
	Cache   verified.DecodedCache[rollout.Plan]

	mu   sync.Mutex                // guards open and reported; not held across I/O
	open map[string]*order.Rollout // by component
	// reported holds, by component, the open rollouts that a voter has reported since orders last
	// showed them. They are not certified, so they never affect plans or limits.
	reported map[string]*order.Rollout
}

// OpenPlans returns the cached plans of all open rollouts, as of the newest order.
func (pt *Tracker) OpenPlans() (out []*rollout.Plan) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	pt.track(pt.Cluster.View())
	for _, r := range pt.open {
		if p := pt.Cache.Get(r.Plan); p != nil {
			out = append(out, p)
		}
	}
	return out
}

// RolloutFor returns the open rollout of a release, or nil.
func (pt *Tracker) RolloutFor(release manifest.Digest) *order.Rollout {
	if r := OpenRollout(pt.Cluster.View()); r != nil && r.Release.Digest == release {
		return r // it may be newer than the tracked one
	}
	pt.mu.Lock()
	defer pt.mu.Unlock()
	for _, r := range pt.open {
		if r.Release.Digest == release {
			return r
		}
	}
	return nil
}

// track updates the set of rollouts that may be open, given the newest view. An order names only
// one rollout. If that rollout is running or held, track adds it to the set. A rollout from an
// earlier order stays in the set until its release becomes active, blocked or replaced. The caller
// must hold pt.mu.
func (pt *Tracker) track(v *verified.View) {
	o := v.Order
	if o == nil {
		return
	}
	if r := o.Rollout; r != nil {
		delete(pt.open, r.Component)
		delete(pt.reported, r.Component)
		if r.Status == order.Running || r.Status == order.Held {
			if pt.open == nil {
				pt.open = map[string]*order.Rollout{}
			}
			pt.open[r.Component] = r
		}
	}
	over := func(component string, r *order.Rollout) bool {
		discarded := r.ID > o.Rollouts || slices.ContainsFunc(v.Split.Discarded, func(d verified.Discarded) bool {
			return d.Kind == verified.RolloutDecision && d.Release == r.Release
		})
		return r != o.Rollout && (discarded || !rollout.GoesOn(o, component, r.Release) || rollout.EndedBy(v.Genesis, r.ID))
	}
	maps.DeleteFunc(pt.open, over)
	maps.DeleteFunc(pt.reported, over)
}

// SetReported stores a voter's list of the open rollouts as of the order at, unless a newer order
// has arrived meanwhile. It reports whether ConcurrentViews may have changed.
func (pt *Tracker) SetReported(at order.Pointer, open []order.Rollout) bool {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	v := pt.Cluster.View()
	if v.Pointer() != at {
		return false
	}
	was := pt.reported
	pt.reported = map[string]*order.Rollout{}
	for i := range open {
		pt.reported[open[i].Component] = &open[i]
	}
	pt.track(v)
	return len(was)+len(pt.reported) > 0 && !reflect.DeepEqual(was, pt.reported)
}

// ConcurrentViews returns a view for each open rollout, except for the rollout that v's order
// already names. Each view is a copy of v, with the order changed to name the respective rollout.
func (pt *Tracker) ConcurrentViews(v *verified.View) []*verified.View {
	if v.Order == nil || v.Order.Rollout == nil {
		return nil
	}
	pt.mu.Lock()
	pt.track(v)
	var open []*order.Rollout
	for _, r := range pt.open {
		if r.Component != v.Order.Rollout.Component && pt.reported[r.Component] == nil {
			open = append(open, r)
		}
	}
	open = slices.AppendSeq(open, maps.Values(pt.reported))
	pt.mu.Unlock()
	slices.SortStableFunc(open, func(a, b *order.Rollout) int { return cmp.Compare(a.ID, b.ID) })
	var out []*verified.View
	for _, r := range open {
		if v.SignedRollbacks.Of(r.Release.Digest) != nil {
			continue
		}
		was, o, w := *r, *v.Order, *v
		was.Open, o.Rollout, w.Order = nil, &was, &o // its last known state, but without an open batch
		out = append(out, &w)
	}
	return out
}

// Plan returns the plan of a rollout, or nil if it is not stored locally or its signature is
// invalid. Plan never fetches, so status queries can use it.
func (pt *Tracker) Plan(v *verified.View, r *order.Rollout) *rollout.Plan {
	if p := pt.Cache.Get(r.Plan); p != nil {
		return p
	}
	doc, err := pt.Cluster.Docs.Get(join.PlanDocument, r.Plan)
	if err != nil {
		return nil
	}
	p, _, err := rollout.OpenPlan(doc, v.Swarm, v.Roles().Plan)
	if err != nil {
		return nil
	}
	pt.Cache.Put(r.Plan, p)
	return p
}

// CarriedSettings describes the settings that the rollout r carries as a rollout of their own. It
// returns nil if r carries none, or if its plan is not stored locally.
func (pt *Tracker) CarriedSettings(v *verified.View, r *order.Rollout) *order.Rollout {
	p := pt.Plan(v, r)
	if p == nil || p.Settings.IsZero() {
		return nil
	}
	out := *r
	out.Component, out.Release, out.From = fleetconfig.Component, p.Settings, p.SettingsFrom
	return &out
}

// OpenRollout returns the rollout whose plan currently limits transfers, or nil. A rollout that is
// rolling back does not count, so that the downloads for a rollback are never delayed.
func OpenRollout(v *verified.View) *order.Rollout {
	if v == nil || v.Order == nil || v.Order.Rollout == nil {
		return nil
	}
	if r := v.Order.Rollout; r.Status == order.Running || r.Status == order.Held {
		return r
	}
	return nil
}

// Pinned returns the pin that keeps a member on its running release, and reports whether such a pin
// exists. An invalid or expired pin label is ignored. A pin also holds if it names one of the releases
// that the robot has left in manual rollbacks.
func Pinned(v *verified.View, m *member.Member, component string, runs manifest.Digest, leftByHand ...manifest.Digest) (member.Pin, bool) {
	if m == nil || v.Trust == nil {
		return member.Pin{}, false
	}
	p, err := member.ParsePin(m.Labels[member.PinLabel(component)])
	if err != nil || (!p.Until.IsZero() && v.Now().After(p.Until)) {
		return member.Pin{}, false
	}
	isPinned := func(l trust.Listed) bool {
		return l.Component == component && l.Ref.Version == p.Version && (l.Ref.Digest == runs || slices.Contains(leftByHand, l.Ref.Digest))
	}
	l, _ := v.Trust.Release(component, p.Version)
	return p, isPinned(l) || slices.ContainsFunc(v.Trust.WithdrawnReleases(), isPinned)
}

// InOpenBatch reports whether the open batch allows this robot to switch to a release.
func InOpenBatch(v *verified.View, release manifest.Ref) bool {
	r := v.Order.Rollout
	return r != nil && r.Release.Digest == release.Digest && r.Open.Has(int(v.Self))
}

// CompletesSoak reports whether an increase of a robot's healthy time reaches a threshold of the
// stage gate g. The last two parameters are the old and the new healthy time, in seconds. One
// threshold is the gate's soak time. The other is the gate's required total healthy time divided by
// the number of robots. If g is nil, CompletesSoak returns false.
func CompletesSoak(g *rollout.Gate, robots int, from, to uint32) bool {
	if g == nil {
		return false
	}
	passes := func(mark uint64) bool { return uint64(from) < mark && mark <= uint64(to) }
	return passes(uint64(g.SoakSeconds)) || passes((g.ExposureSeconds+uint64(robots)-1)/uint64(robots))
}

// GateOf returns the gate of a stage, or nil if the stage has none.
func GateOf(p *rollout.Plan, stage order.Stage) *rollout.Gate {
	switch stage {
	case order.Canary:
		return &p.CanaryGate
	case order.Wave:
		return &p.WaveGate
	case order.Soak:
		return &p.SoakGate
	}
	return nil
}
