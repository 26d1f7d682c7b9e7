package auditreport

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/update"
)

// afterwards is the period after the queried time for which the audit also shows the robot's
// reports. Users rarely know the time of an incident to within a minute.
const afterwards = 10 * time.Minute

// An account is what the audit log of one member (the recorder) shows about the robot at the
// queried time.
type account struct {
	*recorderLog
	runs      map[string]*running // by component
	inContact bool                // the recorder was recording and the robot was reporting
	last      time.Time           // the last known contact with the robot
	thinned   bool
	missed    time.Time // when the recorder last dropped a record
	next      []Line
}

type running struct {
	report *member.Health // the newest report
	at     time.Time      // when it was recorded
	since  time.Time      // time of the first report that named this release
	before time.Time      // the same for the previous release; zero if unknown
	seen   bool           // contact was unbroken, so since is the exact time of the switch
}

// report verifies and returns the health report in e. It returns nil if e is not a valid report
// from m.
func (w *recorderLog) report(e entry, m *member.Member) *member.Health {
	if e.Kind != audit.Switch && e.Kind != audit.Report || !strings.HasPrefix(e.Name, strconv.Itoa(int(m.Index))+"/") {
		return nil
	}
	h, _, err := member.OpenHealth(e.Data, w.swarm.name, func(member.Index) envelope.Key { return m.Key })
	if err != nil && e.roster != nil && int(m.Index) < len(e.roster.Members) && e.roster.Members[m.Index].Key == m.Key && !e.carried {
		w.fault("a report attributed to %s has no valid signature", m.ID)
	}
	if err != nil {
		return nil
	}
	return h
}

func contactOf(e entry, m *member.Member) (c audit.Contact, ok bool) {
	ok = e.Kind == audit.Presence && e.Name == strconv.Itoa(int(m.Index)) && canonical.Decode(e.Data, 64, &c) == nil
	return c, ok
}

func (w *recorderLog) accountOf(m *member.Member, at time.Time) *account {
	h := &account{recorderLog: w, runs: map[string]*running{}}
	for _, e := range w.before {
		if c, ok := contactOf(e, m); ok {
			if h.inContact, h.thinned, h.last = !c.Silent, c.Thinned, e.Time; c.Silent {
				h.last = time.UnixMilli(c.Last)
			}
		} else if r := w.report(e, m); r != nil {
			h.addReport(e, r)
		} else if e.Kind == audit.Started {
			h.inContact = false
		} else if e.Kind == audit.Missed {
			h.missed = e.Time
		}
	}
	h.inContact = h.inContact && w.wasRecording(at)
	settled := false // silence is recorded some time after it began
	for _, e := range w.after {
		c, ok := contactOf(e, m)
		if last := time.UnixMilli(c.Last); ok && !settled && c.Silent && last.Before(at) {
			h.inContact, h.last = false, last
		}
		settled = settled || ok || e.Kind == audit.Started
		if e.carried || e.Time.Sub(at) > afterwards {
			continue
		}
		if r := w.report(e, m); r != nil {
			h.next = append(h.next, Line{Time: e.Time, Text: fmt.Sprintf("%s: %s %s", r.Component, m.ID, w.describeReport(r))})
		} else if last := time.UnixMilli(c.Last); ok && c.Silent && !last.Before(at) {
			h.next = append(h.next, Line{Time: last, Text: string(m.ID) + " sent its last report before contact was lost"})
		}
	}
	return h
}

func (h *account) addReport(e entry, r *member.Health) {
	was := h.runs[r.Component]
	if was != nil && r.Sequence <= was.report.Sequence {
		h.fault("an old report was recorded after a newer report")
		return
	}
	if was == nil || was.report.Running != r.Running || e.Kind == audit.Switch {
		next := &running{since: e.Time}
		if was != nil {
			next.before, next.seen = was.since, h.inContact && !h.thinned && !e.carried
		}
		was, h.runs[r.Component] = next, next
	}
	if was.report, was.at = r, e.Time; e.Time.After(h.last) {
		h.last = e.Time
	}
}

// summary lists the version of each component that the robot ran, according to the audit log behind
// h. Two members' logs agree about the robot if their summaries are equal.
func (h *account) summary() string {
	all := lists.Map(slices.Sorted(maps.Keys(h.runs)), func(name string) string { return name + " " + h.versionOf(name, h.runs[name].report.Running) })
	return strings.Join(all, ", ")
}

// isSwitching reports whether the robot may have changed its release immediately after it sent the
// health report r.
func isSwitching(r *member.Health) bool {
	return r.Phase == member.Trial && r.Running != r.Release || r.Phase == member.Reverting
}

// describeReport describes the health report r as a sentence without a subject. The caller puts the
// robot's name in front.
func (s *swarm) describeReport(r *member.Health) string {
	text, release := "runs "+s.version(r.Running), s.nameRelease(r.Component, r.Release)
	switch state := programOf(r); {
	case r.Component == fleetconfig.Component && r.Running == update.Packaged.Digest:
		text = "has no settings"
	case r.Component == fleetconfig.Component:
		text = "has " + fleetconfig.DescribeVersion(s.version(r.Running))
	case r.Running.IsZero():
	case state.NotRunning():
		text = fmt.Sprintf("has %s installed (not running: %s)", s.version(r.Running), state)
	case state == member.ProgramUnhealthy:
		text += " (unhealthy)"
	case state == member.ProgramUnknown:
		text = fmt.Sprintf("has %s installed (unknown whether it is running)", s.version(r.Running))
	}
	switch {
	case r.Leaving:
		return "is shutting down, and " + text
	case isSwitching(r) && r.Phase == member.Trial:
		text = "is switching from " + s.nameRelease(r.Component, r.Running) + " to " + release
	case r.Phase == member.Trial:
		text += ", in trial"
	case r.Phase == member.Committed && r.Component == fleetconfig.Component && r.Running == update.Packaged.Digest:
	case r.Phase == member.Committed:
		text += ", which has passed its trial"
	case r.Phase == member.Reverting:
		text += ", and is rolling back from " + release
	case r.Phase == member.Reverted:
		text += " after rolling back from " + release
	case r.Phase != member.Idle:
		text += ", and is preparing to install " + release
	}
	if r.Component == fleetconfig.Component && r.Result == member.Deferred && r.Program() == member.ProgramStopped {
		return text // the stopped program has its own report
	}
	if r.Result == member.Failed || r.Result == member.Deferred {
		text += "; " + release + " " + r.Result.String()
	}
	if r.Crashes > 0 && r.Component != fleetconfig.Component {
		text += fmt.Sprintf("; crashes since its node started: %d", r.Crashes)
	}
	if r.Reason != "" {
		text += ": " + cause.DescribeRobot(r.Cause())
	}
	if r.Cause().Shortened {
		text += " [truncated in the signed report; for the full text, run: starling preserve ROBOT]"
	}
	return text
}

// programOf returns the state of the report's program. The fleet configuration has none.
func programOf(r *member.Health) member.ProgramState {
	if r.Component == fleetconfig.Component {
		return member.ProgramNone
	}
	return r.Program()
}

// versionOf is like version, for a release that a robot has reported for a component.
func (s *swarm) versionOf(component string, d manifest.Digest) string {
	if component == fleetconfig.Component && d == update.Packaged.Digest {
		return "no settings"
	}
	return s.version(d)
}

// nameRelease is like versionOf, for a sentence. A version of the settings is a small number, which
// needs a noun.
func (s *swarm) nameRelease(component string, d manifest.Digest) string {
	version := s.versionOf(component, d)
	if component == fleetconfig.Component && s.version(d) != unreleased(d) {
		return fleetconfig.DescribeVersion(version)
	}
	return version
}

// unreleased describes a digest that is not a signed release.
func unreleased(d manifest.Digest) string {
	switch d {
	case manifest.Digest{}:
		return "nothing"
	case update.Adopted.Digest:
		return "the program from before Starling was set up"
	case update.Packaged.Digest:
		return "the preinstalled version"
	}
	return "an unknown release (" + d.Short() + ")"
}

// A remoteCommand is a verified control.Command.
type remoteCommand struct {
	Line
	digest  manifest.Digest
	outcome control.Outcome
}

var receiptKinds = []audit.Kind{audit.Receipt, audit.LockReceipt, audit.RollbackReceipt, audit.RollbackToReceipt}

// remoteCommands lists the commands that the robot had received by shortly after the queried time. It
// merges all recorders, because a receipt reaches only those that are online.
func remoteCommands(all []*account, m *member.Member, at time.Time) []Line {
	var commands []*remoteCommand
	byDigest := map[manifest.Digest]*remoteCommand{}
	for _, h := range all {
		for _, e := range slices.Concat(h.before, h.after) {
			if !slices.Contains(receiptKinds, e.Kind) || e.Name != strconv.Itoa(int(m.Index)) || e.roster == nil || memberWith(e.roster, m.Key) == nil {
				continue
			}
			c, err := h.remoteCommand(e, m, at)
			if err != nil {
				h.fault("a receipt attributed to %s failed verification: %v", m.ID, err)
			} else if known := byDigest[c.digest]; known == nil && e.Time.Sub(at) <= afterwards {
				commands, byDigest[c.digest] = append(commands, c), c
			} else if known != nil && known.outcome == control.Pending {
				known.Text, known.outcome = c.Text, c.outcome
			}
		}
	}
	slices.SortStableFunc(commands, func(a, b *remoteCommand) int { return a.Time.Compare(b.Time) })
	return lists.Map(commands, func(c *remoteCommand) Line { return c.Line })
}

// remoteCommand verifies the robot's signature on a receipt, and the operator's on the command in it.
func (w *recorderLog) remoteCommand(e entry, m *member.Member, at time.Time) (*remoteCommand, error) {
	r, err := control.OpenReceipt(e.Data, w.swarm.name, m.Key)
	if err != nil {
		return nil, err
	}
	_, by, err := w.signedBy(e.sets, r.Command, envelope.Command, envelope.SwarmScope(w.swarm.name), planRole)
	if err != nil {
		return nil, err
	}
	c, sealed, err := control.OpenCommand(r.Command, w.swarm.name, envelope.Only(by[0].Key))
	if err != nil {
		return nil, err
	}
	if c.Robot != m.Key {
		return nil, fmt.Errorf("the command is for key %s", c.Robot.Short())
	}
	text := r.Text
	if r.Outcome == control.Refused {
		text = legacy.CommandRefusedReason(text) // the line already has the rest
	}
	result := string(r.Outcome) + ": " + text
	if r.Outcome == control.Pending {
		result = "no result was recorded"
	}
	return &remoteCommand{digest: sealed.Digest(), outcome: r.Outcome, Line: Line{
		Time:     e.Time,
		Text:     fmt.Sprintf("%s requests a %s; %s", names(by), c.Describe(), result),
		Evidence: fmt.Sprintf("signed command %s, created at %s; receipt signed by %s", sealed.Digest().Short(), stamp(time.Unix(c.Created, 0), at), m.ID),
	}}, nil
}
