package diagnostics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/metrics/measure"
	"github.com/starling-swarm/starling/node/internal/metrics/series"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
)

// saveInterval is how often the metrics are saved, and thus how much of them a power loss can
// destroy.
const saveInterval = 10 * time.Minute

// Measure configures what a machine measures, in addition to the metrics that its releases define
// and those passed to Record. The zero value measures nothing.
type Measure struct {
	// Root is the directory that contains proc, sys and etc, which is "/" on a robot. If it is set,
	// the machine collects its built-in metrics and system facts.
	Root string
	// Measures lists the machine's metric sources and thresholds. See install.MachineMeasures.
	install.Measures
}

// MetricsConfig holds the dependencies of Metrics.
type MetricsConfig struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Documents *documents.Fetcher
	Programs  *programs.Set
	History   *history.Log
	Measure   Measure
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
	var names []string
	for _, r := range mt.Programs.Components {
		names = append(names, r.Name())
	}
	return mt.Board.Run(ctx, names)
}

// Record stores current values of this machine's metrics, keyed by metric name. Rollouts compare
// these values, and users can view them. Record may be called at any time after OpenMetrics. If
// some values are invalid, the valid values are still stored, and the error wraps model.ErrRequest
// and names the invalid values.
func (mt *Metrics) Record(values map[string]float64) error {
	var errs []error
	now := time.Now()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		errs = append(errs, mt.Board.Add(now, name, values[name]))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w: %w", model.ErrRequest, err)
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
