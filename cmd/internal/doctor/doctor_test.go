package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
)

const ok, timeout = node.CheckupOK, node.CheckupTimeout

var (
	open   = node.CheckupPorts{GossipUDP: ok, GossipTCP: ok, Bulk: ok, Control: ok, FullPackets: ok}
	closed = node.CheckupPorts{GossipUDP: timeout, GossipTCP: timeout, Bulk: timeout, Control: timeout}
)

// healthy returns the measurements of the laptop lee and the voters r1 (the leader), r2 and r3.
func healthy() *Measurements {
	at := func(id member.ID, role string) node.CheckupMember {
		return node.CheckupMember{ID: id, Role: role, Host: "10.0.0.1", GossipPort: 7946, BulkPort: 7947, ControlPort: 7948, Online: true, Voter: role == "robot"}
	}
	c := &node.Checkup{Self: at("lee", "operator"), Others: 3}
	c.Self.Machine = &node.CheckupMachine{FreeBytes: 1 << 30, ClockSynchronized: new(true)}
	for _, id := range []member.ID{"r1", "r2", "r3"} {
		c.Paths = append(c.Paths, node.CheckupPath{
			Peer: at(id, "robot"), Request: ok, Outbound: open, Inbound: open, Link: node.Link{RoundTripMicros: 900}, PingLoss: new(0.05), ClockOffsetMillis: new(int64(300)),
		})
	}
	s := &node.Status{Joined: true, Swarm: "orchard", Self: node.Self{Operator: true}, Quorum: node.Quorum{OK: true, Leader: "r1"}, Transfer: node.Transfer{Profile: "lan"}}
	return &Measurements{Checkup: c, Status: s, Now: time.Unix(1e9, 0)}
}

type change = func(*Measurements)

// paths changes the paths to the members with the given numbers.
func paths(f func(*node.CheckupPath), numbers ...int) change {
	return func(m *Measurements) {
		for _, n := range numbers {
			f(&m.Checkup.Paths[n-1])
		}
	}
}

func relayedBy(relays ...member.ID) change {
	return func(m *Measurements) {
		m.Checkup.Self.Relayed, m.Checkup.Self.Relays = true, relays
		paths(func(p *node.CheckupPath) {
			p.Outbound.GossipUDP, p.Outbound.GossipTCP, p.NATAddress = "", "", "203.0.113.5"
			p.Inbound = node.CheckupPorts{Bulk: timeout, Control: timeout}
		}, 1, 2, 3)(m)
	}
}

func named(machine *node.CheckupMachine) change {
	return func(m *Measurements) {
		m.Named, m.Checkup.Paths = true, m.Checkup.Paths[1:2]
		m.Checkup.Paths[0].Peer.Machine = machine
	}
}

func invited(results ...node.CheckupResult) change {
	return func(m *Measurements) {
		m.Status, m.Trial, m.Invite = nil, true, &join.Invite{Swarm: "orchard", Expires: m.Now.Add(time.Hour)}
		m.Checkup.Paths, m.Checkup.Self.ID = nil, ""
		for i, r := range results {
			p := node.CheckupPath{Peer: node.CheckupMember{ID: member.ID(fmt.Sprintf("10.0.%d.1:7947", i))}, Outbound: node.CheckupPorts{Bulk: r}}
			if r == ok {
				p.Outbound.FullPackets = ok
			}
			m.Checkup.Paths = append(m.Checkup.Paths, p)
		}
	}
}

func offline(p *node.CheckupPath) {
	*p = node.CheckupPath{Peer: p.Peer, Request: timeout, Outbound: closed}
	p.Peer.Online = false
}

func older(p *node.CheckupPath) {
	p.Request, p.Inbound, p.ClockOffsetMillis = node.CheckupUnsupported, node.CheckupPorts{}, nil
}

func TestDiagnose(t *testing.T) {
	for _, c := range []struct {
		name    string
		changes []change
		want    string // the findings that are not OK, as "severity code members", separated by "; "
		text    string // part of one finding's text or hint
	}{
		{"healthy", nil, "", "all ports are open in both directions between lee and r1, r2, r3"},
		{"the bulk port is blocked here", []change{paths(func(p *node.CheckupPath) { p.Inbound.Bulk = timeout }, 1, 2, 3)},
			"error port_blocked r1 r2 r3", "open the port on lee (with ufw: sudo ufw allow 7947/tcp)"},
		{"the control port is blocked on one robot", []change{paths(func(p *node.CheckupPath) { p.Outbound.Control = node.CheckupRefused }, 2)},
			"error port_blocked r2", "lee cannot reach TCP port 7948 (control) of r2: connection refused"},
		{"the freeze service is blocked", []change{paths(func(p *node.CheckupPath) { p.Outbound.Freeze = timeout }, 1, 3)},
			"warning port_blocked r1 r3", "sudo ufw allow 7948/udp"},
		{"UDP is blocked", []change{paths(func(p *node.CheckupPath) { p.Outbound.GossipUDP, p.Inbound.GossipUDP = timeout, timeout }, 3)},
			"error port_blocked r3", "open UDP port 7946 on lee, UDP port 7946 on r3"},
		{"one ping proves UDP", []change{paths(func(p *node.CheckupPath) { p.Outbound.GossipUDP = timeout }, 3)}, "", ""},
		{"a robot is switched off", []change{paths(offline, 3)}, "warning unreachable r3", "lee cannot reach r3: no response"},
		{"the named robot is switched off", []change{paths(offline, 2), named(nil)}, "error unreachable r2; skipped not_checked r2", "it did not respond"},
		{"no member responds", []change{paths(offline, 1, 2, 3)}, "error unreachable r1 r2 r3", "this machine is on the swarm's network"},
		{"all robots lie on a shelf", []change{paths(offline, 1, 2, 3), func(m *Measurements) { m.Status.IntermittentPower = true }},
			"note offline r1 r2 r3", "normal with intermittent power"},
		{"only others reach a robot", []change{paths(offline, 3), paths(func(p *node.CheckupPath) { p.Peer.Online = true }, 3)},
			"error unreachable r3", "client isolation"},
		{"behind NAT without relays", []change{paths(func(p *node.CheckupPath) {
			p.Inbound, p.Outbound.GossipUDP, p.NATAddress = closed, timeout, "203.0.113.5"
		}, 1, 2, 3)}, "error not_dialable r1 r2 r3", "cannot connect to any port of lee (it is behind NAT, at 203.0.113.5)"},
		{"relayed", []change{relayedBy("r1", "r2")}, "note relayed lee", "relays for lee (outbound-only, behind NAT at 203.0.113.5): r1 and r2;"},
		{"relayed, to a private network", []change{relayedBy("r1", "r2"), paths(func(p *node.CheckupPath) { p.Outbound = p.Inbound }, 3)},
			"note relayed lee", "lee reaches r3 through relays"},
		{"a missing port forward", []change{relayedBy("r1", "r2"), paths(func(p *node.CheckupPath) {
			p.Peer.Outside, p.Outbound.Bulk, p.Outbound.GossipTCP = []string{"203.0.113.7"}, timeout, timeout
		}, 1)}, "error port_blocked r1; note relayed lee", "on the router at 203.0.113.7, forward TCP port 7947 to r1 (10.0.0.1)"},
		{"one relay", []change{relayedBy("r1")}, "warning one_relay lee", "depends on r1"},
		{"no dialable member", []change{func(m *Measurements) { m.Checkup.Self.RelayProblem = "r1 does not respond" }, paths(offline, 1, 2, 3)}, "error unreachable r1 r2 r3; error no_relay lee", "public address"},
		{"relayed because of one port", []change{relayedBy("r1", "r2"), paths(func(p *node.CheckupPath) { p.Inbound.Bulk = ok }, 1, 2, 3)},
			"error port_blocked r1 r2 r3; note relayed lee", "sudo ufw allow 7948/tcp"},
		{"a relayed robot", []change{paths(func(p *node.CheckupPath) {
			p.Peer.Voter, p.Peer.Relayed, p.Peer.Relays, p.Outbound = false, true, []member.ID{"r1", "r2"}, node.CheckupPorts{Bulk: timeout, Control: timeout}
		}, 3)}, "note relayed r3", "r3 can connect to lee"},
		{"a relayed voter", []change{paths(func(p *node.CheckupPath) { p.Peer.Relayed, p.Peer.Relays = true, []member.ID{"r1", "r2"} }, 3)},
			"note relayed r3; error voter_relayed r3", ""},
		{"older members", []change{paths(older, 1, 2, 3)}, "skipped not_checked r1 r2 r3", "lee can connect to r1, r2, r3"},
		{"older members, behind NAT", []change{paths(older, 1, 2, 3), paths(func(p *node.CheckupPath) { p.Outbound.GossipUDP = timeout }, 1, 2, 3)},
			"error older_members r1 r2 r3", "too old for relays"},
		{"older members that dial, without UDP", []change{paths(older, 1, 2, 3), paths(func(p *node.CheckupPath) { p.Outbound.GossipUDP, p.Dialed = timeout, true }, 1, 2, 3)},
			"error port_blocked r1 r2 r3; skipped not_checked r1 r2 r3", ""},
		{"rate-limited", []change{paths(func(p *node.CheckupPath) { p.Inbound = node.CheckupPorts{} }, 1)}, "skipped not_checked r1", "rate-limited"},
		{"a voter lacks the leader", []change{paths(func(p *node.CheckupPath) { p.Peer.UnconnectedVoters = []member.ID{"r1"} }, 3)},
			"error voters_apart r3", "between the leader r1 and the voter r3"},
		{"followers need no connection", []change{paths(func(p *node.CheckupPath) { p.Peer.UnconnectedVoters = []member.ID{"r2"} }, 3)}, "", ""},
		{"isolated voters", []change{func(m *Measurements) { m.Status.Quorum.Leader = "" }, paths(func(p *node.CheckupPath) { p.Peer.UnconnectedVoters = []member.ID{"r1"} }, 2, 3)},
			"error voters_apart r2 r3", "client isolation"},
		{"a black hole", []change{paths(func(p *node.CheckupPath) {
			p.Request, p.Inbound, p.Outbound.FullPackets, p.Outbound.MaxPacketBytes, p.PingLoss = timeout, node.CheckupPorts{}, timeout, 1280, new(0.5)
		}, 1, 2)}, "error mtu_black_hole r1 r2", "mtu 1280"},
		{"requests stall", []change{paths(func(p *node.CheckupPath) { p.Request, p.Inbound = timeout, node.CheckupPorts{} }, 1)}, "error no_response r1", ""},
		{"a lossy link", []change{paths(func(p *node.CheckupPath) { p.PingLoss = new(0.25) }, 2)}, "warning lossy_link r2", ""},
		{"a slow link", []change{paths(func(p *node.CheckupPath) { p.Link.RoundTripMicros = 600_000 }, 2)}, "warning slow_link r2", "profile mesh"},
		{"an excluded interface", []change{paths(func(p *node.CheckupPath) { p.ExcludedThere = true }, 1, 2)}, "warning interface_excluded r1 r2", "transfer.interfaces on r1, r2"},
		{"a robot's clock", []change{paths(func(p *node.CheckupPath) { p.ClockOffsetMillis = new(int64(-600_000)) }, 2)},
			"warning clock_offset r2", "the clock of r2 is 10m behind lee"},
		{"this machine's clock", []change{paths(func(p *node.CheckupPath) { p.ClockOffsetMillis = new(int64(-600_000)) }, 1, 2, 3)},
			"warning clock_offset lee", "the clock of lee is 10m ahead of most other members"},
		{"a robot's machine", []change{named(&node.CheckupMachine{ClockSynchronized: new(false), LackBytes: 5 << 20, EngineNeeded: true, EngineError: "no daemon"})},
			"warning not_synchronized r2; error disk_full r2; error engine_failed r2", "r2 needs 5.0 MiB more disk space"},
		{"an engine that is not needed", []change{named(&node.CheckupMachine{DiskError: "read-only file system", Engine: "docker", EngineError: "no daemon"})},
			"error disk_error r2; warning engine_failed r2", "read-only file system"},
		{"only an operator checks another machine", []change{named(nil), func(m *Measurements) { m.Status.Self.Operator = false }},
			"skipped not_checked r2", "only an operator's node"},
		{"warnings of the status", []change{func(m *Measurements) {
			m.Status.Warnings = []node.Warning{{Code: "renew", Text: "renew"}, {Code: "revoked", Text: "was revoked", Next: "rejoin"}}
		}}, "error revoked lee", "rejoin"},
		{"the node is stopped", []change{invited(), func(m *Measurements) {
			m.Trial, m.Invite, m.Stopped = false, nil, &api.Problem{Reason: "cannot connect", Next: "start the agent"}
		}}, "error not_running this machine; skipped not_checked this machine", "1.0 GiB free on this machine"},
		{"one address of an invite works", []change{invited(timeout, ok)}, "note not_joined this machine", "responds at 10.0.1.1:7947"},
		{"a relay cannot reach the laptop", []change{invited(timeout, node.CheckupWrongKey), func(m *Measurements) { m.Checkup.Paths[1].Request = node.CheckupNoRoute }},
			"note not_joined this machine; error invite_unreachable 10.0.1.1:7947", "the operator's laptop is offline"},
		{"the laptop's node is stopped", []change{invited(node.CheckupRefused), func(m *Measurements) { m.Now = m.Now.Add(2 * time.Hour) }},
			"error invite_expired this machine; note not_joined this machine; error invite_unreachable 10.0.0.1:7947", "run starling agent on the laptop"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := healthy()
			for _, f := range c.changes {
				f(m)
			}
			var got []string
			var texts string
			for _, f := range Diagnose(m) {
				texts += f.Text + "\n" + f.Hint + "\n"
				if f.Severity != OK {
					got = append(got, fmt.Sprint(f.Severity, " ", f.Code, " ", strings.Join(f.Members, " ")))
				}
				if f.Severity == Error || f.Severity == Warning {
					require.NotEmpty(t, f.Hint, "%s has no remedy", f.Code)
				}
			}
			require.Equal(t, c.want, strings.Join(got, "; "), texts)
			require.Contains(t, texts, c.text)
			require.NotRegexp(t, `%!|\{members\}`, texts)
		})
	}
}

func TestNoRouteOnMacOSNamesThePermission(t *testing.T) {
	m := healthy()
	paths(func(p *node.CheckupPath) { offline(p); p.Outbound.Control = node.CheckupNoRoute }, 1, 2, 3)(m)
	require.NotContains(t, fmt.Sprint(Diagnose(m)), "Local Network")
	m.OS = "darwin"
	require.Contains(t, fmt.Sprint(Diagnose(m)), "Local Network")
}
