package main

import (
	"strings"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/netsim"
)

// The event kinds that occur only in simulated runs.
const (
	kindFault   = "fault"
	kindStory   = "story"
	kindPromise = "promise" // an invariant violation
)

// A noteConverter converts the simulator's notes to timeline events.
type noteConverter struct {
	failed string // the last step error, to suppress repeats
}

func (t *noteConverter) events(notes []netsim.Note) (out []viewmodel.Event) {
	for _, n := range notes {
		e := viewmodel.Event{Time: netsim.Start.Add(n.At).Truncate(time.Millisecond), Kind: kindFault, Mark: viewmodel.Failed}
		switch n.Kind {
		case "fault":
			e.Text, e.Member = describeFault(n.About)
		case "fault-hits":
			e.Text, e.Member = n.Machine+" fails "+n.Text, n.Machine
		case "fault-over":
			e.Text, e.Member = describeFault(n.About)
			e.Text, e.Mark = e.Text+" ended", viewmodel.Done
		case "groups":
			var groups []string
			for _, g := range n.About.Groups {
				groups = append(groups, strings.Join(g, ", "))
			}
			e.Text = "the network is partitioned into " + strings.Join(groups, " | ")
		case "boot":
			e.Text, e.Member, e.Mark = n.Machine+" "+n.Text, n.Machine, viewmodel.Done
		case "violation":
			e.Kind, e.Text = kindPromise, "invariant violated: "+n.Text
		case "step":
			t.failed, e.Kind, e.Member, e.Mark, e.Text = "", kindStory, n.Machine, "", n.Machine+": "+describeStep(n.About)
		case "gave-up":
			t.failed, e.Kind, e.Member, e.Text = "", kindStory, n.Machine, n.Machine+" abandons the step: "+describeStep(n.About)
		case "step-failed":
			if n.Text == t.failed {
				continue
			}
			t.failed, e.Kind, e.Member, e.Text = n.Text, kindStory, n.Machine, n.Machine+" cannot "+n.Text
		default: // the nodes report these events themselves
			continue
		}
		out = append(out, e)
	}
	return out
}

// describeFault returns a text such as "power cut of a, b". If the fault hits exactly one machine,
// it also returns that machine's name.
func describeFault(a *netsim.NoteSubject) (text, only string) {
	text = strings.ReplaceAll(a.Action, "_", " ")
	if len(a.Machines) == 0 {
		return text, ""
	}
	if len(a.Machines) == 1 {
		only = a.Machines[0]
	}
	return text + " of " + strings.Join(a.Machines, ", "), only
}

// describeStep returns a text such as "ship 1.1" or "halt (lunch)".
func describeStep(a *netsim.NoteSubject) string {
	switch {
	case a.Release != "":
		return a.Action + " " + a.Release
	case a.Reason != "":
		return a.Action + " (" + a.Reason + ")"
	}
	return a.Action
}
