package targets

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	mrand "math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
)

// armRounds is the number of attempts before the robot defers the switch. A deferred robot is left
// out of its batch.
const armRounds = 4

// errBehind means that the robot and a voter have different orders. The request should be retried.
var errBehind = errors.New("an outdated swarm state")

// errSwitchRefused is wrapped together with a voter's reason for refusing a switch.
var errSwitchRefused = errors.New("refused")

// errLeaving means that this robot is shutting down.
var errLeaving = errors.New("the robot is shutting down; it updates after the next start")

// Permits requests the voters' permission for this robot to switch releases.
type Permits struct {
	Cluster  *cluster.State
	RPC      *rpc.Client
	Syncer   *metadata.Syncer
	Freezes  *metadata.Freezes
	Plans    *plans.Tracker
	Programs *programs.Set
	Reports  *reports.Service
	// SignedRollbacks passes rollbacks that are not recorded yet to voters.
	SignedRollbacks *metadata.SignedRollbacks
	Log             *slog.Logger

	catchUp catchUpState
	// lockMisses counts the consecutive attempts at a rollback in which no quorum could decide.
	lockMisses atomic.Uint32
}

// Request requests the voters' permission for this robot to switch releases now. A robot that is
// shutting down may not switch, because it could not report the result of its trial. If this node
// and a voter do not have the same newest order, Request retries a few times, because orders reach
// members at slightly different times.
func (pm *Permits) Request(ctx context.Context, component string, release manifest.Ref, empty bool) error {
	for round := 1; ; round++ {
		if pm.Cluster.Leaving.Load() {
			return errLeaving
		}
		err := pm.requestOnce(ctx, component, release, empty)
		if err == nil && pm.Cluster.Leaving.Load() {
			return errLeaving
		}
		if err == nil { // check again, since the process may have been suspended after the request
			return pm.checkFreeze(pm.Freezes.SyncWithService(ctx), component)
		}
		if !errors.Is(err, errBehind) || round == armRounds {
			return err
		}
		if !async.Sleep(ctx, async.Jitter(pm.Cluster.Timing.Retry)) {
			return ctx.Err()
		}
	}
}

// checkFreeze returns an error if a freeze prevents the component from switching.
func (pm *Permits) checkFreeze(v *verified.View, component string) error {
	if v.Halted && courseOf(v, nil, pm.Programs, component).Frozen {
		return fmt.Errorf("frozen: %s", v.HaltReason)
	}
	return nil
}

// requestOnce sends the request to switch to each voter until a voter acknowledges it. If this
// robot is a voter itself, it needs acknowledgements from a quorum; see acquireLock. A rollback
// proceeds without the acknowledgements if the voters are unable to give them.
func (pm *Permits) requestOnce(ctx context.Context, component string, release manifest.Ref, empty bool) error {
	v := pm.Cluster.View()
	switch err := pm.checkFreeze(v, component); {
	case err != nil:
		return err
	case v.Alarm != "":
		return errors.New(v.Alarm)
	case v.Order == nil:
		return nodeerr.ErrNoVoters
	}
	sealed := pm.armRequest(v, component, release, empty)
	catchUp := !empty && !plans.InOpenBatch(v, release)
	course := courseOf(v, nil, pm.Programs, component)
	// The component keeps its previous target until it has the documents of a new one.
	superseded := !release.IsZero() && !course.Release.IsZero() && course.Release != release
	rollback, needsLock := catchUp && course.RollsBack() && !superseded, voter.NeedsLock(v, v.Self, empty)
	request := func(to order.Voter) error {
		if rollback && len(v.SignedRollbacks.Pending) > 0 && to.Member != v.Self { // or the voter would refuse the target
			if err := pm.SignedRollbacks.Exchange(ctx, to.Key); err != nil {
				return err
			}
		}
		if catchUp || needsLock {
			return pm.requestQueued(ctx, v, to, sealed)
		}
		return pm.requestSingleAck(ctx, v, to, sealed)
	}
	switch {
	case needsLock:
		acquire := pm.acquireLock
		if rollback {
			acquire = pm.acquireLockForRollback
		}
		err := acquire(ctx, v, request)
		if err == nil {
			pm.Reports.ReportTo(v.Key)
		}
		return err
	case catchUp:
		return pm.requestPlace(ctx, v, rollback, request)
	}
	voters := v.Electorate.Voters
	var others []order.Voter
	for _, i := range mrand.Perm(len(voters)) { // a random sequence spreads the load
		if voters[i].Member != v.Self {
			others = append(others, voters[i])
		}
	}
	self := slices.IndexFunc(voters, func(s order.Voter) bool { return s.Member == v.Self })
	if self >= 0 && pm.mayPermitItself(v) {
		others = append(others, voters[self])
	}
	if pm.Cluster.IsEager(v) {
		return pm.requestAnyAck(ctx, v, others, sealed)
	}
	var errs []error
	for _, to := range others {
		err := request(to)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		errs = append(errs, fmt.Errorf("%s: %w", v.NameOf(to.Member), err))
	}
	return noAck{errors.Join(errs...)}
}

// mayPermitItself reports whether this voter needs no other one. A robot without any program must not wait for
// them. A working robot does, even to add a component, because its own order may be outdated.
func (pm *Permits) mayPermitItself(v *verified.View) bool {
	return len(v.Electorate.Voters) == 1 || !pm.Programs.AnyInstalled()
}

// requestSingleAck requests an acknowledgement that suffices by itself.
func (pm *Permits) requestSingleAck(ctx context.Context, v *verified.View, to order.Voter, sealed *envelope.Envelope) error {
	if to.Member == v.Self && !pm.mayPermitItself(v) { // a program was installed while the other voters were tried
		return errors.New("a working robot needs another voter")
	}
	return pm.requestAck(ctx, v, to, sealed)
}

// requestAnyAck sends the signed request to the voters, and returns nil as soon as one of them
// acknowledges it. It tries the next voter without waiting for an unreachable one to time out, so
// several voters may acknowledge. Use it only for requests that voters do not count against a
// limit.
func (pm *Permits) requestAnyAck(ctx context.Context, v *verified.View, voters []order.Voter, sealed *envelope.Envelope) error {
	_, err := rpc.Hedge(ctx, voters, pm.Cluster.Timing.HedgeDelay(), func(ctx context.Context, to order.Voter) ([]byte, error) {
		if err := pm.requestSingleAck(ctx, v, to, sealed); err != nil {
			return nil, fmt.Errorf("%s: %w", v.NameOf(to.Member), err)
		}
		return nil, nil
	})
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return noAck{err}
}

// armRequest builds and signs this robot's request to switch.
func (pm *Permits) armRequest(v *verified.View, component string, release manifest.Ref, empty bool) *envelope.Envelope {
	a := &order.Armed{
		Format: order.ArmFormat, Robot: v.Self, Generation: v.Order.Generation, Index: v.Order.Index, Order: v.Certified().Digest(),
		Component: component, Release: release.Digest, Empty: empty, Sequence: pm.Reports.Sequence.Load(),
	}
	rand.Read(a.Nonce[:])
	return a.Seal(v.Swarm).Sign(pm.Cluster.PrivateKey)
}

func (pm *Permits) requestAck(ctx context.Context, v *verified.View, to order.Voter, sealed *envelope.Envelope) error {
	response, err := pm.callArm(ctx, v, to, voter.ArmProtocol, sealed.Encode())
	if err != nil {
		return err
	}
	return pm.checkAck(ctx, v, to, sealed, 0, response)
}

// checkAck returns nil if a voter's response permits the switch that sealed requests.
func (pm *Permits) checkAck(ctx context.Context, v *verified.View, to order.Voter, sealed *envelope.Envelope, code byte, response []byte) error {
	ack, err := order.OpenAck(response, v.Swarm, to, sealed.Digest())
	if err != nil {
		return err
	}
	at := order.Pointer{Generation: ack.Generation, Index: ack.Index}
	switch {
	case v.Pointer().Before(at):
		if err := pm.Syncer.Pull(ctx, to.Key, ""); err != nil {
			return fmt.Errorf("cannot download the voter's newer swarm state: %w", err)
		}
		return fmt.Errorf("this robot had %w and has refreshed it", errBehind)
	case ack.OK:
		return nil
	case at.Before(v.Pointer()):
		return fmt.Errorf("the voter has %w", errBehind)
	}
	return refusalError(code, ack.Reason)
}

// callArm sends the request to a voter. A request to this node bypasses the network.
func (pm *Permits) callArm(ctx context.Context, v *verified.View, to order.Voter, protocol string, request []byte) ([]byte, error) {
	if to.Member == v.Self {
		select {
		case <-pm.Cluster.Ready(): // components start before the voter is ready
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		return pm.RPC.Dispatch(ctx, pm.Cluster.Key(), protocol, request)
	}
	response, err := pm.RPC.Call(ctx, to.Key, protocol, request, voter.MaxArmBytes)
	if errors.Is(err, p2p.ErrUnreachable) {
		pm.Log.Debug("cannot connect to a voter", "voter", to.Member, "err", err)
		err = unreachableVoter{err}
	}
	return response, err
}

// These errors delay a switch in ways that health reports tell apart.
type (
	voterTurn  struct{ error } // another voter is switching
	noPlace    struct{ error } // too many other robots are switching
	quorumWait struct{ error } // too few voters are reachable
)

// A noAck is nodeerr.ErrNoAck with only the text of its cause, because health reports are short.
type noAck struct{ error }

func (e noAck) Unwrap() []error { return []error{nodeerr.ErrNoAck, e.error} }

// An unreachableVoter is p2p.ErrUnreachable with a text that is short enough for a health report.
type unreachableVoter struct{ error }

func (e unreachableVoter) Error() string { return "cannot connect" }
func (e unreachableVoter) Unwrap() error { return e.error }

// refusalError converts a voter's refusal. code is the first byte of a response of voter.QueueProtocol,
// or 0. Only the reason identifies the refusals of older voters.
func refusalError(code byte, reason string) error {
	c, _ := legacy.ParseTurn(reason)
	refusal := errors.New(cmp.Or(c.Detail, reason))
	switch {
	case code == voter.LockHeld, code == 0 && c.Code == cause.AwaitsVoter:
		refusal = voterTurn{refusal}
	case code == voter.Queued, code == 0 && c.Code == cause.AwaitsOtherRobots:
		refusal = noPlace{refusal}
	}
	return fmt.Errorf("%w: %w", errSwitchRefused, refusal)
}

// denial converts an error of Permits.Request, which may hold the responses of several voters.
func denial(err error) *component.Denial {
	queued := errors.As(err, new(queuedError))
	d := &component.Denial{Cause: cause.Text(err.Error()), Turn: queued, Queued: queued}
	if e, ok := errors.AsType[voterTurn](err); ok {
		d.Cause, d.Turn = cause.Cause{Code: cause.AwaitsVoter, Detail: e.Error()}, true
	} else if e, ok := errors.AsType[noPlace](err); ok {
		d.Cause = cause.Cause{Code: cause.AwaitsOtherRobots, Detail: e.Error()}
	} else if e, ok := errors.AsType[quorumWait](err); ok {
		d.Cause = cause.Cause{Code: cause.AwaitsQuorum, Detail: e.Error()}
	}
	return d
}

// AwaitGroup blocks until a voter permits this robot's group to switch together. If the robot is in
// no such group, AwaitGroup returns at once. During the wait, the robot reports that it is ready,
// and its program keeps running. Afterwards the caller must still call Request to obtain this
// robot's own permission.
func (pm *Permits) AwaitGroup(ctx context.Context, component string, release manifest.Ref) error {
	for {
		v := pm.Cluster.View()
		if !pm.switchesTogether(v, release) {
			return nil
		}
		voters := v.Electorate.Voters
		to := voters[mrand.IntN(len(voters))]
		if err := pm.requestAck(ctx, v, to, pm.armRequest(v, component, release, false)); err == nil {
			return nil
		} else if !errors.Is(err, errSwitchRefused) {
			pm.Log.Debug("checked whether all robots are ready to switch together", "voter", to.Member, "err", err)
		}
		if !async.Sleep(ctx, async.Jitter(pm.Cluster.Timing.Retry)) {
			return ctx.Err()
		}
	}
}

// switchesTogether reports whether this robot is in a group of the open batch that switches
// together.
func (pm *Permits) switchesTogether(v *verified.View, release manifest.Ref) bool {
	if v.Order == nil || v.Halted || v.Alarm != "" || pm.Cluster.Leaving.Load() || !plans.InOpenBatch(v, release) || v.Order.Rollout.Open.Count() < 2 {
		return false
	}
	p := pm.Plans.Plan(v, v.Order.Rollout)
	return p != nil && p.Choice.Together.Has(int(v.Self))
}
