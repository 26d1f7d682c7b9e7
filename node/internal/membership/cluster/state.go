// Package cluster holds a node's identity and its knowledge of the swarm: the verified metadata, the
// gossip membership, and the timing profile. It sends nothing. All other services read from it.
package cluster

import (
	"cmp"
	"crypto/ed25519"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/internal/machine/crashlog"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// State is the identity of a node and its knowledge of the swarm. A node starts in three steps, and
// each step sets fields that are read-only afterwards.
type State struct {
	Dir          statedir.Dir
	Docs         verified.Documents
	Releases     *verified.Releases
	Profile      string // the name of Timing
	Timing       Timing
	OperatorNode bool             // the node has an operator's key
	Started      time.Time        // the start time of in-memory counters
	Crashes      crashlog.Crashes // of this node's earlier processes
	Leaving      atomic.Bool
	Metered      atomic.Bool   // the link to the swarm is metered
	Secrets      *redact.Known // the values that must not leave this machine

	// Tests lower these limits.
	LargeFrom    int  // the number of members from which a swarm is large
	MaxLevel     uint // the highest feature level that the node supports; 0 is order.Level
	MaxAutoLevel uint // the highest level that a leader proposes without an operator; 0 is the default

	// Step 1: the state directory is open. A new robot gets its Membership when it joins.
	PrivateKey ed25519.PrivateKey
	Membership statedir.Membership
	name       atomic.Pointer[member.ID]

	// Step 2: the stored metadata is verified. See Loaded.
	Keeper *verified.Keeper
	loaded chan struct{}

	// Step 3: the node takes part in the swarm. See Ready.
	Gossip *gossip.Membership
	ready  chan struct{}
}

// New returns the state of a node that has opened nothing yet.
func New(dir statedir.Dir, profile string, t Timing) *State {
	docs := verified.NewDocuments(dir.Path("docs"))
	return &State{
		Secrets: &redact.Known{},
		Dir:     dir, Docs: docs, Releases: verified.NewReleases(docs), Profile: cmp.Or(profile, DefaultProfile), Timing: t,
		Started: time.Now(), LargeFrom: LargeSwarm, loaded: make(chan struct{}), ready: make(chan struct{}),
	}
}

// SetMembership records which member of which swarm this node is.
func (cl *State) SetMembership(m statedir.Membership) {
	cl.Membership = m
	cl.name.Store(&m.ID)
}

// Loaded returns a channel that is closed once the field Keeper is set.
func (cl *State) Loaded() <-chan struct{} { return cl.loaded }

// MarkLoaded closes the channel that Loaded returns.
func (cl *State) MarkLoaded() { close(cl.loaded) }

// Ready returns a channel that is closed once all fields are set and the node takes part in the
// swarm.
func (cl *State) Ready() <-chan struct{} { return cl.ready }

// MarkReady closes the channel that Ready returns.
func (cl *State) MarkReady() { close(cl.ready) }

// View returns the newest verified metadata. Keeper must be set.
func (cl *State) View() *verified.View { return cl.Keeper.View() }

// LoadedView returns the newest verified metadata, even before the node is ready. It returns nil
// until the stored metadata is loaded.
func (cl *State) LoadedView() *verified.View {
	if !async.IsClosed(cl.loaded) {
		return nil
	}
	return cl.Keeper.View()
}

// ReadyView returns the newest verified metadata, or nil until the node is ready.
func (cl *State) ReadyView() *verified.View {
	if !cl.IsReady() {
		return nil
	}
	return cl.View()
}

// IsReady reports whether the node takes part in the swarm, so that all fields may be read.
func (cl *State) IsReady() bool {
	return async.IsClosed(cl.ready)
}

// ID returns this node's name in the roster, or "" if it has none yet.
func (cl *State) ID() member.ID {
	if v := cl.ReadyView(); v != nil {
		return v.ID
	}
	if id := cl.name.Load(); id != nil {
		return *id
	}
	return ""
}

// Key returns the node's public key.
func (cl *State) Key() envelope.Key { return envelope.KeyOf(cl.PrivateKey) }

// IsMember reports whether k is in the roster. The node's p2p hosts call it when they apply their
// connection limits, and when they count connections to select the first address of the node.
func (cl *State) IsMember(k envelope.Key) bool {
	v := cl.LoadedView()
	return v != nil && v.Member(k) != nil
}

// IsOperator reports whether k belongs to an operator in the roster.
func (cl *State) IsOperator(k envelope.Key) bool {
	m := cl.View().Member(k)
	return m != nil && m.Role == member.Operator
}

// IsPerson is like IsOperator, but false for the node of a CI job, which may only ship.
func (cl *State) IsPerson(k envelope.Key) bool {
	m := cl.View().Member(k)
	return m != nil && m.Role == member.Operator && !IsJob(m)
}

// IsEager reports whether this node may send extra packets to reduce latency. Extra packets are
// cheap in a small swarm whose members have separate links. On a shared radio or in a large swarm,
// they would add to the congestion that causes the delays.
func (cl *State) IsEager(v *verified.View) bool { return cl.Timing.eager && !cl.IsLarge(v) }

// PeerName returns a member's name, or the short form of a key that is not in the roster.
func (cl *State) PeerName(k envelope.Key) string {
	if cl.IsReady() {
		if m := cl.View().Member(k); m != nil {
			return string(m.ID)
		}
	}
	return k.Short()
}

// IsLarge reports whether the swarm is so large that each robot reports to only one voter.
func (cl *State) IsLarge(v *verified.View) bool {
	return cl.LargeFrom > 0 && v.Roster != nil && len(v.Roster.Members) >= cl.LargeFrom
}

// Level returns the highest feature level that this build supports.
func (cl *State) Level() uint { return cmp.Or(cl.MaxLevel, order.Level) }
