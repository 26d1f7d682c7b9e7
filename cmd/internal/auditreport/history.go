package auditreport

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
)

// maxNamed limits the robots that an evidence line lists for each result.
const maxNamed = 4

// A history builds the timeline of one component from a recorder's entries.
type history struct {
	*recorderLog
	component string
	robot     *member.Member
	from      time.Time
	lines     []Line

	of       map[uint64]string // the component of each rollout
	said     string            // the last rollout description that was added
	active   manifest.Ref
	opened   uint64 // the last rollout that opened a batch for the robot
	observed []observed
}

// observed is a signed robot report that was committed to the replicated log.
type observed struct {
	index  order.Pointer
	robot  member.ID
	result string
}

// history returns the swarm's decisions about a component from the given time on, each with its
// evidence. The result also includes the reports of the robot m about that component.
func (w *recorderLog) history(component string, m *member.Member, from time.Time) []Line {
	s := &history{recorderLog: w, component: component, robot: m, from: from, lines: []Line{}, of: map[uint64]string{}}
	for _, e := range w.before {
		switch e.Kind {
		case audit.Genesis, audit.Seats, audit.Order:
			s.order(e)
		case audit.Decision:
			if !e.Time.Before(from) && e.roster != nil {
				s.decision(e)
			}
		case audit.Withdrawal:
			if err := s.withdrawal(e, e.Data, "robots follow before the voters record it"); err != nil {
				s.fault("a rollback without a quorum failed verification: %v", err)
			}
		case audit.Switch, audit.Report:
			if h := w.report(e, m); h != nil && h.Component == component {
				s.add(e, "", "%s %s", m.ID, w.describeReport(h))
			}
		}
	}
	return s.lines
}

func (s *history) add(e entry, evidence, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if n := len(s.lines); !e.Time.Before(s.from) && (n == 0 || s.lines[n-1].Text != text) {
		s.lines = append(s.lines, Line{e.Time, text, evidence})
	}
}

func describeRollout(r *order.Rollout, roster *member.Roster) string {
	release := r.Release.Version
	if r.Component == fleetconfig.Component {
		release = fleetconfig.DescribeVersion(release)
	}
	state := terms.Status(r.Status.String())
	if !r.Status.Final() {
		state = terms.StatusIn(r.Status.String(), terms.Stage(r.Stage.String(), r.Wave))
	}
	text := fmt.Sprintf("rollout %d of %s: %s", r.ID, release, state)
	if r.Status != order.Running && r.Reason != "" && roster != nil {
		text += ": " + r.Why(roster).String()
	}
	return text
}

func (s *history) order(e entry) {
	o := e.order.Order
	var news []string
	if r := o.Rollout; r != nil {
		if s.of[r.ID] = r.Component; r.Component == s.component {
			if text := describeRollout(r, e.roster); text != s.said {
				news, s.said = append(news, text), text
			}
			if r.Opened.Has(int(s.robot.Index)) && s.opened != r.ID && !e.carried {
				news, s.opened = append(news, string(s.robot.ID)+" is cleared to update"), r.ID
			}
		}
	}
	if c := o.Component(s.component); c != nil && c.Active != s.active {
		news, s.active = append(news, "the swarm's active release is "+s.nameRelease(c.Name, c.Active.Digest)), c.Active
	}
	if len(news) > 0 {
		s.add(e, s.evidence(e), "%s", strings.Join(news, "; "))
	}
}

// evidence returns the line of text that justifies the order in e. The line names the voters that
// certified the order. It also summarizes the robots' reports that were committed up to this order
// and that no earlier line has listed.
func (s *history) evidence(e entry) string {
	c := e.order.Certificate
	if c == nil || e.roster == nil {
		return "swarm bootstrap, signed by the operator"
	}
	var by []string
	for _, sig := range c.Signatures {
		if m := memberWith(e.roster, sig.Key); m != nil && s.voters[sig.Key] && c.Statement.Verify(sig) {
			by = append(by, string(m.ID))
		}
	}
	slices.Sort(by)
	at := e.order.Order.Pointer()
	text := fmt.Sprintf("decision %s, signed by voters %s", at, strings.Join(by, " "))
	last, robots := map[member.ID]string{}, map[string][]string{}
	s.observed = slices.DeleteFunc(s.observed, func(o observed) bool {
		if !at.Before(o.index) {
			last[o.robot] = o.result
		}
		return !at.Before(o.index)
	})
	for _, id := range slices.Sorted(maps.Keys(last)) {
		robots[last[id]] = append(robots[last[id]], string(id))
	}
	parts := lists.Map(slices.Sorted(maps.Keys(robots)), func(result string) string { return human.JoinFirst(robots[result], maxNamed, " ") + " " + result })
	if len(parts) > 0 {
		text += "; based on signed reports: " + strings.Join(parts, ", ")
	}
	return text
}

func (s *history) decision(e entry) {
	var index order.Pointer
	d, err := rollout.DecodeDecision(e.Data)
	if err == nil {
		_, err = fmt.Sscanf(e.Name, "g%d/%d", &index.Generation, &index.Index)
	}
	if err == nil {
		switch d.Kind {
		case rollout.KindStart:
			err = s.started(e, d.Start)
		case rollout.KindIntent:
			err = s.intent(e, d.Intent)
		case rollout.KindWithdraw:
			err = s.withdrawal(e, d.Withdrawal, "the voters record it")
		case rollout.KindReport:
			err = s.tested(e, d.Report)
		case rollout.KindObserve, rollout.KindSample:
			s.observe(e, index, d)
		}
	}
	if err != nil {
		s.fault("decision %s failed verification: %v", e.Name, err)
	}
}

func (s *history) started(e entry, start *rollout.Start) error {
	if start == nil {
		return fmt.Errorf("the decision is empty")
	}
	p, digest, by, err := s.plan(e, start.Plan)
	if err == nil && p.Component == s.component {
		s.add(e, "signed plan "+digest.Short(), "%s starts the rollout of %s%s", names(by), p.Release.Version, human.WithCause("", p.Reason))
	}
	return err
}

func (s *history) intent(e entry, data []byte) error {
	var in rollout.Intent
	sealed, by, err := s.signedBy(e.sets, data, envelope.Intent, envelope.SwarmScope(s.swarm.name), planRole)
	if err == nil {
		err = sealed.Open(rollout.SkipIntentFormat, &in)
	}
	if of, ok := s.of[in.Rollout]; err != nil || in.Verb == rollout.VerbRenew || ok && of != s.component && s.version(in.To.Digest) == unreleased(in.To.Digest) {
		return err
	}
	what := fmt.Sprintf("\"%s\" for rollout %d", in.Verb, in.Rollout)
	if in.Robots != nil {
		what += ", robots " + strings.Join(e.roster.Names(*in.Robots), " ")
	}
	if !in.To.IsZero() {
		what += ", target release " + in.To.Version
	}
	s.add(e, "signed command "+sealed.Digest().Short(), "%s requests %s%s", names(by), what, human.WithCause("", in.Reason))
	return nil
}

// withdrawal adds a rollback that was signed without a quorum, with its state at the time of e.
func (s *history) withdrawal(e entry, data []byte, state string) error {
	var w rollout.Withdrawal
	sealed, by, err := s.signedBy(e.sets, data, envelope.Withdrawal, envelope.SwarmScope(s.swarm.name), planRole)
	if err == nil {
		err = sealed.Open(rollout.PairWithdrawalFormat, &w)
	}
	if err == nil && w.Component == s.component && len(w.Releases) > 0 {
		s.add(e, "signed command "+sealed.Digest().Short(), "%s rolls back %s without a quorum (%s)%s", names(by), w.Releases[0].Version, state, human.WithCause("", w.Reason))
	}
	return err
}

func (s *history) tested(e entry, data []byte) error {
	var r rollout.Report
	sealed, by, err := s.signedBy(e.sets, data, envelope.Report, envelope.TrustScope(s.trust.Root()), func(r order.Roles) envelope.Keys { return r.Report })
	if err == nil {
		err = sealed.Open(rollout.ReportFormat, &r)
	}
	if rel, _ := s.release(r.Release); err == nil && rel != nil && rel.Component == s.component {
		verdict := map[bool]string{true: "passed", false: "failed"}[r.Passed]
		s.add(e, "result signed by "+names(by), "%s of release %s (run by %s) %s, %d of %d runs failed%s", terms.Stage(r.Stage.String(), 0), rel.Version, r.By, verdict, r.Failed, r.Runs, human.WithCause("", r.Summary))
	}
	return err
}

// observe collects the correctly signed health reports and samples in the decision d. It ignores
// those with an invalid signature, as the replicated log does.
func (s *history) observe(e entry, index order.Pointer, d *rollout.Decision) {
	keyOf := func(i member.Index) envelope.Key {
		if int(i) < len(e.roster.Members) {
			return e.roster.Members[i].Key
		}
		return envelope.Key{}
	}
	for _, data := range d.Observe {
		var m rollout.Sample
		if h, _, err := member.OpenHealth(data, s.swarm.name, keyOf); err == nil && h.Component == s.component {
			result := h.Result.String()
			if h.Result == member.Unknown {
				result = h.Phase.String()
			} else if h.Result != member.Good && h.Reason != "" {
				result += " (" + cause.DescribeRobot(h.Cause()) + ")"
			}
			s.observed = append(s.observed, observed{index, e.roster.Members[h.Robot].ID, result})
		} else if sealed, err := envelope.Decode(data, envelope.Sample); err == nil && sealed.Open(rollout.SampleFormat, &m) == nil &&
			int(m.Robot) < len(e.roster.Members) && sealed.Verify(envelope.SwarmScope(s.swarm.name), envelope.Only(keyOf(m.Robot))) == nil && s.of[m.Question.Rollout] == s.component {
			s.observed = append(s.observed, observed{index, e.roster.Members[m.Robot].ID, "sent metrics"})
		}
	}
}
