//go:build linux

package machines

import (
	"context"
	"net/netip"
	"slices"

	"github.com/starling-swarm/starling/cmd/internal/linkemu"
)

// EmulatedSwitch creates a user-space switch whose link can be degraded with Impair. It is slower
// than a bridge, and an unplugged cable drops frames without a loss of carrier. TCP between its
// machines defaults to cubic, as on common distributions, regardless of the host's setting.
func (l *Lab) EmulatedSwitch(seed uint64) *Switch {
	s := l.newSwitch()
	s.emulator = linkemu.NewSwitch(seed)
	ctx, stop := context.WithCancel(context.Background())
	result := make(chan error, 1)
	go func() { result <- s.emulator.Run(ctx) }()
	l.closers = append(l.closers, func() {
		stop()
		if err := <-result; err != nil {
			l.t.Errorf("%s: %v", s.name, err)
		}
	})
	return s
}

// Impair sets the link properties of an emulated switch. The link's periodic outages (fades) never
// affect the machine that was plugged in first. A loss rate set with Switch.Loss overrides
// link.Loss.
func (s *Switch) Impair(link linkemu.Link) {
	s.lab.t.Helper()
	if s.emulator == nil {
		s.lab.t.Fatalf("%s is a bridge, which cannot delay frames: make it with Lab.EmulatedSwitch", s.name)
	}
	s.link = link
	s.applyRules()
}

// configureEmulator passes the switch's link, partitions and cables to the emulator.
func (s *Switch) configureEmulator() {
	s.lab.t.Helper()
	type portState struct{ out, apart, isolated bool }
	var ports [linkemu.MaxPorts]portState
	for _, m := range s.lab.machines {
		for _, c := range m.cards {
			if c.to == s {
				ports[c.number-1] = portState{c.unplugged, slices.Contains(s.apart, c.port), slices.Contains(s.isolated, c.port)}
			}
		}
	}
	multicast := s.multicast
	err := s.emulator.SetFilter(func(from, to int, frame []byte) bool {
		a, b := ports[from], ports[to]
		group := frame[0]&1 == 1 && frame[0] != 0xff // multicast, but not broadcast
		return !a.out && !b.out && a.apart == b.apart && !(a.isolated && b.isolated) && (multicast || !group)
	})
	link := s.link
	if s.loss > 0 {
		link.Loss = float64(s.loss) / 100
	}
	if err == nil {
		err = s.emulator.SetLink(link)
	}
	if err != nil {
		s.lab.t.Fatalf("configure %s: %v", s.name, err)
	}
}

// defaultToCubic sets the congestion control on the route to the subnet of address. The sysctl is
// not sufficient, because a namespace can select only the algorithms that the host allows for all
// users.
func (c *Card) defaultToCubic(address string) {
	c.m.lab.t.Helper()
	prefix, err := netip.ParsePrefix(address)
	c.m.must(err)
	metric := "0" // the metric of the kernel's route, which this one replaces
	if prefix.Addr().Is6() {
		metric = "256"
	}
	c.ip("route", "replace", prefix.Masked().String(), "dev", c.name, "src", prefix.Addr().String(), "metric", metric, "congctl", "cubic")
}
