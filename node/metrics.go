package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/measure"
)

// MetricsSchema is that of a MetricsView.
const MetricsSchema = "starling.metrics/v1"

var (
	// ErrNoMetrics is returned for a member whose build does not know the question: update it.
	ErrNoMetrics = errors.New("it runs an older Starling, which has no metrics")
	// ErrMetricsUnheard is returned for a member that does not answer: ask again when it is there.
	ErrMetricsUnheard = errors.New("it does not answer")
)

// MetricsView is how a machine fares, as it says itself. Times are by the clock of who has asked.
//
// What a daemon measures by itself is called cpu_percent, memory_percent, disk_percent, disk_free_bytes,
// temperature_celsius, battery_percent and program_restarts; a machine that cannot tell one lacks it.
type MetricsView struct {
	Schema  string       `json:"schema"`
	Node    member.ID    `json:"node"`
	Time    time.Time    `json:"time"`
	Metrics []MetricView `json:"metrics"` // by name
	// Facts are what changes seldom: "system", "kernel", "drivers", "firmware", "hardware".
	Facts map[string]string `json:"facts"`
	// Breached are the thresholds that are breached now, Failing the sources that give no values.
	Breached []MetricTrouble `json:"breached"`
	Failing  []MetricTrouble `json:"failing"`
}

// MetricView is one metric: its newest value, however old that is.
type MetricView struct {
	Name       string     `json:"name"`
	Value      float64    `json:"value"`
	AgeSeconds int64      `json:"age_seconds"`
	Day        *MetricDay `json:"day,omitempty"` // if it was asked for, and has values
}

// MetricDay is the last 24 hours of a metric, to seven digits.
type MetricDay struct {
	Count  int64   `json:"count"` // of values
	Min    float32 `json:"min"`
	Median float32 `json:"median"`
	Max    float32 `json:"max"`
	// Hours has the median of each, oldest first; nil where there was no value.
	Hours []*float32 `json:"hours"`
}

// MetricTrouble is a threshold that is breached, or a source that fails. Name stays the same while it lasts.
type MetricTrouble struct {
	Name  string    `json:"name"`
	Words string    `json:"words"`
	Since time.Time `json:"since"`
}

// Metric finds one by its name.
func (v *MetricsView) Metric(name string) (MetricView, bool) {
	for _, m := range v.Metrics {
		if m.Name == name {
			return m, true
		}
	}
	return MetricView{}, false
}

// Metrics asks a member how it fares; the empty id is this machine, which answers at any time after New.
// Without day the answer has a few hundred bytes. Errors wrap ErrNotReady, ErrNoMember, ErrNoMetrics or
// ErrMetricsUnheard.
func (n *Node) Metrics(ctx context.Context, id member.ID, day bool) (*MetricsView, error) {
	detail := measure.Now
	if day {
		detail = measure.LastDay
	}
	if id == "" || id == n.id() {
		return viewMetrics(n.id(), n.board.Report(time.Now(), detail)), nil
	}
	v := n.view()
	if v == nil || v.Roster == nil {
		return nil, ErrNotReady
	}
	m := v.Roster.ByID(id)
	if m == nil {
		return nil, fmt.Errorf("%w: %q", ErrNoMember, id)
	}
	r, err := n.askMetrics(ctx, m.Key, detail)
	if err != nil {
		return nil, fmt.Errorf("ask %s for its metrics: %w", id, err)
	}
	return viewMetrics(id, r), nil
}

func (n *Node) askMetrics(ctx context.Context, to envelope.Key, d measure.Detail) (*measure.Report, error) {
	if to == n.key() {
		return n.board.Report(time.Now(), d), nil
	}
	data, err := n.ask(ctx, to, measure.Protocol, measure.Question(d), measure.MaxReportBytes)
	switch {
	case errors.Is(err, p2p.ErrRefused):
		return nil, ErrNoMetrics
	case err != nil && ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		n.log.Debug("metrics not known", "peer", to.Short(), "err", err)
		if errors.Is(err, errPaced) {
			return nil, fmt.Errorf("%w: %w", ErrMetricsUnheard, errPaced)
		}
		return nil, ErrMetricsUnheard
	}
	return measure.ParseReport(data)
}

// answerMetrics answers each member once at a time.
func (n *Node) answerMetrics(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	d, err := measure.ParseQuestion(request)
	if err != nil {
		return nil, err
	}
	done, err := n.measuring.take(ctx, peer)
	if err != nil {
		return nil, err
	}
	defer done()
	return n.board.Report(time.Now(), d).Encode(), nil
}

func viewMetrics(id member.ID, r *measure.Report) *MetricsView {
	now := time.Now().UTC()
	troubles := func(list []measure.Trouble) []MetricTrouble {
		out := []MetricTrouble{}
		for _, t := range list {
			out = append(out, MetricTrouble{t.Name, t.Words, now.Add(-time.Duration(t.Age) * time.Second).Truncate(time.Second)})
		}
		return out
	}
	out := &MetricsView{
		Schema: MetricsSchema, Node: id, Time: now, Metrics: []MetricView{}, Facts: map[string]string{},
		Breached: troubles(r.Breaches), Failing: troubles(r.Faults),
	}
	maps.Copy(out.Facts, r.Facts)
	for _, v := range r.Values {
		m := MetricView{Name: v.Name, Value: v.Value, AgeSeconds: int64(v.Age)}
		if d := v.Day; d != nil {
			m.Day = &MetricDay{Count: int64(d.Count), Min: d.Min, Median: d.Median, Max: d.Max, Hours: d.Hours[:]}
		}
		out.Metrics = append(out.Metrics, m)
	}
	return out
}
