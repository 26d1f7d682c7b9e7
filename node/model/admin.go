package model

import (
	"crypto/ed25519"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

const (
	// DefaultInviteLife is how long an invite is valid by default.
	DefaultInviteLife = time.Hour
	// LongestInviteLife limits how long an invite is valid, because an invite is a credential. A disk image with an
	// invite may wait on a shelf for a year.
	LongestInviteLife = 366 * 24 * time.Hour
	// MaxInviteLife was the limit of earlier versions.
	//
	// Deprecated: use LongestInviteLife.
	MaxInviteLife = 30 * 24 * time.Hour
)

// An InviteRequest holds the settings of a new invite.
type InviteRequest struct {
	// Labels are assigned to the robots that join with the invite.
	Labels map[string]string `json:"labels"`
	// Uses is how many robots may use the invite. Zero means one.
	Uses int `json:"uses"`
	// Seconds is how long the invite is valid. Zero means DefaultInviteLife.
	Seconds int64 `json:"seconds"`
	// Role is "robot" (or empty) or "base".
	Role   string `json:"role"`
	NoVote bool   `json:"no_vote"`
	// Addresses are the host:port addresses at which robots reach this node's bulk listener. If it
	// is empty, the node lists its own addresses, and those of members that can relay to it.
	Addresses []string `json:"addresses"`
}

// Knowledge describes how current a node's view of the swarm is.
type Knowledge struct {
	Schema string `json:"schema"`
	// OutdatedSince is set if the node has reached no member, and others can have changed the swarm. It is
	// the time of the last contact or, if that is unknown, of the newest known decision.
	OutdatedSince *time.Time `json:"outdated_since,omitempty"`
	// Branches holds the trust metadata that an owner must merge, and InUse the releases that the order needs.
	Branches [][]byte          `json:"branches,omitempty"`
	InUse    []manifest.Digest `json:"in_use,omitempty"`
}

// A Succession is a key rotation. It re-bootstraps a swarm in one step with all documents that an
// operator signs: trust metadata, roster, genesis and freeze token. It needs no quorum and no
// operator's node.
//
// Removing an operator's key invalidates its signatures, so all these documents are signed again. A
// rollout in progress ends.
type Succession struct {
	Format    uint   `cbor:"0,keyasint"`
	Documents []byte `cbor:"1,keyasint"` // an encoded join.MetaReply
	// Confirm makes an operator's node get the voters' confirmation first, as Node.Renew does, so that
	// none of their decisions is lost.
	Confirm bool `cbor:"2,keyasint"`
	// Carry is the signed state for the new voters, and Plan is the plan of its last rollout, signed
	// again. Both require format 2, which only results from a Handover of format 2.
	Carry []byte `cbor:"3,keyasint,omitempty"`
	Plan  []byte `cbor:"4,keyasint,omitempty"`
	// Dropped describes the state that is not kept, apart from open rollouts. It is not encoded.
	Dropped []string `cbor:"-"`
}

// Successors describes the keys, members and voters after a key rotation.
type Successors struct {
	Trust *trust.Set // the Handover's trust metadata, or a newer version
	// Members revokes and labels members in a copy of the roster. It may be nil.
	Members func([]member.Member)
	// Voters are the new voters. If it is empty, the current voters stay. Revoked members are
	// dropped.
	Voters []order.Voter
	Reason string
	// Keys are the keys that sign each document. One must be valid in Trust. If one was also valid
	// before, builds without support for key rotation accept the documents too.
	Keys []ed25519.PrivateKey
	// Stolen means that a removed key was compromised. Values that an attacker may have signed to
	// block the swarm are then reset. If no voter would remain, the first eligible robots become
	// voters.
	Stolen bool
	// Node is the key of the signer's own operator's node. It may be zero.
	Node envelope.Key
}

// MaxPublicationBytes limits the size of an encoded Publication, Handover or Succession.
const MaxPublicationBytes = join.MaxMetaReplyBytes + 1<<10

// A Publication holds trust metadata or a roster that an operator has signed on a machine without
// an operator's node. It includes the signed publish decision, so any member can submit it to the
// voters.
type Publication struct {
	Format uint   `cbor:"0,keyasint"`
	Trust  []byte `cbor:"1,keyasint"` // a trust.Bundle; empty means unchanged
	Roster []byte `cbor:"2,keyasint"` // a signed roster; empty means unchanged
	Word   []byte `cbor:"3,keyasint"` // a signed rollout.Publish; empty before the first generation
}

// A ReplaceRequest holds the settings of the new computer's invite. Its fields have the same
// meaning as in InviteRequest.
type ReplaceRequest struct {
	Seconds   int64    `json:"seconds"`
	Addresses []string `json:"addresses"`
}

// A Replacement is the result of replacing a member.
type Replacement struct {
	Schema string       `json:"schema"`
	Invite *join.Invite `json:"invite"`
	// Revoked is nil if the member was already revoked.
	Revoked *Revocation `json:"revoked,omitempty"`
	// Withdrawn lists the IDs of earlier, unused invites for this name.
	Withdrawn []string `json:"withdrawn"`
}

// A Handover is an export of the swarm's metadata. A node whose key is in the roster can start from
// it. It contains the secret gossip key.
type Handover struct {
	Format  uint   `cbor:"0,keyasint"`
	Profile string `cbor:"1,keyasint"`
	// Documents is an encoded join.MetaReply with everything that a new member would receive.
	Documents []byte `cbor:"2,keyasint"`
	// State holds the replicated state and the unrecorded rollbacks, for node.NewSuccession. It requires format 2.
	State []byte `cbor:"3,keyasint,omitempty"`
}

// A Heir describes a restored operator's node, which replaces a lost one.
type Heir struct {
	Swarm string
	Root  manifest.Digest
	// Key is the new node's key. The roster must have a member with this key and the role Operator.
	Key ed25519.PrivateKey
	// Documents is the Documents field of a Handover.
	Documents []byte
	// Replaces names the lost member, or is empty. The new node revokes that member once it has
	// reached the swarm.
	Replaces member.ID
}

// A Revocation is the result of revoking a member.
type Revocation struct {
	Schema   string       `json:"schema"`
	Node     member.ID    `json:"node"`
	Epoch    uint64       `json:"epoch"` // epoch of the roster that revokes the member
	WasVoter bool         `json:"was_voter"`
	Held     []ReportView `json:"held"` // the releases it was known to hold, to assess the exposure
	Text     string       `json:"text"`
}

// A VotersRequest chooses the swarm's voters.
type VotersRequest struct {
	// Names are the voters; "laptop" is this operator's node. If it is empty, Starling chooses the
	// voters, and replaces them automatically.
	Names []member.ID `json:"names"`
	// DryRun returns the result without changing anything.
	DryRun bool `json:"dry_run"`
}

// A VotersChange is the result of a VotersRequest.
type VotersChange struct {
	Schema string      `json:"schema"`
	Voters []member.ID `json:"voters"`
	Need   int         `json:"need"`  // the size of a quorum
	Fixed  bool        `json:"fixed"` // false if Starling replaces the voters automatically
	// Changed is false if the swarm already has these voters, with a quorum.
	Changed bool `json:"changed"`
	// Offline, Laptops and Outdated are the voters that are offline, that are operators' nodes, and
	// that run a version of Starling which does not know about fixed voters.
	Offline  []member.ID `json:"offline"`
	Laptops  []member.ID `json:"laptops"`
	Outdated []member.ID `json:"outdated"`
	// KnownUntil is set if no quorum of the previous voters is online. It is the time of the newest
	// decision that this node could find. Any later decision is lost.
	KnownUntil *time.Time `json:"known_until,omitempty"`
	// Carried is true if the new voters continue from the previous voters' state. Otherwise the open
	// rollouts end, and robots that have missed a partial rollout may not catch up with it.
	Carried bool `json:"carried"`
}

// A Visitor is a member that keeps no state between its runs, such as a CI job.
type Visitor struct {
	Swarm   string
	Root    manifest.Digest
	Profile string             // the swarm's network profile
	Key     ed25519.PrivateKey // the member's key
	// Addresses are the bulk listeners of other members, as "host:port", in order of preference. A
	// host may be a DNS name.
	Addresses []string
}
