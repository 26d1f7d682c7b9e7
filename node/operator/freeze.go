package operator

import (
	"cmp"
	"context"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/halt"
)

// maxFreezeReason is the longest reason that halt.Open accepts, in bytes.
const maxFreezeReason = 100

// A FreezeRequest describes a freeze. All fields are optional.
type FreezeRequest struct {
	Reason string // at most 100 bytes
	// Swarm and Send, if set, are used instead of the Operator's snapshot and client, so that a
	// freeze can be sent while the local node is down. Swarm is the swarm's ID, and Send delivers
	// the signed token.
	Swarm string
	Send  func(ctx context.Context, token []byte) (*node.Halting, error)
}

// Freeze stops all reachable robots from downloading or starting releases, until
// [Operator.Unfreeze] is called. It needs no quorum. It is not a safety function: running programs
// continue.
func (v *Operator) Freeze(ctx context.Context, q FreezeRequest) (*node.Halting, error) {
	if q.Swarm == "" { // v.Status is nil while the local node is down
		q.Swarm = v.Status.Swarm
	}
	if q.Send == nil {
		q.Send = v.Client.Halt
	}
	// Robots quote the reason in their messages, so it must not be empty.
	return v.sendFreeze(ctx, halt.Token{Swarm: q.Swarm, Halted: true, Reason: cmp.Or(q.Reason, "no reason was given")}, q.Send)
}

// Unfreeze ends the freeze that the Operator's snapshot shows. If another freeze has been issued
// since the snapshot, Unfreeze returns an error and leaves that freeze in place. It also fails in a
// swarm that requires several signatures to unfreeze.
func (v *Operator) Unfreeze(ctx context.Context, reason string) (*node.Halting, error) {
	retry := false
	return v.sendFreeze(ctx, halt.Token{Swarm: v.Status.Swarm, Reason: reason}, func(ctx context.Context, token []byte) (*node.Halting, error) {
		if retry {
			s, err := v.Client.Status(ctx)
			if err != nil {
				return nil, err
			}
			if s.Halted && v.Status.Halted && s.Halt != v.Status.Halt {
				return nil, problem(api.Refused, "to clear the new freeze as well, run: starling freeze --clear", "updates were frozen again in the meantime: %s", s.Halt)
			}
		}
		retry = true
		return v.Client.Halt(ctx, token)
	})
}

func (v *Operator) sendFreeze(ctx context.Context, t halt.Token, send func(context.Context, []byte) (*node.Halting, error)) (out *node.Halting, err error) {
	if err := checkReason(t.Reason, maxFreezeReason); err != nil {
		return nil, err
	}
	err = v.signWithCounter("halt", func(counter uint64) *envelope.Envelope {
		t.Format, t.Counter = halt.Format, counter
		return t.Seal()
	}, func(token []byte) (err error) {
		out, err = send(ctx, token)
		return err
	})
	return out, err
}
