package admin

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/electorate"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// A Succession starts a swarm anew in one step with all that an operator signs: trust metadata, roster,
// genesis and halt. It takes no quorum and no operator's node, and is how an operator's key is taken out: what that key
// has signed counts no more, so all of it is signed anew. A rollout that was under way is over.
type Succession struct {
	Format    uint   `cbor:"0,keyasint"`
	Documents []byte `cbor:"1,keyasint"` // an encoded join.MetaReply
	// Confirm has an operator's node ask the voters first, as Renew does, so that nothing they have
	// decided is lost.
	Confirm bool `cbor:"2,keyasint"`
}

// Successors say who goes on.
type Successors struct {
	Trust *trust.Set // that of the Handover, or one that goes on from it
	// Members changes a copy of the roster's members: it revokes and labels. Nil changes nothing.
	Members func([]member.Member)
	// Voters take the seats; none is those who have them. Who is revoked gets none.
	Voters []order.Voter
	Reason string
	// Keys all sign. One must count in Trust; with one that has counted so far, builds that know
	// no succession follow as well.
	Keys []ed25519.PrivateKey
	// Stolen says that a key which is taken out was in wrong hands: what it may have put in the swarm's way is not
	// handed on, and if it has left no robot a seat, the first that may vote get them.
	Stolen bool
}

// NewSuccession signs a succession to what a member of a swarm has handed over, which it verifies
// against the root of next.Trust.
func NewSuccession(swarm string, h *Handover, next Successors) (*Succession, error) {
	v, err := handedOver(swarm, next.Trust.Root(), h)
	if err != nil {
		return nil, err
	}
	if _, err := trust.Open(v.Root, next.Trust.Bundle(), v.Trust.Bundle(), time.Time{}); err != nil {
		return nil, fmt.Errorf("%w: %w", verified.ErrOvertaken, err)
	}
	sign := func(e *envelope.Envelope) []byte {
		for _, k := range next.Keys {
			e.Sign(k)
		}
		return e.Encode()
	}
	docs := &join.MetaReply{Format: join.MetaFormat, Trust: next.Trust.Bundle().Encode()}
	was := v.Trust.Roles()
	v.Trust = next.Trust
	roster, err := succeedingRoster(v, next.Members, docs)
	if err != nil {
		return nil, err
	}
	e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(swarm), roster)
	docs.Roster = sign(e)
	v.RosterRef = order.RosterRef{Epoch: roster.Epoch, Digest: e.Digest()}
	if t, err := halt.Open(v.SealedHalt, swarm, was); err == nil { // else there is none
		if _, err := halt.Open(v.SealedHalt, swarm, v.Roles()); err != nil {
			t.Counter = followingHalt(v, t.Counter, next.Stolen)
			if sealed := sign(t.Seal()); opensHalt(sealed, v) { // an end that several must sign is not said again
				docs.Halt = sealed
			}
		}
		v.HaltCounter = t.Counter
	}
	if v.Order != nil {
		g, err := succeedingGenesis(v, roster, next)
		if err != nil {
			return nil, err
		}
		docs.Genesis = sign(g.Seal())
	}
	return &Succession{Format: 1, Documents: canonical.Encode(docs)}, nil
}

func opensHalt(sealed []byte, v *verified.View) bool {
	_, err := halt.Open(sealed, v.Swarm, v.Roles())
	return err == nil
}

// handedOver verifies what a member has handed over, as a node would that knows nothing else.
func handedOver(swarm string, root manifest.Digest, h *Handover) (*verified.View, error) {
	docs, err := join.DecodeMetaReply(h.Documents)
	if err != nil {
		return nil, err
	}
	return verified.Read(swarm, root, docs)
}

// succeedingRoster is the roster after that of v. If anybody is revoked in it, docs get a new gossip key.
func succeedingRoster(v *verified.View, change func([]member.Member), docs *join.MetaReply) (*member.Roster, error) {
	next := nextRoster(v.Roster)
	_, _, void := member.OpenRoster(v.SealedRoster, v.Swarm, v.Roles().Roster)
	epoch, err := following(v.RosterRef.Epoch, math.MaxUint64, void != nil, v.Trust.Ref().Root)
	if err != nil {
		return nil, err
	}
	next.Epoch, next.Previous = epoch, v.RosterRef.Digest
	if change != nil {
		change(next.Members)
	}
	last := uint64(max(v.GossipKey, v.Roster.GossipKey))
	number, err := following(last, math.MaxUint32, true, v.Trust.Ref().Root) // a key that counts hands it on unseen
	if err != nil {
		return nil, err
	}
	if number < last || !slices.EqualFunc(next.Members, v.Roster.Members, func(a, b member.Member) bool { return a.Revoked == b.Revoked }) {
		key := make([]byte, gossip.KeyBytes)
		if _, err := rand.Read(key); err != nil {
			return nil, fmt.Errorf("make the gossip key: %w", err)
		}
		next.GossipKey, next.GossipProof = uint32(number), manifest.Sum(key)
		docs.GossipKeys, docs.GossipKey = append([][]byte{key}, v.GossipKeys[:min(len(v.GossipKeys), 1)]...), next.GossipKey
	}
	return next, errors.Join(next.Check(), envelope.Fits(envelope.Roster, next))
}

func succeedingGenesis(v *verified.View, roster *member.Roster, next Successors) (*order.Genesis, error) {
	voters := next.Voters
	if len(voters) == 0 {
		voters = v.Electorate.Voters
	}
	voters = slices.DeleteFunc(slices.Clone(voters), func(s order.Voter) bool { return roster.ByKey(s.Key) == nil })
	if len(voters) == 0 && next.Stolen {
		for _, m := range roster.Members {
			if cluster.MayVote(&m) && len(voters) < electorate.InitialVoters {
				voters = append(voters, order.Voter{Member: m.Index, Key: m.Key, Server: string(m.ID)})
			}
		}
	}
	if len(voters) == 0 {
		return nil, fmt.Errorf("%w: none of the deciding robots would be left; give others their place first: starling recover", model.ErrRequest)
	}
	g := v.NextGenesis(voters, next.Reason)
	_, _, void := order.OpenGenesis(v.SealedGenesis, v.Swarm, v.Roles().Genesis)
	generation, err := following(uint64(v.Order.Generation), math.MaxUint32, void != nil, v.Trust.Ref().Root)
	if err != nil {
		return nil, err
	}
	g.Order.Generation = uint32(generation)
	if g.Order.Rollouts, err = following(v.Order.Rollouts, math.MaxUint64, true, v.Trust.Ref().Root); err != nil {
		return nil, err
	}
	if next.Stolen {
		disarm(&g.Order, v)
	}
	return g, errors.Join(g.Order.Check(), g.Roles.Check())
}

// Succeed takes an encoded Succession, which members then hear of from this one. The error wraps
// ErrOvertaken if the swarm has decided something since it was signed.
func (ad *Service) Succeed(ctx context.Context, data []byte) error {
	var s Succession
	if err := canonical.DecodeFormat(data, MaxPublicationBytes, "succession", 1, &s); err != nil {
		return err
	}
	docs, err := join.DecodeMetaReply(s.Documents)
	if err != nil {
		return err
	}
	if !ad.Cluster.IsReady() {
		return model.ErrNotReady
	}
	v := ad.Cluster.View()
	next, err := verified.Read(v.Swarm, v.Root, docs)
	if err != nil {
		return err
	}
	if s.Confirm && ad.Cluster.OperatorNode && v.Order != nil {
		if v, err = ad.Voter.ConfirmNewest(ctx, v, true); err != nil {
			return err
		}
	}
	if (next.Genesis == nil) != (v.Order == nil) || next.Roster.Previous != v.RosterRef.Digest ||
		next.Genesis != nil && (next.Genesis.After.Generation != v.Generation() || s.Confirm && next.Genesis.After != v.Pointer()) {
		return fmt.Errorf("%w: the swarm has decided more since this was signed; do it again", verified.ErrOvertaken)
	}
	if err := ad.Cluster.Keeper.OfferLocal(ctx, docs); err != nil {
		return err
	}
	for _, m := range next.Roster.Members {
		if m.Revoked {
			ad.Disconnect(m.Key)
		}
	}
	return nil
}
