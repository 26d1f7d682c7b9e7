package node

import (
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// A View is an immutable snapshot of the swarm state that a node has verified.
type View struct {
	Swarm string
	Root  manifest.Digest // digest of the first TUF root
	Self  member.Index
	ID    member.ID
	// Trust and Roster are each nil until the node has verified a first version.
	Trust     *trust.Set
	Roster    *member.Roster
	RosterRef order.RosterRef
	// Genesis and Order are nil until the swarm has been bootstrapped.
	Genesis    *order.Genesis
	GenesisRef manifest.Digest
	Order      *order.Order
	Electorate *order.Electorate
	// Halted reports that updates are frozen, or that the freeze file is unreadable. Alarm is set
	// when this robot has suspended updates because it has seen conflicting certified orders.
	Halted     bool
	HaltReason string
	Alarm      string

	verified *verified.View
	me       *member.Member
	votes    bool
}

// View returns the swarm state that the node has verified, or nil before it has joined.
func (n *Node) View() *View {
	v := n.cluster.ReadyView()
	if v == nil {
		return nil
	}
	if last := n.lastView.Load(); last != nil && last.verified == v {
		return last
	}
	out := &View{
		Swarm: v.Swarm, Root: v.Root, Self: v.Self, ID: v.ID,
		Trust: v.Trust, Roster: v.Roster, RosterRef: v.RosterRef,
		Genesis: v.Genesis, GenesisRef: v.GenesisRef, Order: v.Certified(), Electorate: v.Electorate,
		Halted: v.Halted, HaltReason: v.HaltReason, Alarm: v.Alarm,
		verified: v, me: v.Me(), votes: v.IsVoter(),
	}
	n.lastView.Store(out)
	return out
}

// Pointer returns the position of the newest verified order, or zero if there is none.
func (v *View) Pointer() order.Pointer { return v.verified.Pointer() }

// Effective returns the order that this node follows. It differs from Order while the voters have
// yet to record a rollback that was signed without a quorum, and is then not certified.
func (v *View) Effective() *order.Order { return v.verified.Order }

// Me returns this node's entry in the roster, or nil if it has none or has been revoked.
func (v *View) Me() *member.Member { return v.me }

// Member returns the member with key k, or nil.
func (v *View) Member(k envelope.Key) *member.Member { return v.verified.Member(k) }

// Votes reports whether this node is a voter.
func (v *View) Votes() bool { return v.votes }

// Proof returns the documents with which a caller can verify the view's order independently: the
// genesis envelope, the orders that have changed the voters since then (oldest first), and the
// newest order with its certificate. All are empty until the swarm has been bootstrapped. The
// caller must not modify them.
func (v *View) Proof() (genesis []byte, chain []order.Proven, newest order.Proven) {
	return v.verified.SealedGenesis, v.verified.Chain, v.verified.Proven
}

// RosterBytes returns the size of the signed roster in bytes.
func (v *View) RosterBytes() int { return len(v.verified.SealedRoster) }

// HaltCounter returns the highest counter of any freeze token that this node has verified.
func (v *View) HaltCounter() uint64 { return v.verified.HaltCounter }
