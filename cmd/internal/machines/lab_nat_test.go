//go:build linux

package machines

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
)

// A NAT is a router that masquerades a private LAN, like a home router or a mobile carrier. It
// silently drops connections from outside. It is only a network namespace, and needs no boot.
type NAT struct {
	// LAN is the private network. Its machines reach each other directly.
	LAN *Switch
	// Public is the router's outside address. Use it as the Gateway of the machines outside, so
	// that their connections to private addresses time out, as on the internet. Without a gateway,
	// such connections fail immediately.
	Public string

	router *Machine
	subnet string // such as "192.168.3."
	hosts  int
}

var nats atomic.Int32

// natRules is the router's firewall. eth0 is outside, and eth1 is the LAN.
const natRules = `table ip nat {
chain forwards { type nat hook prerouting priority dstnat; }
chain masquerading { type nat hook postrouting priority srcnat; oifname eth0 masquerade random; }
chain input { type filter hook input priority 0; iifname eth0 drop; }
chain forward {
type filter hook forward priority 0; policy drop
iifname eth1 accept
ct state established,related accept
ct status dnat accept
}
}
`

// NAT creates a router with the CIDR address public on the switch outside.
func (l *Lab) NAT(outside *Switch, public string) *NAT {
	l.t.Helper()
	number := nats.Add(1)
	name := fmt.Sprintf("nat%d", number)
	n := &NAT{LAN: l.Switch(), router: &Machine{Name: name, lab: l, id: name}, subnet: fmt.Sprintf("192.168.%d.", number)}
	n.Public = netip.MustParsePrefix(public).Addr().String()
	n.router.Plug(outside, public).Plug(n.LAN, n.subnet+"1/24")
	n.router.connect()
	// The router goes first, because an emulated switch must outlive its cards.
	l.closers = append([]func(){n.router.disconnect}, l.closers...)
	n.router.Forward()
	l.ip("-n", name, "route", "add", "blackhole", "default") // sends no ICMP errors
	n.nft(natRules)
	return n
}

func (n *NAT) nft(rules string) {
	n.router.lab.t.Helper()
	n.router.lab.command(rules, "ip", "netns", "exec", n.router.id, "nft", "-f", "-")
}

// Hide moves the first card of each machine to the private LAN, with a new address. A machine
// without a card gets one. The machines may be on or off.
func (n *NAT) Hide(machines ...*Machine) {
	n.router.lab.t.Helper()
	for _, m := range machines {
		n.hosts++
		m.Move(n.LAN, fmt.Sprintf("%s%d/24", n.subnet, 10+n.hosts), n.subnet+"1")
	}
}

// ForwardPorts forwards TCP and UDP ports of the public address to a machine on the LAN.
func (n *NAT) ForwardPorts(to *Machine, ports ...string) {
	n.router.lab.t.Helper()
	n.nft(fmt.Sprintf("add rule ip nat forwards ip daddr %s meta l4proto { tcp, udp } th dport { %s } dnat to %s\n",
		n.Public, strings.Join(ports, ", "), to.IP()))
}

// Move connects the machine's first card to another switch, with a new CIDR address and gateway.
// The gateway may be empty.
func (m *Machine) Move(to *Switch, address, gateway string) {
	m.lab.t.Helper()
	m.gateway = gateway
	if len(m.cards) == 0 {
		m.Plug(to, address)
	} else {
		c := m.cards[0]
		to.ports++
		c.to, c.port, c.number, c.addresses = to, fmt.Sprintf("%sp%d", to.name, to.ports), to.ports, []string{address}
		if m.on() {
			c.ip("link", "del", c.name)
			c.plug()
		}
	}
	if m.on() {
		m.route()
	}
}

// IP returns the first address of the machine's first card.
func (m *Machine) IP() string {
	return netip.MustParsePrefix(m.cards[0].addresses[0]).Addr().String()
}

// Bytes returns the bytes that the card has received and sent since the last boot or move,
// including Ethernet headers.
func (c *Card) Bytes() (received, sent int64) {
	c.m.lab.t.Helper()
	var links []struct {
		Stats64 struct{ Rx, Tx struct{ Bytes int64 } }
	}
	out := c.m.lab.command("", "ip", "-n", c.m.id, "-json", "-stats", "link", "show", c.name)
	c.m.must(json.Unmarshal([]byte(out), &links))
	return links[0].Stats64.Rx.Bytes, links[0].Stats64.Tx.Bytes
}
