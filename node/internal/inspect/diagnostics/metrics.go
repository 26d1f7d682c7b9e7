package diagnostics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/metrics/measure"
	"github.com/starling-swarm/starling/node/internal/metrics/series"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
	"github.com/starling-swarm/starling/node/model"
)

// saveInterval is how often the metrics are saved, and thus how much of them a power loss can
// destroy.
const saveInterval = 10 * time.Minute

// MetricsConfig holds the dependencies of Metrics.
type MetricsConfig struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Documents *documents.Fetcher
	Programs  *programs.Set
	History   *history.Log
	Measure   model.Measure
	Log       *slog.Logger
}

// Metrics measures this machine, stores the values, and queries those of other members.
type Metrics struct {
	MetricsConfig
	Board    measure.Collector
	Series   *series.Store
	switched chan struct{} // signals that a component has switched releases; capacity 1
}

// OpenMetrics returns a Metrics with the values that were stored on disk. It takes no measurements
// yet. Measuring begins when the node runs and when the components' programs start.
func OpenMetrics(cfg MetricsConfig) *Metrics {
	mt := &Metrics{MetricsConfig: cfg, switched: make(chan struct{}, 1)}
	var err error
	if mt.Series, err = series.Open(cfg.Cluster.Dir.Path("metrics")); err != nil {
		cfg.Log.Warn("cannot read the saved metrics; starting without them", "err", err)
	}
	mt.openCollector()
	return mt
}

// Protocols lists the protocols that Metrics serves.
func (mt *Metrics) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		{Name: measure.Protocol, Idempotent: true, MaxRequest: measure.MaxRequestBytes, Handler: mt.RPC.Inspections.Serialize(mt.handleQuery)},
		{Name: voter.SampleProtocol, VotersOnly: true, MaxRequest: voter.MaxQuestionBytes, Handler: mt.handleSample},
	}
}

// Runs records which release a component runs.
func (mt *Metrics) Runs(component string, release manifest.Digest) {
	if mt.Series.SetRunning(time.Now(), component, release) {
		async.Signal(mt.switched)
	}
}

// Exited counts an unexpected exit of a component's program.
func (mt *Metrics) Exited(component string) { mt.Board.Exited(time.Now(), component) }

// openCollector configures the collector, which takes measurements and checks thresholds. The
// collector begins measuring only when the node runs and when the components' programs start.
func (mt *Metrics) openCollector() {
	mt.Board.Open(measure.Config{
		Machine: mt.Measure.Measures, Root: mt.Measure.Root, Disk: string(mt.Cluster.Dir), Series: mt.Series, Secrets: mt.Cluster.Secrets, Log: mt.Log,
		OnThreshold: func(component string, over bool, words string) {
			ev := model.Event{Kind: "threshold", Member: string(mt.Cluster.ID()), Component: component, Text: words}
			if over {
				ev.Kind = "threshold-over"
			}
			mt.Log.Info(ev.Kind, "component", component, "reason", words)
			mt.History.Record(ev)
		},
	})
}

func (mt *Metrics) Run(ctx context.Context) error {
	for _, r := range mt.Programs.Components() {
		if app := r.Application(); app != nil {
			mt.Board.OwnFacts = app.Facts()
		}
	}
	return mt.Board.Run(ctx, func() []string { return lists.Map(mt.Programs.Components(), (*component.Runner).Name) })
}

// Record stores current values of this machine's metrics, keyed by metric name. Rollouts compare
// these values, and users can view them. Record may be called at any time after OpenMetrics. If
// some values are invalid, the valid values are still stored, and the error wraps nodeerr.ErrRequest
// and names the invalid values.
func (mt *Metrics) Record(values map[string]float64) error {
	var errs []error
	now := time.Now()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		errs = append(errs, mt.Board.Add(now, name, values[name]))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w: %w", nodeerr.ErrRequest, err)
	}
	return nil
}

// SavePeriodically saves the metrics at regular intervals, when a component switches releases, and
// when ctx ends.
func (mt *Metrics) SavePeriodically(ctx context.Context) error {
	tick := time.NewTicker(saveInterval)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-tick.C:
		case <-mt.switched:
		}
		if err := mt.Series.Save(time.Now()); err != nil {
			mt.Log.Warn("cannot save the metrics", "err", err)
		}
	}
	return nil
}

var (
	ErrNoMetrics      = errors.New("the node runs an older version of Starling without metrics")
	ErrMetricsUnheard = errors.New("the node did not respond")
)

// View returns a member's metrics. An empty id selects this machine, which can be queried at any
// time after OpenMetrics. If the parameter day is set, the result also covers the last 24 hours.
// Otherwise the response is only a few hundred bytes. Errors wrap nodeerr.ErrNotReady,
// nodeerr.ErrNoMember, ErrNoMetrics or ErrMetricsUnheard.
func (mt *Metrics) View(ctx context.Context, id member.ID, day bool) (*model.MetricsView, error) {
	detail := measure.Now
	if day {
		detail = measure.LastDay
	}
	if id == "" || id == mt.Cluster.ID() {
		return viewMetrics(mt.Cluster.ID(), mt.Board.Report(time.Now(), detail)), nil
	}
	m, err := mt.RPC.Member(id)
	if err != nil {
		return nil, err
	}
	r, err := mt.requestMetrics(ctx, m.Key, detail)
	if err != nil {
		return nil, fmt.Errorf("cannot get the metrics of %s: %w", id, err)
	}
	return viewMetrics(id, r), nil
}

func (mt *Metrics) requestMetrics(ctx context.Context, to envelope.Key, d measure.Detail) (*measure.Report, error) {
	if to == mt.Cluster.Key() {
		return mt.Board.Report(time.Now(), d), nil
	}
	data, err := mt.RPC.Call(ctx, to, measure.Protocol, measure.EncodeRequest(d), measure.MaxReportBytes)
	switch {
	case errors.Is(err, p2p.ErrRefused):
		return nil, ErrNoMetrics
	case err != nil && ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		mt.Log.Debug("cannot fetch metrics", "peer", to.Short(), "err", err)
		if errors.Is(err, rpc.ErrRateLimited) {
			return nil, fmt.Errorf("%w: %w", ErrMetricsUnheard, rpc.ErrRateLimited)
		}
		return nil, fmt.Errorf("%w: %w", ErrMetricsUnheard, mt.RPC.WhyNoResponse(member.ID(mt.Cluster.PeerName(to))))
	}
	return measure.ParseReport(data)
}

// handleQuery responds with this machine's metrics.
func (mt *Metrics) handleQuery(_ context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	d, err := measure.ParseRequest(request)
	if err != nil {
		return nil, err
	}
	return mt.Board.Report(time.Now(), d).Encode(), nil
}

func viewMetrics(id member.ID, r *measure.Report) *model.MetricsView {
	now := time.Now().UTC()
	troubles := func(list []measure.Problem) []model.MetricTrouble {
		out := []model.MetricTrouble{}
		for _, t := range list {
			out = append(out, model.MetricTrouble{Name: t.Name, Words: t.Text, Since: now.Add(-time.Duration(t.Age) * time.Second).Truncate(time.Second)})
		}
		return out
	}
	out := &model.MetricsView{
		Schema: model.MetricsSchema, Node: id, Time: now, Metrics: []model.MetricView{}, Facts: map[string]string{},
		Breached: troubles(r.Breaches), Failing: troubles(r.Faults),
	}
	maps.Copy(out.Facts, r.Facts)
	for _, v := range r.Values {
		m := model.MetricView{Name: v.Name, Value: v.Value, AgeSeconds: int64(v.Age)}
		if d := v.Day; d != nil {
			m.Day = &model.MetricDay{Count: int64(d.Count), Min: d.Min, Median: d.Median, Max: d.Max, Hours: d.Hours[:]}
		}
		out.Metrics = append(out.Metrics, m)
	}
	return out
}

// handleSample responds with a signed sample of the metrics that a rollout's plan names.
func (mt *Metrics) handleSample(ctx context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	var q voter.SampleRequest
	if err := canonical.DecodeFormat(request, voter.MaxQuestionBytes, "question", rollout.SampleFormat, &q); err != nil {
		return nil, err
	}
	v := mt.Cluster.View()
	p, err := mt.Documents.Plan(ctx, v, q.Question.Plan)
	if err != nil {
		return nil, err
	}
	m := rollout.Sample{Format: rollout.SampleFormat, Robot: v.Self, Question: q.Question, Measures: make([]rollout.Measure, len(p.Metrics))}
	if r, err := mt.Programs.Find(p.Component); err == nil { // without the component, the sample stays empty
		now := time.Now()
		since := mt.Series.RunningSince(now, p.Component)
		m.Running, m.RanSeconds = r.Status().Running.Digest, uint32(min(max(0, now.Sub(since).Seconds()), math.MaxUint32))
		for i, w := range p.Metrics {
			m.Measures[i] = mt.Series.Measure(w.Name, now, since, time.Duration(q.Question.Seconds)*time.Second, m.Running == p.Release.Digest)
		}
	}
	return m.Seal(v.Swarm).Sign(mt.Cluster.PrivateKey).Encode(), nil
}
