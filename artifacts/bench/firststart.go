package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/starling-swarm/starling/node/api"
)

const firstStartAim = time.Minute

// firstStart measures how long a new swarm on fading links needs to run its first release.
func (b *bench) firstStart(ctx context.Context) error {
	if err := canUseNetns(); err != nil {
		return fmt.Errorf("%w: %w", errSkip, err)
	}
	var t table
	t.add("system", "time", "aim", "all rounds")
	for _, s := range b.contenders() {
		if !s.wholeNodes() {
			continue
		}
		var times []float64
		var rounds []string
		for round := range b.rounds {
			took, running, err := b.firstStartRound(ctx, s, round)
			if err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			seconds, text := took.Seconds(), number(took.Seconds(), 1)
			if running < linkRobots {
				seconds, text = math.Inf(1), fmt.Sprintf("%d of %d robots after %.0f s", running, linkRobots, took.Seconds())
			}
			times, rounds = append(times, seconds), append(rounds, text)
		}
		seconds := median(times)
		aim := fmt.Sprintf("%.0f s: %s", firstStartAim.Seconds(), verdict(seconds <= firstStartAim.Seconds()))
		t.add(s.name, b.duration(seconds), aim, strings.Join(rounds, ", "))
	}
	return t.print(b.out)
}

// firstStartRound starts the robots and waits until the operator's node reports that all have
// committed the first release, or until the time limit. It returns how many have.
func (b *bench) firstStartRound(ctx context.Context, s system, round int) (took time.Duration, running int, err error) {
	self, err := b.commandOf(ctx, s)
	if err != nil {
		return 0, 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, runLimit+b.limit)
	defer cancel()
	network, err := b.newEmulatedNetwork(ctx, linkRobots+1, fadesCase.uplink, round)
	if err != nil {
		return 0, 0, err
	}
	f, err := b.newOperator(ctx, self, network)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	if err := fadesCase.impair(ctx, network); err != nil {
		return 0, 0, err
	}
	began := time.Now()
	if err := f.join(); err != nil {
		return 0, 0, err
	}
	operator := api.Dial(f.socket(0))
	defer operator.Close()
	for poll := time.Tick(250 * ms); running < linkRobots && took < b.limit; took = time.Since(began) {
		<-poll
		members, err := operator.Nodes(ctx)
		if err != nil {
			return 0, 0, fmt.Errorf("list the members: %w\n%s", err, f.logs())
		}
		running = 0
		for _, m := range members.Nodes {
			if len(m.Reports) > 0 && m.Reports[0].Running != nil && m.Reports[0].Phase == "committed" {
				running++
			}
		}
	}
	return took, running, nil
}
