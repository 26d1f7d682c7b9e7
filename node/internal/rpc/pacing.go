package rpc

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/pace"
)

// Of what leaves a node beside images and documents only requests wait for their turn, in
// ask. An answer is counted: it is short, what was asked for is done, and whoever does not
// get it asks again.

// Charge takes control traffic out of what images and requests may use.
func (rc *Client) Charge(bytes int) {
	// Control never waits, so there is no error either.
	_ = rc.Limiter.Wait(context.Background(), pace.Control, bytes)
}

// ErrRateLimited is what was not said, for others go first and it would have come too late.
var ErrRateLimited = errors.New("node: put off: what may be sent beside images is used up (transfer.max_rate.control)")

// paceRequest returns when so many bytes may be asked of a member, or why they may not.
func (rc *Client) paceRequest(ctx context.Context, bytes int) error {
	err := rc.Limiter.Wait(ctx, pace.Talk, bytes)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", ErrRateLimited, err)
	}
	return err
}

// paced makes an answer wait for its turn among documents, and for those before it that
// the same member asked for: whoever asks for many keeps nobody else waiting.
func (rc *Client) paced(answer Handler) Handler {
	return func(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
		done, err := rc.documentSlots.Acquire(ctx, peer)
		if err != nil {
			return nil, err
		}
		defer done()
		data, err := answer(ctx, peer, request)
		if err == nil {
			err = rc.Limiter.Wait(ctx, pace.Manifest, len(data))
		}
		return data, err
	}
}
