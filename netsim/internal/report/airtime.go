package report

import (
	"time"

	"github.com/starling-swarm/starling/netsim/fabric"
)

// saturated is the utilization from which a radio cell counts as full. The remaining gaps are too
// short to use.
const saturated = 0.9

// airtime tracks the utilization of radio cells.
type airtime struct {
	last map[cell]time.Duration // total busy time at the last update
	at   time.Duration
	peak map[cell]float64       // highest utilization between two updates
	full map[cell]time.Duration // total time spent saturated
	now  float64                // highest utilization of any cell since the last sample
}

// A cell is an area in which radios of one kind share a channel.
type cell struct {
	radio string
	x, y  int
}

func newAirtime() airtime {
	return airtime{last: map[cell]time.Duration{}, peak: map[cell]float64{}, full: map[cell]time.Duration{}}
}

// update records the total busy time of each cell.
func (a *airtime) update(now time.Duration, cells []fabric.CellTraffic) {
	window := now - a.at
	for _, c := range cells {
		k := cell{c.Radio, c.X, c.Y}
		if window > 0 {
			share := min(float64(c.Busy-a.last[k])/float64(window), 1)
			a.peak[k], a.now = max(a.peak[k], share), max(a.now, share)
			if share >= saturated {
				a.full[k] += window
			}
		}
		a.last[k] = c.Busy
	}
	a.at = now
}
