package node

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/electorate"
)

// askSeats asks every seat once, and waits for the answers.
func (w *voter) askSeats(ctx context.Context, e *order.Electorate) {
	w.liveness.Watch(e, time.Now())
	var g errgroup.Group
	for _, v := range e.Voters {
		g.Go(func() error {
			if _, err := w.askSeat(ctx, v.Key); err != nil && ctx.Err() == nil {
				w.n.log.Debug("voter does not answer", "member", v.Member, "err", err)
			}
			return nil
		})
	}
	_ = g.Wait() // nil: whoever does not answer is not heard, and that is all
}

// askSeat asks a member how it stands, and notes the answer. It takes half of the
// usual time, for others wait for this voter meanwhile.
func (w *voter) askSeat(ctx context.Context, k envelope.Key) (electorate.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, w.n.time.call/2)
	defer cancel()
	a, err := w.n.probe(ctx, k)
	if err != nil {
		a = electorate.Answer{}
	}
	w.liveness.Note(k, a, time.Now())
	return a, err
}
