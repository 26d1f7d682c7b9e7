package exposition

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/model"
)

// maxMetricAge is the age in seconds at which a metric's last value is omitted.
const maxMetricAge = 24 * 60 * 60

// A view holds the data for one page.
type view struct {
	status  *node.Status
	nodes   []node.NodeView // set only on nodes that watch the whole swarm, to avoid a quadratic number of series
	alerts  *api.Alerts
	metrics *node.MetricsView
}

func (v *view) page() []byte {
	p, s := &page{}, v.status
	p.one("node_info", "The swarm, member name, role and platform of this node.", 1, "swarm", s.Swarm, "member", string(s.Self.ID), "role", s.Self.Role, "platform", s.Self.Platform)
	p.one("node_joined", "Whether this node has joined its swarm.", boolValue(s.Joined))
	p.family("warning", "A warning that starling status shows on this node.")
	for _, w := range s.Warnings {
		p.add(1, "code", w.Code)
	}
	if s.Joined {
		p.swarm(s)
		p.members(s, v.nodes)
		p.rollouts(s)
	}
	if len(v.nodes) > 0 {
		p.health(node.Assess(s, v.nodes))
	}
	p.components(s.Here)
	p.alerts(v.alerts)
	p.measured(v.metrics)
	return p.encode()
}

func (p *page) swarm(s *node.Status) {
	p.one("updates_frozen", "Whether updates are frozen.", boolValue(s.Halted))
	p.one("intermittent_power", "Whether the power of the robots is cut routinely.", boolValue(s.IntermittentPower))
	p.one("node_deciding", "Whether this node is a voter.", boolValue(s.Self.Voter))
	p.one("node_leading", "Whether this node is the leader.", boolValue(s.Self.Leader))
	if o, q := s.Order, &s.Quorum; o != nil {
		p.one("order_index", "Index of the newest swarm state that this node has verified.", float64(o.Index))
		p.one("feature_level", "Feature level of the swarm.", float64(o.Level))
		p.one("deciding_seats", "Number of voters.", float64(len(q.Voters)))
		p.one("deciding_needed", "Number of voters needed for a quorum.", float64(q.Need))
		p.one("deciding_on", "Number of voters that are online, as seen by this node.", float64(q.Alive))
		p.one("leader_known", "Whether this node knows the current leader.", boolValue(q.Leader != ""))
	}
	p.family("release_active_info", "The active release of a component.")
	for _, c := range s.Components {
		if c.Active != nil {
			p.add(1, "component", c.Name, "version", c.Active.Version)
		}
	}
	p.one("releases_blocked", "Number of blocked releases.", float64(len(s.Quarantine)))
	p.family("peer_faults_total", "Number of faults by peers that this node has detected, by kind.")
	faults := map[string]uint64{}
	for _, f := range s.Transfer.Faults {
		faults[f.Kind] += f.Count
	}
	for _, kind := range []string{"wrong-bytes", "protocol", "false-have", "stalled", "flood"} {
		p.add(float64(faults[kind]), "kind", kind)
	}
}

func (p *page) members(s *node.Status, all []node.NodeView) {
	m := &s.Members
	p.family("members", "Number of members by gossip state, as seen by this node.")
	p.add(float64(m.Alive), "state", "alive")
	p.add(float64(m.Suspect), "state", "suspect")
	p.add(float64(m.Dead), "state", "dead")
	p.add(float64(m.Left), "state", "left")
	p.add(float64(m.Unheard), "state", "unheard")
	each := func(value func(w *node.NodeView, on bool) bool) {
		for i := range all {
			if w := &all[i]; !w.Revoked {
				p.add(boolValue(value(w, w.Online())), "member", string(w.ID), "role", w.Role)
			}
		}
	}
	p.family("member_up", "Whether the member is online, as seen by this node.")
	each(func(_ *node.NodeView, on bool) bool { return on })
	p.family("member_silent", "Whether the member is unreachable and did not announce a shutdown. Always 0 for robots with intermittent power.")
	each(func(w *node.NodeView, on bool) bool {
		return !on && !w.Goodbye && !(s.IntermittentPower && w.RoleValue() == member.Robot)
	})
}

// health adds the assessment that "starling status" and the web page show.
func (p *page) health(a *node.Assessment) {
	p.one("problems", "Number of problems that starling status shows, without their consequences.", float64(len(a.Problems)))
	p.family("robots", "Number of robots by their health, as seen by this node.")
	for _, h := range model.Healths {
		p.add(float64(len(a.Robots(h))), "health", string(h))
	}
}

func (p *page) rollouts(s *node.Status) {
	if s.Rollout == nil {
		return
	}
	all := append([]node.RolloutView{*s.Rollout}, s.Beside...)
	p.family("rollout_info", "The latest rollout of a component, with its stage and status.")
	for i := range all {
		r := &all[i]
		p.add(1, "component", r.Component, "rollout", strconv.FormatUint(r.ID, 10), "version", r.Release.Version, "stage", r.Stage, "status", r.Status)
	}
	p.family("rollout_held", "Whether the latest rollout of a component is held or paused.")
	for i := range all {
		p.add(boolValue(all[i].StatusValue() == order.Held), "component", all[i].Component)
	}
	p.family("rollout_robots", "Number of robots by their state in the latest rollout, as reported to this node.")
	for i := range all {
		c := all[i].Counts
		if c == nil {
			continue
		}
		states := []string{"fetching", "switching", "committed", "failed", "deferred", "not_running"}
		for j, count := range []int{c.Fetching, c.Switching, c.Committed, c.Failed, c.Deferred, c.NotRunning} {
			if c.Heard > 0 || c.Unknown == 0 { // without any report, the counts are unknown and not zero
				p.add(float64(count), "component", all[i].Component, "state", states[j])
			}
		}
		p.add(float64(c.Unknown), "component", all[i].Component, "state", "unknown")
	}
}

func (p *page) components(here []node.ComponentView) {
	p.family("component_info", "The installed version and the update phase of a component on this robot.")
	for i := range here {
		c, version := &here[i], ""
		if c.Running != nil && (c.Name != fleetconfig.Component || c.Running.Counter > 0) {
			version = c.Running.Version
		}
		p.add(1, "component", c.Name, "version", version, "phase", c.Phase)
	}
	p.family("component_program", "The state of a component's program on this robot.")
	programs := slices.DeleteFunc(slices.Clone(here), func(c node.ComponentView) bool { return c.Name == fleetconfig.Component })
	for i := range programs {
		p.add(1, "component", programs[i].Name, "state", string(cmp.Or(programs[i].Program, member.ProgramUnknown)))
	}
	each := func(of []node.ComponentView, name, help string, value func(*node.ComponentView) float64) {
		p.family(name, help)
		for i := range of {
			p.add(value(&of[i]), "component", of[i].Name)
		}
	}
	each(here, "component_failed", "Whether the component's newest release has failed on this robot.", func(c *node.ComponentView) float64 { return boolValue(c.ResultValue() == member.Failed) })
	each(programs, "component_stopped", "Whether the component's program was stopped manually or cannot be started.", func(c *node.ComponentView) float64 { return boolValue(c.Stopped != "") })
	each(programs, "component_locked", "Whether the component's update lock is locked.", func(c *node.ComponentView) float64 { return boolValue(!c.Gate.Open) })
	each(programs, "component_healthy_seconds", "How long the component's program has been healthy.", func(c *node.ComponentView) float64 { return float64(c.HealthySeconds) })
	each(programs, "component_crashes", "Number of unexpected exits of the component's program with this release.", func(c *node.ComponentView) float64 { return float64(c.Crashes) })
	each(programs, "component_probe_failures", "Number of failed health probes of the component with this release.", func(c *node.ComponentView) float64 { return float64(c.Failures) })
	each(here, "component_progress_ratio", "Downloaded fraction of the component's next release.", func(c *node.ComponentView) float64 { return float64(c.Progress) / 1000 })
}

func (p *page) alerts(a *api.Alerts) {
	if a.Watches == "nothing" {
		return
	}
	p.family("alert", "An alert that is firing on this node.")
	count := map[string]int{}
	for _, x := range a.On {
		count[x.Rule]++
		p.add(1, "rule", x.Rule, "member", x.Member, "name", x.Name)
	}
	p.family("condition", "A condition that causes a firing alert, labelled with its warning code.")
	for _, x := range a.On {
		if x.Code != "" {
			p.add(1, "code", x.Code, "member", x.Member, "name", x.Name)
		}
	}
	p.family("alerts", "Number of firing alerts on this node, by rule.")
	for _, rule := range a.Rules {
		p.add(float64(count[rule]), "rule", rule)
	}
	each := func(name, help string, value func(api.AlertWay) uint64) {
		p.family(name, help)
		for _, w := range a.Ways {
			p.add(float64(value(w)), "way", w.Way)
		}
	}
	each("alert_messages_sent_total", "Number of alert messages delivered, by channel.", func(w api.AlertWay) uint64 { return w.Sent })
	each("alert_messages_lost_total", "Number of alert messages dropped, by channel.", func(w api.AlertWay) uint64 { return w.Lost })
	each("alert_messages_waiting", "Number of alert messages queued, by channel.", func(w api.AlertWay) uint64 { return uint64(w.Waiting) })
}

func (p *page) measured(m *node.MetricsView) {
	p.family("measured", "The newest value of a metric of this machine, in the unit of its source.")
	for _, x := range m.Metrics {
		if x.AgeSeconds < maxMetricAge {
			p.add(x.Value, "metric", x.Name)
		}
	}
	p.family("measured_age_seconds", "Age of the newest value of a metric.")
	for _, x := range m.Metrics {
		p.add(float64(x.AgeSeconds), "metric", x.Name)
	}
	p.family("threshold_breached", "A metric threshold that is breached on this machine.")
	for _, x := range m.Breached {
		p.add(1, "threshold", x.Name)
	}
	p.family("source_failing", "A metric source that returns no values.")
	for _, x := range m.Failing {
		p.add(1, "source", x.Name)
	}
}

// contentType identifies the Prometheus text format.
const contentType = "text/plain; version=" + expfmt.TextVersion + "; charset=utf-8"

// A page collects metric families. Metric names and help texts are constants of this package.
// User-defined names appear only in label values, where any character is allowed.
type page struct {
	families []*dto.MetricFamily
	seen     map[string]bool // label sets of the last family
}

// family starts a new metric family. If the name ends in _total, the family is a counter. Otherwise
// it is a gauge.
func (p *page) family(name, help string) {
	kind := dto.MetricType_GAUGE
	if strings.HasSuffix(name, "_total") {
		kind = dto.MetricType_COUNTER
	}
	p.families = append(p.families, &dto.MetricFamily{Name: new("starling_" + name), Help: &help, Type: &kind})
	p.seen = map[string]bool{}
}

// add adds a sample to the most recently started metric family. The arguments in labels alternate
// between label names and values. If an earlier sample has the same labels, the new sample is
// dropped.
func (p *page) add(value float64, labels ...string) {
	m := &dto.Metric{Gauge: &dto.Gauge{Value: &value}, Counter: &dto.Counter{Value: &value}} // the family's type selects one
	key := ""
	for pair := range slices.Chunk(labels, 2) {
		if text := strings.ToValidUTF8(pair[1], "?"); text != "" { // Prometheus treats an empty label as absent
			m.Label = append(m.Label, &dto.LabelPair{Name: &pair[0], Value: &text})
			key += pair[0] + strconv.Quote(text)
		}
	}
	if f := p.families[len(p.families)-1]; !p.seen[key] {
		f.Metric, p.seen[key] = append(f.Metric, m), true
	}
}

// encode returns the families that have samples, in the text format.
func (p *page) encode() []byte {
	var text bytes.Buffer
	for _, f := range p.families {
		if len(f.Metric) > 0 {
			_, _ = expfmt.MetricFamilyToText(&text, f) // cannot fail: the family is valid and the writer is a buffer
		}
	}
	return text.Bytes()
}

// one adds a family with a single sample.
func (p *page) one(name, help string, value float64, labels ...string) {
	p.family(name, help)
	p.add(value, labels...)
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
