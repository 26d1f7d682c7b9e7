package netsim

import (
	"cmp"
	"fmt"
	"sync/atomic"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// An attachment is the scenario's description of a machine's network interface.
type attachment struct {
	preset     string
	radioRange float64
	up, down   scenario.Rate
}

func attachmentOf(g *scenario.Group) attachment { return attachment{g.Radio, g.Range, g.Up, g.Down} }

func (a attachment) radio() (fabric.Radio, error) {
	r, ok := fabric.Preset(a.preset)
	if !ok {
		return r, fmt.Errorf("unknown radio %q", a.preset)
	}
	if !r.Shared {
		r.Down = cmp.Or(float64(a.down), r.Down, r.Rate)
	}
	r.Range, r.Rate = cmp.Or(a.radioRange, r.Range), cmp.Or(float64(a.up), r.Rate)
	return r, nil
}

// A link is an entry of world.links with the names of the machines at its ends.
type link struct {
	*scenario.Link
	from, to map[string]bool
	used     atomic.Bool
}

type links []*link

func newLinks(s *scenario.Scenario) (all links) {
	set := func(p scenario.Pick) map[string]bool {
		return lists.Set(p.Choose(0, s.Who))
	}
	for i := range s.World.Links {
		l := &s.World.Links[i]
		all = append(all, &link{Link: l, from: set(l.From), to: set(l.To)})
	}
	return all
}

// tune implements fabric.Config.Tune.
func (all links) tune(from, to string, sender, receiver *fabric.Radio) {
	for _, l := range all {
		if !(l.from[from] && l.to[to] || !l.OneWay && l.from[to] && l.to[from]) {
			continue
		}
		l.used.Store(true)
		if l.Rate != nil {
			sender.Rate, receiver.Down = float64(*l.Rate), max(receiver.Down, float64(*l.Rate))
		}
		l.change(sender)
		l.change(receiver)
	}
}

// change applies the link's symmetric settings to radio r. These are the same for both ends of a
// hop: latency, jitter, loss, MTU and queue size.
func (l *link) change(r *fabric.Radio) {
	if l.Latency != nil {
		r.Latency = *l.Latency
	}
	if l.Jitter != nil {
		r.Jitter = *l.Jitter / 2 // as in the delay fault
	}
	if l.Loss != nil {
		r.Loss = l.Loss.Float()
	}
	if l.MTU != nil {
		r.MTU = int(*l.MTU)
	}
	if l.Queue != nil {
		r.Queue = int(*l.Queue)
	}
}

// slowest returns the lowest rate of any link, or the given rate if that is lower. Rates are in
// bits per second.
func (all links) slowest(rate float64) float64 {
	for _, l := range all {
		if l.Rate != nil {
			rate = min(rate, float64(*l.Rate))
		}
	}
	return rate
}

// idle describes each link that was never part of a route.
func (all links) idle() (list []string) {
	for i, l := range all {
		if !l.used.Load() {
			list = append(list, fmt.Sprintf("world.links[%d] had no effect: its endpoints were never in direct range; check their radios and ranges", i))
		}
	}
	return list
}
