package targets

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
)

// maxQueuedRefusals is how many times in a row a robot lets one voter queue it, which takes about
// five minutes. A compromised voter might never wake the robot.
const maxQueuedRefusals = 8

// A queuedError is the refusal of a voter that will wake this robot when a place is free.
type queuedError struct{ error }

func (e queuedError) Unwrap() error { return e.error }

// catchUpState is a robot's state between its requests to switch outside a batch.
//
// All robots contact the same voter first and accept its decision. That voter's limit on concurrent
// switches then applies to the whole swarm. A compromised voter may refuse without reason, so after
// a refusal the next attempt starts with the next voter, unless the robot was queued.
type catchUpState struct {
	first    atomic.Uint32                // the seat of the voter to contact first
	queued   atomic.Uint32                // consecutive refusals by that voter with a place in its queue
	queuedBy atomic.Pointer[envelope.Key] // the voter whose call this robot waits for, or nil
	woken    async.Broadcast
}

// Protocols lists the protocols that Permits serves.
func (pm *Permits) Protocols() []rpc.Protocol {
	return []rpc.Protocol{{Name: voter.WakeProtocol, MaxRequest: 1, Handler: pm.handleWake}}
}

// handleWake receives a voter's notice that it has reserved a place for this robot.
func (pm *Permits) handleWake(_ context.Context, peer envelope.Key, _ []byte) ([]byte, error) {
	if by := pm.catchUp.queuedBy.Load(); by == nil || *by != peer {
		return nil, errors.New("this robot is not waiting for a place from this voter")
	}
	pm.catchUp.woken.Wake()
	return nil, nil
}

// requestPlace requests permission for a switch outside a batch from the first voter that can
// decide. If no voter can, a rollback proceeds without permission.
func (pm *Permits) requestPlace(ctx context.Context, v *verified.View, rollback bool, request func(order.Voter) error) error {
	c, voters := &pm.catchUp, v.Electorate.Voters
	first := int(c.first.Load())
	var errs []error
	for i := range voters {
		seat := (first + i) % len(voters)
		to := voters[seat]
		waitedFor := c.queuedBy.Swap(&to.Key) // the call may arrive before the response
		err := request(to)
		if waitedFor == nil || *waitedFor != to.Key {
			c.queued.Store(0)
		}
		switch {
		case err == nil:
			c.queued.Store(0)
			pm.Reports.ReportTo(to.Key)
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errSwitchRefused):
			if !errors.As(err, new(queuedError)) || c.queued.Add(1) >= maxQueuedRefusals {
				seat++
			}
			c.first.Store(uint32(seat))
			return noAck{fmt.Errorf("%s: %w", v.NameOf(to.Member), err)}
		}
		errs = append(errs, fmt.Errorf("%s: %w", v.NameOf(to.Member), err))
	}
	if rollback && pm.Cluster.View().Pointer() == v.Pointer() {
		pm.Log.Info("rolling back without a voter's permission", "err", errors.Join(errs...))
		return nil
	}
	return noAck{errors.Join(errs...)}
}

// requestQueued is like requestAck, but lets the voter queue this robot if no place is free, and
// receives the code of a refusal.
func (pm *Permits) requestQueued(ctx context.Context, v *verified.View, to order.Voter, sealed *envelope.Envelope) error {
	response, err := pm.callArm(ctx, v, to, voter.QueueProtocol, sealed.Encode())
	switch {
	case errors.Is(err, p2p.ErrRefused): // an older build
		return pm.requestAck(ctx, v, to, sealed)
	case err != nil:
		return err
	case len(response) == 0:
		return errors.New("the voter's response is empty")
	}
	err = pm.checkAck(ctx, v, to, sealed, response[0], response[1:])
	if response[0] == voter.Queued && errors.Is(err, errSwitchRefused) {
		return queuedError{err}
	}
	return err
}

// AwaitTurnEnd blocks until this robot should repeat a refused request, and returns true. A voter
// should when another voter reports that it has finished switching. Any other robot should when the
// voter that queued it has a free place. AwaitTurnEnd returns false when ctx ends.
func (ho *Host) AwaitTurnEnd(ctx context.Context) bool {
	var before member.Set
	woken := ho.Permits.catchUp.woken.Next()
	for {
		changed, v := ho.History.Changed(), ho.Cluster.LoadedView()
		if v == nil || v.Order == nil {
			return false
		}
		now := ho.switchingVoters(v)
		if before.Minus(now).Count() > 0 {
			return true
		}
		before = now
		select {
		case <-woken:
			return true
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// switchingVoters returns the other voters that report a trial or a rollback.
func (ho *Host) switchingVoters(v *verified.View) (out member.Set) {
	for _, seat := range v.Electorate.Voters {
		for _, c := range v.Order.Components {
			h, _, ok := ho.Reports.Health.Newest(seat.Member, c.Name)
			if ok && seat.Member != v.Self && (h.Phase == member.Trial || h.Phase == member.Reverting) {
				out = out.With(int(seat.Member))
			}
		}
	}
	return out
}

// rollsBackEagerly reports whether this robot must roll back, and extra requests are cheap. An older voter
// without a free place will not wake it, so it then repeats its request soon instead of backing off.
func (ho *Host) rollsBackEagerly(component string) bool {
	v := ho.Cluster.View()
	return ho.Cluster.IsEager(v) && ho.Driver.Course(v, component).RollsBack()
}
