package status

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// finalStatuses maps the name of each rollout status to whether the status is final.
var finalStatuses = func() map[string]bool {
	out := map[string]bool{}
	for s := order.Running; s <= order.Superseded; s++ {
		out[s.String()] = s.Final()
	}
	return out
}()

// Rollouts lists the current rollouts and the past rollouts in Events. A past rollout has the last
// state that this node observed.
func (sn *Snapshot) Rollouts() *model.Rollouts {
	out := &model.Rollouts{Schema: model.RolloutsSchema, Time: sn.Now.UTC(), Rollouts: []model.RolloutView{}}
	v := sn.View
	if v == nil {
		return out
	}
	out.SeenBy = v.ID
	if v.Order != nil {
		out.Started = v.Order.Rollouts
		if r := sn.rolloutOf(v); r != nil {
			out.Rollouts = append(append(out.Rollouts, *r), sn.concurrent()...)
		}
		for _, e := range sn.Selections {
			if c := v.Order.Component(e.Component); c != nil && e.Release.Counter > c.Active.Counter && !v.Order.Quarantined(e.Release.Digest) {
				out.Selections = append(out.Selections, model.SelectionView{Release: *model.ReleaseByRef(e.Component, e.Release), Robots: v.MemberNames(e.Robots)})
			}
		}
	}
	skip := func(id uint64) bool {
		discarded := v.Order != nil && id > out.Started
		return discarded || slices.ContainsFunc(out.Rollouts, func(r model.RolloutView) bool { return r.ID == id })
	}
	for _, e := range slices.Backward(sn.Events) {
		if e.Kind == model.OrderEvent && e.Rollout != 0 && !skip(e.Rollout) {
			r := pastRollout(e)
			if e.Settings != "" && v.Trust != nil {
				l, _ := v.Trust.Release(fleetconfig.Component, e.Settings)
				r.Settings = &model.ReleaseName{Component: fleetconfig.Component, Version: e.Settings, Counter: l.Ref.Counter, Digest: l.Ref.Digest} // it may have left the list
			}
			r.Text, r.Reason = sn.withFullQuote(v, r.Component, r.Cause, r.Text), sn.withFullQuote(v, r.Component, r.Cause, r.Reason)
			inferOutcome(&r, v, slices.ContainsFunc(out.Rollouts, func(o model.RolloutView) bool { return o.Component == r.Component && o.ID > r.ID }))
			out.Rollouts = append(out.Rollouts, r)
		}
	}
	slices.SortStableFunc(out.Rollouts, func(a, b model.RolloutView) int { return int(b.ID) - int(a.ID) })
	return out
}

// Rollout returns one entry of Rollouts together with its events, or nodeerr.ErrNoRollout.
func (sn *Snapshot) Rollout(id uint64) (*model.RolloutDetail, error) {
	all := sn.Rollouts()
	i := slices.IndexFunc(all.Rollouts, func(r model.RolloutView) bool { return r.ID == id })
	if i < 0 {
		return nil, fmt.Errorf("%w: %d (rollouts known to this node: %d)", nodeerr.ErrNoRollout, id, len(all.Rollouts))
	}
	out := &model.RolloutDetail{Schema: model.RolloutDetailSchema, RolloutView: all.Rollouts[i], Details: []string{}, Events: []model.Event{}}
	for _, e := range sn.Events {
		if e.Rollout == id && (e.Kind != model.OrderEvent || e.Digest == "" || e.Digest == out.Release.Digest.String()) { // a discarded history may have used the ID
			if e.Kind == model.OrderEvent {
				e.Text, e.Reason = sn.withFullQuote(sn.View, e.Component, e.Cause, e.Text), sn.withFullQuote(sn.View, e.Component, e.Cause, e.Reason)
			}
			out.Events = append(out.Events, e)
		}
	}
	if v := sn.View; v.Order != nil && v.Order.Rollout != nil && v.Order.Rollout.ID == id {
		out.Details = sn.rolloutDetails(v)
	}
	return out, nil
}

// concurrent returns the rollouts in progress other than the rollout in v's order, sorted by ID.
// Several components can roll out at once, but an order shows only one rollout. The node knows the
// other rollouts from earlier orders.
func (sn *Snapshot) concurrent() []model.RolloutView {
	out := []model.RolloutView{}
	for _, w := range sn.Concurrent {
		out = append(out, *sn.rolloutOf(w))
	}
	return out
}

// concurrentView returns the view that shows a component's concurrent rollout, or nil.
func (sn *Snapshot) concurrentView(component string) *verified.View {
	return lists.First(sn.Concurrent, func(b *verified.View) bool { return b.Order.Rollout.Component == component })
}

// inferOutcome updates e, a rollout from the history, with the outcome that the newest order
// implies. The possible outcomes are interrupted, completed, rolled back, superseded, and still
// running concurrently. The parameter later is true if the same component has a later rollout.
func inferOutcome(e *model.RolloutView, v *verified.View, later bool) {
	if e.Final || v == nil || v.Order == nil {
		return
	}
	if v.Order.Level < feature.ConcurrentRollouts {
		e.Final = true // at this level, a later rollout implies that this one has ended
		return
	}
	o, d := v.Order, e.Release.Digest
	is := func(s order.Status, format string, args ...any) {
		e.Status, e.Final = s.String(), s.Final()
		e.Text = fmt.Sprintf("Rollout %d (%s): ", e.ID, e.Subject()) + fmt.Sprintf(format, args...)
	}
	switch c := o.Component(e.Component); {
	case interruptedByBootstrap(e, v.Genesis):
		is(order.Superseded, "ended by a re-bootstrap of the swarm")
	case c != nil && c.Active.Digest == d:
		is(order.Finished, rollout.FinishedWords)
	case o.Quarantined(d):
		is(order.Reverted, "rolled back")
	case later:
		is(order.Superseded, "replaced")
		why := cause.Reason{{Code: cause.RolloutReplaced}}
		e.Reason, e.Cause = why.String(), why.Cause()
	case o.Rollout != nil:
		e.Text += fmt.Sprintf("; concurrent with rollout %d", o.Rollout.ID)
	}
}

// interruptedByBootstrap reports whether a rollout was still unfinished when generation g started.
func interruptedByBootstrap(e *model.RolloutView, g *order.Genesis) bool {
	if !rollout.EndedBy(g, e.ID) || g.Order.Quarantined(e.Release.Digest) {
		return false
	}
	c := g.Order.Component(e.Component)
	return c == nil || c.Active.Digest != e.Release.Digest
}

// pastRollout reconstructs a rollout from its last event in the history.
func pastRollout(e model.Event) model.RolloutView {
	d, err := manifest.ParseDigest(e.Digest)
	if err != nil {
		d = manifest.Digest{} // the history file was edited
	}
	return model.RolloutView{
		ID: e.Rollout, Component: e.Component, Release: model.ReleaseName{Component: e.Component, Version: e.Release, Digest: d},
		Status: e.Status, Final: finalStatuses[e.Status], Stage: e.Stage, Reason: e.Reason, Cause: e.Cause, Text: e.Text,
		Open: []string{}, Opened: []string{},
	}
}
