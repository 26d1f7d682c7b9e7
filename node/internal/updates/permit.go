package updates

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	mrand "math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/metadata"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/plans"
	"github.com/starling-swarm/starling/node/internal/programs"
	"github.com/starling-swarm/starling/node/internal/rpc"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/internal/voter"
)

// Permits requests the voters' permission for this robot to switch releases.
type Permits struct {
	Cluster  *cluster.State
	RPC      *rpc.Client
	Syncer   *metadata.Syncer
	Freezes  *metadata.Freezes
	Plans    *plans.Tracker
	Programs *programs.Set
	// Sequence returns the sequence number of this robot's last health report.
	Sequence func() uint64
	Log      *slog.Logger

	refusals atomic.Uint32 // how often a voter has refused a catch-up
}

// errBehind says that a robot and a voter know different orders: ask again.
var errBehind = errors.New("behind the newest order")

// errNotNow says that a voter does not let this robot switch, and why.
var errNotNow = errors.New("not now")

// armRounds is how often the voters are asked before the robot defers the switch:
// a deferred robot is left out of its batch.
const armRounds = 4

// errLeaving says that this robot is being switched off.
var errLeaving = errors.New("the robot is being switched off; it updates when it is on again")

// Request asks the voters whether this robot may switch now. One that has said goodbye may
// not: nobody would hear how its trial went. An order reaches everybody
// within a moment, but not all at once: while this node or a voter is behind, it asks
// again.
func (pm *Permits) Request(ctx context.Context, component string, release manifest.Ref, empty bool) error {
	for round := 1; ; round++ {
		if pm.Cluster.Leaving.Load() {
			return errLeaving
		}
		err := pm.askToArm(ctx, component, release, empty)
		if err == nil && pm.Cluster.Leaving.Load() {
			return errLeaving
		}
		if err == nil { // this process may have stood still since it asked
			return pm.halted(pm.Freezes.SyncWithService(ctx), component)
		}
		if !errors.Is(err, errBehind) || round == armRounds {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(async.Jitter(pm.Cluster.Timing.Retry)):
		}
	}
}

// halted is an error if a halt keeps a component from switching.
func (pm *Permits) halted(v *verified.View, component string) error {
	if v.Halted && !planted.Is("ignore-halt") && !pm.Programs.MaySwitchWhileFrozen(v, component) {
		return fmt.Errorf("halted: %s", v.HaltReason)
	}
	return nil
}

// askToArm asks each voter once until one acknowledges. A voter takes turns with the
// others: see acquireLock.
func (pm *Permits) askToArm(ctx context.Context, component string, release manifest.Ref, empty bool) error {
	v := pm.Cluster.View()
	switch err := pm.halted(v, component); {
	case err != nil:
		return err
	case v.Alarm != "":
		return errors.New(v.Alarm)
	case v.Order == nil:
		return model.ErrNoVoters
	case planted.Is("arm-alone"):
		return nil
	}
	sealed, err := pm.armRequest(v, component, release, empty)
	if err != nil {
		return err
	}
	if voter.NeedsLock(v, v.Self, empty) {
		return pm.acquireLock(ctx, v, func(to order.Voter) error { return pm.askVoter(ctx, v, to, sealed) })
	}
	voters := v.Electorate.Voters
	inTurn := !empty && !plans.InOpenBatch(v, release)
	var others []order.Voter
	for _, i := range pm.voterOrder(len(voters), inTurn) {
		if voters[i].Member != v.Self || len(voters) == 1 {
			others = append(others, voters[i])
		}
	}
	if !inTurn && pm.Cluster.IsEager(v) {
		return pm.askAnyVoter(ctx, v, others, sealed)
	}
	var errs []error
	for _, to := range others {
		err := pm.askVoter(ctx, v, to, sealed)
		if err == nil {
			return nil
		}
		if inTurn && errors.Is(err, errNotNow) {
			pm.refusals.Add(1)
			return fmt.Errorf("%w: %s: %w", model.ErrNoAck, v.NameOf(to.Member), err)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		errs = append(errs, fmt.Errorf("%s: %w", v.NameOf(to.Member), err))
	}
	return fmt.Errorf("%w: %w", model.ErrNoAck, errors.Join(errs...))
}

// askAnyVoter returns nil as soon as one of the voters acknowledges. It does not wait for an
// unreachable voter to time out, so it is only for requests of which voters keep no count.
func (pm *Permits) askAnyVoter(ctx context.Context, v *verified.View, voters []order.Voter, sealed *envelope.Envelope) error {
	_, err := async.Hedge(ctx, voters, pm.Cluster.Timing.HedgeDelay(), func(ctx context.Context, to order.Voter) ([]byte, error) {
		if err := pm.askVoter(ctx, v, to, sealed); err != nil {
			return nil, fmt.Errorf("%s: %w", v.NameOf(to.Member), err)
		}
		return nil, nil
	})
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("%w: %w", model.ErrNoAck, err)
}

// armRequest is what this robot asks the voters with.
func (pm *Permits) armRequest(v *verified.View, component string, release manifest.Ref, empty bool) (*envelope.Envelope, error) {
	a := &order.Armed{
		Format: order.ArmFormat, Robot: v.Self, Generation: v.Order.Generation, Index: v.Order.Index, Order: v.Order.Digest(),
		Component: component, Release: release.Digest, Empty: empty, Sequence: pm.Sequence(),
	}
	if _, err := rand.Read(a.Nonce[:]); err != nil {
		return nil, fmt.Errorf("arm: %w", err)
	}
	return a.Seal(v.Swarm).Sign(pm.Cluster.PrivateKey), nil
}

// voterOrder is the order in which to ask n voters: at random, which spreads the work
// of a batch. Outside of batches all robots ask the same voter first, and take its word,
// so that the few that it lets go are the few of the whole swarm; after a refusal, which
// may be a lie, the next one is asked first.
func (pm *Permits) voterOrder(voters int, inTurn bool) []int {
	if !inTurn {
		return mrand.Perm(voters)
	}
	out := make([]int, voters)
	for i := range out {
		out[i] = (i + int(pm.refusals.Load())) % voters
	}
	return out
}

func (pm *Permits) askVoter(ctx context.Context, v *verified.View, to order.Voter, sealed *envelope.Envelope) error {
	answer, err := pm.armCall(ctx, v, to, sealed.Encode())
	if err != nil {
		return err
	}
	ack, err := order.OpenAck(answer, v.Swarm, to, sealed.Digest())
	if err != nil {
		return err
	}
	at := order.Pointer{Generation: ack.Generation, Index: ack.Index}
	switch {
	case v.Pointer().Before(at):
		if err := pm.Syncer.Pull(ctx, to.Key, ""); err != nil {
			return fmt.Errorf("knows a newer order, which was not pulled: %w", err)
		}
		return fmt.Errorf("this robot was %w, and has pulled it now", errBehind)
	case ack.OK:
		return nil
	case at.Before(v.Pointer()):
		return fmt.Errorf("the deciding robot is %w", errBehind)
	}
	return fmt.Errorf("%w: %s", errNotNow, ack.Reason)
}

// armCall asks over the network, or this node itself if it is the only voter.
func (pm *Permits) armCall(ctx context.Context, v *verified.View, to order.Voter, request []byte) ([]byte, error) {
	if to.Member == v.Self {
		select {
		case <-pm.Cluster.Ready(): // components begin before this node decides anything
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		return pm.RPC.Dispatch(ctx, pm.Cluster.Key(), voter.ArmProtocol, request)
	}
	return pm.RPC.Call(ctx, to.Key, voter.ArmProtocol, request, voter.MaxArmBytes)
}
