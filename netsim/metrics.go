package netsim

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"github.com/starling-swarm/starling/netsim/scenario"
)

// A gauge is one metric of one robot.
type gauge struct {
	*scenario.Metric
	own   float64 // the robot's baseline value
	noise *rand.Rand
	due   time.Time
}

// gaugesOf creates the gauges of a robot, each with a random baseline.
func (w *World) gaugesOf(robot string) (all []*gauge) {
	for i := range w.scenario.Metrics {
		m := &w.scenario.Metrics[i]
		r := rand.New(rand.NewChaCha8(w.random("metric", robot, m.Name)))
		all = append(all, &gauge{Metric: m, own: m.Usual * scatter(r, m.Spread), noise: r})
	}
	return all
}

func scatter(r *rand.Rand, deviation scenario.Share) float64 {
	return max(0, 1+r.NormFloat64()*float64(deviation)/float64(scenario.Whole))
}

// Probe checks the health of the payload. A running payload also submits the metrics that are due,
// as a real program does through the node's socket.
func (p *payload) Probe(ctx context.Context) error {
	if len(p.gauges) > 0 {
		if err := p.measure(); err != nil {
			return err
		}
	}
	return p.Driver.Probe(ctx)
}

func (p *payload) measure() error {
	what, runs := p.Running()
	rel, l := p.w.release(what.Release.Digest), p.r.running()
	if !runs || rel == nil || l == nil {
		return nil
	}
	now, values := time.Now(), map[string]float64{}
	for _, g := range p.gauges {
		if now.Before(g.due) && g.due.Sub(now) <= g.Every { // a longer wait means that the clock was set back
			continue
		}
		g.due, values[g.Name] = now.Add(g.Every), g.own*scatter(g.noise, g.Noise)
		for _, c := range rel.spec.Changes {
			if c.Metric != g.Name || c.Model != "" && c.Model != p.r.model {
				continue
			}
			if c.Gone {
				delete(values, g.Name)
				break
			}
			if values[g.Name] *= c.Times; c.Diverges {
				values[g.Name] = math.Inf(1)
			}
		}
	}
	return l.node.Record(values)
}
