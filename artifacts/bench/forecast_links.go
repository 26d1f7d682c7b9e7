package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// forecastLinkCases lists the link cases that have a scenario of the same name in the directory
// swarms.
var forecastLinkCases = []linkCase{delayCase, lossCase, burstsCase, canaryCase}

// forecast prints netsim's prediction for case c side by side with the results of real rollouts.
func (c linkCase) forecast(b *bench, ctx context.Context) error {
	if b.scale != 1 {
		b.say("%s skipped: its scenario has a fixed size, so -scale must be 1", c.name)
		return nil
	}
	im, err := b.image(c.sizeMiB)
	if err != nil {
		return err
	}
	fmt.Fprintln(b.out)
	var runs [][]phase
	for round := range b.rounds {
		phases, err := c.phases(ctx, b, im, round)
		if errors.Is(err, errTimeLimit) {
			b.say("%s skipped: the rollout did not complete within -limit %v", c.name, b.limit)
			return nil
		} else if err != nil {
			return err
		}
		runs = append(runs, phases)
	}
	return b.beside(ctx, "artifacts/bench/swarms/"+c.name+".yaml", runs, nil)
}

// phases runs one rollout until the receiving robots have committed the release. It returns the
// update phases that these robots passed through.
func (c linkCase) phases(ctx context.Context, b *bench, im *image, round int) (all []phase, err error) {
	t, err := c.prepareNodes(ctx, b, nodes, im, round)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, t.close()) }()
	if err := c.impair(ctx, t.network()); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, b.limit, errTimeLimit)
	defer cancel()
	began := time.Now()
	each := make([][]phase, linkRobots+1)
	_, _, err = t.rollOut(ctx, func(ctx context.Context, i int) (err error) {
		each[i], err = t.follow(ctx, i, nextVersion, began)
		return err
	})
	return slices.Concat(each...), err
}
