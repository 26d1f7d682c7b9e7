package status

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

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
	why = model.DeriveStopCommand(why, string(w.ID), h.Component)
	if view.Shortened = why.Shortened; why.Shortened && !pending {
		why.Detail += " [shortened; " + sn.fullCauseHint(w, announced) + "]"
	}
	view.Reason, view.ReasonCause = legacy.ReportText(why), model.OptionalCause(why)

	stopped := view.Program == member.ProgramStopped
	fetched := announced && full.Program != "" && full.Running == h.Running
	stop := why
	if stopped && fetched { // after a failure, the report's cause is that failure
		stop = model.DeriveStopCommand(legacy.ParseReport(full.Program), string(w.ID), h.Component)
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
	return strings.Replace(text, c.Detail, full, 1)
}
