package status

import (
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/component"
	"github.com/starling-swarm/starling/node/internal/measure"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/reports"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// A warnFunc adds a warning if on is true. next is the step that a person should take.
type warnFunc func(on bool, code, next, format string, args ...any)

const (
	// trustExpiryWarning is how long before the trust metadata expires a warning is shown.
	// ownerExpiryWarning is the same for the part that only the owner's key can renew.
	trustExpiryWarning = 14 * 24 * time.Hour
	ownerExpiryWarning = 60 * 24 * time.Hour
	// maxClockSkew is the tolerated difference between correct clocks.
	maxClockSkew = 10 * time.Minute
	// firstReportGrace is how long an online robot may take to send its first report.
	firstReportGrace = time.Minute
)

func warnPorts(c *localCheck) {
	taken := c.machine.DisplacedPorts
	c.warn(len(taken) > 0, "port_taken", "end what has it (sudo ss -tulpn shows it), and then: sudo systemctl restart starlingd",
		"another program has port %s: this node listens at others, which a firewall may not let through", strings.Join(taken, " and "))
}

func warnEquivocations(c *localCheck) {
	for _, e := range c.equivocations(c.View) {
		c.warn(true, "signed_twice", "look at that machine, and take it out: starling node revoke "+e.Member, "%s; one such machine decides nothing, a second one could", e.Text)
	}
}

func warnClones(c *localCheck) {
	for _, x := range c.machine.Clones {
		c.warn(true, "clone", "make a new member of one of them. Here: starling invite --text; there, with the line that it prints: sudo starling join LINE --service --anew",
			"two machines run as %s, at %s and %s: a cloned card?", c.View.NameOf(x.Index), x.HostA, x.HostB)
	}
}

// watchesSwarm reports whether this is an operator's node or a base station. They receive the health
// reports of all robots, and warn about their problems.
func (sn *Snapshot) watchesSwarm() bool {
	return sn.OperatorNode || sn.View != nil && sn.View.Me() != nil && sn.View.Me().Role == member.Base
}

// warnDates warns about expiring trust metadata and, on an operator's node, about a wrong clock.
func (sn *Snapshot) warnDates(v *verified.View, warn warnFunc) {
	if v.Trust == nil {
		return
	}
	const renew = "on the operator's laptop: starling key renew"
	left, owners := v.Trust.Expires().Sub(v.Now()), v.Trust.OwnerExpires().Sub(v.Now())
	warn(left <= 0, "trust_expired", renew, "the trust metadata has expired: releases go out as ever, but robots cannot tell whether it is the newest")
	warn(left > 0 && (left < trustExpiryWarning || owners < ownerExpiryWarning), "trust_expires", renew, "the trust metadata expires in %d days, the owner's part in %d", int(left/(24*time.Hour)), int(owners/(24*time.Hour)))
	if err := v.CheckClock(); sn.OperatorNode && err != nil {
		warn(true, "clock", "set the clock: sudo timedatectl set-ntp true; if it is right: starling key renew --today "+sn.Now.Format(time.DateOnly),
			"%s: it writes no invite, and does not start the swarm", strings.TrimPrefix(err.Error(), "node: "))
	}
	if now := sn.Now; sn.OperatorNode && v.TimeFloor().Sub(now) > maxClockSkew {
		today := now.Format(time.DateOnly)
		warn(true, "clock", "set the clock: sudo timedatectl set-ntp true; if it is right: starling key renew --today "+today,
			"this machine's clock says %s, and the swarm goes by %s", today, v.TimeFloor().Format(time.DateOnly))
	}
}

func levelOf(v *verified.View) uint {
	if v.Order == nil {
		return 0
	}
	return v.Order.Level
}

// warnIdle warns when this robot has no components. If it watches the swarm, it also warns about
// online robots that report no component.
func (sn *Snapshot) warnIdle(v *verified.View, warn warnFunc) {
	me := v.Me()
	if me == nil || v.Roster == nil {
		return
	}
	warn(me.Role == member.Robot && !sn.HasComponents, "installs_nothing", "if a service drives this robot: starling adopt UNIT; else write base: false in its configuration, /etc/starling/robot.yaml, and: sudo systemctl restart starlingd",
		"no release is installed on this robot: its configuration says base: true")
	if !sn.watchesSwarm() {
		return
	}
	says := map[member.Index]bool{}
	for _, r := range sn.Health.All() {
		says[r.Robot] = says[r.Robot] || r.Component != model.LevelComponent
	}
	var silent []string
	for _, g := range sn.Members {
		if m := v.Roster.At(g.Index); m != nil && m.Role == member.Robot && g.Index != v.Self && g.State == gossip.Alive && sn.Now.Sub(g.Since) > firstReportGrace && !says[g.Index] {
			silent = append(silent, string(m.ID))
		}
	}
	slices.Sort(silent)
	warn(len(silent) > 0, "runs_nothing", "on that robot: sudo starling status says why", "these robots are on and do not say what they run: %s", human.Clip(strings.Join(silent, " "), 100))
}

// warnDisk warns about write errors and low disk space on this machine. If it watches the swarm, it
// also warns about write errors on robots.
func (sn *Snapshot) warnDisk(m *Machine, warn warnFunc) {
	why := m.WriteError
	warn(why != "", "disk_refuses", "make room there, or if it is read-only: sudo mount -o remount,rw DISK && sudo systemctl restart starlingd, and replace a card that turns so again",
		"the disk of %s takes nothing: %s; what is installed runs, and nothing new can be", m.Dir, why)
	if sn.watchesSwarm() {
		for _, r := range sn.Health.All() {
			warn(strings.HasPrefix(r.Health.Reason, reports.DiskRefuses), "disk_refuses", "look at the disk of that robot; what is installed there runs, and nothing new can be",
				"%s says that %s", sn.View.NameOf(r.Robot), r.Health.Reason)
		}
	}
	if m.ReserveUsed {
		warn(true, "disk_full", "make room on the disk of "+m.Dir, "the disk was full: %d KiB are left for the node's own records", m.ReserveLeft>>10)
	}
	err := m.SpaceError
	var full *store.SpaceError
	if errors.As(err, &full) {
		warn(true, "disk_reserve", "make room on the disk of "+m.Dir+", or keep less in reserve: "+reduceReserveHint, "%d MiB are free and %d are kept in reserve: no release can be fetched", full.Free>>20, full.Reserve>>20)
	} else if err != nil && !errors.Is(err, os.ErrNotExist) {
		warn(true, "disk", "look at the disk of "+m.Dir, "the free space is not known: %v", err)
	}
}

// warnNoSpace warns about robots that lack the disk space for a release.
func (sn *Snapshot) warnNoSpace(v *verified.View, warn warnFunc) {
	full, why := sn.robotsReporting(v, reports.NoRoom, func(h *member.Health) bool { return h.Result == member.Deferred })
	warn(full != "", "robot_full", freeSpaceHint, "no room for a release on %s%s", full, why)
}

// warnImages warns about programs that add or modify files in their
// release's directory.
func (sn *Snapshot) warnImages(v *verified.View, warn warnFunc) {
	keeps, which := sn.robotsReporting(v, component.AddedFilesPrefix, func(*member.Health) bool { return true })
	warn(keeps != "", "image_added", "have the program write to $STARLING_DATA, which all releases share",
		"a program keeps files in its release's folder on %s (%s): they are lost with another release", keeps, which)
	changed, what := sn.robotsReporting(v, component.ModifiedPrefix, func(*member.Health) bool { return true })
	warn(changed != "", "image_changed", "have the program write to $STARLING_DATA; until another release runs keep a machine on that has this one whole, such as this laptop",
		"a program has changed files of its own release on %s (%s): others cannot fetch them from there", changed, what)
}

// robotsReporting finds the health reports that meet two conditions: the reason starts with the
// prefix given as begin, and the predicate given as counts returns true. It returns the names of
// the robots that sent them, and the first matching reason without the prefix. Both results are
// empty unless this node watches the swarm.
func (sn *Snapshot) robotsReporting(v *verified.View, begin string, counts func(*member.Health) bool) (robots, rest string) {
	if !sn.watchesSwarm() || v.Roster == nil {
		return "", ""
	}
	var names []string
	for _, r := range sn.Health.All() {
		m := v.Roster.At(r.Robot)
		if m == nil || m.Revoked || !strings.HasPrefix(r.Reason, begin) || !counts(&r.Health) || slices.Contains(names, string(m.ID)) {
			continue
		}
		if names = append(names, string(m.ID)); rest == "" {
			rest = strings.TrimPrefix(r.Reason, begin)
		}
	}
	slices.Sort(names)
	return human.Clip(strings.Join(names, " "), 100), rest
}

// eventHints maps the kinds of events that cause a warning to the next step.
var eventHints = map[string]string{
	"peer-fault":     "look at that machine's node and its log, or: starling node revoke NAME",
	"chunk-rejected": "look at that machine's disk and memory, or: starling node revoke NAME",
	"record-damaged": "look at this machine's disk; what runs was decided from the slots",
	"voting-ended":   "look at the log of this node",
	"image-damaged":  "give it the release as a file: starling release import FILE.star; and look at this machine's disk",
	"image-mended":   "look at this machine's disk: it may damage more",
	"not-let-in":     "starling invite, and on that robot: sudo starling join FILE --service",
	"name-taken":     "to call it otherwise, on that robot: write name: in /etc/starling/robot.yaml, and sudo systemctl restart starlingd",
	"not-published":  "do it again: starling ship or starling release sign FILE for a release, starling node for a robot; if it was done already, this passes",
}

// eventCode returns the code of the warning for a kind of event.
func eventCode(kind string) string {
	if kind == "chunk-rejected" {
		return "chunks_rejected"
	}
	return strings.ReplaceAll(kind, "-", "_")
}

// warnEvents turns recent events into warnings. It adds one warning per kind and member, with the
// newest text.
func (sn *Snapshot) warnEvents(warn warnFunc) {
	seen := map[string]bool{}
	all := sn.Events
	for i := len(all) - 1; i >= 0 && sn.Now.Sub(all[i].Time) < model.RecentEvents; i-- {
		e := all[i]
		if e.Kind == "joined" {
			seen["not-let-in"+e.Member] = true // the robot has since joined with another invite
		}
		if eventHints[e.Kind] == "" || seen[e.Kind+e.Member] {
			continue
		}
		if e.Kind == "voting-ended" && sn.State != nil && sn.Now.Sub(e.Time) > leaderlessWarnAfter {
			continue // the replica is running again
		}
		seen[e.Kind+e.Member] = true
		warn(true, eventCode(e.Kind), eventHints[e.Kind], "%s (%s ago)", e.Text, sn.Now.Sub(e.Time).Round(time.Second))
	}
}

// equivocations returns the newest event for each current member that has signed two conflicting
// orders. It includes events from before a restart.
func (sn *Snapshot) equivocations(v *verified.View) []model.Event {
	var out []model.Event
	all := sn.Events
	for _, e := range slices.Backward(all) {
		same := func(o model.Event) bool { return o.Member == e.Member }
		if e.Kind == model.SignedTwiceEvent && v.Roster != nil && stillAccused(v.Roster, e) && !slices.ContainsFunc(out, same) {
			out = append(out, e)
		}
	}
	return out
}

// stillAccused reports whether the member named in e is still the same computer, and not a
// replacement with the same name. It compares the member's key with the key in the event. Events
// from older builds contain no key; for these it checks whether the roster lists a replaced member
// of that name.
func stillAccused(r *member.Roster, e model.Event) bool {
	m := r.ByID(member.ID(e.Member))
	switch {
	case m == nil:
		return false
	case strings.HasSuffix(e.Text, ")"):
		return strings.Contains(e.Text, m.Key.Short())
	}
	return model.RosterEntry(r, member.ID(model.FormerName(m.ID))) == nil
}

// warnMetrics warns about breached thresholds and failing metric sources on this machine.
func warnMetrics(m *Machine, warn warnFunc) {
	age := func(t measure.Problem) time.Duration { return time.Duration(t.Age) * time.Second }
	for _, t := range m.Breaches {
		warn(true, "threshold", "see how it came: starling metrics", "%s (it began %s ago)", t.Text, age(t))
	}
	for _, t := range m.FailingSources {
		warn(true, "metrics_missing", "look at what gives them, and at measure in robot.yaml or in the release's starling-release.yaml",
			"metrics are missing from %s: %s (for %s)", t.Name, t.Text, age(t))
	}
}
