package updates

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// A lockAck is a voter's acknowledgement.
type lockAck struct {
	voter order.Voter
	at    time.Time
}

// refreshAcks has voters say again what they said too long ago, and returns those that did. The error
// is of one that did not: it may have parted from this robot meanwhile.
func refreshAcks(acks []lockAck, ask func(order.Voter) error) (kept []lockAck, err error) {
	for _, a := range acks {
		if time.Since(a.at) > freshFor {
			if e := ask(a.voter); e != nil {
				err = e
				continue
			}
			a.at = time.Now()
		}
		kept = append(kept, a)
	}
	return kept, err
}

// freshFor is how long an acknowledgement counts while others are waited for: a voter out of reach
// takes its time.
const freshFor = 2 * time.Second

// acquireLock asks the voters in the order of their seats, this one among them, until a
// quorum has acknowledged just now. As all ask the same one first, it mostly decides who of
// several is next. A refusal may be a lie, so the others are asked as long as they may
// still be a quorum, but after a pause in which somebody who is ahead gets to its own.
func (pm *Permits) acquireLock(ctx context.Context, v *verified.View, ask func(order.Voter) error) error {
	voters := v.Electorate.Voters
	need := order.Quorum(len(voters))
	var acks []lockAck
	var errs []error
	for i, to := range voters {
		err := ask(to)
		if err == nil {
			if acks = append(acks, lockAck{to, time.Now()}); len(acks) < need {
				continue
			}
			if acks, err = refreshAcks(acks, ask); err == nil {
				return nil
			}
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		errs = append(errs, fmt.Errorf("%s: %w", v.NameOf(to.Member), err))
		if pm.Cluster.View().Pointer() != v.Pointer() {
			return fmt.Errorf("%w: it was %w", model.ErrNoAck, errBehind)
		}
		if left := len(voters) - i - 1; len(acks)+left < need {
			break
		}
		if errors.Is(err, errNotNow) {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(rand.N(pm.Cluster.Timing.Retry)):
			}
		}
	}
	return fmt.Errorf("%w: %d of the %d that a deciding robot needs: %w", model.ErrNoAck, len(acks), need, errors.Join(errs...))
}
