package doctor

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node"
)

// maxClockOffset is the largest difference between clocks that is not reported.
const maxClockOffset = 10 * time.Second

const clockHint = "enable time synchronization on " + names + ": sudo timedatectl set-ntp true"

// checkOffsets compares this machine's clock with those of the peers. If most of several peers differ
// in the same direction, this machine's clock is the wrong one.
func (r *report) checkOffsets() {
	var measured, ahead, behind []node.CheckupPath
	for _, p := range r.Checkup.Paths {
		if p.ClockOffsetMillis == nil {
			continue
		}
		if measured = append(measured, p); *p.ClockOffsetMillis > maxClockOffset.Milliseconds() {
			ahead = append(ahead, p)
		} else if *p.ClockOffsetMillis < -maxClockOffset.Milliseconds() {
			behind = append(behind, p)
		} else {
			r.add(Clock, OK, "same_time", p.Peer, "", "the clocks of %s and "+names+" agree within %s", r.self.ID, maxClockOffset)
		}
	}
	const effect = "; update windows, expiry dates and log timestamps depend on it"
	for _, differing := range [][]node.CheckupPath{ahead, behind} {
		if len(differing) > 1 && 2*len(differing) > len(measured) {
			r.add(Clock, Warning, "clock_offset", r.self, clockHint, "the clock of "+names+" is %s most other members"+effect, describeOffset(-*differing[0].ClockOffsetMillis))
			continue
		}
		for _, p := range differing {
			hint := clockHint
			if len(measured) == 1 {
				hint = "enable time synchronization on the machine whose clock is wrong: sudo timedatectl set-ntp true"
			}
			r.add(Clock, Warning, "clock_offset", p.Peer, hint, "the clock of "+names+" is %s %s"+effect, describeOffset(*p.ClockOffsetMillis), r.self.ID)
		}
	}
}

// describeOffset returns text such as "5m ahead of".
func describeOffset(millis int64) string {
	if millis < 0 {
		return human.FormatAge(-millis/1000) + " behind"
	}
	return human.FormatAge(millis/1000) + " ahead of"
}

// checkMachines reports on the clock, disk and container engine of this machine and of a named member.
func (r *report) checkMachines() {
	r.checkMachine(r.self)
	if !r.Named || !r.Joined() {
		return
	}
	for _, p := range r.Checkup.Paths {
		why := "it did not respond"
		switch {
		case p.Peer.Machine != nil:
			r.checkMachine(p.Peer)
			continue
		case p.Request == node.CheckupUnsupported:
			why = "it runs an older Starling version"
		case !r.Status.Self.Operator:
			why = "only an operator's node may request that"
		}
		r.add(Disk, Skipped, "not_checked", p.Peer, "run on "+names+": sudo starling doctor", "the disk and the container engine of "+names+" were not checked: %s", why)
	}
}

func (r *report) checkMachine(on node.CheckupMember) {
	m := on.Machine
	if m == nil {
		return
	}
	switch {
	case m.ClockSynchronized == nil:
	case *m.ClockSynchronized:
		r.add(Clock, OK, "synchronized", on, "", "the clock of "+names+" is synchronized")
	case on.Role == "robot":
		r.add(Clock, Warning, "not_synchronized", on, clockHint+"; if another source sets the clock, set trust_clock in robot.yaml",
			"the clock of "+names+" is not synchronized, so no update window opens there")
	default:
		r.add(Clock, Warning, "not_synchronized", on, clockHint, "the clock of "+names+" is not synchronized")
	}

	switch {
	case m.DiskError != "":
		r.add(Disk, Error, "disk_error", on, "free disk space; if the disk is read-only, remount or replace it, and restart the node", "the disk of "+names+" is not usable: %s", m.DiskError)
	case m.LackBytes > 0:
		r.add(Disk, Error, "disk_full", on, "free disk space on "+names+" (try: starling store gc), or lower the setting reserve",
			names+" needs %s more disk space to download a release (%s free, %s reserved)", human.FormatBytes(m.LackBytes), human.FormatBytes(m.FreeBytes), human.FormatBytes(m.ReserveBytes))
	default:
		r.add(Disk, OK, "disk_space", on, "", "%s free on "+names, human.FormatBytes(m.FreeBytes))
	}

	const engineHint = "install podman or Docker on " + names + " and start it (for Docker: sudo systemctl start docker), or correct container.engine in robot.yaml"
	switch {
	case m.EngineError != "" && m.EngineNeeded:
		r.add(Engine, Error, "engine_failed", on, engineHint, "containers cannot run on "+names+": %s", m.EngineError)
	case m.EngineError != "":
		r.add(Engine, Warning, "engine_failed", on, engineHint, "%s does not work on "+names+", which matters only for releases with containers: %s", m.Engine, m.EngineError)
	case m.Engine != "":
		r.add(Engine, OK, "engine", on, "", "%s responds on "+names, m.Engine)
	case on.Role == "robot":
		r.add(Engine, OK, "no_engine", on, "", "no container engine is installed or needed on "+names)
	}
}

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
	if i := slices.IndexFunc(r.Checkup.Paths, func(p node.CheckupPath) bool { return p.Request == node.CheckupNoRoute }); i >= 0 && !works {
		r.add(Ports, Error, "invite_unreachable", r.Checkup.Paths[i].Peer, "switch on the laptop, connect it to the network, and run there: starling agent",
			"the operator's laptop is offline: the swarm responds at "+names+", but cannot reach it")
		return
	}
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
