package main

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// The most delay and packet loss that an image transfer should add to a UDP stream that shares a
// robot's uplink with it.
const (
	maxAddedDelayMillis = 50 // at the 95th percentile
	maxAddedLossPercent = 1
)

// A direction identifies a sender and a receiver by member index. Member 0 is the operator's
// laptop.
type direction struct{ from, to int }

// neighbourCases returns the cases that measure how an image transfer affects a video stream when
// both share an uplink with a long packet queue. Either a robot or the laptop sends the stream. The
// transfer saturates a robot's uplink only at times. It saturates the laptop's uplink continuously,
// because the laptop is the only seed.
func neighbourCases() []linkCase {
	newCase := func(name, sender string, stream direction, delay time.Duration) linkCase {
		c := linkCase{name: name, sizeMiB: 32, uplink: radioUplink(20), link: link{Delay: delay}, neighbour: &stream}
		c.about = fmt.Sprintf("a 2 Mbit/s UDP stream from %s: 20 Mbit/s, 200 ms of queue, %d ms round trip", sender, 2*delay.Milliseconds())
		c.uplink.queue = 200 * ms
		return c
	}
	return []linkCase{
		newCase("neighbour", "a robot", direction{1, 0}, 0),
		newCase("neighbour-delay", "a robot", direction{1, 0}, 30*ms),
		newCase("neighbour-seed", "the laptop", direction{0, 1}, 30*ms),
	}
}

// streamQuality holds the delay and the loss rate of the packets that were sent in a period. Both
// values are NaN if no packets were sent.
type streamQuality struct {
	p95Millis   float64 // 95th percentile of the one-way delay of the packets that arrived
	lossPercent float64
}

func quality(packets []packet, from, until time.Time) streamQuality {
	var sent float64
	var delays []time.Duration
	for _, p := range packets {
		if p.sent.Before(from) || !p.sent.Before(until) {
			continue
		}
		sent++
		if !p.arrived.IsZero() {
			delays = append(delays, p.arrived.Sub(p.sent))
		}
	}
	q := streamQuality{p95Millis: math.NaN(), lossPercent: 100 * (1 - float64(len(delays))/sent)}
	if len(delays) > 0 {
		slices.Sort(delays)
		q.p95Millis = 1000 * delays[(95*len(delays)+99)/100-1].Seconds() // nearest rank
	}
	return q
}

func printNeighbour(b *bench, systems []system, runs [][]linkResult) error {
	var t table
	t.add("UDP stream next to", "p95 delay before", "during", fmt.Sprintf("target +%d ms", maxAddedDelayMillis),
		"loss before", "during", fmt.Sprintf("target +%d point", maxAddedLossPercent), "p95 of all rounds")
	for i, s := range systems {
		delayBefore := medianOf(runs[i], func(r linkResult) float64 { return r.before.p95Millis })
		delayDuring := medianOf(runs[i], func(r linkResult) float64 { return r.during.p95Millis })
		lossBefore := medianOf(runs[i], func(r linkResult) float64 { return r.before.lossPercent })
		lossDuring := medianOf(runs[i], func(r linkResult) float64 { return r.during.lossPercent })
		rounds := ""
		for _, r := range runs[i] {
			rounds += number(r.during.p95Millis, 0) + " "
		}
		t.add(s.name,
			number(delayBefore, 1)+" ms", number(delayDuring, 1)+" ms", verdict(delayDuring-delayBefore <= maxAddedDelayMillis),
			number(lossBefore, 2)+" %", number(lossDuring, 2)+" %", verdict(lossDuring-lossBefore <= maxAddedLossPercent), rounds)
	}
	return t.print(b.out)
}
