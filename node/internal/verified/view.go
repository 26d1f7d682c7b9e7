package verified

import (
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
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

	Key           envelope.Key // this node's
	Proven        order.Proven
	Chain         []order.Proven
	SealedRoster  []byte // sealed
	SealedGenesis []byte // sealed
	SealedHalt    []byte // sealed; nil before the first
	// undecided says that no order has named Trust yet; base is then the one that it
	// would replace, or zero if none was decided before.
	undecided bool
	base      manifest.Digest
	byKey     keyIndex

	HaltCounter uint64
	GossipKeys  [][]byte // of gossip, newest first
	GossipKey   uint32
	KeysInUse   [][]byte      // the same keys as gossip uses them: the first encrypts
	Superseded  chan struct{} // closed when a newer view is there
	Learnt      time.Time
}

// Pointer is where the newest verified order stands; zero before the first.
func (v *View) Pointer() order.Pointer {
	if v.Order == nil {
		return order.Pointer{}
	}
	return v.Order.Pointer()
}

// Me is this node's entry in the roster, or nil if it has none (any more).
func (v *View) Me() *member.Member {
	if v.Roster == nil {
		return nil
	}
	if m := v.Roster.At(v.Self); m != nil && m.Key == v.Key {
		return m
	}
	return nil
}

// Member returns the member with key k, or nil.
func (v *View) Member(k envelope.Key) *member.Member {
	if v.Roster == nil {
		return nil
	}
	if v.byKey.roster != v.Roster {
		return v.Roster.ByKey(k)
	}
	return v.byKey.find(k)
}

// KeyOf returns a member's key, or zero.
func (v *View) KeyOf(i member.Index) envelope.Key {
	if v.Roster == nil {
		return envelope.Key{}
	}
	m := v.Roster.At(i)
	if m == nil {
		return envelope.Key{}
	}
	return m.Key
}

// NameOf is a member's name for people.
func (v *View) NameOf(i member.Index) string {
	if v.Roster != nil && int(i) < len(v.Roster.Members) {
		return string(v.Roster.Members[i].ID)
	}
	return "#" + strconv.Itoa(int(i))
}

// Votes reports whether this node is a voter.
func (v *View) Votes() bool { return v.Electorate != nil && v.Electorate.Seat(v.Key) >= 0 }

// Frozen reports whether this robot starts nothing, for a halt or an alarm.
func (v *View) Frozen() bool { return (v.Halted && !planted.Is("ignore-halt")) || v.Alarm != "" }

// Withdrawn reports whether the newest order takes the release back that a robot runs of a
// component. A halt freezes what is new; this a robot leaves under a halt as well, for whoever has
// stopped everything wants to be rid of it. An alarm leaves nothing to go by.
func (v *View) Withdrawn(robot member.Index, component string, runs manifest.Digest) bool {
	return v.Order != nil && v.Alarm == "" && !runs.IsZero() && rollout.TargetOf(v.Order, robot, component, runs).Cause == rollout.GoingBack
}

// Roles are the keys that count, none before the first trust metadata.
func (v *View) Roles() order.Roles {
	if v.Trust == nil {
		return order.Roles{}
	}
	return v.Trust.Roles()
}

// Floor is a time that has surely passed: a clock below it is wrong.
func (v *View) Floor() time.Time {
	var t time.Time
	if v.Trust != nil {
		t = v.Trust.SignedAt()
	}
	if v.Order != nil {
		if o := time.Unix(v.Order.Time, 0); o.After(t) {
			t = o
		}
	}
	return t
}

// today is what an operator's node dates a new generation with: its clock, unless the trust
// metadata is later. A wrong date of the orders before is not handed on.
func (v *View) today() time.Time {
	if at := v.Trust.SignedAt(); time.Now().Before(at) {
		return at
	}
	return time.Now()
}

// Now is this node's best idea of the time: its clock, unless that is surely
// wrong, and then the floor moved forward by the monotonic clock.
func (v *View) Now() time.Time {
	if at := v.Floor().Add(time.Since(v.Learnt)); time.Now().Before(at) {
		return at
	}
	return time.Now()
}

// Generation is that of the newest genesis, zero before the first.
func (v *View) Generation() uint32 {
	if v.Genesis == nil {
		return 0
	}
	return v.Genesis.Order.Generation
}

// MayPropose reports whether the trust metadata here is what the order names, or was
// made from it. Else it is older, or another laptop published first.
func (v *View) MayPropose() bool {
	return v.Trust.Ref() == v.Order.Trust || (v.undecided && v.base == v.Order.Trust.Digest)
}
