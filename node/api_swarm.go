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

// Propose submits a signed decision (a rollout start, an operator's command, a publication or a
// report) to the voters, and returns once the decision is applied. If the voters reject the
// decision, the error wraps ErrProposal and contains their reason.
//
// If ctx ends before a leader is found, Propose returns ErrNoQuorum, and the decision may still be
// applied. To find out whether a rollout start or an operator's command was applied, propose the
// same decision again. If it was applied, and no later decision signed by the same key has been
// applied, the error also wraps rollout.ErrSeen.
func (n *Node) Propose(ctx context.Context, d *rollout.Decision) error {
	return n.admin.Proposer.Propose(ctx, d)
}

// Revoke permanently revokes a member and rotates the gossip key. Robots receive both changes with
// the next roster. The revoked member can read gossip until the new key has reached the other
// members.
func (n *Node) Revoke(ctx context.Context, id member.ID) (out *Revocation, err error) {
	return n.admin.Revoke(ctx, id)
}

// Begin bootstraps the swarm (generation 1) with the given number of voters, which may be lower
// than the usual four. The voters are chosen from the eligible robots that are online. If those
// robots are one too few, this operator's node also becomes a voter.
func (n *Node) Begin(ctx context.Context, voters int) error { return n.admin.Begin(ctx, voters) }

// Invite creates an invite, records it in the operator's invite book and returns it.
func (n *Node) Invite(ctx context.Context, r InviteRequest) (*join.Invite, error) {
	return n.admin.Invite(ctx, r)
}

// SetLabels changes a member's labels in the next roster. An empty value removes a label. The
// platform label is reported by the robot and cannot be changed.
func (n *Node) SetLabels(ctx context.Context, id member.ID, change map[string]string) error {
	return n.admin.SetLabels(ctx, id, change)
}

// SetIntermittentPower declares whether the robots' power is cut routinely. It requires an
// operator's node, but no quorum. Status.IntermittentPower shows the result.
func (n *Node) SetIntermittentPower(ctx context.Context, intermittent bool) error {
	return n.admin.SetIntermittentPower(ctx, intermittent)
}

// TakeTrust verifies and stores new trust metadata, which the operator's node then publishes in the
// background. It waits until the voters have the metadata or ctx ends, and reports whether they
// have it.
//
// If another operator published first, the error wraps ErrOvertaken and names the changes in bundle
// that were not published. Other errors come from package trust.
func (n *Node) TakeTrust(ctx context.Context, bundle []byte) (published bool, err error) {
	return n.admin.TakeTrust(ctx, bundle)
}

// RaiseLevel proposes raising the swarm's feature level to level, which must be the next one, and
// returns once the voters have decided. It requires an operator's node. If some members prevent the
// change, the error wraps ErrProposal and names those members. If ctx ends before a leader
// responds, the error is ErrNoQuorum and the level may still be raised.
func (n *Node) RaiseLevel(ctx context.Context, level uint) error {
	return n.admin.Proposer.RaiseLevel(ctx, level)
}

// BeginAnew re-bootstraps the swarm: it ends the generation whose number is given in after, and
// starts the next generation. Use it when the quorum is permanently lost, or when a part of the
// swarm moves away. The new generation has the given number of voters. They are eligible robots
// that are reachable, plus this operator's node if one more is needed.
//
// The swarm's decisions are preserved as far as this node knows them. A rollout in progress ends.
// Robots that have installed that rollout's release keep it, unless the swarm's feature level is
// below rollout.ChoiceLevel. In that case they roll back to the active release. Members that learn
// of the new generation ignore the old one.
//
// The caller must name the old generation so that two operators, or a retried call, cannot start
// two generations.
func (n *Node) BeginAnew(ctx context.Context, after uint32, voters int) error {
	return n.admin.BeginAnew(ctx, after, voters)
}

// SetVoters chooses the swarm's voters, or returns the choice to Starling. It requires an operator's
// node, but no quorum, and it also bootstraps a new swarm. Like BeginAnew it starts a generation. If
// the result has Carried set, open rollouts continue as soon as this node reaches a quorum of the new
// voters. Otherwise they end.
func (n *Node) SetVoters(ctx context.Context, q VotersRequest) (*VotersChange, error) {
	return n.admin.SetVoters(ctx, q)
}

// Leads reports whether this node is the Raft leader, and in which term. The result comes from the
// local replica, not from gossip.
func (n *Node) Leads() (term uint64, leads bool) { return n.voter.Leads() }

// Publish submits an encoded Publication, signed by an operator, to the voters, and serves its
// documents to other members. It returns once this node has applied the publication too. Errors are
// those of Propose, or come from verifying the documents.
func (n *Node) Publish(ctx context.Context, data []byte) error { return n.admin.Publish(ctx, data) }

// Handover returns the documents that a member needs to take part in the swarm, for backups and for
// NewSuccession. They include the secret gossip key, so give them only to this machine's owner.
func (n *Node) Handover(ctx context.Context) (*Handover, error) { return n.admin.Handover(ctx) }

// HandoverWithState is like Handover, and adds the replicated state and the rollbacks that the voters
// have not recorded. NewSuccession then carries both into the next generation.
func (n *Node) HandoverWithState(ctx context.Context) (*Handover, error) {
	return n.admin.HandoverWithState(ctx)
}

// Reach contacts the member at an address and learns the other members from it. The address is a
// host, or the host:port of the member's gossip listener. Errors wrap ErrNotReady, ErrRequest or
// ErrNobodyThere.
func (n *Node) Reach(ctx context.Context, address string) (*Reached, error) {
	return n.discovery.Reach(ctx, address)
}

// Renew starts the swarm's next generation with the current voters. Renewal is needed because the
// set of voters can change only consensus.ChainLimit times in one generation. After a renewal, the
// roster indexes of revoked members are reused for new members.
//
// First, a quorum of the voters must confirm that this node knows all their decisions. They give
// this confirmation to only one operator at a time. Otherwise two operators could each start the
// same generation, which would make every robot suspend updates.
func (n *Node) Renew(ctx context.Context) error { return n.admin.Renew(ctx) }

// Replace revokes a robot or base station, unless it is already revoked, and creates an invite for
// the computer that takes over its name. An invalid request revokes no member. Replace may be
// called again after an error.
func (n *Node) Replace(ctx context.Context, id member.ID, q ReplaceRequest) (*Replacement, error) {
	return n.admin.Replace(ctx, id, q)
}

// Halt applies a signed token that freezes or unfreezes updates. It stores the token, sends the
// token to every reachable member, and returns the members that have the token.
//
// If this node or a contacted member has a newer token, the error is halt.ErrOld, and its text
// names the counter that a new token needs. Other errors come from halt.Open.
func (n *Node) Halt(ctx context.Context, token []byte) (*Halting, error) {
	return n.freezes.Halt(ctx, token)
}

// Withdraw stores a signed rollout.Withdrawal, which is a rollback that needs no quorum, and sends it
// to every reachable member. The members pass it on, and the voters record it when they have a
// quorum. If the document is invalid, the error wraps ErrRequest.
func (n *Node) Withdraw(ctx context.Context, sealed []byte) (*RollbackDelivery, error) {
	return n.rollbacks.Withdraw(ctx, sealed)
}

// Succeed applies a key rotation, given as an encoded Succession, which then spreads from this node
// to the other members. The error wraps ErrOvertaken if the swarm has made a decision since the key
// rotation was signed.
func (n *Node) Succeed(ctx context.Context, data []byte) error { return n.admin.Succeed(ctx, data) }

// SetOperatorKey replaces the signing key of an operator's node. The swarm's trust metadata must
// authorise the new key.
func (n *Node) SetOperatorKey(key ed25519.PrivateKey) error { return n.admin.SetOperatorKey(key) }

// TrustBytes returns the encoded trust metadata that the node has verified, or nil if it has none.
func (n *Node) TrustBytes() []byte {
	if v := n.cluster.ReadyView(); v != nil && v.Trust != nil {
		return v.Trust.Bundle().Encode()
	}
	return nil
}

// RosterBytes returns the signed roster that the node has verified, or nil if it has none.
func (n *Node) RosterBytes() []byte {
	if v := n.cluster.ReadyView(); v != nil {
		return v.SealedRoster
	}
	return nil
}

// Document returns a plan, release, manifest or other document by its digest, from local storage or
// from another member. It checks the content against the digest, but verifies no signature.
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

// CatchUp fetches what this node has missed from the members that it can reach. An operator's node also
// merges the changes of other operators. Reaching no member is not an error.
func (n *Node) CatchUp(ctx context.Context) (*Knowledge, error) { return n.admin.CatchUp(ctx) }
