package doctor

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/node"
)

// statusWarnings lists the warnings of the node's status that are also findings.
var statusWarnings = map[string]struct {
	check    Check
	severity Severity
}{
	"no_network": {Node, Error}, "revoked": {Node, Error}, "turned_away": {Node, Error}, "clone": {Node, Error}, "too_old": {Node, Error},
	"port_taken": {Ports, Warning}, "no_quorum": {Voters, Error}, "no_leader": {Voters, Error}, "clock": {Clock, Warning},
}

// checkNode reports whether the node runs and has joined, and the problems that it has noticed itself.
func (r *report) checkNode() {
	switch {
	case r.Trial && !r.Joined():
		r.add(Node, Note, "not_joined", r.self, "", "this machine has not joined swarm %s yet", r.Invite.Swarm)
	case r.Status == nil:
		r.add(Node, Error, "not_running", r.self, r.Stopped.Next, "%s", r.Stopped.Reason)
	case !r.Joined():
		w := node.Warning{Text: r.Status.Text}
		if i := slices.IndexFunc(r.Status.Warnings, func(w node.Warning) bool { return w.Code == "not_joined" || w.Code == "not_ready" }); i >= 0 {
			w = r.Status.Warnings[i]
		}
		r.add(Node, Error, "not_joined", r.self, w.Next, "the node is running, but is not taking part in a swarm: %s", w.Text)
	default:
		r.add(Node, OK, "running", r.self, "", "%s is running in swarm %s, at %s", r.self.ID, r.Status.Swarm, cmp.Or(r.self.Host, "no address"))
		for _, w := range r.Status.Warnings {
			if as, ok := statusWarnings[w.Code]; ok {
				r.add(as.check, as.severity, w.Code, r.self, w.Next, "%s", w.Text)
			}
		}
	}
}

// checkInvite reports whether the operator's node responds at an address of the invite.
func (r *report) checkInvite() {
	if r.Invite == nil {
		r.add(Ports, Skipped, "not_checked", r.self, "to test the addresses of an invite, run: starling doctor --invite FILE", "the network was not checked, because that needs a running node that has joined")
		return
	}
	if r.Now.After(r.Invite.Expires) {
		r.add(Node, Error, "invite_expired", r.self, "create a new invite on the laptop (starling invite), or correct this machine's clock",
			"the invite expired on %s, according to this machine's clock", r.Invite.Expires.Local().Format(time.DateOnly))
	}
	works := slices.ContainsFunc(r.Checkup.Paths, func(p node.CheckupPath) bool { return p.Outbound.Bulk == node.CheckupOK })
	for _, p := range r.Checkup.Paths {
		switch result := p.Outbound.Bulk; {
		case result == node.CheckupOK:
			r.add(Ports, OK, "reachable", p.Peer, "", "the operator's node responds at "+names)
		case works: // one address is enough
		case result == node.CheckupRefused:
			r.add(Ports, Error, "invite_unreachable", p.Peer, "run starling agent on the laptop", "cannot reach the operator's node at "+names+": %s", causes[result])
		default:
			r.add(Ports, Error, "invite_unreachable", p.Peer,
				"connect this machine to the laptop's network, and open that TCP port in the laptop's firewall; if the laptop's address has changed, create a new invite",
				"cannot reach the operator's node at "+names+": %s", causes[result])
		}
	}
}
