package async

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/starling-swarm/starling/node/internal/verified"
)

// HedgeWidth is the largest number of concurrent requests that Hedge makes. The responses are small,
// so a few extra requests cost less than waiting for an unreachable member.
const HedgeWidth = 3

// Jitter spreads d by ± 50 %, so that robots that started together do not act
// together.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(d) }

// Hedge asks members for the same thing and returns the first answer: the next one
// when the last has failed, or has not answered after a while, and askWidth at once
// at most. Asks that lost are cancelled, and have ended when it returns. If all
// fail, the error has all of theirs; with nobody to ask it is ErrNoDocument.
func Hedge[Member any](ctx context.Context, from []Member, after time.Duration, ask func(context.Context, Member) ([]byte, error)) (data []byte, err error) {
	if len(from) == 0 {
		return nil, verified.ErrNoDocument
	}
	ctx, cancel := context.WithCancel(ctx)
	type answer struct {
		data []byte
		err  error
	}
	answers := make(chan answer, HedgeWidth) // never full: as deep as there are asks out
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
			return nil, ctx.Err()
		}
	}
	return nil, errors.Join(errs...)
}
