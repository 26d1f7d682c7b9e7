package rpc

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// HedgeWidth is the largest number of concurrent requests that Hedge makes. The responses are small,
// so a few extra requests cost less than waiting for an unreachable member.
const HedgeWidth = 3

// Hedge sends the same request to the given members in turn and returns the first successful
// response. The next request starts when a request fails, or when no response has arrived within
// the given duration. At most HedgeWidth requests run at a time. Before Hedge returns, it cancels
// the remaining requests and waits for them to end. If all requests fail, their errors are joined.
// If the list of members is empty, the error is verified.ErrNoDocument.
func Hedge[Member, R any](ctx context.Context, from []Member, after time.Duration, ask func(context.Context, Member) (R, error)) (none R, _ error) {
	if len(from) == 0 {
		return none, verified.ErrNoDocument
	}
	ctx, cancel := context.WithCancel(ctx)
	type answer struct {
		data R
		err  error
	}
	answers := make(chan answer, HedgeWidth) // has space for every pending request
	out := 0
	defer func() {
		cancel()
		for ; out > 0; out-- {
			<-answers
		}
	}()
	next := time.NewTimer(0)
	defer next.Stop()
	var errs []error
	for len(from) > 0 || out > 0 {
		due := next.C
		if len(from) == 0 || out == HedgeWidth {
			due = nil
		}
		select {
		case <-due:
			to := from[0]
			from = from[1:]
			out++
			go func() {
				data, err := ask(ctx, to)
				answers <- answer{data, err}
			}()
			next.Reset(after)
		case a := <-answers:
			out--
			if a.err == nil {
				return a.data, nil
			}
			errs = append(errs, a.err)
			next.Reset(0)
		case <-ctx.Done():
			return none, ctx.Err()
		}
	}
	return none, errors.Join(errs...)
}
