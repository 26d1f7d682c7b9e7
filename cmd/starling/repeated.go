package main

import (
	"context"
	"iter"
	"time"

	"github.com/starling-swarm/starling/node"
)

// repeatAfter is how long a watch goes without a look at the robots: a status counts them, and stays the
// same while one goes from step to step.
const repeatAfter = time.Second

// repeated is the statuses of watch, and the last of them again, at its later time, whenever none has come for repeatAfter.
func repeated(ctx context.Context, watch func(context.Context) iter.Seq2[*node.Status, error]) iter.Seq2[*node.Status, error] {
	type news struct {
		status *node.Status
		err    error
	}
	return func(yield func(*node.Status, error) bool) {
		ctx, stop := context.WithCancel(ctx)
		came := make(chan news)
		defer func() {
			stop()
			for range came { // until the watch has ended
			}
		}()
		go func() {
			defer close(came)
			for s, err := range watch(ctx) {
				came <- news{s, err}
			}
		}()
		var last news
		var at time.Time
		var again <-chan time.Time
		for {
			select {
			case n, more := <-came:
				if !more || !yield(n.status, n.err) || n.err != nil {
					return
				}
				last, at = n, time.Now()
			case <-again:
				later := *last.status
				later.Time = later.Time.Add(time.Since(at))
				if ctx.Err() != nil || !yield(&later, nil) {
					return
				}
			}
			again = time.After(repeatAfter)
		}
	}
}
