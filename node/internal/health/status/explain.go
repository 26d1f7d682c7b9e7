package status

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// Explain explains why the named node is or is not updating. If the name is empty, it explains the
// state of the last rollout. If the name is unknown, it returns nodeerr.ErrNoMember. The field
// sn.View must not be nil.
func (sn *Snapshot) Explain(node string) (*model.Explanation, error) {
	v := sn.View
	x := &model.Explanation{Schema: model.ExplainSchema, Time: sn.Now.UTC(), SeenBy: v.ID, Details: []string{}}
	if v.Order != nil && v.Order.Rollout != nil {
		x.Rollout = v.Order.Rollout.ID
	}
	if node == "" {
		sn.explainRollout(v, x)
		return x, nil
	}
	w, err := sn.NodeByID(member.ID(node))
	if err != nil {
		return nil, err
	}
	x.Node = w.ID
	sn.explainNode(v, w, x)
	if x.Until == "" {
		x.Until = sn.robotWaitEnd(v, w, x)
	}
	if x.CodeValue() == model.ExplainStays {
		x.Details = append(x.Details, sn.awaitedRollout(v, w)...)
	}
	return x, nil
}

// awaitedRollout describes the open rollout if it includes the robot w, but has not assigned it a release yet.
func (sn *Snapshot) awaitedRollout(v *verified.View, w *model.NodeView) []string {
	r := plans.OpenRollout(v)
	if r == nil || r.Opened.Has(int(w.Index)) || w.Runs(r.Component, r.Release.Digest) {
		return nil
	}
	only, known := sn.participants(v, r)
	wait := sn.rolloutWait(v, r)
	if !known || len(only) > 0 && !only.Has(int(w.Index)) || wait.Reason == "" {
		return nil
	}
	return []string{fmt.Sprintf("rollout %d (%s %s) has not reached %s yet: %s", r.ID, r.Component, r.Release.Version, w.ID, wait)}
}

// explainAs sets the code, the next step and the text of x.
func explainAs(x *model.Explanation, code model.ExplanationCode, next, format string, args ...any) {
	x.Code, x.Next, x.Text = string(code), next, fmt.Sprintf(format, args...)
}

func (sn *Snapshot) explainRollout(v *verified.View, x *model.Explanation) {
	if v.Order == nil {
		explainAs(x, model.ExplainNoVoters, noVotersHint(sn.Bootstrap), "%s", sn.Quorum().Text)
		return
	}
	text := sn.rolloutText(v)
	x.Details = sn.rolloutDetails(v)
	for _, e := range sn.equivocations(v) {
		x.Details = append(x.Details, e.Text)
	}
	q := sn.Quorum()
	r := v.Order.Rollout
	switch {
	case v.Alarm != "":
		explainAs(x, model.ExplainAlarm, recoverHint, "updates are suspended on this node: %s", v.Alarm)
	case v.Halted:
		explainAs(x, model.ExplainFrozen, unfreezeHint, "updates are frozen (%s); %s", v.HaltReason, text)
	case r == nil:
		explainAs(x, model.ExplainNoRollout, "starling ship PATH --version V", "%s", text)
	case !r.Status.Final() && !q.OK:
		explainAs(x, model.ExplainNoQuorum, quorumHint, "%s; the rollout cannot continue: %s", text, q.Text)
	default:
		next := rolloutHint(r) + furtherRollbackHint(v.Order)
		if missing, _ := sn.pendingRobots(v, r); missing.Count() > 0 && r.Status == order.Finished {
			only, _ := sn.participants(v, r)
			next = fmt.Sprintf("%s; to roll back, run: starling rollout rollback %d", catchUpHint(v, r, missing, only), r.ID)
		}
		if r.Status == order.Finished {
			next = cmp.Or(widespreadFailureHint(v.Order, sn.Nodes().Nodes, r.Component), next)
		}
		explainAs(x, model.ExplanationCode(r.Status.String()), next, "%s", text)
	}
}

// explainNode fills in x with the most important reason that applies to the member.
func (sn *Snapshot) explainNode(v *verified.View, w *model.NodeView, x *model.Explanation) {
	if v.Order != nil {
		if name := sn.componentOf(v, w); w.ReportOf(name) != nil {
			x.Target = w.TargetOf(name)
		}
	}
	switch {
	case w.Revoked:
		explainAs(x, model.ExplainRevoked, model.NoNextStep, "%s is revoked: other members refuse its connections", w.ID)
	case w.RoleValue() != member.Robot:
		explainAs(x, model.ExplainNoProgram, model.NoNextStep, "%s is %s and runs no program", w.ID, describeRole(w.Role))
	case w.StateValue() == gossip.Left:
		explainAs(x, model.ExplainShutDown, "switch on the robot; it then updates automatically", "%s was shut down %s ago", w.ID, seconds(w.SinceSeconds))
	case w.Leaving:
		explainAs(x, model.ExplainShutDown, "switch on the robot again; it then updates automatically", "%s is shutting down", w.ID)
	case !w.Online():
		sn.explainUnreachable(w, x)
	case v.Alarm != "":
		explainAs(x, model.ExplainAlarm, recoverHint, "updates are suspended on %s: %s", w.ID, v.Alarm)
	case v.Halted:
		explainAs(x, model.ExplainFrozen, unfreezeHint, "updates are frozen on %s: %s", w.ID, v.HaltReason)
	case w.Halted:
		explainAs(x, model.ExplainFrozen, unfreezeHint, "%s", describeUnknownFreeze(string(w.ID)))
	case v.Order == nil:
		explainAs(x, model.ExplainNoVoters, noVotersHint(sn.Bootstrap), "%s", sn.Quorum().Text)
	case w.TooOld:
		explainAs(x, model.ExplainTooOld, "update Starling on "+string(w.ID), "%s keeps its current release: its version of Starling does not support feature level %d", w.ID, v.Order.Level)
	default:
		if name := sn.componentOf(v, w); x.Node == "" {
			sn.explainUpdate(v, w, name, x)
		} else { // the explanation was requested for this robot
			sn.explainComponents(v, w, name, x)
		}
		sn.explainPermit(w, x)
	}
}

// explainComponents explains all components of a robot. The most urgent one fills in x, and the others
// become details. Among equally urgent components, main comes first.
func (sn *Snapshot) explainComponents(v *verified.View, w *model.NodeView, main string, x *model.Explanation) {
	names := []string{main}
	for i := range w.Reports {
		if name := w.Reports[i].Component; name != main {
			names = append(names, name)
		}
	}
	all := make([]model.Explanation, len(names))
	for i, name := range names {
		of, one := cmp.Or(sn.concurrentView(name), v), &all[i]
		one.SeenBy = x.SeenBy
		sn.explainUpdate(of, w, name, one)
		one.Until = sn.robotWaitEnd(of, w, one)
		if len(names) > 1 && one.CodeValue() != model.ExplainNoComponent { // that text names the component
			one.Text = name + ": " + one.Text
		}
	}
	if i := slices.Index(names, fleetconfig.Component); i >= 0 { // a robot is described by its programs first
		settings := all[i]
		all = append(slices.Delete(all, i, i+1), settings)
	}
	slices.SortStableFunc(all, func(a, b model.Explanation) int { return urgency(b.CodeValue()) - urgency(a.CodeValue()) })
	x.Code, x.Text, x.Next, x.Until, x.Target = all[0].Code, all[0].Text, all[0].Next, all[0].Until, all[0].Target
	for _, other := range all[1:] {
		if other.Until != "" {
			other.Text += "; waiting until " + other.Until
		}
		x.Details = append(x.Details, other.Text)
	}
}

// urgency ranks the code of a component's explanation: problems, then updates, then everything else.
func urgency(code model.ExplanationCode) int {
	switch code {
	case model.ExplainUnhealthy:
		return 3
	case model.ExplainFailed, model.ExplainRolledBack, model.ExplainStopped:
		return 2
	case model.ExplainStays:
		return 0
	}
	return 1
}

func describeRole(role string) string {
	if role == member.Operator.String() {
		return "an operator's node"
	}
	return "a base station"
}

func (sn *Snapshot) explainUnreachable(w *model.NodeView, x *model.Explanation) {
	text := fmt.Sprintf("is unreachable from %s", x.SeenBy)
	if w.State != model.Unheard {
		text = fmt.Sprintf("has been unreachable from %s for %s", x.SeenBy, seconds(w.SinceSeconds))
	}
	next := "switch on the robot or check its network connection; it then updates automatically"
	if len(w.LostRelays) > 0 {
		text, next = text+": "+w.DescribeLostRelays(), lostRelayHint(w.LostRelays)+"; the robot then reconnects and updates automatically"
	}
	explainAs(x, model.ExplainUnreachable, next, "%s %s", w.ID, text)
}

// componentOf returns the component to explain. If the order has a rollout, this is the rollout's
// component. Otherwise it is the first component that the robot reports.
func (sn *Snapshot) componentOf(v *verified.View, w *model.NodeView) string {
	switch {
	case v.Order.Rollout != nil:
		return v.Order.Rollout.Component
	case len(w.Reports) > 0:
		return w.Reports[0].Component
	}
	return manifest.DefaultComponent
}
