package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// saveSeries is how often what was measured is written down, and so what a power cut costs of it.
const saveSeries = 10 * time.Minute

// Record keeps values of this machine's metrics, by name, as measured now: rollouts compare them, and
// people look at them. It may be called at any time after New. Those that are good are kept; the
// error, which wraps ErrRequest, names the others.
func (n *Node) Record(values map[string]float64) error {
	var errs []error
	now := time.Now()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		errs = append(errs, n.board.Add(now, name, values[name]))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w: %w", ErrRequest, err)
	}
	return nil
}

// keepSeries writes them down now and then, and when a component runs another release.
func (n *Node) keepSeries(ctx context.Context) error {
	tick := time.NewTicker(saveSeries)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-tick.C:
		case <-n.switched:
		}
		if err := n.series.Save(time.Now()); err != nil {
			n.log.Warn("metrics not written down", "err", err)
		}
	}
	return nil
}
