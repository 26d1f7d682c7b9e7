//go:build linux

package machines

import (
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/starling-swarm/starling/cmd/internal/linkemu"
)

// A Switch is a bridge that connects cards. It can also act as an access point.
type Switch struct {
	lab   *Lab
	name  string
	ports int

	loss      int // in per cent
	apart     []string
	isolated  []string
	multicast bool

	emulator *linkemu.Switch // replaces the bridge; set only by Lab.EmulatedSwitch
	link     linkemu.Link
}

var switches atomic.Int32

func (l *Lab) newSwitch() *Switch {
	return &Switch{lab: l, name: fmt.Sprintf("switch%d", switches.Add(1)), multicast: true}
}

// Switch creates a switch.
func (l *Lab) Switch() *Switch {
	l.t.Helper()
	s := l.newSwitch()
	l.ip("link", "add", s.name, "type", "bridge")
	l.ip("link", "set", s.name, "up")
	l.closers = append(l.closers, func() { l.ip("link", "del", s.name) })
	return s
}

// Loss makes the switch drop the given percentage of frames.
func (s *Switch) Loss(percent int) {
	s.loss = percent
	s.applyRules()
}

// Partition separates the given machines from the others on the switch. A call without arguments
// heals the partition.
func (s *Switch) Partition(apart ...*Machine) {
	s.apart = s.portsOf(apart)
	s.applyRules()
}

// Isolate blocks traffic between the given machines, like client isolation on an access point.
func (s *Switch) Isolate(clients ...*Machine) {
	s.isolated = s.portsOf(clients)
	s.applyRules()
}

// Multicast sets whether the switch forwards multicast frames.
func (s *Switch) Multicast(passes bool) {
	s.multicast = passes
	s.applyRules()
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

// applyRules installs the switch's current drop rules.
func (s *Switch) applyRules() {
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
