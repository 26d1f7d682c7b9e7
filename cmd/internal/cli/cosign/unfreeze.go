package cosign

import (
	"context"
	"math"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// DraftUnfreeze writes the draft of an unfreeze that several people must sign.
func DraftUnfreeze(ctx context.Context, c *cli.Env, v *operator.Operator, h swarmdir.Dir, t halt.Token) error {
	known, err := haltCounter(ctx, v)
	if err != nil {
		return err
	}
	if t.Counter, err = h.NextCounter("halt", known); err != nil {
		return err
	}
	d := New(v.Status.Swarm, v.Trust)
	d.Halt = t.Seal().Encode()
	r, err := SignAndReview(ctx, c, h, d, v.Trust)
	if err != nil {
		return err
	}
	const file = "unfreeze.draft"
	return HandOver(d, r, file, "starling key publish "+human.ShellQuote(file))
}

// haltCounter returns the counter of the local node's newest freeze token, or 0 if the node has
// none. An unfreeze draft must start above this counter, because raising the counter later would
// invalidate the collected signatures. Counters are normally timestamps, but the current time is
// not always high enough: a freeze that was signed in advance has a counter in the future.
func haltCounter(ctx context.Context, v *operator.Operator) (uint64, error) {
	hand, err := v.Client.Handover(ctx)
	if err != nil {
		return 0, err
	}
	docs, err := join.DecodeMetaReply(hand.Documents)
	if err != nil {
		return 0, err
	}
	var t halt.Token
	if e, err := envelope.Decode(docs.Halt, envelope.Halt); err != nil || e.Open(halt.Format, &t) != nil {
		return 0, nil
	}
	if t.Counter == math.MaxUint64 {
		return 0, operator.ErrCounterExhausted
	}
	return t.Counter, nil
}
