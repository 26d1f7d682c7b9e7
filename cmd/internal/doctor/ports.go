package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/node"
)

// causes describes the results of failed probes.
var causes = map[node.CheckupResult]string{
	node.CheckupTimeout:  "no response",
	node.CheckupRefused:  "connection refused",
	node.CheckupNoRoute:  "no route to the host",
	node.CheckupWrongKey: "another node responds at that address",
}

// A Port is one probe of a member's port.
type Port struct {
	Name     string
	Protocol string // "tcp" or "udp"
	Number   uint16
	Result   node.CheckupResult
	effect   string // of a failure
}

// PortsOf lists the results of probing the member to.
func PortsOf(to node.CheckupMember, p node.CheckupPorts) []Port {
	return []Port{
		{"gossip", "udp", to.GossipPort, p.GossipUDP, ""},
		{"gossip", "tcp", to.GossipPort, p.GossipTCP, "members may not find each other again after an outage"},
		{"bulk", "tcp", to.BulkPort, p.Bulk, "releases cannot be downloaded from there"},
		{"control", "tcp", to.ControlPort, p.Control, "health reports, commands and votes may not arrive"},
		{"freeze service", "udp", to.ControlPort, p.Freeze, "a freeze arrives there only while the node is running"},
	}
}

// responded reports whether the peer has responded to a request, directly or through a relay.
func responded(p node.CheckupPath) bool {
	return p.Request == node.CheckupOK || p.Request == node.CheckupUnsupported
}

// Closed reports whether neither the bulk nor the control port accepts connections, as behind NAT.
func Closed(p node.CheckupPorts) bool {
	return p.Bulk.Failed() && p.Control.Failed() && p.GossipTCP != node.CheckupOK
}

// Unreachable reports whether there is no sign of life from the peer.
func Unreachable(p node.CheckupPath) bool {
	return !responded(p) && !slices.ContainsFunc(PortsOf(p.Peer, p.Outbound), func(x Port) bool { return x.Result == node.CheckupOK })
}

func (r *report) checkPorts() {
	paths := r.Checkup.Paths
	if r.Checkup.Others == 0 {
		r.add(Ports, Skipped, "not_checked", r.self, "add robots with starling invite", "the network was not checked, because the swarm has no other members")
	}
	alone := !slices.ContainsFunc(paths, func(p node.CheckupPath) bool { return !Unreachable(p) })
	hidden := r.hiddenFromOlder()
	for _, p := range paths {
		switch {
		case Unreachable(p):
			r.addUnreachable(p, alone)
		case hidden:
			r.add(Ports, Error, "older_members", p.Peer,
				"update Starling on at least two members that accept connections, from a machine on their network (starling ship --component agent); or connect "+string(r.self.ID)+" to that network with a VPN",
				"%s appears to be behind NAT or a firewall, and the Starling version on "+names+" is too old for relays: releases cannot be downloaded from %[1]s", r.self.ID)
		default:
			r.checkPath(p)
		}
	}
}

// hiddenFromOlder reports whether only older versions respond, and they seem unable to dial this node.
// They cannot probe it, but they respond to a ping at its address.
func (r *report) hiddenFromOlder() bool {
	older := false
	for _, p := range r.Checkup.Paths {
		if Unreachable(p) {
			continue
		}
		if older = true; p.Request != node.CheckupUnsupported || p.Dialed || !r.self.Relayed && !p.Outbound.GossipUDP.Failed() {
			return false
		}
	}
	return older
}

// addUnreachable reports a member that does not respond at all. A robot that is switched off is only
// a warning, unless the user has named it or no member responds.
func (r *report) addUnreachable(p node.CheckupPath, alone bool) {
	if s := r.Status; s.IntermittentPower && s.MayBeOffline(p.Peer.Role) && !r.Named && !p.Peer.Online {
		r.add(Ports, Note, "offline", p.Peer, "", "offline, which is normal with intermittent power: "+names)
		return
	}
	severity := Warning
	if alone || r.Named || p.Peer.Online {
		severity = Error
	}
	hint := "check the power and the network connection of " + names + ", and run there: sudo starling doctor"
	cause := causes[p.Outbound.Control]
	lostRelay := slices.IndexFunc(r.Status.Warnings, func(w node.Warning) bool {
		return w.Code == "relay_offline" && slices.Contains(w.Robots(), string(p.Peer.ID))
	})
	switch {
	case lostRelay >= 0:
		cause, hint = r.Status.Warnings[lostRelay].Text, r.Status.Warnings[lostRelay].Next
	case p.Peer.Host == "":
		cause, hint = "no address is known", "switch on "+names+", or give this node the address of any member: starling node reach ADDRESS"
	case p.Peer.Online && (p.Peer.Relayed || r.self.Relayed):
		cause = "no response through relays"
	case p.Outbound.Control == node.CheckupRefused:
		hint = "start the node on " + names + " (sudo systemctl start starlingd, or on a laptop: starling agent), or open its firewall"
	case p.Outbound.Control == node.CheckupWrongKey:
		hint = "the address has probably changed: starling node reach ADDRESS"
	case alone && !r.Named:
		hint = "check that this machine is on the swarm's network or VPN, and that members are switched on; if their addresses have changed, run: starling node reach ADDRESS"
	case p.Peer.Online:
		hint = "other members reach " + names + ", or did until a moment ago: turn off client isolation on the access point, and check the routes and firewalls between the networks"
	}
	if r.OS == "darwin" && p.Outbound.Control == node.CheckupNoRoute {
		hint = LocalNetworkHint + "; otherwise " + hint
	}
	r.add(Ports, severity, "unreachable", p.Peer, hint, "%s cannot reach "+names+": %s", r.self.ID, cause)
}

// checkPath reports on both directions of a path that works at least partly.
func (r *report) checkPath(p node.CheckupPath) {
	self := string(r.self.ID)
	out := r.checkDirection(p, self, names, p.Peer, p.Outbound)
	in := r.checkDirection(p, names, self, r.self, p.Inbound)
	// A ping needs both directions, so one response proves both.
	if udp := p.Outbound.GossipUDP; udp.Failed() && p.Inbound.GossipUDP != node.CheckupOK && !Closed(p.Outbound) && !Closed(p.Inbound) {
		out = false
		r.add(Ports, Error, "port_blocked", p.Peer,
			fmt.Sprintf("open UDP port %d on %s, UDP port %d on %s, and both in any firewall between them", r.self.GossipPort, self, p.Peer.GossipPort, names),
			"gossip (UDP) gets no response between %s and "+names+", so members may be shown as offline", self)
	}
	switch {
	case p.Request == node.CheckupUnsupported:
		r.add(Ports, Skipped, "not_checked", p.Peer, "", "connections from "+names+" were not checked, because an older Starling version runs there")
	case p.Request.Failed() && p.Outbound.Control == node.CheckupOK && p.Outbound.MaxPacketBytes == 0:
		out = false
		r.add(Ports, Error, "no_response", p.Peer, "large packets may be dropped on the way to "+self+", or the machine is overloaded; run there: sudo starling doctor",
			"requests to "+names+" get no response, although the control port accepts connections")
	case p.Inbound.Control == "" && !p.Request.Failed():
		r.add(Ports, Skipped, "not_checked", p.Peer, "run the command again in a few seconds", "connections from "+names+" were not checked: the request was rate-limited or timed out")
	}
	reachesPeer, reachesSelf := out && p.Outbound.Control == node.CheckupOK, in && p.Inbound.Control == node.CheckupOK
	switch {
	case reachesPeer && reachesSelf:
		r.add(Ports, OK, "reachable", p.Peer, "", "all ports are open in both directions between %s and "+names, self)
	case reachesPeer:
		r.add(Ports, OK, "reachable", p.Peer, "", "%s can connect to "+names, self)
	case reachesSelf:
		r.add(Ports, OK, "reachable", p.Peer, "", names+" can connect to %s", self)
	case out && in && responded(p):
		r.add(Ports, OK, "reachable", p.Peer, "", "%s reaches "+names+" through relays", self)
	}
}

// checkDirection reports the failed probes of one direction of p, and returns whether there is no
// problem. from and to name the two ends, and target is the end that was probed.
func (r *report) checkDirection(p node.CheckupPath, from, to string, target node.CheckupMember, ports node.CheckupPorts) bool {
	if Closed(ports) {
		relayed := r.self.Relayed || p.Peer.Relayed // a relayed member needs to connect only to its relays
		if !relayed {
			r.addClosed(p, from, to, target)
		}
		return relayed
	}
	fine := true
	forwarded := to == names && len(target.Outside) > 0 && (r.self.Relayed || p.NATAddress != "")
	for _, port := range PortsOf(target, ports) {
		if !port.Result.Failed() || port.effect == "" || forwarded && port.Name == "gossip" { // relays need no gossip port
			continue
		}
		severity, protocol := Error, "TCP"
		if fine = false; port.Protocol == "udp" {
			severity, protocol = Warning, "UDP"
		}
		hint := fmt.Sprintf("open the port on %s (with ufw: sudo ufw allow %d/%s), and in any firewall on the way", to, port.Number, port.Protocol)
		if forwarded {
			hint = fmt.Sprintf("on the router at %s, forward %s port %d to %s (%s); also open the port in that machine's firewall",
				strings.Join(target.Outside, " or "), protocol, port.Number, to, target.Host)
		}
		r.add(Ports, severity, "port_blocked", p.Peer, hint, "%s cannot reach %s port %d (%s) of %s: %s; %s", from, protocol, port.Number, port.Name, to, causes[port.Result], port.effect)
	}
	return fine
}

// addClosed reports a member that cannot be dialed, but does not use relays.
func (r *report) addClosed(p node.CheckupPath, from, to string, target node.CheckupMember) {
	hint := fmt.Sprintf("open the ports %d, %d and %d on %s, or connect the networks with a VPN; to use relays instead, set network.outbound_only there (a node that no member can connect to switches to relays within 15 seconds)",
		target.GossipPort, target.BulkPort, target.ControlPort, to)
	nat := ""
	switch {
	case p.Request == node.CheckupUnsupported:
		hint = "update Starling on " + names + ", so that it can use relays, or connect the networks with a VPN"
	case to != names && p.NATAddress != "":
		nat = " (it is behind NAT, at " + p.NATAddress + ")"
	}
	r.add(Ports, Error, "not_dialable", p.Peer, hint, "%s cannot connect to any port of %s%s, and no relay is in use", from, to, nat)
}
