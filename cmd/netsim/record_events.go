package main

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// The event kinds that occur only in simulated runs.
const (
	kindFault   = "fault"
	kindStory   = "story"
	kindPromise = "promise" // an invariant violation
)

// A noteConverter converts the simulator's notes to timeline events.
type noteConverter struct {
	firstOperator string
	story         []scenario.Step // the remaining steps
	failed        string          // the last step error, to suppress repeats
}

func (t *noteConverter) events(notes []netsim.Note) (out []viewmodel.Event) {
	for _, n := range notes {
		e := viewmodel.Event{Time: netsim.Start.Add(n.At).Truncate(time.Millisecond), Kind: kindFault, Mark: viewmodel.Failed}
		switch n.Kind {
		case "fault":
			e.Text, e.Member = describeFault(n.Text)
		case "fault-hits":
			e.Text, e.Member = n.Machine+" fails "+n.Text, n.Machine
		case "fault-over":
			e.Text, e.Member = describeFault(n.Text)
			e.Text, e.Mark = e.Text+" ended", viewmodel.Done
		case "groups":
			e.Text = "the network is partitioned into " + strings.NewReplacer("] [", " | ", " ", ", ", "[", "", "]", "").Replace(n.Text)
		case "boot":
			e.Text, e.Member, e.Mark = n.Machine+" "+n.Text, n.Machine, viewmodel.Done
		case "violation":
			e.Kind, e.Text = kindPromise, "invariant violated: "+n.Text
		case "step":
			e.Kind, e.Member, e.Mark, e.Text = kindStory, n.Machine, "", n.Machine+": "+t.step(n.Machine, n.Text)
		case "gave-up":
			e.Kind, e.Member, e.Text = kindStory, n.Machine, n.Machine+" abandons the step: "+t.step(n.Machine, n.Text)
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

// describeFault turns "power_cut [a b]" into "power cut of a, b". If the note names exactly one
// machine, it also returns that name.
func describeFault(note string) (text, only string) {
	key, list, _ := strings.Cut(note, " ")
	text, names := strings.ReplaceAll(key, "_", " "), strings.Fields(strings.Trim(list, "[]"))
	if len(names) == 0 {
		return text, ""
	}
	if len(names) == 1 {
		only = names[0]
	}
	return text + " of " + strings.Join(names, ", "), only
}

// step adds details to a note about a step in the scenario's story. The argument note is the step's
// YAML key, and the argument by names the operator who performed the step. The method finds that
// operator's next step with this key, and appends the step's release or reason to the note. Other
// notes, such as those for the commands of a race, already contain these details and are returned
// unchanged.
func (t *noteConverter) step(by, note string) string {
	t.failed = ""
	i := slices.IndexFunc(t.story, func(s scenario.Step) bool {
		key, _ := s.Action()
		return key == note && cmp.Or(s.By, t.firstOperator) == by
	})
	if i < 0 {
		return note
	}
	s := t.story[i]
	t.story = slices.Concat(t.story[:i], t.story[i+1:])
	switch reason := cmp.Or(s.Pause, s.Resume, s.Renew, s.Halt, s.Clear, s.Rotate); {
	case s.Ship != nil:
		return note + " " + string(s.Ship.Version)
	case s.Publish != nil:
		return note + " " + string(*s.Publish)
	case s.Rollback != nil && s.Rollback.Reason != "":
		return note + " (" + s.Rollback.Reason + ")"
	case reason != nil && *reason != "":
		return note + " (" + *reason + ")"
	}
	return note
}
