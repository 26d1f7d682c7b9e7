package node

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/component"
	"github.com/starling-swarm/starling/node/internal/reports"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/internal/verified"
)

const (
	// trustSoon is how long before its expiry trust metadata is a warning, and ownerSoon so
	// for the part that only the owner's key renews.
	trustSoon = 14 * 24 * time.Hour
	ownerSoon = 60 * 24 * time.Hour
	// clockSlack is by how much honest clocks differ.
	clockSlack = 10 * time.Minute
	// comeBack is for a machine that the roster does not have any more.
	comeBack = "to come back as a new member, with a new invite: sudo starling join INVITE --service --anew"
	// lately is how long an event stays a warning.
	lately = time.Hour
	// idleAfter is how long a robot that is on has time to say what it runs.
	idleAfter = time.Minute

	// thaw is what ends a halt, and switchOn is what a swarm without a quorum needs.
	thaw     = "when it is safe: starling freeze --clear"
	switchOn = "switch on a deciding robot that is off, or bring it within reach"
	// startAnew is how a swarm goes on whose voters cannot.
	startAnew = "on the operator's laptop: starling recover"
)

// warnings are what a person should look at, worst first.
func (n *Node) warnings(v *verified.View, s *Status) []Warning {
	out := append([]Warning{}, n.cfg.Warnings...)
	warn := func(on bool, code, next, format string, args ...any) {
		if on {
			out = append(out, Warning{code, fmt.Sprintf(format, args...), next})
		}
	}
	n.warnRevoked(v, warn)
	warn(v.Halted, "halted", thaw, component.Frozen+"%s; what runs goes on, and starling rollback still takes a release back", v.HaltReason)
	warn(v.Alarm != "", "alarm", startAnew, "updates are suspended here, for this machine has seen conflicting certified orders: %s", v.Alarm)
	warn(len(n.displaced) > 0, "port_taken", "end what has it (sudo ss -tulpn shows it), and then: sudo systemctl restart starlingd",
		"another program has port %s: this node listens at others, which a firewall may not let through", strings.Join(n.displaced, " and "))
	warn(n.operator != nil && v.Me() != nil && !n.operator.counts(v), "operator_key", "starling key ls says why, and what to type",
		"this node's operator's key does not count in the swarm: it can let nobody in, and publish nothing")
	n.warnNetwork(v, s, warn)
	n.warnLeaderless(v, s, warn)
	warn(v.Order == nil, "no_voters", noVotersNext(s.Quorum.Text), "%s", s.Quorum.Text)
	warn(v.Order != nil && !s.Quorum.OK && !n.finds(&s.Quorum), "no_quorum", noQuorumNext(s, out), "nothing new can start: %s", s.Quorum.Text)
	n.warnRollout(v, n.Nodes, warn)
	if v.Order != nil && slices.ContainsFunc(n.health.All(), func(r member.Report) bool { return r.Result == member.Failed && r.Running == r.Release }) {
		warnIll(v.Order, n.Nodes().Nodes, warn)
	}
	if v.Order != nil && slices.ContainsFunc(n.health.All(), func(r member.Report) bool {
		return failedActive(v.Order, r.Component, r.Health.Release, r.Running, r.Result == member.Failed)
	}) {
		warnBehind(v.Order, n.Nodes().Nodes, warn)
	}
	warn(v.Order != nil && v.Order.Level > n.level(), "too_old", "update starling on this machine", "the swarm is at feature level %d, this build reads up to %d", levelOf(v), n.level())
	if l := s.FeatureLevel; l != nil {
		warn(len(l.WaitsFor) > 0, "level_waits", "update starling there, and switch on who is off; who is gone for good: starling node revoke NAME", "%s", l.Text)
	}
	for _, e := range n.hostile(v) {
		warn(true, "signed_twice", "look at that machine, and take it out: starling node revoke "+e.Member, "%s; one such machine decides nothing, a second one could", e.Text)
	}
	for _, c := range n.clones.recent() {
		warn(true, "clone", "make a new member of one of them. Here: starling invite --text; there, with the line that it prints: sudo starling join LINE --service --anew", "two machines run as %s, at %s and %s: a cloned card?", v.NameOf(c.Index), c.HostA, c.HostB)
	}
	n.warnDates(v, warn)
	n.warnIdle(v, warn)
	n.warnDisk(warn)
	n.warnRoom(v, warn)
	n.warnImages(v, warn)
	n.warnEnding(v, warn)
	n.warnEvents(warn)
	return append(out, metricWarnings(&n.board)...)
}

// warnDates looks at what ages, and on an operator's node at the clock that dates it.
func (n *Node) warnDates(v *verified.View, warn func(on bool, code, next, format string, args ...any)) {
	if v.Trust == nil {
		return
	}
	const renew = "on the operator's laptop: starling key renew"
	left, owners := v.Trust.Expires().Sub(v.Now()), v.Trust.OwnerExpires().Sub(v.Now())
	warn(left <= 0, "trust_expired", renew, "the trust metadata has expired: releases go out as ever, but robots cannot tell whether it is the newest")
	warn(left > 0 && (left < trustSoon || owners < ownerSoon), "trust_expires", renew, "the trust metadata expires in %d days, the owner's part in %d", int(left/(24*time.Hour)), int(owners/(24*time.Hour)))
	if err := v.CheckClock(); n.operator != nil && err != nil {
		warn(true, "clock", "set the clock: sudo timedatectl set-ntp true; if it is right: starling key renew --today "+time.Now().Format(time.DateOnly),
			"%s: it writes no invite, and does not start the swarm", strings.TrimPrefix(err.Error(), "node: "))
	}
	if now := time.Now(); n.operator != nil && v.Floor().Sub(now) > clockSlack {
		today := now.Format(time.DateOnly)
		warn(true, "clock", "set the clock: sudo timedatectl set-ntp true; if it is right: starling key renew --today "+today,
			"this machine's clock says %s, and the swarm goes by %s", today, v.Floor().Format(time.DateOnly))
	}
}

// noVotersNext is what to do before the first generation, of which text says what it waits for.
func noVotersNext(text string) string {
	if strings.HasPrefix(text, enoughRobots) {
		return "keep the robots switched on and within range of the operator's laptop; to start without waiting: starling begin"
	}
	return "switch on robots that are off, or let more in: starling invite, then on each starling join FILE; for a smaller swarm: starling begin"
}

// noQuorumNext is what to do while too few voters are reachable from here. worse are the
// warnings that come before it.
func noQuorumNext(s *Status, worse []Warning) string {
	if slices.ContainsFunc(worse, func(w Warning) bool { return w.Code == "no_network" }) {
		return "connect this machine first: the others may be on"
	}
	if slices.ContainsFunc(worse, func(w Warning) bool { return w.Code == "turned_away" || w.Code == "revoked" }) {
		return "they may well be on: this machine is turned away"
	}
	if s.Members.Alive <= 1 && !s.Self.Operator {
		return "bring this machine within reach of the others; if others see each other and not it, it was revoked: " + comeBack
	}
	next := switchOn
	if s.Members.Alive <= 1 {
		next = "bring this laptop within reach of the robots; if a restored one has its place, this one was revoked: go on with that"
	}
	if s.Order != nil {
		next += "; if too many are gone for good, " + startAnew
	}
	return next
}

func levelOf(v *verified.View) uint {
	if v.Order == nil {
		return 0
	}
	return v.Order.Level
}

// warnIdle names robots on which nothing is installed, as far as is known here.
func (n *Node) warnIdle(v *verified.View, warn func(on bool, code, next, format string, args ...any)) {
	me := v.Me()
	if me == nil || v.Roster == nil {
		return
	}
	warn(me.Role == member.Robot && len(n.components) == 0, "installs_nothing", "if a service drives this robot: starling adopt UNIT; else write base: false in its configuration, /etc/starling/robot.yaml, and: sudo systemctl restart starlingd",
		"no release is installed on this robot: its configuration says base: true")
	if n.operator == nil {
		return
	}
	says := map[member.Index]bool{}
	for _, r := range n.health.All() {
		says[r.Robot] = says[r.Robot] || r.Component != levelComponent
	}
	var silent []string
	for _, g := range n.gossip.Members() {
		if m := v.Roster.At(g.Index); m != nil && m.Role == member.Robot && g.Index != v.Self && g.State == gossip.Alive && time.Since(g.Since) > idleAfter && !says[g.Index] {
			silent = append(silent, string(m.ID))
		}
	}
	slices.Sort(silent)
	warn(len(silent) > 0, "runs_nothing", "on that robot: sudo starling status says why", "these robots are on and do not say what they run: %s", text.Clip(strings.Join(silent, " "), 100))
}

// diskRefuses begins the reason in reports of a robot whose disk takes nothing.
const diskRefuses = reports.DiskRefuses

// unwritten is why this node's disk takes nothing, in short; empty if it does.
func (n *Node) unwritten() string {
	if n.events == nil {
		return ""
	}
	err := n.events.refused()
	var number syscall.Errno
	if errors.As(err, &number) {
		return number.Error()
	} else if err != nil {
		return err.Error()
	}
	return ""
}

// warnDisk looks at the reserve, and at what the disk has refused, here and elsewhere.
func (n *Node) warnDisk(warn func(on bool, code, next, format string, args ...any)) {
	why := n.unwritten()
	warn(why != "", "disk_refuses", "make room there, or if it is read-only: sudo mount -o remount,rw DISK && sudo systemctl restart starlingd, and replace a card that turns so again",
		"the disk of %s takes nothing: %s; what is installed runs, and nothing new can be", n.cfg.Dir, why)
	if n.operator != nil {
		for _, r := range n.health.All() {
			warn(strings.HasPrefix(r.Health.Reason, diskRefuses), "disk_refuses", "look at the disk of that robot; what is installed there runs, and nothing new can be",
				"%s says that %s", n.keeper.View().NameOf(r.Robot), r.Health.Reason)
		}
	}
	if n.reserve != nil && n.reserve.Left() < reserveBytes {
		warn(true, "disk_full", "make room on the disk of "+n.cfg.Dir, "the disk was full: %d KiB are left for the node's own records", n.reserve.Left()>>10)
	}
	err := store.Admit(n.cfg.Dir, 1, n.cfg.ReserveBytes)
	var full *store.SpaceError
	if errors.As(err, &full) {
		warn(true, "disk_reserve", "make room on the disk of "+n.cfg.Dir+", or keep less in reserve: "+keepLess, "%d MiB are free and %d are kept in reserve: no release can be fetched", full.Free>>20, full.Reserve>>20)
	} else if err != nil && !errors.Is(err, os.ErrNotExist) {
		warn(true, "disk", "look at the disk of "+n.cfg.Dir, "the free space is not known: %v", err)
	}
}

const (
	// noRoom begins the reason in reports of a robot that has no room for a release.
	noRoom = reports.NoRoom
	// keepLess is how a robot with a small disk takes releases.
	keepLess = "a smaller reserve: in its configuration, and then: sudo systemctl restart starlingd"
	makeRoom = "make room on its disk, or keep less in reserve: " + keepLess + "; it fetches again by itself"
)

// warnRoom names at the operator's the robots that get no release for want of room.
func (n *Node) warnRoom(v *verified.View, warn func(on bool, code, next, format string, args ...any)) {
	full, why := n.whoSays(v, noRoom, func(h *member.Health) bool { return h.Result == member.Deferred })
	warn(full != "", "robot_full", makeRoom, "no room for a release on %s%s", full, why)
}

// warnEnding names at the operator's the robots whose programs do not keep running.
func (n *Node) warnEnding(v *verified.View, warn func(on bool, code, next, format string, args ...any)) {
	ending, why := n.whoSays(v, component.KeepsEnding, func(*member.Health) bool { return true })
	warn(ending != "", "keeps_ending", "what to do about each: starling rollout explain ROBOT", "a program ends again and again on %s: %s", ending, why)
}

// warnImages names at the operator's the robots that cannot hand on what they run.
func (n *Node) warnImages(v *verified.View, warn func(on bool, code, next, format string, args ...any)) {
	keeps, which := n.whoSays(v, component.HasAdded, func(*member.Health) bool { return true })
	warn(keeps != "", "image_added", "have the program write to $STARLING_DATA, which all releases share",
		"a program keeps files in its release's folder on %s (%s): they are lost with another release", keeps, which)
	changed, what := n.whoSays(v, component.HasChanged, func(*member.Health) bool { return true })
	warn(changed != "", "image_changed", "have the program write to $STARLING_DATA; until another release runs keep a machine on that has this one whole, such as this laptop",
		"a program has changed files of its own release on %s (%s): others cannot fetch them from there", changed, what)
}

// whoSays names, on an operator's node, the robots whose reason begins with some words, and how the
// first of them goes on.
func (n *Node) whoSays(v *verified.View, begin string, counts func(*member.Health) bool) (robots, rest string) {
	if n.operator == nil || v.Roster == nil {
		return "", ""
	}
	var names []string
	for _, r := range n.health.All() {
		m := v.Roster.At(r.Robot)
		if m == nil || m.Revoked || !strings.HasPrefix(r.Reason, begin) || !counts(&r.Health) || slices.Contains(names, string(m.ID)) {
			continue
		}
		if names = append(names, string(m.ID)); rest == "" {
			rest = strings.TrimPrefix(r.Reason, begin)
		}
	}
	slices.Sort(names)
	return text.Clip(strings.Join(names, " "), 100), rest
}

// warnEvents turns what happened lately into warnings: one for each kind and
// member, with the newest text.
func (n *Node) warnEvents(warn func(on bool, code, next, format string, args ...any)) {
	next := map[string]string{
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
	seen := map[string]bool{}
	all := n.events.since(0)
	for i := len(all) - 1; i >= 0 && time.Since(all[i].Time) < lately; i-- {
		e := all[i]
		if e.Kind == "joined" {
			seen["not-let-in"+e.Member] = true // it came back with another invite
		}
		if next[e.Kind] == "" || seen[e.Kind+e.Member] {
			continue
		}
		if e.Kind == "voting-ended" && n.voter.replica.Load() != nil && time.Since(e.Time) > leaderlessFor {
			continue // it votes again
		}
		seen[e.Kind+e.Member] = true
		code := strings.ReplaceAll(e.Kind, "-", "_")
		if code == "chunk_rejected" {
			code = "chunks_rejected"
		}
		warn(true, code, next[e.Kind], "%s (%s ago)", e.Text, time.Since(e.Time).Round(time.Second))
	}
}
