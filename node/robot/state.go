package robot

import (
	"context"
	"iter"
	"slices"
	"time"
)

// retryInterval is the delay after a failed request of Watch or of a Hold.
const retryInterval = time.Second

// State describes this robot and its peers.
type State struct {
	Name   string            // the robot's name in the swarm
	Swarm  string            // the swarm's name
	Labels map[string]string // the robot's labels
	// Release is the version of this program's component that the robot runs. It is empty if the robot
	// runs none, and "installed" for a program with an embedded node that has not been updated yet.
	Release string
	// Frozen is true while an operator has frozen updates, for FreezeReason. A freeze stops updates, and is
	// not a safety function.
	Frozen       bool
	FreezeReason string
	// UpdateWaiting is true while a release or new settings wait for this program's update lock.
	UpdateWaiting bool
	// Peers lists the other robots that are online.
	Peers []Peer
}

// A Peer is another robot of the swarm, as gossip shows it. A change arrives within seconds, and needs no
// voter. A robot that has lost power stays listed until gossip notices that.
//
// Only members can take part in gossip, but any of them could forge this information. Use it to avoid
// incompatible neighbours, not for access control.
type Peer struct {
	Name   string
	Labels map[string]string
	// Release is the version of this program's component that the peer runs. It is empty if that is not
	// known yet. Otherwise it is like State.Release.
	Release string
	// Responding is false while the peer misses the probes of gossip. Its Release may then be outdated.
	Responding bool
}

// State returns the current state. It fails with an [*Error] until the robot has joined its swarm.
func (r *Robot) State(ctx context.Context) (State, error) {
	s, _, err := r.stateAfter(ctx, "")
	return s, err
}

// Watch yields the current state, and then each change, until ctx ends. It skips the changes that a newer one
// has replaced meanwhile. An error means that the state is unknown, for example while the robot is joining or
// its node restarts. Watch yields an error once, keeps trying, and yields the state when it is known again.
func (r *Robot) Watch(ctx context.Context) iter.Seq2[State, error] {
	return func(yield func(State, error) bool) {
		for last, failed := "", false; ; {
			s, tag, err := r.stateAfter(ctx, last)
			if ctx.Err() != nil || (tag != last || err != nil && !failed) && !yield(s, err) {
				return
			}
			if last, failed = tag, err != nil; failed {
				pause(ctx, retryInterval)
			}
		}
	}
}

// stateAfter returns the state and its tag. The node waits for a while if the tag equals the given one.
func (r *Robot) stateAfter(ctx context.Context, tag string) (State, string, error) {
	var in struct {
		State
		Tag      string
		Reason   string `json:"freeze_reason"`
		Releases map[string]string
		Waiting  []string `json:"updates_waiting"`
		Peers    []struct {
			Peer
			Releases map[string]string
		}
	}
	if err := r.call(ctx, "/v1/robot?after="+tag, nil, &in); err != nil {
		return State{}, "", err
	}
	s := in.State
	s.Release, s.FreezeReason = in.Releases[r.component], in.Reason
	s.UpdateWaiting = slices.Contains(in.Waiting, r.component)
	for _, p := range in.Peers {
		p.Release = p.Releases[r.component]
		s.Peers = append(s.Peers, p.Peer)
	}
	return s, in.Tag, nil
}
