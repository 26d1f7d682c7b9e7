package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

// knownMetrics holds the robots that responded to a metrics query, and the names of all their
// metrics.
type knownMetrics struct{ robots, names []string }

// lacks returns the plan's metrics that none of the robots has.
func (m *knownMetrics) lacks(p *rollout.Plan) []rollout.Watch {
	return slices.DeleteFunc(slices.Clone(p.Metrics), func(w rollout.Watch) bool { return slices.Contains(m.names, w.Name) })
}

// metricsQueryTimeout limits the total duration of the metrics queries. maxMetricsQueries limits
// the number of robots whose responses are collected.
const metricsQueryTimeout, maxMetricsQueries = 3 * time.Second, 8

// queryMetrics queries robots until every metric of the plan has been found. It is not an error if
// no robot responds; the draft then has no warnings about metrics.
func (p *Draft) queryMetrics(ctx context.Context, v *Operator) {
	if p.measured != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, metricsQueryTimeout)
	defer cancel()
	m := &knownMetrics{}
	for _, name := range v.Roster.Names(participants(p.Preview)) {
		if len(m.lacks(p.Plan)) == 0 || len(m.robots) == maxMetricsQueries || ctx.Err() != nil {
			return
		}
		if answer, err := v.Client.Metrics(ctx, member.ID(name), false); err == nil {
			p.measured, m.robots = m, append(m.robots, name)
			for _, metric := range answer.Metrics {
				m.names = append(m.names, metric.Name)
			}
		}
	}
}

// metricWarnings returns a warning for each watched metric that the queried robots do not have. The
// usual cause is a typo.
func (p *Draft) metricWarnings() (out []string) {
	if p.measured == nil {
		return nil
	}
	for _, w := range p.measured.lacks(p.Plan) {
		hint := ""
		if near := human.Nearest(w.Name, p.measured.names); near != "" {
			hint = "; did you mean " + near + "?"
		}
		out = append(out, fmt.Sprintf("metric %s was not found on the queried robots (%s), so the rollout will be held unless the release adds this metric%s",
			w.Name, strings.Join(p.measured.robots, " "), hint))
	}
	return out
}
