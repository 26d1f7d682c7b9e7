package status

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// addCauses sets the full reason and the program's cause in view, which is the view of w's report h.
// If this node cannot get a full text, the shortened text names the command that shows the rest.
func (sn *Snapshot) addCauses(w *model.NodeView, h *member.Health, view *model.ReportView) {
	troubled := view.Program.Failing() || view.Program.NotRunning()
	full, pending := sn.Causes.Lookup(h.Robot, h.Component)
	announced := reports.HasCause(h)
	clipped := strings.Contains(h.Reason, component.Ellipsis) || len(h.Reason) == member.MaxReason

	switch {
	case announced && full.Reason != "" && full.Short == h.Reason:
		view.Reason = full.Reason
	case clipped:
		if view.Shortened = true; !pending {
			view.Reason += " [shortened; " + sn.fullCauseHint(w, announced) + "]"
		}
	}
	switch {
	case !troubled:
	case announced && full.Program != "" && full.Running == h.Running:
		view.ProgramCause = full.Program
	case h.Release == h.Running || h.Running.IsZero() || view.Program == member.ProgramStopped && h.Result != member.Failed:
		view.ProgramCause = strings.TrimPrefix(view.Reason, component.CrashLoopPrefix)
	}
	if troubled && announced && view.ProgramCause == "" {
		if view.Shortened = true; !pending {
			view.ProgramCause = "[cause not received; " + sn.fullCauseHint(w, announced) + "]"
		}
	}
	view.ProgramCause = strings.TrimPrefix(view.ProgramCause, "stopped ") // the state is shown in front of it
	view.Reason = model.DeriveStopCommand(view.Reason, string(w.ID), h.Component)
	view.ProgramCause = model.DeriveStopCommand(view.ProgramCause, string(w.ID), h.Component)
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

// completeReason restores the robots' reasons in a text about a rollout of the named component. Health
// reports and the replicated log shorten them.
func (sn *Snapshot) completeReason(v *verified.View, name, text string) string {
	const logEllipsis = "…"
	if v.Roster == nil || !strings.Contains(text, component.Ellipsis) && !strings.Contains(text, logEllipsis) {
		return text
	}
	var full []string
	pending := false
	for _, m := range v.Roster.Robots() {
		if robot := string(m.ID) + ": "; strings.Contains(text, robot) {
			newest, earlier := sn.Causes.Reasons(m.Index, name)
			full = append(full, robot+model.DisplayReason(newest), robot+model.DisplayReason(earlier))
			_, fetching := sn.Causes.Lookup(m.Index, name)
			pending = pending || fetching
		}
	}
	if len(full) == 0 {
		return text
	}
	text = component.Complete(strings.ReplaceAll(text, logEllipsis, component.Ellipsis), full...)
	if pending {
		return text
	}
	for _, cut := range cutPattern.FindAllStringSubmatchIndex(text, -1) {
		before, after := text[:cut[2]], text[cut[2]:]
		if !slices.ContainsFunc(full, func(f string) bool { return strings.HasSuffix(before, f) }) { // otherwise the dots are the program's own
			return before + " [shortened; when the robot is online, run on the operator's laptop: starling logs ROBOT]" + after
		}
	}
	return text
}

// cutPattern matches the end of a shortened reason within a longer text.
var cutPattern = regexp.MustCompile(regexp.QuoteMeta(component.Ellipsis) + `($|[;,)])`)
