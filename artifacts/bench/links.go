package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// A linkCase is a transfer from one laptop to several robots over an emulated link.
type linkCase struct {
	name, about string
	uplink      uplink
	link        link
	sizeMiB     int
	// robots is the size of the fleet. Zero means linkRobots.
	robots int
	// profile is the network profile of all members. Empty means the default.
	profile string
	// canary limits the transfer to the first robot, which downloads alone.
	canary bool
	// aim is the target time as a multiple of the best possible time. Zero means no target.
	aim    float64
	rivals []string
	// noSlowerThan names a rival whose time is a second target. It may be empty.
	noSlowerThan string
	// neighbour is a UDP stream that runs before and during the transfer. Nil means no stream.
	neighbour *flow
	// stability polls all nodes for suspected members and leader changes during the transfer.
	stability bool
}

const (
	linkRobots = 4
	// leadIn is how long the impairments are in force before a transfer starts.
	leadIn = 5 * time.Second
	// A competing system that needs more than slowRival times the best possible time runs for only
	// one round.
	slowRival = 10
)

const ms = time.Millisecond

var (
	mainRivals = []string{"aria2", serverCubic, serverBBR}
	allRivals  = slices.Concat(mainRivals, []string{"libtorrent"})
)

var (
	delayCase = linkCase{
		name: "link-delay", about: "32 MiB, 20 Mbit/s, 60 ms round trip", aim: 1.2, rivals: allRivals,
		sizeMiB: 32, uplink: radioUplink(20), link: link{Delay: 30 * ms},
	}
	lossCase = linkCase{
		name: "link-loss", about: "32 MiB, 20 Mbit/s, 60 ms round trip, 2 % loss", aim: 1.25, rivals: allRivals,
		sizeMiB: 32, uplink: radioUplink(20), link: link{Delay: 30 * ms, Loss: 0.02},
	}
	burstsCase = linkCase{
		name: "link-bursts", about: "32 MiB, 20 Mbit/s, 70 ms round trip, 10 % loss in bursts", aim: 1.4, rivals: allRivals,
		sizeMiB: 32, uplink: radioUplink(20), link: link{Delay: 30 * ms, Jitter: 10 * ms, Loss: 0.1, Burst: 3},
	}
	canaryCase = linkCase{
		name: "link-canary", about: "16 MiB to one canary, 5 Mbit/s, 250 ms round trip, 15 % loss in bursts", aim: 1.6, rivals: allRivals,
		sizeMiB: 16, uplink: radioUplink(5), link: link{Delay: 100 * ms, Jitter: 50 * ms, Loss: 0.15, Burst: 3}, canary: true,
	}
	fadesCase = linkCase{
		name: "link-fades", about: "64 MiB, 20 Mbit/s, each robot unreachable for 5 s in every 20 s", aim: 1.5, rivals: allRivals,
		sizeMiB: 64, uplink: radioUplink(20), link: link{Delay: 5 * ms, FadeEvery: 20 * time.Second, FadeFor: 5 * time.Second},
	}
	farCase = linkCase{
		name: "link-far", about: "32 MiB, 10 Mbit/s, 300 ms round trip, 20 % loss", aim: 1.4, rivals: mainRivals,
		sizeMiB: 32, uplink: radioUplink(10), link: link{Delay: 150 * ms, Loss: 0.2},
	}
	slowCase = linkCase{
		name: "link-slow", about: "12 MiB, 2 Mbit/s, 600 ms round trip, 3 % loss, profile mesh", aim: 1.4, rivals: mainRivals,
		sizeMiB: 12, uplink: radioUplink(2), link: link{Delay: 300 * ms, Loss: 0.03}, profile: "mesh",
	}
	weakUplinksCase = linkCase{
		name: "weak-uplinks", about: "24 MiB to 6 robots that send 1 Mbit/s, the laptop 40 Mbit/s, 50 ms round trip, 1 % loss",
		aim: 1.25, noSlowerThan: serverBBR, rivals: mainRivals,
		sizeMiB: 24, robots: 6, link: link{Delay: 25 * ms, Loss: 0.01},
		uplink: uplink{
			bitsPerSec: 1e6, bucketBytes: 16 << 10, queue: defaultQueue,
			laptop: &uplink{bitsPerSec: 40e6, bucketBytes: 32 << 10, queue: defaultQueue},
		},
	}
	oneChannelCase = linkCase{
		name: "one-channel", about: "8 MiB to 12 robots on one channel of 20 Mbit/s, 4 ms round trip, 2 % loss", aim: 1.3, rivals: mainRivals,
		sizeMiB: 8, robots: 12, uplink: radioUplink(100), link: link{Delay: 2 * ms, Loss: 0.02, ChannelRate: 20e6}, neighbour: ping(3, 4),
	}
	sharedCase = linkCase{
		name: "shared-channel", about: "8 MiB, one channel of 10 Mbit/s, 2 % loss: are members suspected, does the leader change?",
		sizeMiB: 8, uplink: radioUplink(20), link: link{Delay: 5 * ms, Loss: 0.02, ChannelRate: 10e6}, stability: true,
	}
)

// badLinkCases lists the cases that use the link emulator.
func badLinkCases() (all []benchCase) {
	add := func(cases ...linkCase) {
		for _, c := range cases {
			all = append(all, benchCase{c.name, c.about, c.run})
		}
	}
	add(delayCase, lossCase, burstsCase, canaryCase, fadesCase, farCase, slowCase, weakUplinksCase, oneChannelCase)
	all = append(all, benchCase{"link-first-start", "4 robots join and run their first release, with the fades of link-fades", (*bench).firstStart})
	add(lossCase.withoutBBR(1.3), burstsCase.withoutBBR(1.4), canaryCase.withoutBBR(5))
	for _, c := range append(neighbourCases(), sharedCase) {
		add(c, c.withoutBBR(0))
	}
	return all
}

// withoutBBR returns a copy of case c in which the hosts do not allow BBR congestion control. aim
// is the target time of the new case, as a multiple of the best possible time. The new case skips
// the competing systems, because their results would be the same as in case c.
func (c linkCase) withoutBBR(aim float64) linkCase {
	c.about, c.name = c.name+" with BBR refused", c.name+"-nobbr"
	c.uplink.refuseBBR, c.aim, c.rivals = true, aim, nil
	return c
}

// fleetSize returns the number of robots.
func (c linkCase) fleetSize() int { return cmp.Or(c.robots, linkRobots) }

// receivers returns how many robots must receive the image.
func (c linkCase) receivers() int {
	if c.canary {
		return 1
	}
	return c.fleetSize()
}

// best returns the best possible transfer time in seconds. The laptop's uplink must carry the image
// once, including headers and lost packets. All uplinks together must carry it once for each
// receiver (Kumar and Ross, 2006), and so must a shared channel.
func (c linkCase) best(sizeBytes int64) float64 {
	bits := 8 * float64(sizeBytes) * (segment + headers) / segment / c.link.delivered()
	n, laptop := float64(c.receivers()), float64(c.uplink.of(0).bitsPerSec)
	seconds := max(bits/laptop, n*bits/(laptop+n*float64(c.uplink.bitsPerSec)))
	if c.link.ChannelRate > 0 {
		seconds = max(seconds, n*bits/c.link.ChannelRate)
	}
	return seconds
}

// A linkResult is the outcome of one round.
type linkResult struct {
	transferred
	seconds        float64 // +Inf if the time limit ended the transfer
	before, during streamQuality
}

func (c linkCase) run(b *bench, ctx context.Context) error {
	if err := canUseNetns(); err != nil {
		return fmt.Errorf("%w: %w", errSkip, err)
	}
	im, err := b.image(max(1, c.sizeMiB/b.scale))
	if err != nil {
		return err
	}
	best := c.best(im.size)
	systems := b.contenders(c.rivals...)
	runs := make([][]linkResult, len(systems))
	for round := range b.rounds {
		for i, s := range systems {
			if round > 0 && !s.wholeNodes() && runs[i][0].seconds > slowRival*best {
				continue
			}
			r, err := c.round(ctx, b, s, im, round)
			if err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			runs[i] = append(runs[i], r)
		}
	}
	return c.print(b, systems, runs, im)
}

// round measures one transfer by one system.
func (c linkCase) round(ctx context.Context, b *bench, s system, im *image, round int) (r linkResult, err error) {
	t, err := c.prepare(ctx, b, s, im, round)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, t.close()) }()
	var stream *udpStream
	if c.neighbour != nil {
		if stream, err = startStream(t.network(), *c.neighbour); err != nil {
			return r, err
		}
	}
	err = c.impair(ctx, t.network())
	began := time.Now()
	if err == nil {
		r.transferred, err = t.run(ctx, b.limit)
	}
	if stream != nil {
		packets, failed := stream.stop()
		err = errors.Join(err, failed)
		r.before, r.during = quality(packets, time.Time{}, began), quality(packets, began, began.Add(r.took))
	}
	r.seconds = r.took.Seconds()
	if r.timedOut {
		r.seconds = math.Inf(1)
	}
	return r, err
}

// impair turns on the packet loss and the recurring outages of the case's link. It then waits for
// the duration leadIn, so that both are in effect before the transfer starts.
func (c linkCase) impair(ctx context.Context, w *netnsNetwork) error {
	if err := w.emulator.set(c.link); err != nil {
		return err
	}
	async.Sleep(ctx, leadIn)
	return context.Cause(ctx)
}

func (c linkCase) print(b *bench, systems []system, runs [][]linkResult, im *image) error {
	best := c.best(im.size)
	b.say("best possible: %.1f s", best)
	var t table
	t.add("system", "time", "x best", "target", "CPU s/GiB", "all rounds")
	timeOf := func(i int) float64 { return medianOf(runs[i], func(r linkResult) float64 { return r.seconds }) }
	rival := slices.IndexFunc(systems, func(s system) bool { return s.name == c.noSlowerThan })
	for i, s := range systems {
		seconds := timeOf(i)
		ratio, cpu, aim := "> "+number(b.limit.Seconds()/best, 2), "-", "-"
		if !math.IsInf(seconds, 1) {
			gib := float64(c.receivers()) * float64(im.size) / (1 << 30)
			ratio = number(seconds/best, 2)
			cpu = number(medianOf(runs[i], func(r linkResult) float64 { return r.cpuSeconds })/gib, 1)
		}
		if c.aim > 0 && s.wholeNodes() {
			aim = fmt.Sprintf("%g: %s", c.aim, verdict(seconds <= c.aim*best))
			if rival >= 0 {
				aim += fmt.Sprintf("; no slower than %s: %s", c.noSlowerThan, verdict(seconds <= timeOf(rival) && !math.IsInf(seconds, 1)))
			}
		}
		rounds := lists.Map(runs[i], linkResult.String)
		t.add(s.name, b.duration(seconds), ratio, aim, cpu, strings.Join(rounds, ", "))
	}
	err := t.print(b.out)
	if c.neighbour != nil {
		err = errors.Join(err, c.neighbour.print(b, systems, runs))
	}
	if c.stability {
		err = errors.Join(err, printStability(b, systems, runs))
	}
	return err
}

// printStability prints how stable gossip and Raft were during the transfer. For each system that
// runs complete Starling nodes, it prints the number of suspected members and the number of leader
// changes. Each number is the maximum over all runs of that system.
func printStability(b *bench, systems []system, runs [][]linkResult) error {
	var t table
	t.add("system", "polls", "most members suspected or dead", "most leader changes", "target: none")
	for i, s := range systems {
		if !s.wholeNodes() {
			continue
		}
		var polls, suspected, changes int
		for _, r := range runs[i] {
			polls, suspected = polls+r.seen.looks, max(suspected, r.seen.worst)
			changes = max(changes, len(r.seen.leaders)-1, len(r.seen.terms)-1)
		}
		t.add(s.name, fmt.Sprint(polls), fmt.Sprint(suspected), fmt.Sprint(changes), verdict(suspected == 0 && changes == 0))
	}
	return t.print(b.out)
}

// duration formats a time in seconds. +Inf means that a run exceeded the benchmark's time limit,
// and is formatted as ">" followed by that limit.
func (b *bench) duration(seconds float64) string {
	if math.IsInf(seconds, 1) {
		return fmt.Sprintf("> %.0f s", b.limit.Seconds())
	}
	return number(seconds, 1) + " s"
}

func verdict(met bool) string {
	if met {
		return "met"
	}
	return "MISSED"
}
