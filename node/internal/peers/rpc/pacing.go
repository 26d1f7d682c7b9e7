package rpc

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/pace"
)

// Apart from images and documents, only outgoing requests wait for the rate limiter, in
// paceRequest. Responses are only charged to it: they are short, their work is already done, and a
// peer that gets no response sends the request again.

// Charge deducts control traffic from the bandwidth that images and requests may use.
func (rc *Client) Charge(bytes int) {
	// The Control class never waits, so Wait cannot fail.
	_ = rc.Limiter.Wait(context.Background(), pace.Control, bytes)
}

// ErrRateLimited means that a request was not sent, because the rate limit would have delayed it
// past its deadline.
var ErrRateLimited = errors.New("node: request not sent: the rate limit transfer.max_rate.control is exhausted")

// paceRequest waits until the rate limit allows a request of the given size.
func (rc *Client) paceRequest(ctx context.Context, bytes int) error {
	err := rc.Limiter.Wait(ctx, pace.Talk, bytes)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", ErrRateLimited, err)
	}
	return err
}

// paced wraps a handler so that the document rate limit applies to its responses. The wrapper
// handles one request per member at a time, so that a member with many requests does not delay
// other members.
func (rc *Client) paced(answer Handler) Handler {
	return rc.documentSlots.Serialize(func(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
		data, err := answer(ctx, peer, request)
		if err == nil {
			err = rc.Limiter.Wait(ctx, pace.Manifest, len(data))
		}
		return data, err
	})
}
