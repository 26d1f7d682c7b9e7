package status

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

// Nodes lists all members of the roster. The list is empty until the node has joined.
func (sn *Snapshot) Nodes() *model.Nodes {
	out := &model.Nodes{Schema: model.NodesSchema, Time: sn.Now.UTC(), Nodes: []model.NodeView{}}
	v := sn.View
	if v == nil || v.Roster == nil {
		return out
	}
	out.SeenBy = v.ID
	var configs, agents []member.Report
	var empty member.Set
	byRobot := map[member.Index][]member.Report{}
	for _, r := range sn.Health.All() {
		if r.Component == reports.LevelComponent {
			empty = empty.With(int(r.Robot))
			continue // carries only the feature level
		}
		switch r.Component {
		case manifest.AgentComponent:
			agents = append(agents, r)
		case fleetconfig.Component:
			configs = append(configs, r)
		default:
			byRobot[r.Robot] = append(byRobot[r.Robot], r)
		}
	}
	for _, r := range append(configs, agents...) { // last, because callers expect the robot's own software in the first report
		byRobot[r.Robot] = append(byRobot[r.Robot], r)
	}
	awaited := sn.Health.Awaited()
	out.Nodes = make([]model.NodeView, 0, len(v.Roster.Members))
	for i := range v.Roster.Members {
		m := &v.Roster.Members[i]
		w := sn.viewNode(v, m)
		w.Leader = w.Voter && sn.LeaderKnown && sn.Leader == m.Index
		for _, r := range byRobot[m.Index] {
			view := sn.viewReport(v, r)
			sn.addCauses(&w, &r.Health, &view)
			addReport(&w, view)
		}
		w.Targets = sn.targets(v, &w)
		w.NoComponents = len(w.Reports) == 0 && empty.Has(int(m.Index))
		w.AwaitedReports = awaited[m.Index]
		w.Goodbye = w.StateValue() == gossip.Left || w.StateValue() == gossip.Dead && w.Leaving || sn.LeftUnheard(m.Index)
		if !w.Revoked && !w.Self && w.Presence() != model.PresenceShutDown {
			w.LostRelays = sn.lostRelays(m.Index)
		}
		out.Nodes = append(out.Nodes, w)
	}
	return out
}

// NodeByID returns the entry of Nodes for one member, or nodeerr.ErrNoMember.
func (sn *Snapshot) NodeByID(id member.ID) (*model.NodeView, error) {
	if w, ok := lists.Find(sn.Nodes().Nodes, func(w model.NodeView) bool { return w.ID == id }); ok {
		return &w, nil
	}
	return nil, fmt.Errorf("%w: %q", nodeerr.ErrNoMember, id)
}

func (sn *Snapshot) viewNode(v *verified.View, m *member.Member) model.NodeView {
	w := model.NodeView{
		ID: m.ID, Index: m.Index, Role: m.Role.String(), Labels: policy.OrdinaryLabels(m.Labels), Self: m.Index == v.Self, Revoked: m.Revoked, NoVote: m.NoVote,
		Voter: v.Electorate != nil && v.Electorate.Has(m.Index), State: model.Unheard, Reports: []model.ReportView{},
	}
	if w.Labels == nil {
		w.Labels = map[string]string{}
	}
	if g, ok := sn.Members[m.Index]; ok {
		has := func(f uint8) bool { return g.Meta.Flags&f != 0 }
		w.State, w.Host, w.Level = g.State.String(), g.Host, uint(g.Meta.Level)
		w.SinceSeconds = max(0, int64(sn.Now.Sub(g.Since)/time.Second))
		w.TooOld, w.Held, w.Halted, w.Leaving = has(gossip.FlagTooOld), has(gossip.FlagHeld), has(gossip.FlagHalted), has(gossip.FlagLeaving)
		w.Relayed, w.Metered = g.Relayed && w.Online(), g.Metered && w.Online()
	}
	if w.Self {
		w.State, w.Halted, w.Level = gossip.Alive.String(), v.Halted, sn.Level
	}
	return w
}

func (sn *Snapshot) viewReport(v *verified.View, r member.Report) model.ReportView {
	_, at, _ := sn.Health.Newest(r.Robot, r.Component)
	view := model.ReportView{
		Component: r.Component, AgeSeconds: max(0, int64(sn.Now.Sub(at)/time.Second)), Running: releaseOf(v, r.Component, r.Running), Release: releaseOf(v, r.Component, r.Release),
		Phase: r.Phase.String(), Progress: r.Progress, Result: r.Result.String(), HealthySeconds: r.Healthy,
		Crashes: r.Crashes, Failures: r.Failures, Order: order.Pointer{Generation: r.Generation, Index: r.Order}.String(),
		Held: r.Held, Leaving: r.Leaving, Program: r.Program(), Modified: r.Modified(), Exits: r.Exits(),
	}
	view.Unlisted = v.Trust != nil && view.Running != nil && view.Running.Version == ""
	if r.Component == fleetconfig.Component { // these fields mirror the programs, which have their own reports
		view.Program, view.Crashes, view.Failures, view.Exits = member.ProgramNone, 0, 0, 0
	}
	return view
}

// releaseOf names a release that a robot has reported for a component.
func releaseOf(v *verified.View, component string, d manifest.Digest) *model.ReleaseName {
	r := v.ReleaseName(d)
	if d == update.Packaged.Digest && component == fleetconfig.Component {
		r.Component = component
	}
	return r
}

func addReport(w *model.NodeView, r model.ReportView) {
	r.Stale = !w.Online()
	w.Reports = append(w.Reports, r)
	w.Leaving = w.Leaving || r.Leaving
	w.Held = w.Held || r.Held && r.Component != fleetconfig.Component // its lock also closes during each update of a program
}

// running returns the digest of the running release in a report, or zero if there is none.
func running(r *model.ReportView) manifest.Digest {
	if r == nil || r.Running == nil {
		return manifest.Digest{}
	}
	return r.Running.Digest
}

// addCauses sets the reason and the program's cause in view, which is the view of w's report h. If this
// node cannot get a full text, the shortened text names the command that shows the rest.
func (sn *Snapshot) addCauses(w *model.NodeView, h *member.Health, view *model.ReportView) {
	full, pending := sn.Causes.Lookup(h.Robot, h.Component)
	why, announced := h.Cause(), reports.HasCause(h)
	if announced && full.Reason != "" && full.Short == h.Reason {
		why = legacy.ReportFields(why.Code, full.Reason)
	}
	if h.Component == fleetconfig.Component && h.Program() == member.ProgramStopped && h.Result == member.Deferred {
		why = cause.Cause{Code: cause.SettingsAwaitStart}
		if h.Phase == member.Committed { // nothing waits
			view.Result, why = member.Unknown.String(), cause.Cause{}
		}
	}
	why = wording.DeriveStopCommand(why, string(w.ID), h.Component)
	if view.Shortened = why.Shortened; why.Shortened && !pending {
		why.Detail += " [shortened; " + sn.fullCauseHint(w, announced) + "]"
	}
	view.Reason, view.ReasonCause = legacy.ReportText(why), nodeerr.OptionalCause(why)

	stopped := view.Program == member.ProgramStopped
	fetched := announced && full.Program != "" && full.Running == h.Running
	stop := why
	if stopped && fetched { // after a failure, the report's cause is that failure
		stop = wording.DeriveStopCommand(legacy.ParseReport(full.Program), string(w.ID), h.Component)
	}
	switch {
	case !view.Program.Failing() && !stopped:
	case stopped && stop.Code.ManualStop():
		view.ProgramCause, view.StopCause = legacy.StopText(stop), &stop
	case fetched:
		view.ProgramCause = full.Program
	case why.Code == cause.KeepsExiting:
		view.ProgramCause = why.Detail
	case why.Code != "" && (h.Release == h.Running || h.Running.IsZero()):
		view.ProgramCause = cause.DescribeRobot(why)
	case announced:
		if view.Shortened = true; !pending {
			view.ProgramCause = "[cause not received; " + sn.fullCauseHint(w, announced) + "]"
		}
	}
}

// fullCauseHint names the command that shows a robot's full cause. fetchable is false for an older
// build, which does not send it.
func (sn *Snapshot) fullCauseHint(w *model.NodeView, fetchable bool) string {
	command := "starling node show " + string(w.ID)
	if !fetchable {
		command = "starling logs " + string(w.ID)
	}
	switch {
	case !w.Online():
		return fmt.Sprintf("when %s is online, run: %s", w.ID, command)
	case !sn.OperatorNode:
		return "on the operator's laptop, run: " + command
	}
	return "see: " + command
}

// withFullQuote returns text, which describes a rollout of a component with the cause c. If c quotes a
// robot's shortened reason, the full reason takes its place, or a hint follows it.
func (sn *Snapshot) withFullQuote(v *verified.View, component string, c *cause.Cause, text string) string {
	if c == nil || len(c.Robots) != 1 || !legacy.QuoteShortened(c.Detail) || v.Roster == nil {
		return text
	}
	m := v.Roster.ByID(member.ID(c.Robots[0]))
	if m == nil {
		return text
	}
	full, ok := sn.Causes.Quoted(m.Index, component, c.Detail)
	if !ok {
		if _, pending := sn.Causes.Lookup(m.Index, component); pending {
			return text
		}
		full = c.Detail + " [shortened; when the robot is online, run on the operator's laptop: starling logs ROBOT]"
	}
	// any wording: the history stores rendered texts, and the cause states which part is the quote
	return strings.Replace(text, c.Detail, full, 1)
}
