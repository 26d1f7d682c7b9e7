package nodecmd

import (
	"fmt"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A vocabulary gives the values of the columns STATE, ROLE and PHASE of "node ls".
type vocabulary struct {
	state, role func(*node.NodeView) string
	phase       func(string) string
	remark      func(*node.ReportView) string // follows the phase
}

var (
	// forPeople has the words of "status" and the web page.
	forPeople = vocabulary{
		state:  func(w *node.NodeView) string { return string(w.Presence()) },
		role:   viewmodel.Role,
		phase:  terms.Phase,
		remark: func(*node.ReportView) string { return "" },
	}
	// forScripts has the values that released builds print. Scripts match them, so they never change.
	forScripts = vocabulary{scriptState, scriptRole, func(phase string) string { return phase }, scriptRemark}
)

// vocabularyOf returns forScripts if the output goes to a pipe or a file.
func vocabularyOf(c *cli.Env) vocabulary {
	if c.PrintsToTerminal() {
		return forPeople
	}
	return forScripts
}

func scriptState(w *node.NodeView) string {
	switch {
	case w.Revoked:
		return "revoked"
	case w.Self:
		return "here"
	case w.StateValue() == gossip.Left || w.Leaving:
		return "switched off"
	case w.State == "unheard":
		return "not heard yet"
	}
	return w.State
}

func scriptRole(w *node.NodeView) string {
	text := w.Role
	switch {
	case w.Leader:
		text += ", leads"
	case w.Voter:
		text += ", decides"
	}
	if w.Held {
		text += ", update lock closed"
	}
	return text
}

func scriptRemark(r *node.ReportView) string {
	switch {
	case r.Program.NotRunning():
		return fmt.Sprintf(" (not running: %s)", r.Program)
	case r.Program == member.ProgramUnhealthy:
		return " (unhealthy)"
	case r.Program == member.ProgramUnknown:
		return " (program state unknown)"
	}
	return ""
}
