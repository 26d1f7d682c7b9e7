package node

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/measure"
)

// Measure says what a machine measures beside what its releases name and what Record is told. Its zero value
// measures nothing.
type Measure struct {
	// Root is where proc, sys and etc lie, "/" on a robot: the machine then measures itself, and has facts.
	Root string
	// Measures are its sources and thresholds: see install.MachineMeasures.
	install.Measures
}

// openBoard readies what measures and judges; Run and the components' programs start it.
func (n *Node) openBoard() {
	n.board.Open(measure.Config{
		Machine: n.cfg.Measure.Measures, Root: n.cfg.Measure.Root, Disk: n.cfg.Dir, Series: n.series, Log: n.log,
		Note: func(component string, over bool, words string) {
			ev := Event{Kind: "threshold", Member: string(n.id()), Component: component, Text: words}
			if over {
				ev.Kind = "threshold-over"
			}
			n.log.Info(ev.Kind, "component", component, "reason", words)
			n.note(ev)
		},
	})
}

func (n *Node) runBoard(ctx context.Context) error {
	var names []string
	for _, r := range n.components {
		names = append(names, r.Name())
	}
	return n.board.Run(ctx, names)
}

// metricWarnings are for thresholds that are breached here, and sources that fail.
func metricWarnings(b *measure.Board) (out []Warning) {
	breaches, faults := b.Troubles(time.Now())
	ago := func(t measure.Trouble) time.Duration { return time.Duration(t.Age) * time.Second }
	for _, t := range breaches {
		out = append(out, Warning{"threshold", fmt.Sprintf("%s (it began %s ago)", t.Words, ago(t)), "see how it came: starling metrics"})
	}
	for _, t := range faults {
		out = append(out, Warning{"metrics_missing", fmt.Sprintf("metrics are missing from %s: %s (for %s)", t.Name, t.Words, ago(t)),
			"look at what gives them, and at measure in robot.yaml or in the release's starling-release.yaml"})
	}
	return out
}
