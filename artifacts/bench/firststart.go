package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

const firstStartAim = time.Minute

// firstStart measures how long a new swarm on fading links needs to run its first release.
func (b *bench) firstStart(ctx context.Context) error {
	if err := canUseNetns(); err != nil {
		return fmt.Errorf("%w: %w", errSkip, err)
	}
	var t table
	t.add("system", "all running", "target", "all committed", "committed, all rounds")
	for _, s := range b.contenders() {
		if !s.wholeNodes() {
			continue
		}
		var runs []firstStartResult
		var rounds []string
		for round := range b.rounds {
			r, err := b.firstStartRound(ctx, s, round)
			if err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			text := number(r.committedSeconds, 1)
			if r.committed < linkRobots {
				text = fmt.Sprintf("%d of %d robots after %.0f s", r.committed, linkRobots, b.limit.Seconds())
			}
			runs, rounds = append(runs, r), append(rounds, text)
		}
		running := medianOf(runs, func(r firstStartResult) float64 { return r.runningSeconds })
		committed := medianOf(runs, func(r firstStartResult) float64 { return r.committedSeconds })
		// The commit follows the default health trial, which alone takes a minute.
		aim := fmt.Sprintf("%.0f s: %s", firstStartAim.Seconds(), verdict(running <= firstStartAim.Seconds()))
		t.add(s.name, b.duration(running), aim, b.duration(committed), strings.Join(rounds, ", "))
	}
	return t.print(b.out)
}

// A firstStartResult describes the deployment of a swarm's first release, as the operator's node
// observed it. The two times are measured from the start of the robots until the last robot was
// running the release, and until the last robot had committed it. A time is +Inf if the time limit
// expired first.
type firstStartResult struct {
	runningSeconds, committedSeconds float64
	committed                        int // number of robots
}

func (r *firstStartResult) update(members []node.NodeView, elapsed time.Duration) {
	running := 0
	r.committed = 0
	for _, m := range members {
		if len(m.Reports) == 0 || m.Reports[0].Running == nil {
			continue
		}
		running++
		if m.Reports[0].Phase == "committed" {
			r.committed++
		}
	}
	if running == linkRobots {
		r.runningSeconds = min(r.runningSeconds, elapsed.Seconds())
	}
	if r.committed == linkRobots {
		r.committedSeconds = elapsed.Seconds()
	}
}

func (b *bench) firstStartRound(ctx context.Context, s system, round int) (r firstStartResult, err error) {
	self, err := b.commandOf(ctx, s)
	if err != nil {
		return r, err
	}
	ctx, cancel := context.WithTimeout(ctx, runLimit+b.limit)
	defer cancel()
	network, err := b.newEmulatedNetwork(ctx, linkRobots+1, fadesCase.uplink, round)
	if err != nil {
		return r, err
	}
	f, err := b.newOperator(ctx, self, network, node.DefaultProfile)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	if err := fadesCase.impair(ctx, network); err != nil {
		return r, err
	}
	began := time.Now()
	if err := f.join(); err != nil {
		return r, err
	}
	operator := api.Dial(f.socket(0))
	defer operator.Close()
	r = firstStartResult{runningSeconds: math.Inf(1), committedSeconds: math.Inf(1)}
	for poll := time.Tick(250 * ms); r.committed < linkRobots && time.Since(began) < b.limit; <-poll {
		members, err := operator.Nodes(ctx)
		if err != nil {
			return r, fmt.Errorf("list the members: %w\n%s", err, f.logs())
		}
		r.update(members.Nodes, time.Since(began))
	}
	return r, nil
}
