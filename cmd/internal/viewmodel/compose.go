package viewmodel

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A Responses holds the API responses from which one frame is built. Only Status and Nodes are required.
type Responses struct {
	Status   *node.Status
	Nodes    *node.Nodes
	Releases *node.Releases
	Rollouts *node.Rollouts
	Explain  *node.Explanation // explains the latest rollout
	// explained is the step of that rollout when Explain was requested. It is empty if Explain is as new as
	// Status.
	explained string
	Courses   map[uint64]*node.Course // by rollout ID
	Started   map[uint64]time.Time
	// Own holds each member's view of itself. OwnErrors holds the error of the last such query, if it
	// failed.
	Own       map[string]*node.OwnView
	OwnErrors map[string]string
	Simulated bool
}

// jitter is the difference below which two times count as equal, because they are derived from ages
// in whole seconds.
const jitter = 2 * time.Second

// BuildFrame builds a frame from the responses in l. The frame shares its unchanged parts with the
// previous frame (before), which may be nil.
func BuildFrame(l *Responses, before *Frame) *Frame {
	if before == nil {
		before = &Frame{Head: &Head{}}
	}
	s := l.Status
	f := &Frame{Time: s.Time.UTC().Truncate(time.Millisecond)}
	var rollouts []*node.RolloutView
	if s.Rollout != nil {
		rollouts = append(rollouts, s.Rollout)
	}
	for i := range s.Beside {
		rollouts = append(rollouts, &s.Beside[i])
	}
	were, health := byName(before.Members), node.Assess(s, l.Nodes.Nodes)
	for i := range l.Nodes.Nodes {
		if w := &l.Nodes.Nodes[i]; !w.Revoked {
			was := were[string(w.ID)]
			f.Members = append(f.Members, shared(l.member(w, &health.Members[i], rollouts, was), was))
		}
	}
	head := &Head{
		Swarm: s.Swarm, SeenBy: string(s.Self.ID), Simulated: l.Simulated, Rebootstrapped: s.Order != nil && s.Order.Generation > 1, Frozen: s.Halted, FreezeReason: s.Halt,
		QuorumOK: s.Quorum.OK, Quorum: cmp.Or(s.Quorum.Text, s.Text), Releases: releases(l.Releases), Rollouts: []Rollout{},
		IntermittentPower: s.IntermittentPower,
	}
	head.setHealth(health)
	members := byName(f.Members)
	for _, r := range rollouts {
		head.Rollouts = append(head.Rollouts, l.rollout(r, members, before))
	}
	head.Past = l.past(head.Rollouts)
	f.Head = shared(head, before.Head)
	return f
}

// MarkStale returns the frame that follows f when no node responds. The parameter why gives the
// reason that the data is stale. f may be nil.
func MarkStale(f *Frame, now time.Time, why string) *Frame {
	now = now.UTC().Truncate(time.Millisecond)
	if f == nil {
		f = &Frame{Time: now, Head: &Head{Problems: []node.HealthProblem{}, Releases: []Release{}, Rollouts: []Rollout{}}}
	}
	head := *f.Head
	if head.StaleReason == "" {
		head.StaleSince = f.Time
	}
	head.StaleReason = why
	return &Frame{Time: now, Head: shared(&head, f.Head), Members: f.Members}
}

func releases(all *node.Releases) []Release {
	out := []Release{}
	if all == nil {
		return out
	}
	active := map[string]uint64{}
	for _, r := range all.Releases {
		if r.Active {
			active[r.Component] = r.Counter
		}
	}
	for _, r := range all.Releases {
		standing := "new"
		switch {
		case r.Rolling:
			standing = "rolling out"
		case r.Active:
			standing = activeRelease
		case r.Quarantined:
			standing = blockedRelease
		case r.Counter < active[r.Component]:
			standing = "older"
		}
		out = append(out, Release{Component: r.Component, Version: r.Version, State: standing, Notes: r.Notes, Previous: r.Previous, Missing: standing == "new" && len(r.Held) == 0})
	}
	return out
}

// maxPast limits Head.Past, because every change of the head repeats it.
const maxPast = 20

// past returns the newest rollouts other than the current ones.
func (l *Responses) past(current []Rollout) (out []PastRollout) {
	if l.Rollouts == nil {
		return nil
	}
	for _, r := range l.Rollouts.Rollouts {
		if len(out) < maxPast && !slices.ContainsFunc(current, func(c Rollout) bool { return c.ID == r.ID }) {
			out = append(out, PastRollout{
				ID: r.ID, Component: r.Component, To: r.Release.String(), Status: r.Status, Mark: statusMark(r.Status), Started: l.Started[r.ID].UTC(), Text: r.Text,
			})
		}
	}
	return out
}

func (l *Responses) member(w *node.NodeView, health *node.MemberHealth, rollouts []*node.RolloutView, was *Member) *Member {
	name := string(w.ID)
	m := &Member{
		Name: name, Index: int(w.Index), Robot: w.RoleValue() == member.Robot, Voter: w.Voter, Leader: w.Leader, Role: Role(w), Labels: w.Labels,
		Link: Link(w), Programs: []Program{}, Own: l.Own[name], OwnError: l.OwnErrors[name],
	}
	if !w.Self && w.Presence() != node.PresenceNotSeen {
		m.Since = ago(l.Nodes.Time, w.SinceSeconds)
		if was != nil {
			m.Since = steady(m.Since, was.Since)
		}
	}
	for i := range w.Reports {
		rep := &w.Reports[i]
		m.Programs = append(m.Programs, l.program(health, rep, rolloutOf(rollouts, rep.Component), was.Program(rep.Component)))
	}
	if len(m.Programs) == 0 && m.Own != nil { // a non-voter receives no reports from other robots
		m.Programs = l.ownPrograms(m.Own, rollouts)
	}
	for i := range m.Programs {
		p := &m.Programs[i]
		if p.isSettings() {
			p.describeSettings()
		}
		if pin, err := member.ParsePin(w.Labels[member.PinLabel(p.Component)]); err == nil { // the page shows an invalid pin as a label
			p.Pin = pin.String()
		}
	}
	m.Mark, m.Text = Idle, "runs no program"
	if m.Robot {
		m.Text = "has not reported to " + string(l.Status.Self.ID)
	}
	notable := slices.DeleteFunc(slices.Clone(m.Programs), func(p Program) bool { return p.isSettings() && p.settled() })
	for i, p := range notable {
		if i == 0 || slices.Index(marks, p.Mark) > slices.Index(marks, m.Mark) {
			if m.Mark, m.Text = p.Mark, p.Text; len(notable) > 1 {
				m.Text = p.Component + ": " + p.Text
			}
		}
	}
	if m.setHealth(health); m.Health == node.HealthOffline && health.Presence != node.PresenceNotResponding { // which is often brief
		m.Mark, m.Text = Offline, "is "+m.Presence
	}
	return m
}

func (h *Head) setHealth(a *node.Assessment) {
	h.Headline, h.Verdict, h.Problems = a.Headline, a.Verdict, a.Problems
}

// setHealth copies the assessment of a member whose programs are set.
func (m *Member) setHealth(h *node.MemberHealth) {
	m.Presence, m.Health, m.State, m.Detail = string(h.Presence), h.Health, h.State, h.Warning
	p := m.Program(h.Component)
	if h.Health == node.HealthHealthy { // only a pending or failed update is notable
		p = lists.FirstPointer(m.Programs, func(p Program) bool { return p.Mark == Waiting || p.Mark == Failed })
	}
	switch {
	case p != nil && len(m.Programs) > 1:
		m.Detail = p.Component + ": " + p.Text
	case p != nil:
		m.Detail = p.Text
	case h.Health == node.HealthUnknown:
		m.Detail = m.Text
	}
}

// program converts a robot's report to a Program. r is the component's rollout, or nil.
func (l *Responses) program(health *node.MemberHealth, rep *node.ReportView, r *node.RolloutView, was *Program) Program {
	robot := string(health.ID)
	p := Program{
		Component: rep.Component, Runs: version(rep.Running), Release: version(rep.Release), Phase: rep.Phase, Text: DescribeReport(rep), State: rep.Program,
		ReportedAt: ago(l.Nodes.Time, rep.AgeSeconds), HealthySeconds: rep.HealthySeconds, Crashes: rep.Crashes, Failures: rep.Failures,
	}
	if rep.PhaseValue() == member.Fetching {
		p.Progress = rep.Progress
	}
	if was != nil {
		p.ReportedAt = steady(p.ReportedAt, was.ReportedAt)
	}
	turn := r != nil && !r.Final && slices.Contains(r.Open, robot)
	switch {
	case r == nil || !slices.Contains(r.Opened, robot):
	case was != nil && was.Batch > 0 && was.Batch <= r.Batch && (!turn || was.Batch == r.Batch):
		p.Batch = was.Batch
	case turn:
		p.Batch = r.Batch
	}
	switch p.Mark = l.markOf(&p, r); {
	case rep.Program.Failing() && p.Mark != Busy:
		p.Mark = Failed
	case rep.Program == member.ProgramStopped:
		p.Mark = Waiting
	case rep.ResultValue() == member.Failed && r != nil && p.Release != r.Release.String() && p.Release != p.Runs: // the failure was in an earlier rollout
	case rep.ResultValue() == member.Failed && p.Release == p.Runs && health.Health == node.HealthHealthy: // the program has recovered
	case rep.ResultValue() == member.Failed:
		p.Mark = Failed
	case rep.ResultValue() == member.Deferred:
		p.Mark = Waiting
	case rep.Held && turn && p.Mark != Done && p.PhaseValue() != member.Trial:
		p.Mark, p.Text = Waiting, p.Text+"; the update lock is locked"
	}
	return p
}

func (l *Responses) ownPrograms(own *node.OwnView, rollouts []*node.RolloutView) []Program {
	out := []Program{}
	for _, o := range own.Programs {
		p := Program{Component: o.Component, Runs: o.Running, Phase: o.Phase, Text: "has " + cmp.Or(o.Running, "nothing") + " installed", ReportedAt: own.Time}
		p.Mark = l.markOf(&p, rolloutOf(rollouts, o.Component))
		if p.Mark == Busy || p.Mark == Waiting {
			p.Text += " (update: " + terms.Phase(o.Phase) + ")"
		}
		for _, probe := range o.Probes {
			if probe.Result == "fails" {
				p.Mark, p.Text = Failed, "has "+o.Running+" installed, but probe "+probe.Name+" is failing"
			}
		}
		out = append(out, p)
	}
	return out
}

// rolloutOf returns the rollout of a component, or nil.
func rolloutOf(all []*node.RolloutView, component string) *node.RolloutView {
	return lists.First(all, func(r *node.RolloutView) bool { return r.Component == component })
}

// markOf returns the status indicator of a healthy program. The result is Done if the program runs
// the target release. The target is the release of r or, if r is nil, the active release.
func (l *Responses) markOf(p *Program, r *node.RolloutView) Mark {
	goal := ""
	if r != nil {
		goal = r.Release.String()
	} else if i := slices.IndexFunc(l.Status.Components, func(c node.SwarmComponent) bool { return c.Name == p.Component }); i >= 0 {
		goal = version(l.Status.Components[i].Active)
	}
	switch p.PhaseValue() {
	case member.Fetching, member.Staging, member.Armed, member.Trial, member.Reverting:
		return Busy
	case member.Fetched, member.Staged:
		if r != nil && !r.Final || p.Release == goal {
			return Waiting
		}
	}
	if p.Runs == "" || p.Runs != goal {
		return Idle
	}
	return Done
}

// shared returns the old pointer (was) if its value is deeply equal to the new value (is), and
// otherwise the new pointer. Unchanged parts of a frame are then stored once and can be compared by
// pointer.
func shared[T any](is, was *T) *T {
	if reflect.DeepEqual(is, was) {
		return was
	}
	return is
}

func ago(now time.Time, seconds int64) time.Time {
	return now.UTC().Add(-time.Duration(seconds) * time.Second).Truncate(time.Second)
}

func steady(is, was time.Time) time.Time {
	if is.Sub(was).Abs() < jitter {
		return was
	}
	return is
}

func byName(members []*Member) map[string]*Member {
	out := make(map[string]*Member, len(members))
	for _, m := range members {
		out[m.Name] = m
	}
	return out
}

// nonNil replaces a nil slice with an empty one, so that it is not encoded as null in JSON.
func nonNil[T any](all []T) []T {
	if all == nil {
		return []T{}
	}
	return all
}
