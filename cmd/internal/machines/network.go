//go:build linux

package machines

import (
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/starling-swarm/starling/cmd/internal/linkemu"
)

// A Switch is a bridge to which cards are plugged, or an access point.
type Switch struct {
	lab   *Lab
	name  string
	ports int

	loss      int // of each 100 frames
	apart     []string
	isolated  []string
	multicast bool

	emulator *linkemu.Switch // replaces the bridge; nil unless Lab.EmulatedSwitch made the switch
	link     linkemu.Link
}

var switches atomic.Int32

func (l *Lab) newSwitch() *Switch {
	return &Switch{lab: l, name: fmt.Sprintf("switch%d", switches.Add(1)), multicast: true}
}

// Switch makes a switch.
func (l *Lab) Switch() *Switch {
	l.t.Helper()
	s := l.newSwitch()
	l.ip("link", "add", s.name, "type", "bridge")
	l.ip("link", "set", s.name, "up")
	l.closers = append(l.closers, func() { l.ip("link", "del", s.name) })
	return s
}

// Loss has the switch lose so many of each 100 frames.
func (s *Switch) Loss(percent int) {
	s.loss = percent
	s.rule()
}

// Partition cuts machines off from the others on the switch; without any it is whole again.
func (s *Switch) Partition(apart ...*Machine) {
	s.apart = s.portsOf(apart)
	s.rule()
}

// Isolate keeps machines from each other, as access points do with their clients.
func (s *Switch) Isolate(clients ...*Machine) {
	s.isolated = s.portsOf(clients)
	s.rule()
}

// Multicast says whether the switch passes it on.
func (s *Switch) Multicast(passes bool) {
	s.multicast = passes
	s.rule()
}

func (s *Switch) portsOf(all []*Machine) (out []string) {
	for _, m := range all {
		for _, c := range m.cards {
			if c.to == s {
				out = append(out, c.port)
			}
		}
	}
	return out
}

// rule tells the kernel what this switch drops now.
func (s *Switch) rule() {
	s.lab.t.Helper()
	if s.emulator != nil {
		s.configureEmulator()
		return
	}
	var rules []string
	if len(s.apart) > 0 {
		set := "{ " + strings.Join(s.apart, ", ") + " }"
		rules = append(rules, "iifname "+set+" oifname != "+set+" drop", "iifname != "+set+" oifname "+set+" drop")
	}
	if len(s.isolated) > 0 {
		set := "{ " + strings.Join(s.isolated, ", ") + " }"
		rules = append(rules, "iifname "+set+" oifname "+set+" drop")
	}
	if !s.multicast {
		rules = append(rules, `oifname "`+s.name+`p*" meta pkttype multicast drop`)
	}
	if s.loss > 0 {
		rules = append(rules, fmt.Sprintf(`oifname "%sp*" numgen random mod 100 < %d drop`, s.name, s.loss))
	}
	table := "table bridge " + s.name
	s.lab.command(fmt.Sprintf("%s {}\ndelete %[1]s\n%[1]s {\nchain forward {\ntype filter hook forward priority 0\n%s\n}\n}\n", table, strings.Join(rules, "\n")), "nft", "-f", "-")
}
