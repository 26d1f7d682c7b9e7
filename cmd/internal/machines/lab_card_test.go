//go:build linux

package machines

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A Card is a network interface that connects a machine to a switch. It gets the same addresses at
// every boot, as from a DHCP server.
type Card struct {
	m         *Machine
	name      string
	to        *Switch
	port      string // the interface on the switch's side
	number    int    // 1-based port number
	addresses []string
	mtu       int  // in bytes; 0 means 1500
	unplugged bool // the cable is unplugged
}

// Plug adds a card with the given CIDR addresses to the machine. Cards are named eth0, eth1 and so
// on.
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

// Card returns the card with the zero-based index i.
func (m *Machine) Card(i int) *Card { return m.cards[i] }

// Address replaces the addresses of the first card.
func (m *Machine) Address(addresses ...string) {
	m.lab.t.Helper()
	m.cards[0].Address(addresses...)
}

// Cable plugs in or unplugs the cable of the first card.
func (m *Machine) Cable(in bool) {
	m.lab.t.Helper()
	m.cards[0].Cable(in)
}

// Address replaces the card's addresses.
func (c *Card) Address(addresses ...string) {
	c.m.lab.t.Helper()
	c.addresses = addresses
	if c.m.on() {
		c.ip("addr", "flush", "dev", c.name, "scope", "global")
		c.addAddresses()
		c.m.route()
	}
}

// MTU limits the card's packet size, as a tunnel would.
func (c *Card) MTU(bytes int) {
	c.m.lab.t.Helper()
	c.mtu = bytes
	if c.m.on() {
		c.applyMTU()
	}
}

func (c *Card) applyMTU() {
	c.m.lab.t.Helper()
	if c.mtu > 0 {
		c.ip("link", "set", c.name, "mtu", strconv.Itoa(c.mtu))
	}
}

// Cable plugs in or unplugs the card's cable.
func (c *Card) Cable(in bool) {
	c.m.lab.t.Helper()
	c.unplugged = !in
	if c.m.on() {
		c.link()
	}
}

func (c *Card) ip(args ...string) {
	c.m.lab.t.Helper()
	c.m.lab.ip(append([]string{"-n", c.m.id}, args...)...)
}

func (c *Card) addAddresses() {
	c.m.lab.t.Helper()
	for _, a := range c.addresses {
		args := []string{"addr", "add", a, "dev", c.name}
		if strings.Contains(a, ":") {
			args = append(args, "nodad") // skip duplicate address detection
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
	if c.unplugged {
		state = "down"
	}
	c.m.lab.ip("link", "set", c.port, state)
}

// plug creates the interface. Its MAC address is the same at every boot.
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
	c.applyMTU()
	c.ip("link", "set", c.name, "up")
	c.addAddresses()
}

// Gateway sets the machine's default gateway.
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

// Forward turns a running machine into a router. If ports are given, a firewall forwards only TCP
// and UDP traffic to those ports, and established connections.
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

// netns returns the path of the machine's network namespace, which exists while the machine is on.
func (m *Machine) netns() string { return filepath.Join(runDir, "netns", m.id) }

func (m *Machine) connect() {
	m.lab.t.Helper()
	m.disconnect()
	m.lab.ip("netns", "add", m.id)
	m.lab.ip("-n", m.id, "link", "set", "lo", "up")
	// Announce address changes with gratuitous ARP, as a DHCP client does.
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
		c.ip("link", "del", c.name) // also deletes the veth peer
	}
	m.lab.ip("netns", "del", m.id)
}
