package node

import (
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// View is what a node has verified of its swarm at one moment. It is immutable.
type View struct {
	Swarm string
	Root  manifest.Digest // of the first TUF root
	Self  member.Index
	ID    member.ID
	// Trust and Roster are nil until the first of each has been verified.
	Trust     *trust.Set
	Roster    *member.Roster
	RosterRef order.RosterRef
	// Genesis and Order are nil until the generation has started.
	Genesis    *order.Genesis
	GenesisRef manifest.Digest
	Order      *order.Order
	Electorate *order.Electorate
	// Halted says that a halt lies over the swarm, or that the halt file cannot be
	// read. Alarm is why this robot holds still by itself: conflicting certified orders.
	Halted     bool
	HaltReason string
	Alarm      string

	known *verified.View
	me    *member.Member
	votes bool
}

// View is what the node has verified of its swarm; nil before it has joined.
func (n *Node) View() *View {
	v := n.cluster.ReadyView()
	if v == nil {
		return nil
	}
	if last := n.lastView.Load(); last != nil && last.known == v {
		return last
	}
	out := &View{
		Swarm: v.Swarm, Root: v.Root, Self: v.Self, ID: v.ID,
		Trust: v.Trust, Roster: v.Roster, RosterRef: v.RosterRef,
		Genesis: v.Genesis, GenesisRef: v.GenesisRef, Order: v.Order, Electorate: v.Electorate,
		Halted: v.Halted, HaltReason: v.HaltReason, Alarm: v.Alarm,
		known: v, me: v.Me(), votes: v.IsVoter(),
	}
	n.lastView.Store(out)
	return out
}

// Pointer is where the newest verified order stands; zero before the first.
func (v *View) Pointer() order.Pointer { return v.known.Pointer() }

// Me is this node's entry in the roster, or nil if it has none (any more).
func (v *View) Me() *member.Member { return v.me }

// Member returns the member with key k, or nil.
func (v *View) Member(k envelope.Key) *member.Member { return v.known.Member(k) }

// Votes reports whether this node is a voter.
func (v *View) Votes() bool { return v.votes }

// Proof is what shows that the view's order is the swarm's: the genesis envelope, the
// orders that changed the electorate since, oldest first, and the order with its
// certificate. Who does not trust this node's judgement can check them again. All
// are empty before the generation has started, and must not be changed.
func (v *View) Proof() (genesis []byte, chain []order.Proven, newest order.Proven) {
	return v.known.SealedGenesis, v.known.Chain, v.known.Proven
}

// RosterBytes is how long the sealed roster is.
func (v *View) RosterBytes() int { return len(v.known.SealedRoster) }

// HaltCounter is the highest counter of a halt token that this node has verified.
func (v *View) HaltCounter() uint64 { return v.known.HaltCounter }
