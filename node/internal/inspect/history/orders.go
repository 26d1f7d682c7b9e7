package history

import (
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// RecordOrders adds events for the swarm's decisions as k verifies them, until ctx ends. It calls
// the callback once for each new view. The first new view is compared with the view given as "was",
// so all changes made while the node was offline are recorded together. The function planOf
// returns nil for a plan that the node lacks.
func (hl *Log) RecordOrders(ctx context.Context, k *verified.Keeper, was *verified.View, planOf func(*verified.View, *order.Rollout) *rollout.Plan, after func()) error {
	latest := map[uint64]string{} // text by rollout, because orders alternate between concurrent rollouts
	for was.Await(ctx, nil) {
		v := k.View()
		for _, e := range Changes(was, v) {
			if e.Rollout != 0 {
				if p := planOf(v, v.Order.Rollout); p != nil && !p.Settings.IsZero() {
					e.Settings, e.Text = p.Settings.Version, rollout.ExplainPlanned(v.Order, v.Roster, p)
				}
				if latest[e.Rollout] == e.Text {
					continue
				}
				latest[e.Rollout] = e.Text
				maps.DeleteFunc(latest, func(id uint64, _ string) bool { return id+order.MaxComponents < e.Rollout })
			}
			hl.Record(e)
		}
		after()
		was = v
	}
	return nil
}

// NotifyViews notifies the watchers of every new view.
func (hl *Log) NotifyViews(ctx context.Context, k *verified.Keeper) error {
	for range k.Views(ctx) {
		hl.NotifyChange()
	}
	return nil
}

// Changes returns the events that describe the differences between a view and a later view.
func Changes(was, v *verified.View) []model.Event {
	var out []model.Event
	say := func(kind, format string, args ...any) {
		out = append(out, model.Event{Kind: kind, Text: fmt.Sprintf(format, args...)})
	}
	if v.Halted != was.Halted || (v.Halted && v.HaltCounter != was.HaltCounter) {
		if v.Halted {
			out = append(out, model.Event{Kind: "halt", Text: assign.FrozenPrefix + v.HaltReason, Frozen: true, Reason: v.HaltReason})
		} else {
			say("halt", "the freeze was cleared and updates resume")
		}
	}
	if v.Alarm != was.Alarm {
		if v.Alarm != "" {
			say("alarm", "updates are suspended because the voters signed conflicting swarm states: %s", v.Alarm)
		} else {
			say("alarm", "the alarm about conflicting swarm states is resolved")
		}
	}
	for _, w := range v.SignedRollbacks.Pending {
		if r := w.Releases[0]; was.SignedRollbacks.Of(r.Digest) == nil {
			say(model.OrderEvent, "%s %s is rolled back without a quorum", w.Component, r.Version)
		}
	}
	if v.Order == nil || v.Order == was.Order {
		return out
	}
	old := was.Order
	if old == nil {
		old = &order.Order{}
	}
	if v.Order.Generation != old.Generation || v.GenesisRef != was.GenesisRef {
		say(model.OrderEvent, "%s: %s", wording.DescribeBootstrap(v.Order.Generation), v.Genesis.Reason)
	}
	out = append(out, decisionEvents(old, v)...)
	return append(out, rolloutEvents(old, v)...)
}

// decisionEvents returns the events for changes of active releases, blocked releases, the feature
// level and the voters.
func decisionEvents(old *order.Order, v *verified.View) []model.Event {
	var out []model.Event
	o := v.Order
	for _, c := range o.Components {
		before := old.Component(c.Name)
		if c.Active.IsZero() || (before != nil && before.Active.Digest == c.Active.Digest) {
			continue
		}
		text := fmt.Sprintf("%s %s is active", c.Name, c.Active.Version)
		if before != nil && !before.Active.IsZero() {
			text += " (previous: " + before.Active.Version + ")"
		}
		out = append(out, model.Event{Kind: model.OrderEvent, Component: c.Name, Release: c.Active.Version, Digest: c.Active.Digest.String(), Text: text})
	}
	for _, d := range o.Quarantine {
		if !d.IsZero() && !old.Quarantined(d) {
			r := v.ReleaseName(d)
			out = append(out, model.Event{Kind: model.OrderEvent, Component: r.Component, Release: r.Version, Digest: d.String(), Text: fmt.Sprintf("release %s is blocked", r)})
		}
	}
	if old.Level > 0 && o.Level > old.Level {
		out = append(out, model.Event{Kind: model.OrderEvent, Text: fmt.Sprintf("the swarm is at feature level %d", o.Level)})
	}
	if o.Electorate.Version != old.Electorate.Version || o.Generation != old.Generation {
		names := lists.Map(o.Electorate.Voters, func(s order.Voter) string { return v.NameOf(s.Member) })
		out = append(out, model.Event{Kind: model.OrderEvent, Text: "the voters are now " + strings.Join(names, ", ")})
	}
	return out
}

// rolloutEvents returns one event if the rollout has changed, and none otherwise.
func rolloutEvents(old *order.Order, v *verified.View) []model.Event {
	r, before := v.Order.Rollout, old.Rollout
	if r == nil {
		return nil
	}
	if before != nil && before.ID == r.ID && before.Status == r.Status && before.Stage == r.Stage && before.Wave == r.Wave && before.Batch == r.Batch && before.Reason == r.Reason {
		return nil
	}
	why := r.Why(v.Roster)
	return []model.Event{{
		Kind: model.OrderEvent, Component: r.Component, Release: r.Release.Version, Digest: r.Release.Digest.String(), Rollout: r.ID,
		Status: r.Status.String(), Stage: r.Stage.String(), Reason: why.String(), Cause: why.Cause(),
		Text: rollout.ExplainNamed(v.Order, v.Roster),
	}}
}
