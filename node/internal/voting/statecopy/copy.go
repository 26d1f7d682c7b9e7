// Package statecopy keeps a copy of the voters' replicated state on the members that need more of it
// than an order shows. The certificate of an order also covers the digest of the state, so a copy
// from any member can be verified.
//
//   - A voter stores each certified state. After a restart without a quorum, Raft cannot rebuild it.
//   - An operator's node needs it to continue rollouts under new voters.
//   - A robot that has missed a partial rollout finds its selection there.
//   - A robot checks its release there if the order has no space for all blocked releases.
//   - In a small swarm with few or fixed voters, robots keep it for an operator who takes over.
//
// Nothing is copied below rollout.IntermittentLevel.
package statecopy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const (
	file = "certified-state"
	// fewVoters is the largest number of voters for which robots keep a copy under automatic choice.
	fewVoters = 2
	// maxSearched limits the members from which Search requests the state.
	maxSearched = 16
)

// errMissing means that a member does not have the state of the requested order.
var errMissing = errors.New("the member has no copy of this swarm state")

// A Copy holds this node's copy of the state. It is safe for concurrent use.
type Copy struct {
	Cluster *cluster.State
	RPC     *rpc.Client
	Replica func() *consensus.Replica // returns nil on a node that does not vote
	// OnSelections is called when the result of Selections has changed.
	OnSelections func()
	Log          *slog.Logger

	state atomic.Pointer[rollout.State]
}

// Load reads the stored copy. A damaged one is ignored, because it can be downloaded again.
func (c *Copy) Load() {
	data, err := statedir.ReadOptional(c.Cluster.Dir.Path(file))
	var s *rollout.State
	if err == nil && data != nil {
		s, err = rollout.DecodeState(data)
	}
	if err != nil {
		c.Log.Warn("cannot read the copy of the swarm state; it will be downloaded again", "err", err)
	}
	c.state.Store(s)
}

// State returns the newest copy, or nil. It may be older than the newest order.
func (c *Copy) State() *rollout.State { return c.state.Load() }

// Selections returns the selections in the newest copy.
func (c *Copy) Selections() rollout.Selections {
	if s := c.State(); s != nil {
		return s.Selections
	}
	return nil
}

// Run keeps the copy as current as this node's role requires, until ctx ends.
func (c *Copy) Run(ctx context.Context) error {
	var robot selectionCheck
	var offered rollout.Selections
	for failures := 0; ; {
		v, t := c.Cluster.View(), c.Cluster.Timing
		var err error
		switch {
		case c.hasDiscardedSelections(v):
			err = c.store(nil, nil)
		case c.isCurrent(v):
		case v.IsVoter():
			err = c.store(c.fromReplica(v.Pointer()))
		case !c.Cluster.OperatorNode && c.keepsForTakeover(v):
			robot, err = selectionCheck{}, c.Refresh(ctx, v)
		case !c.Cluster.OperatorNode:
			err = robot.run(ctx, c, v)
		case !cluster.IsJob(v.Me()) && !c.Cluster.Metered.Load():
			if err = c.Refresh(ctx, v); err == nil {
				async.Sleep(ctx, t.Report) // a large rollout has many orders, and its state is large
			}
		}
		if now := c.Selections(); !reflect.DeepEqual(now, offered) {
			offered, err = now, errors.Join(err, c.Cluster.Keeper.OfferSelections(ctx, now))
		}
		var again <-chan time.Time
		if failures++; err == nil {
			failures = 0
		} else {
			c.Log.Debug("cannot update the copy of the swarm state", "err", err)
			again = time.After(min(t.Retry/8<<min(failures, 10), t.Pull))
		}
		if !v.Await(ctx, again) {
			return nil
		}
	}
}

// keepsForTakeover reports whether this member keeps the state because all voters may be away when an
// operator needs it. On a slow network, it skips the many orders of a running rollout.
func (c *Copy) keepsForTakeover(v *verified.View) bool {
	r := v.Order.Rollout
	if r == nil || v.Roster == nil || c.Cluster.IsLarge(v) || c.Cluster.Metered.Load() {
		return false
	}
	return (len(v.Electorate.Voters) <= fewVoters || policy.Of(v.Roster).FixedVoters) && (c.Cluster.IsEager(v) || r.Status != order.Running)
}

// hasDiscardedSelections reports whether the copy has selections although v's history has had no rollout
// since its genesis. No later state would replace that copy before the next rollout.
func (c *Copy) hasDiscardedSelections(v *verified.View) bool {
	return v.Order != nil && v.Order.Rollout == nil && len(c.Selections()) > 0
}

// isCurrent reports whether there is no newer state to copy.
func (c *Copy) isCurrent(v *verified.View) bool {
	s := c.State()
	return v.Proven.Certificate == nil || v.Order.Level < feature.CarriedState ||
		isAt(s, v.Pointer()) && s.Parent == v.Order.Parent // split histories differ in Parent
}

func isAt(s *rollout.State, at order.Pointer) bool {
	return s != nil && s.Generation == at.Generation && s.OrderIndex == at.Index
}

// Refresh copies the state of v's order from this node's replica or from another member.
func (c *Copy) Refresh(ctx context.Context, v *verified.View) error {
	if c.isCurrent(v) || c.store(c.fromReplica(v.Pointer())) == nil {
		return nil
	}
	s, _, err := c.download(ctx, v, false)
	return c.store(s, err)
}

// Search is like Refresh, but also requests the state from robots, and waits for at most Timing.Call.
func (c *Copy) Search(ctx context.Context, v *verified.View) error {
	if c.isCurrent(v) || c.store(c.fromReplica(v.Pointer())) == nil {
		return nil
	}
	from := c.sources(v)
	from = append(from, slices.DeleteFunc(c.Cluster.Reachable(v), func(k envelope.Key) bool { return slices.Contains(from, k) })...)
	if len(from) == 0 {
		return errMissing
	}
	timeout := c.Cluster.Timing.Call
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return c.store(rpc.Hedge(ctx, from[:min(len(from), maxSearched)], timeout/8, func(ctx context.Context, to envelope.Key) (*rollout.State, error) {
		s, _, err := c.request(ctx, v, to, false)
		return s, err
	}))
}

// stateOf returns the complete state of v's order, and does not store it.
func (c *Copy) stateOf(ctx context.Context, v *verified.View) (*rollout.State, error) {
	if v.Proven.Certificate == nil {
		return nil, errMissing
	}
	s := c.State()
	var err error
	if !isAt(s, v.Pointer()) || s.Parent != v.Order.Parent {
		if s, err = c.fromReplica(v.Pointer()); err != nil {
			s, _, err = c.download(ctx, v, false)
		}
	}
	if err == nil && s.Inheritance != nil {
		return nil, errMissing
	}
	return s, err
}

func (c *Copy) fromReplica(at order.Pointer) (*rollout.State, error) {
	if r := c.Replica(); r != nil {
		if s := r.CertifiedState(); isAt(s, at) {
			return s, nil
		}
	}
	return nil, errMissing
}

// store replaces the copy with s, or removes it if s is nil. It does nothing if err is not nil. A
// state that is still waiting for the previous generation's state does not replace that.
func (c *Copy) store(s *rollout.State, err error) error {
	if err != nil || s != nil && s.Inheritance != nil {
		return err
	}
	before := c.Selections()
	c.state.Store(s)
	if !reflect.DeepEqual(before, c.Selections()) {
		c.OnSelections()
	}
	if s == nil {
		err = statedir.Remove(c.Cluster.Dir.Path(file))
	} else {
		err = durable.WriteFile(c.Cluster.Dir.Path(file), s.Encode(), 0o600)
	}
	if err != nil {
		return fmt.Errorf("store the copy of the swarm state: %w", err)
	}
	return nil
}

// A selectionCheck finds out whether a partial rollout has selected this robot. It sends a request
// only after a rollout has started or ended, and only if a selection is possible at all, so a swarm
// without partial rollouts has no extra traffic.
type selectionCheck struct {
	checked progress // as of the last check
	pending bool     // an open rollout includes this robot, and may end without an order showing it
}

// progress changes whenever a rollout starts or ends, as far as orders show it.
type progress struct {
	genesis        manifest.Digest // split histories repeat generations and rollout IDs
	started, shown uint64
	ended          bool
}

func progressOf(v *verified.View) progress {
	p := progress{genesis: v.GenesisRef, started: v.Order.Rollouts}
	if r := v.Order.Rollout; r != nil {
		p.shown, p.ended = r.ID, r.Status.Final()
	}
	return p
}

// run updates c's copy, if the selections may have changed since the last call.
func (sc *selectionCheck) run(ctx context.Context, c *Copy, v *verified.View) error {
	now := progressOf(v)
	if me := v.Me(); me == nil || me.Role != member.Robot || now == sc.checked && !sc.pending {
		return nil
	}
	if !hasSelectableRelease(v) {
		sc.checked, sc.pending = now, false
		if c.Selections().Includes(v.Self) { // outdated, and would count again after a rollback
			return c.store(nil, nil)
		}
		return nil
	}
	s, pending, err := c.download(ctx, v, true)
	if err = c.store(s, err); err == nil {
		sc.checked, sc.pending = now, pending
	}
	return err
}

// hasSelectableRelease reports whether some signed release is newer than the active one, is not
// blocked, and is not explained by a rollout in progress.
func hasSelectableRelease(v *verified.View) bool {
	if v.Trust == nil || v.Trust.Ref() != v.Order.Trust {
		return true // the list of releases has not arrived yet
	}
	r := v.Order.Rollout
	return slices.ContainsFunc(v.Trust.Releases(), func(l trust.Listed) bool {
		c := v.Order.Component(l.Component)
		return c != nil && l.Ref.Counter > c.Active.Counter && !v.Order.Quarantined(l.Ref.Digest) && (r == nil || r.Status.Final() || r.Release != l.Ref)
	})
}
