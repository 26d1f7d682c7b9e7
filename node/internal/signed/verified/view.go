package verified

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/refusal"
)

// View is an immutable snapshot of a node's verified knowledge of its swarm.
type View struct {
	Swarm string
	Root  manifest.Digest // digest of the initial TUF root
	Self  member.Index
	ID    member.ID
	// Trust and Roster are nil until the first of each has been verified. Roster includes the
	// revocations of the branches; see SignedRoster.
	Trust     *trust.Set
	Roster    *member.Roster
	RosterRef order.RosterRef
	// Genesis and Order are nil until the generation has started.
	Genesis    *order.Genesis
	GenesisRef manifest.Digest
	// Order is the newest certified order, as amended by the pending withdrawals, by the releases that
	// the owners have withdrawn, and by Refusals. Its digest is meaningless to other members; see Certified.
	Order      *order.Order
	Electorate *order.Electorate
	// Halted is true if updates are frozen or the halt file is unreadable. Alarm is set if this
	// robot has suspended updates itself, because it saw conflicting certified orders.
	Halted     bool
	HaltReason string
	Alarm      string
	// SignedRollbacks holds the rollbacks that were signed without a quorum.
	SignedRollbacks SignedRollbacks
	Split           Split
	// Refusals holds the releases that this node refuses on its own evidence. Order blocks them.
	Refusals *refusal.Set

	Key           envelope.Key // this node's public key
	Proven        order.Proven
	Chain         []order.Proven
	SealedRoster  []byte // the signed encoding
	SealedGenesis []byte // the signed encoding
	SealedHalt    []byte // the signed encoding; nil before the first token
	// undecided is true if no order refers to Trust yet. base is then the digest of the metadata
	// that Trust would replace, or zero if none was decided.
	undecided    bool
	base         manifest.Digest
	byKey        keyIndex
	signedRoster *member.Roster

	HaltCounter uint64
	GossipKeys  [][]byte // newest first
	GossipKey   uint32
	KeysInUse   [][]byte      // the same keys in keyring order; the first encrypts
	ownSideKeys [][]byte      // see keyRotation.ownSide
	Superseded  chan struct{} // closed when a newer view is published
	Learnt      time.Time
}

// Await waits until v is superseded or the timer fires. The timer may be nil. Await returns false if
// ctx ends first.
func (v *View) Await(ctx context.Context, timer <-chan time.Time) bool {
	select {
	case <-ctx.Done():
		return false
	case <-v.Superseded:
	case <-timer:
	}
	return true
}

// Pointer returns the position of the newest verified order, or zero if there is none.
func (v *View) Pointer() order.Pointer {
	if v.Order == nil {
		return order.Pointer{}
	}
	return v.Order.Pointer()
}

// Certified returns the newest order as the voters have signed it, or nil.
func (v *View) Certified() *order.Order {
	if len(v.SignedRollbacks.Pending) > 0 {
		return v.Proven.Order
	}
	return v.Order
}

// Me returns this node's roster entry, or nil if it is not a member.
func (v *View) Me() *member.Member {
	if v.Roster == nil {
		return nil
	}
	if m := v.Roster.At(v.Self); m != nil && m.Key == v.Key {
		return m
	}
	return nil
}

// name returns this node's name. An operator may have changed it since the node joined.
func (v *View) name() member.ID {
	if me := v.Me(); me != nil {
		return me.ID
	}
	return v.ID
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

// NameOf returns a member's display name.
func (v *View) NameOf(i member.Index) string {
	if v.Roster != nil && int(i) < len(v.Roster.Members) {
		return string(v.Roster.Members[i].ID)
	}
	return "#" + strconv.Itoa(int(i))
}

// IsVoter reports whether this node is a voter.
func (v *View) IsVoter() bool { return v.Electorate != nil && v.Electorate.Seat(v.Key) >= 0 }

// OtherVoters returns the keys of all voters except this node.
func (v *View) OtherVoters() (keys []envelope.Key) {
	if v.Electorate != nil {
		for _, seat := range v.Electorate.Voters {
			if seat.Member != v.Self {
				keys = append(keys, seat.Key)
			}
		}
	}
	return keys
}

// Frozen reports whether a freeze or an alarm keeps this robot from starting updates.
func (v *View) Frozen() bool { return v.Halted || v.Alarm != "" }

// Roles returns the authorized keys. It is empty before the first trust metadata.
func (v *View) Roles() order.Roles {
	if v.Trust == nil {
		return order.Roles{}
	}
	return v.Trust.Roles()
}

// TimeFloor returns a lower bound for the current time, taken from signed documents. A clock that
// shows an earlier time is wrong.
func (v *View) TimeFloor() time.Time {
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

// genesisTime returns the timestamp for a new generation: the local time, or the signing time of
// the trust metadata if that is later. It ignores earlier orders, so that a wrong date in them is
// not inherited.
func (v *View) genesisTime() time.Time {
	if at := v.Trust.SignedAt(); time.Now().Before(at) {
		return at
	}
	return time.Now()
}

// Now returns the best estimate of the current time. It is the later of two values: the local
// clock, and TimeFloor plus the monotonic time that has elapsed since this node learnt TimeFloor.
func (v *View) Now() time.Time {
	if at := v.TimeFloor().Add(time.Since(v.Learnt)); time.Now().Before(at) {
		return at
	}
	return time.Now()
}

// Generation returns the generation of the newest genesis, or zero if there is none.
func (v *View) Generation() uint32 {
	if v.Genesis == nil {
		return 0
	}
	return v.Genesis.Order.Generation
}

// MayPropose reports whether the local trust metadata is the version that the order refers to, or
// is based on that version. If not, the local metadata is outdated, or another laptop has published
// first.
func (v *View) MayPropose() bool {
	return v.Trust.Ref() == v.Order.Trust || (v.undecided && v.base == v.Order.Trust.Digest)
}

// ErrClock is returned when an operator's node refuses to sign because its clock is implausible.
// Set the clock, or confirm the date by renewing the trust metadata.
var ErrClock = errors.New("node: this machine's clock appears to be wrong")

// MaxIdleTime is the longest time that a swarm is assumed to be idle. A clock that is further ahead
// of the last signed time needs a user's confirmation.
const MaxIdleTime = 366 * 24 * time.Hour

// CheckClock returns an error if the local clock is more than MaxIdleTime ahead of the newest time
// in the swarm's signed documents. If this node signed a document with such a wrong time, robots
// without a reliable clock would adopt that time.
func (v *View) CheckClock() error {
	now, known := time.Now(), v.TimeFloor()
	if known.IsZero() || now.Sub(known) <= MaxIdleTime {
		return nil
	}
	return fmt.Errorf("%w: the clock shows %s, but the swarm's newest signed document is dated %s", ErrClock, now.Format(time.DateOnly), known.Format(time.DateOnly))
}

// NextGenesis returns the genesis that starts the next generation. It increments the rollout count,
// so that operator commands for earlier rollouts cannot be replayed.
func (v *View) NextGenesis(voters []order.Voter, reason string) *order.Genesis {
	o := v.Order
	return &order.Genesis{
		Format: order.GenesisFormat, Reason: reason, Roles: v.Trust.Roles(), After: v.Pointer(),
		Order: order.Order{
			Format: order.Format, Swarm: v.Swarm, Generation: o.Generation + 1, Level: o.Level, Time: v.genesisTime().Unix(),
			Electorate: order.Electorate{Version: 1, Voters: voters}, Roster: v.RosterRef, Trust: v.Trust.Ref(),
			Components: o.Components, Quarantine: o.Quarantine, Halt: max(v.HaltCounter, o.Halt), Rollouts: o.Rollouts + 1,
		},
	}
}

// A keyIndex speeds up finding a member by key, which every incoming stream requires.
type keyIndex struct {
	roster *member.Roster
	first  []byte // the first byte of each member's key
}

func indexKeys(r *member.Roster) keyIndex {
	if r == nil {
		return keyIndex{}
	}
	x := keyIndex{r, make([]byte, len(r.Members))}
	for i := range r.Members {
		x.first[i] = r.Members[i].Key[0]
	}
	return x
}

// find is equivalent to the roster's ByKey.
func (x keyIndex) find(k envelope.Key) *member.Member {
	for i, first := range x.first {
		if m := &x.roster.Members[i]; first == k[0] && m.Key == k && !m.Revoked {
			return m
		}
	}
	return nil
}
