package targets

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// maxAckAge is how long a voter's acknowledgement stays valid while the robot collects
// acknowledgements from the other voters. A request to an unreachable voter can take longer than
// maxAckAge, so earlier acknowledgements may have to be requested again.
const maxAckAge = 2 * time.Second

// maxLockMisses is the number of attempts after which a voter rolls back without the lock, if other
// voters seem unable to decide.
const maxLockMisses = 4

// A lockAck is a voter's acknowledgement.
type lockAck struct {
	voter order.Voter
	at    time.Time
}

// refreshAcks renews each acknowledgement that is older than maxAckAge by repeating the request. It
// returns the acknowledgements that are now fresh. If a voter does not acknowledge again, for
// example because of a network partition, it also returns the error of that request.
func refreshAcks(acks []lockAck, request func(order.Voter) error) (kept []lockAck, err error) {
	for _, a := range acks {
		if time.Since(a.at) > maxAckAge {
			if e := request(a.voter); e != nil {
				err = e
				continue
			}
			a.at = time.Now()
		}
		kept = append(kept, a)
	}
	return kept, err
}

// acquireLock obtains the voter lock, which lets only one voter switch releases at a time. It
// requests the lock from each voter in electorate order, including this node, until it has fresh
// acknowledgements from a quorum. All robots start with the same voter, so that voter usually
// decides between competing robots.
//
// A compromised voter may refuse without reason, so acquireLock continues after a refusal while a
// quorum is still possible. Before it continues, it pauses for a random time, which lets a
// competing robot complete its quorum.
func (pm *Permits) acquireLock(ctx context.Context, v *verified.View, request func(order.Voter) error) error {
	voters := v.Electorate.Voters
	need := order.Quorum(len(voters))
	var acks []lockAck
	var errs []error
	var unreachable []string
	record := func(to order.Voter) error {
		err := request(to)
		if errors.Is(err, p2p.ErrUnreachable) || errors.Is(err, context.DeadlineExceeded) {
			unreachable = append(unreachable, v.NameOf(to.Member))
		} else if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", v.NameOf(to.Member), err))
		}
		return err
	}
	for i, to := range voters {
		err := record(to)
		if err == nil {
			if acks = append(acks, lockAck{to, time.Now()}); len(acks) < need {
				continue
			}
			if acks, err = refreshAcks(acks, record); err == nil {
				return nil
			}
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if pm.Cluster.View().Pointer() != v.Pointer() {
			return noAck{fmt.Errorf("this robot had %w", errBehind)}
		}
		if left := len(voters) - i - 1; len(acks)+left < need {
			break
		}
		if errors.Is(err, errSwitchRefused) {
			if !async.Sleep(ctx, rand.N(pm.Cluster.Timing.Retry)) {
				return ctx.Err()
			}
		}
	}
	return noAck{quorumError(need, len(voters), unreachable, errs)}
}

// acquireLockForRollback is like acquireLock, but also returns nil if too few voters can decide,
// because there is then no quorum to protect. A voter may miss a request, and gossip may suspect it
// wrongly. With only one of these signs, it counts as unable after maxLockMisses attempts.
func (pm *Permits) acquireLockForRollback(ctx context.Context, v *verified.View, request func(order.Voter) error) error {
	decided := map[member.Index]bool{} // for each voter that was contacted
	err := pm.acquireLock(ctx, v, func(to order.Voter) error {
		err := request(to)
		decided[to.Member] = err == nil || errors.Is(err, errSwitchRefused)
		return err
	})
	if err == nil || ctx.Err() != nil || pm.Cluster.View().Pointer() != v.Pointer() {
		pm.lockMisses.Store(0)
		return err
	}
	var members map[member.Index]gossip.Member
	if pm.Cluster.IsReady() {
		members = pm.Cluster.Members()
	}
	offline, unable := 0, 0
	for _, seat := range v.Electorate.Voters {
		ok, contacted := decided[seat.Member]
		g, heard := members[seat.Member]
		switch missing := seat.Member != v.Self && members != nil && (!heard || g.State != gossip.Alive); {
		case ok:
		case contacted && missing:
			offline++
		case contacted || missing:
			unable++
		}
	}
	spare := len(v.Electorate.Voters) - order.Quorum(len(v.Electorate.Voters))
	if offline+unable <= spare {
		pm.lockMisses.Store(0)
		return err
	}
	if offline <= spare && pm.lockMisses.Add(1) < maxLockMisses {
		return err
	}
	pm.lockMisses.Store(0)
	pm.Log.Info("rolling back without the voter lock", "err", err)
	return nil
}

// quorumError explains why a voter has too few acknowledgements. errs are the failures other than an
// unreachable voter. The text is short, because it goes into a health report.
func quorumError(need, voters int, unreachable []string, errs []error) error {
	names := strings.Join(unreachable, ", ")
	if len(errs) == 0 {
		return quorumWait{fmt.Errorf("%d of %d voters needed (%s unreachable)", need, voters, names)}
	}
	if names != "" {
		errs = append(errs, fmt.Errorf("(%s unreachable)", names))
	}
	return fmt.Errorf("%d of %d voters must agree: %w", need, voters, errors.Join(errs...))
}
