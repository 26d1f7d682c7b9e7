package status

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/metrics/measure"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// A warnFunc adds a warning if on is true. next is the step that a person should take.
type warnFunc func(on bool, code, next, format string, args ...any) added

// added is the result of a warnFunc. Its warning is nil if none was added.
type added struct{ warning *model.Warning }

// about sets the robots that the warning is about.
func (a added) about(robots ...string) {
	if a.warning != nil && len(robots) > 0 {
		a.warning.About = &model.Subject{Robots: robots}
	}
}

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
	c.warn(len(taken) > 0, "port_taken", "find the program with sudo ss -tulpn and stop it, then run: sudo systemctl restart starlingd",
		"another program is using port %s, so this node listens on different ports, which a firewall may block", strings.Join(taken, " and "))
}

func warnEquivocations(c *localCheck) {
	for _, e := range c.equivocations(c.View) {
		c.warn(true, "signed_twice", "inspect the machine, and revoke it: starling node revoke "+e.Member, "%s; one faulty voter cannot change the swarm state, but two could", e.Text)
	}
}

func warnClones(c *localCheck) {
	for _, x := range c.machine.Clones {
		name, omitted := c.machine.Omitted[x.Index]
		c.warn(omitted, "omitted", "unless it was revoked, create an invite with starling invite, then run on that machine: sudo starling join INVITE --service --rejoin",
			"%s is running but is no longer a member: a merge of two member lists has given its place to %s", name, c.View.NameOf(x.Index))
		why := "probably because a disk or SD card was cloned"
		if x.Index == c.View.Self && !c.OperatorNode { // an omitted machine does not know the member that has its index
			why = "because a disk or SD card was cloned, or because a merge has omitted one of them; an operator's laptop shows which"
		}
		c.warn(!omitted, "clone", "give one of the two machines a new identity: create an invite with starling invite, then run on that machine: sudo starling join INVITE --service --rejoin",
			"two machines use the identity of %s (at %s and %s), %s", c.View.NameOf(x.Index), x.HostA, x.HostB, why)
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
	const renew = "on the operator's laptop, run: starling key renew"
	left, owners := v.Trust.Expires().Sub(v.Now()), v.Trust.OwnerExpires().Sub(v.Now())
	warn(left <= 0, "trust_expired", renew, "the trust metadata has expired: rollouts still work, but robots cannot verify that their metadata is the newest")
	warn(left > 0 && (left < trustExpiryWarning || owners < ownerExpiryWarning), "trust_expires", renew, "the trust metadata expires in %s (the part signed by the owner key expires in %s)", wholeDays(left), wholeDays(owners))
	if err := v.CheckClock(); sn.OperatorNode && err != nil {
		warn(true, "clock", "set the clock: sudo timedatectl set-ntp true; if the clock is correct, run: starling key renew --today "+sn.Now.Format(time.DateOnly),
			"%s, so this node cannot create invites or bootstrap the swarm", legacy.WithoutPackages(err.Error()))
	}
	if now := sn.Now; sn.OperatorNode && v.TimeFloor().Sub(now) > maxClockSkew {
		today := now.Format(time.DateOnly)
		warn(true, "clock", "set the clock: sudo timedatectl set-ntp true; if the clock is correct, run: starling key renew --today "+today,
			"this machine's clock shows %s, but the swarm's signed metadata is already dated %s", today, v.TimeFloor().Format(time.DateOnly))
	}
}

// wholeDays formats a duration as a number of days, rounded down.
func wholeDays(d time.Duration) string {
	return human.Count(int(d/(24*time.Hour)), "day")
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
	warn(me.Role == member.Robot && !sn.HasComponents, "installs_nothing", "if a systemd service runs the robot's software, run: starling adopt UNIT; otherwise set \"base: false\" in /etc/starling/robot.yaml and run: sudo systemctl restart starlingd",
		"this robot installs no releases, because its configuration has \"base: true\"")
	if !sn.watchesSwarm() {
		return
	}
	reported := map[member.Index]bool{}
	for _, r := range sn.Health.All() {
		reported[r.Robot] = reported[r.Robot] || r.Component != reports.LevelComponent
	}
	var silent []string
	for _, g := range sn.Members {
		if m := v.Roster.At(g.Index); m != nil && m.Role == member.Robot && g.Index != v.Self && g.State == gossip.Alive && sn.Now.Sub(g.Since) > sn.reportGrace(g.Index) && !reported[g.Index] {
			silent = append(silent, string(m.ID))
		}
	}
	slices.Sort(silent)
	warn(len(silent) > 0, "runs_nothing", "to see the reason, run on the robot: sudo starling status", "these robots are online but send no health reports: %s", robotList(silent)).about(silent...)
}

// warnDisk warns about write errors and low disk space on this machine. If it watches the swarm, it
// also warns about write errors on robots.
func (sn *Snapshot) warnDisk(m *Machine, warn warnFunc) {
	why := m.WriteError
	warn(why != "", "disk_refuses", "free disk space; if the disk is read-only, run: sudo mount -o remount,rw DISK && sudo systemctl restart starlingd (replace a disk that turns read-only again)",
		"cannot write to %s: %s (installed programs keep running, but no release can be installed)", m.Dir, why)
	if sn.watchesSwarm() {
		for _, r := range sn.Health.All() {
			why := r.Cause()
			warn(why.Code == cause.DiskUnwritable && r.Component != fleetconfig.Component, "disk_refuses", "check the robot's disk; installed programs keep running, but no release can be installed",
				"the disk of %s is not writable: %s", sn.View.NameOf(r.Robot), why.Detail).about(sn.View.NameOf(r.Robot))
		}
	}
	if m.ReserveUsed {
		warn(true, "disk_full", "free space on the disk that holds "+m.Dir, "the disk is full or was full recently: %d KiB of the emergency reserve remain for the node's own files", m.ReserveLeft>>10)
	}
	err := m.SpaceError
	if full, ok := errors.AsType[*store.SpaceError](err); ok {
		warn(true, "disk_reserve", "free space on the disk that holds "+m.Dir+", or "+reduceReserveHint, "not enough disk space to download a release: %d MiB are free, and %d MiB are reserved", full.Free>>20, full.Reserve>>20)
	} else if err != nil && !errors.Is(err, os.ErrNotExist) {
		warn(true, "disk", "check the disk that holds "+m.Dir, "cannot determine the free disk space: %v", err)
	}
}

// warnNoSpace warns about robots that lack the disk space for a release.
func (sn *Snapshot) warnNoSpace(v *verified.View, warn warnFunc) {
	full, why := sn.robotsReporting(v, cause.NoDiskSpace, func(h *member.Health) bool { return h.Cause().Code == cause.NoDiskSpace && h.Result == member.Deferred })
	warn(len(full) > 0, "robot_full", freeSpaceHint, "not enough disk space for a release on %s", human.WithCause(robotList(full), why)).about(full...)
}

// warnNotRestored warns about robots whose rollback has not restored the program's data.
func (sn *Snapshot) warnNotRestored(v *verified.View, warn warnFunc) {
	robots, why := sn.robotsReporting(v, cause.DataNotRestored, func(h *member.Health) bool { return h.Cause().Code == cause.DataNotRestored })
	warn(len(robots) > 0, "data_not_restored", "repair the data in $STARLING_DATA; to see what remains of the backup, run on the robot: sudo starling logs --daemon",
		"a rollback has not restored the program's data on %s", human.WithCause(robotList(robots), why)).about(robots...)
}

// warnImages warns about programs that add or modify files in their
// release's directory.
func (sn *Snapshot) warnImages(v *verified.View, m *Machine, warn warnFunc) {
	keeps, which := sn.robotsReporting(v, cause.FilesAdded, func(h *member.Health) bool { return h.Cause().Code == cause.FilesAdded })
	warn(len(keeps) > 0, "image_added", "change the program to write to $STARLING_DATA, which is kept across releases",
		"a program on %s writes files into its release directory (%s); the next release discards these files, and a rollback may not restore them", robotList(keeps), which).about(keeps...)
	changed, what := sn.robotsReporting(v, cause.FilesModified, (*member.Health).Modified)
	warn(len(changed) > 0, "image_changed", "change the program to write to $STARLING_DATA; to restore the files, keep a machine with an unmodified copy online, such as this laptop, and run: starling node retry ROBOT",
		"a program on %s has modified files of its release (%s), so other robots cannot download these files from that robot", robotList(changed), cmp.Or(what, "to list them, run there: starling store verify")).about(changed...)
	for _, c := range m.Components {
		warn(len(c.Modified) > 0, "image_changed", "change the program to write to $STARLING_DATA; the next release replaces these files",
			"files of the installed release of %s are modified or damaged: %s", c.Name, human.JoinFirst(c.Modified, wording.MaxNamed, ", "))
	}
	warn(m.DamagedImages > 0, "store_damaged", "to list the releases, run: starling store verify; then import or ship their files again",
		"this machine's store has %s", human.Count(m.DamagedImages, "damaged image"))
}

// robotsReporting returns the robots whose reports satisfy counts, and the detail of the first such
// report that has the given code. Both results are empty unless this node watches the swarm.
func (sn *Snapshot) robotsReporting(v *verified.View, code cause.Code, counts func(*member.Health) bool) (robots []string, rest string) {
	if !sn.watchesSwarm() || v.Roster == nil {
		return nil, ""
	}
	var names []string
	for _, r := range sn.Health.All() {
		m := v.Roster.At(r.Robot)
		if m == nil || m.Revoked || !counts(&r.Health) || slices.Contains(names, string(m.ID)) {
			continue
		}
		if names = append(names, string(m.ID)); rest == "" && r.Cause().Code == code {
			rest = r.Cause().Detail
		}
	}
	slices.Sort(names)
	return names, rest
}

// eventHints maps the kinds of events that cause a warning to the next step.
var eventHints = map[string]string{
	"peer-fault":     "read the node's log on that member, or revoke the member: starling node revoke NAME",
	"chunk-rejected": "check that member's disk and memory, or revoke the member: starling node revoke NAME",
	"record-damaged": "check this machine's disk; the node has determined the installed release from the contents of the slots",
	"voting-ended":   "to see the cause, run: starling logs --daemon",
	"image-damaged":  "check this machine's disk, and import the release from a file: starling release import FILE.star",
	"image-mended":   "check this machine's disk, which may be failing",
	"not-let-in":     "create a new invite with starling invite, then run on the robot: sudo starling join FILE --service",
	"name-taken":     "to choose another name, set \"name\" in /etc/starling/robot.yaml on the robot and run: sudo systemctl restart starlingd",
	"not-published":  "run the command again (starling ship, starling release sign or starling key); if you already have, this warning clears within an hour",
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
	for i := len(all) - 1; i >= 0 && sn.Now.Sub(all[i].Time) < history.RecentEvents; i-- {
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
	switch key := cmp.Or(e.Key, legacy.AccusedKey(e.Text)); {
	case m == nil:
		return false
	case key != "":
		return key == m.Key.Short()
	}
	return verified.RosterEntry(r, member.ID(wording.FormerName(m.ID))) == nil
}

// warnMetrics warns about breached thresholds and failing metric sources on this machine.
func warnMetrics(m *Machine, warn warnFunc) {
	age := func(t measure.Problem) time.Duration { return time.Duration(t.Age) * time.Second }
	for _, t := range m.Breaches {
		warn(true, "threshold", "to see the metric's history, run: starling metrics", "%s (for %s)", t.Text, age(t))
	}
	for _, t := range m.FailingSources {
		warn(true, "metrics_missing", "check the metric source, and \"measure\" in robot.yaml or in the release's starling-release.yaml",
			"metrics are missing from %s: %s (for %s)", t.Name, t.Text, age(t))
	}
}

// reportGrace returns how long a member's first report may take to arrive.
func (sn *Snapshot) reportGrace(i member.Index) time.Duration {
	if sn.Members[i].Metered {
		return firstReportGrace + reports.MeteredInterval
	}
	return firstReportGrace
}

// warnMirror warns about the most urgent image that a base station or a voting laptop cannot download.
// An image that no robot needs may well be lost, so it causes a warning only if the disk is full.
func warnMirror(c *localCheck) {
	i := slices.IndexFunc(c.machine.Mirrored, func(x model.MirroredImage) bool { return x.Needed && x.Problem != "" || x.DiskFull })
	if i < 0 {
		return
	}
	x, next := c.machine.Mirrored[i], "switch on the laptop that shipped the release, or run: starling release import FILE.star"
	self := "base station"
	if c.OperatorNode {
		self, next = "laptop", "switch on a robot that has the release, or run: starling release import FILE.star"
	}
	if x.DiskFull {
		next = "free space on the disk that holds " + c.machine.Dir + ", or " + reduceReserveHint
	}
	c.warn(true, "base_incomplete", next, "this %s cannot download %s: %s", self, wording.DescribeImage(x.Release.Component, x.Release.String(), x.Variant), x.Problem)
}
