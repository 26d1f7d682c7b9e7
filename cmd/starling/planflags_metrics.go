package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/starling-swarm/starling/cmd/internal/flagrules"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// watchFlag is --watch, which takes how long canaries are watched, and what of them: 30m, path_error_m.
type watchFlag struct {
	time    *string
	metrics []string
	timed   bool         // a time was among what it was told
	warn    func(string) // reports a replaced time; may be nil
}

func (w *watchFlag) String() string { return *w.time }
func (w *watchFlag) Type() string   { return "string" }

func (w *watchFlag) Set(text string) error {
	var rest []string
	for _, part := range splitList(text) {
		if name, _, _ := strings.Cut(part, "="); rollout.CheckMetricName(strings.TrimSpace(name)) == nil {
			w.metrics = append(w.metrics, part)
		} else if t := strings.TrimSpace(part); len(t) > 2 && unicode.IsLetter(rune(t[0])) && strings.ContainsAny(t, "-./") {
			w.metrics = append(w.metrics, part) // no time either: what is wrong with the name is said later
		} else {
			rest = append(rest, part)
		}
	}
	if rest != nil {
		later := strings.Join(rest, ",")
		if w.timed && w.warn != nil && later != *w.time {
			w.warn(flagrules.Replaced("watch", *w.time, later))
		}
		*w.time, w.timed = later, true
	}
	return nil
}

// sortWatch hands the metrics that --watch was told to --metrics. If it was told nothing else, its time
// is still for a file or a preset to say.
func (k *planFlags) sortWatch() {
	f, w := k.cmd.Flags(), &k.watched
	if len(w.metrics) == 0 {
		return
	}
	f.Lookup("watch").Changed = w.timed
	k.metrics = strings.Trim(k.metrics+","+strings.Join(w.metrics, ","), ",")
	w.metrics = nil
	f.Lookup("metrics").Changed = true
}

// metrics reads what a plan watches.
func (r *reader) metrics(text string) (out []rollout.Watch) {
	for _, part := range splitList(text) {
		if strings.TrimSpace(part) == "" {
			continue
		}
		w, err := rollout.ParseWatch(strings.TrimSpace(part))
		if err != nil && r.err == nil {
			r.err = usageError(fmt.Sprintf("%s: %v", cmp.Or(r.lines["metrics"], r.lines["watch"], "--metrics or --watch"), err))
		}
		out = append(out, w)
	}
	return out
}

// metricsReadBy refuses a plan with metrics where some machines may not be able to read it.
func metricsReadBy(watches bool, s *node.Status) error {
	if !watches || s.Order == nil || s.Order.Level >= rollout.MetricsLevel {
		return nil
	}
	return problem(api.Refused, operator.UpgradeHint, "to watch metrics needs feature level %d, and the swarm is at %d", rollout.MetricsLevel, s.Order.Level)
}

// metricsWords say what a plan watches.
func metricsWords(p *rollout.Plan) string {
	var all []string
	for _, w := range p.Metrics {
		all = append(all, w.String())
	}
	return "compared after each watch time, and held if worse: " + strings.Join(all, ", ")
}

// measuredBy is which metrics some robots have between them.
type measuredBy struct{ robots, names []string }

// lacks are those of the plan that none of them has.
func (m *measuredBy) lacks(p *rollout.Plan) []rollout.Watch {
	return slices.DeleteFunc(slices.Clone(p.Metrics), func(w rollout.Watch) bool { return slices.Contains(m.names, w.Name) })
}

// A person waits for so long, while so many robots are asked at most.
const measuredWithin, mostMeasured = 3 * time.Second, 8

// askMeasured asks robots until each metric of the plan is found. That none answers is no fault: the
// plan then has nothing to warn of.
func (p *draftPlan) askMeasured(ctx context.Context, v *view) {
	if p.measured != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, measuredWithin)
	defer cancel()
	m := &measuredBy{}
	for _, name := range v.roster.Names(taking(p.preview)) {
		if len(m.lacks(p.plan)) == 0 || len(m.robots) == mostMeasured || ctx.Err() != nil {
			return
		}
		if answer, err := v.client.Metrics(ctx, member.ID(name), false); err == nil {
			p.measured, m.robots = m, append(m.robots, name)
			for _, metric := range answer.Metrics {
				m.names = append(m.names, metric.Name)
			}
		}
	}
}

// metricWarnings name what the plan watches and those robots do not measure: mostly it is misspelt.
func (p *draftPlan) metricWarnings() (out []string) {
	if p.measured == nil {
		return nil
	}
	for _, w := range p.measured.lacks(p.plan) {
		out = append(out, fmt.Sprintf("no robot that was asked (%s) has a metric %s; unless the release brings it, the rollout will hold%s",
			strings.Join(p.measured.robots, " "), w.Name, didYouMean(w.Name, p.measured.names)))
	}
	return out
}
