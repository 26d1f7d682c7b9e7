//go:build linux

package machines

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A Card is a machine's way to a switch. Whoever gives leases there gives it its addresses
// again whenever the machine boots.
type Card struct {
	m         *Machine
	name      string
	to        *Switch
	port      string // the switch's side
	number    int    // of the port, from 1
	addresses []string
	mtu       int  // bytes; 0 is 1500
	out       bool // the cable is
}

// Plug gives the machine another card, eth0 first, with these addresses and prefix lengths.
func (m *Machine) Plug(to *Switch, addresses ...string) *Machine {
	m.lab.t.Helper()
	to.ports++
	c := &Card{m: m, name: fmt.Sprintf("eth%d", len(m.cards)), to: to, port: fmt.Sprintf("%sp%d", to.name, to.ports), number: to.ports, addresses: addresses}
	m.cards = append(m.cards, c)
	if m.on() {
		c.plug()
	}
	return m
}

// Card is one of the machine's cards, from 0.
func (m *Machine) Card(i int) *Card { return m.cards[i] }

// Address gives the first card other addresses instead of those that it has.
func (m *Machine) Address(addresses ...string) {
	m.lab.t.Helper()
	m.cards[0].Address(addresses...)
}

// Cable puts the cable of the first card in or pulls it out.
func (m *Machine) Cable(in bool) {
	m.lab.t.Helper()
	m.cards[0].Cable(in)
}

// Address gives the card other addresses instead of those that it has.
func (c *Card) Address(addresses ...string) {
	c.m.lab.t.Helper()
	c.addresses = addresses
	if c.m.on() {
		c.ip("addr", "flush", "dev", c.name, "scope", "global")
		c.lease()
		c.m.route()
	}
}

// MTU has the card carry packets of at most so many bytes, as the end of a tunnel does.
func (c *Card) MTU(bytes int) {
	c.m.lab.t.Helper()
	c.mtu = bytes
	if c.m.on() {
		c.size()
	}
}

func (c *Card) size() {
	c.m.lab.t.Helper()
	if c.mtu > 0 {
		c.ip("link", "set", c.name, "mtu", strconv.Itoa(c.mtu))
	}
}

// Cable puts the card's cable in or pulls it out.
func (c *Card) Cable(in bool) {
	c.m.lab.t.Helper()
	c.out = !in
	if c.m.on() {
		c.link()
	}
}

func (c *Card) ip(args ...string) {
	c.m.lab.t.Helper()
	c.m.lab.ip(append([]string{"-n", c.m.id}, args...)...)
}

func (c *Card) lease() {
	c.m.lab.t.Helper()
	for _, a := range c.addresses {
		args := []string{"addr", "add", a, "dev", c.name}
		if strings.Contains(a, ":") {
			args = append(args, "nodad") // nobody else has it
		}
		c.ip(args...)
		if c.to.emulator != nil {
			c.defaultToCubic(a)
		}
	}
}

func (c *Card) link() {
	c.m.lab.t.Helper()
	if c.to.emulator != nil {
		c.to.configureEmulator()
		return
	}
	state := "up"
	if c.out {
		state = "down"
	}
	c.m.lab.ip("link", "set", c.port, state)
}

// plug makes the card, with the same hardware address each time.
func (c *Card) plug() {
	c.m.lab.t.Helper()
	var number int
	_, err := fmt.Sscanf(c.to.name, "switch%d", &number)
	c.m.must(err)
	mac := fmt.Sprintf("02:00:00:%02x:%02x:%02x", number>>8, number&0xff, c.number)
	if c.to.emulator != nil {
		c.m.must(c.to.emulator.Attach(c.number-1, c.port))
		c.m.lab.ip("link", "set", c.port, "netns", c.m.id, "name", c.name, "address", mac)
	} else {
		c.m.lab.ip("link", "add", c.port, "type", "veth", "peer", "name", c.name, "address", mac, "netns", c.m.id)
		c.m.lab.ip("link", "set", c.port, "master", c.to.name)
	}
	c.link()
	c.size()
	c.ip("link", "set", c.name, "up")
	c.lease()
}

// Gateway has the machine send what is for other networks there.
func (m *Machine) Gateway(address string) *Machine {
	m.lab.t.Helper()
	m.gateway = address
	if m.on() {
		m.route()
	}
	return m
}

func (m *Machine) route() {
	m.lab.t.Helper()
	if m.gateway != "" {
		m.lab.ip("-n", m.id, "route", "replace", "default", "via", m.gateway)
	}
}

// Forward makes a router of a machine that is on. A firewall lets only these ports through,
// for TCP and UDP, and what belongs to a connection; without any it is open.
func (m *Machine) Forward(ports ...string) {
	m.lab.t.Helper()
	m.lab.command("", "ip", "netns", "exec", m.id, "sysctl", "-qw", "net.ipv4.ip_forward=1")
	if len(ports) == 0 {
		return
	}
	m.lab.command(`table inet firewall {
chain forward {
type filter hook forward priority 0; policy drop
ct state established,related accept
meta l4proto { tcp, udp } th dport { `+strings.Join(ports, ", ")+` } accept
}
}
`, "ip", "netns", "exec", m.id, "nft", "-f", "-")
}

// netns is the machine's network namespace, which there is while it is on.
func (m *Machine) netns() string { return filepath.Join(roomDir, "netns", m.id) }

func (m *Machine) connect() {
	m.lab.t.Helper()
	m.disconnect()
	m.lab.ip("netns", "add", m.id)
	m.lab.ip("-n", m.id, "link", "set", "lo", "up")
	// Others hear at once who has an address now, as from a client of DHCP.
	m.lab.command("", "ip", "netns", "exec", m.id, "sysctl", "-qw", "net.ipv4.conf.default.arp_notify=1", "net.ipv4.conf.all.arp_notify=1")
	for _, c := range m.cards {
		c.plug()
	}
	m.route()
}

func (m *Machine) disconnect() {
	m.lab.t.Helper()
	if _, err := os.Stat(m.netns()); err != nil {
		return
	}
	for _, c := range m.cards {
		c.ip("link", "del", c.name) // a veth's peer goes with it
	}
	m.lab.ip("netns", "del", m.id)
}
