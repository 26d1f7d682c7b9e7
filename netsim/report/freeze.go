package report

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/netsim/internal/format"
)

// A FreezeCommand is an operator's command to freeze updates.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
type FreezeCommand struct {
	At     time.Duration
	Reason string
}

// A Freeze describes how fast a freeze of updates reached the robots that were running.
type Freeze struct {
	At     float64  `json:"at"`     // of the command
	Took   float64  `json:"took"`   // seconds from At until the last robot had received the freeze
	Missed []string `json:"missed"` // the robots that never received it
}

// freezes computes Report.Freezes from the robots' events. It ignores robots that had not joined or
// were offline at the time of the command.
func (r *Report) freezes(f Facts) (list []Freeze) {
	for i, c := range f.Freezes {
		joined, received := map[string]bool{}, map[string]time.Duration{}
		for _, n := range f.Notes {
			_, has := received[n.Machine]
			switch {
			case n.At < c.At:
				joined[n.Machine] = true
			case i+1 < len(f.Freezes) && n.At >= f.Freezes[i+1].At:
			case n.Kind == "halt" && n.About.Frozen && n.About.Reason == c.Reason && !has:
				received[n.Machine] = n.At
			}
		}
		x := Freeze{At: c.At.Seconds(), Missed: []string{}}
		for _, m := range r.Machines {
			switch at, has := received[m.Name]; {
			case m.Model == "" || !joined[m.Name] || r.downAt(m.Name, x.At):
			case has:
				x.Took = max(x.Took, (at - c.At).Seconds())
			default:
				x.Missed = append(x.Missed, m.Name)
			}
		}
		list = append(list, x)
	}
	return list
}

func (x *Freeze) summary() string {
	if len(x.Missed) > 0 {
		return fmt.Sprintf("the freeze at %s never reached %s", format.Seconds(x.At), format.Names(x.Missed))
	}
	return fmt.Sprintf("the freeze at %s reached all running robots after %s", format.Seconds(x.At), format.Seconds(x.Took))
}

func (r *Report) textFreezes(b *strings.Builder) {
	for i := range r.Freezes {
		fmt.Fprintf(b, "  %s\n", r.Freezes[i].summary())
	}
}
