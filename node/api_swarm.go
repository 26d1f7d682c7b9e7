package node

import (
	"context"
	"crypto/ed25519"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// Propose brings a decision that proves itself (a start, an intent, a publish, a
// report) to the swarm, and returns once it is applied. It returns ErrProposal with
// the voters' reason if it does not hold, ErrNoQuorum if ctx ends before a leader
// was found: then it may still be applied, and proposing the same start or intent again
// tells: the refusal of what the key has said last also wraps rollout.ErrSeen.
func (n *Node) Propose(ctx context.Context, d *rollout.Decision) error {
	return n.admin.Proposer.Propose(ctx, d)
}

// Revoke takes a member out of the roster for good and changes the gossip key. Robots learn
// both with the roster; the member hears no more when the new key has gone round, see keyTurn.
func (n *Node) Revoke(ctx context.Context, id member.ID) (out *Revocation, err error) {
	return n.admin.Revoke(ctx, id)
}

// Begin starts generation 1 with this many voters, fewer than the usual four: the
// robots that may vote and are on, and this operator's node if one is missing.
func (n *Node) Begin(ctx context.Context, voters int) error { return n.admin.Begin(ctx, voters) }

// Invite writes an invite into the operator's book and returns it.
func (n *Node) Invite(ctx context.Context, r InviteRequest) (*join.Invite, error) {
	return n.admin.Invite(ctx, r)
}

// SetLabels changes labels of a member in the next roster: an empty value takes a
// label away. The platform is the robot's own word and stays.
func (n *Node) SetLabels(ctx context.Context, id member.ID, change map[string]string) error {
	return n.admin.SetLabels(ctx, id, change)
}

// TakeTrust verifies new trust metadata and keeps it; the operator's goroutine then
// publishes it. It waits until the voters have it too, and reports whether they do
// when ctx ends. If another laptop was first, the error wraps ErrOvertaken and says what
// was not published; the others are those of package trust.
func (n *Node) TakeTrust(ctx context.Context, bundle []byte) (published bool, err error) {
	return n.admin.TakeTrust(ctx, bundle)
}

// RaiseLevel asks the swarm for its next feature level, as an operator's node, and returns once
// that is decided. It returns ErrProposal with whom the level waits for, and ErrNoQuorum if ctx
// ends before a leader has judged: then it may still be decided.
func (n *Node) RaiseLevel(ctx context.Context, level uint) error {
	return n.admin.Proposer.RaiseLevel(ctx, level)
}

// BeginAnew starts the generation after the one named, when its quorum is gone for good
// or a part of the swarm moves away: with so many voters, the robots that may vote and
// are here, and this operator's node if one is missing. What the swarm has decided stays,
// as far as this node knows it; a rollout that was under way is over, and who had taken
// its release keeps it, or below rollout.ChoiceLevel goes back to what is active. Whoever hears of the new generation ignores
// the old one. Naming the old one keeps two operators, or one in doubt about an answer,
// from starting two.
func (n *Node) BeginAnew(ctx context.Context, after uint32, voters int) error {
	return n.admin.BeginAnew(ctx, after, voters)
}

// Leads reports whether this node's replica leads, and in which raft term. It is
// the replica's own word, not what gossip says.
func (n *Node) Leads() (term uint64, leads bool) { return n.voter.Leads() }

// Publish keeps what an operator has signed for whoever asks, and brings it to the voters. It
// returns once this node goes by it, too. Errors are those of Propose and of the documents.
func (n *Node) Publish(ctx context.Context, data []byte) error { return n.admin.Publish(ctx, data) }

// Handover is for the owner of this machine alone.
func (n *Node) Handover(ctx context.Context) (*Handover, error) { return n.admin.Handover(ctx) }

// Reach asks the member at a host, or host:port of its gossip, who is there. One is enough
// to find everybody. Errors wrap ErrNotReady, ErrRequest or ErrNobodyThere.
func (n *Node) Reach(ctx context.Context, address string) (*Reached, error) {
	return n.discovery.Reach(ctx, address)
}

// Renew begins the next generation with the voters of this one, which can change seats
// only consensus.MaxChain times. A quorum of them must confirm that this node knows all
// that they have decided, and says so to one operator at a time: two beginnings of one
// generation would make every robot hold still. Places of members that were revoked are
// given to new ones from then on.
func (n *Node) Renew(ctx context.Context) error { return n.admin.Renew(ctx) }

// Replace revokes a robot or base, unless it is revoked, and writes the invite for the computer that
// gets its name. A request that cannot be met revokes nobody. After an error it may be called again.
func (n *Node) Replace(ctx context.Context, id member.ID, q ReplaceRequest) (*Replacement, error) {
	return n.admin.Replace(ctx, id, q)
}

// Halt takes a sealed halt token, one that halts or one that ends a halt, keeps it
// and tells every member within reach, and returns who has it. Errors are those of
// halt.Open, and halt.ErrOld if this node or a member that was told knows a newer token:
// then a higher counter is needed, which the text names.
func (n *Node) Halt(ctx context.Context, token []byte) (*Halting, error) {
	return n.freezes.Halt(ctx, token)
}

// Succeed takes an encoded Succession, which members then hear of from this one. The error wraps
// ErrOvertaken if the swarm has decided something since it was signed.
func (n *Node) Succeed(ctx context.Context, data []byte) error { return n.admin.Succeed(ctx, data) }

// SetOperatorKey has an operator's node sign with another key from now on, which must count.
func (n *Node) SetOperatorKey(key ed25519.PrivateKey) error { return n.admin.SetOperatorKey(key) }

// TrustBytes is the encoded trust metadata that the node has verified, RosterBytes
// the sealed roster; nil before there is one.
func (n *Node) TrustBytes() []byte {
	if v := n.cluster.ReadyView(); v != nil && v.Trust != nil {
		return v.Trust.Bundle().Encode()
	}
	return nil
}

// RosterBytes is the sealed roster that the node has verified; nil before the first.
func (n *Node) RosterBytes() []byte {
	if v := n.cluster.ReadyView(); v != nil {
		return v.SealedRoster
	}
	return nil
}

// Document returns a plan, release, manifest or other document by its digest, from
// here or from another member. It is what the digest names, and not verified
// otherwise.
func (n *Node) Document(ctx context.Context, kind join.DocumentKind, digest string) ([]byte, error) {
	if !n.cluster.IsReady() {
		return nil, ErrNotReady
	}
	if kind.Limit() == 0 {
		return nil, fmt.Errorf("%w: document kind %q: %w", ErrRequest, kind, canonical.ErrMalformed)
	}
	d, err := manifest.ParseDigest(digest)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRequest, err)
	}
	return n.documents.Get(ctx, kind, d)
}
