package node

import (
	"crypto/ed25519"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/admin"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// Leave removes a state directory from its swarm, so that the machine can join as a new member. Use
// it on a cloned SD card or a revoked machine. The installed programs are not affected. The
// membership files are moved to a backup directory, whose path is returned.
func Leave(path string) (kept string, err error) { return statedir.Leave(path) }

// Found initialises a state directory as the first node of a new swarm, the operator's node. b is
// the signed trust bundle from trust.Init.
func Found(path, swarm string, name member.ID, b *trust.Bundle, operatorKey ed25519.PrivateKey) error {
	return verified.InitSwarm(path, swarm, name, b, operatorKey)
}

// FoundForDevelopment is like Found, but the operator's node is the swarm's only voter from its first start.
// Such a swarm needs no bootstrap. Another operator's node takes the seat if it needs a decision while the
// voter is offline. The robots keep a release after a trial of three seconds, unless a plan or their
// configuration sets that time.
func FoundForDevelopment(path, swarm string, name member.ID, b *trust.Bundle, operatorKey ed25519.PrivateKey) error {
	founder := make([]member.Member, 1)
	policy.Policy{FixedVoters: true, Development: true}.Store(founder)
	return verified.InitSwarmWith(path, swarm, name, b, operatorKey, founder[0].Labels)
}

// IsDevelopment reports whether a state directory belongs to a swarm that FoundForDevelopment has created. It
// is false if the directory has no readable member list.
func IsDevelopment(path string) bool {
	r, err := RosterOf(path)
	return err == nil && policy.Of(r).Development
}

// LongestRest is the longest time for which a swarm is assumed to be idle. If a machine's clock is
// ahead of the swarm's last signed timestamp by more than this, a user must confirm that the clock
// is correct.
const LongestRest = verified.MaxIdleTime

// BookOf opens the invite book in an operator's state directory. The node may be running.
func BookOf(path string) (*join.Book, error) {
	return admin.OpenBook(statedir.Dir(path))
}

// RosterOf returns the last roster that the node in a state directory has verified. RosterOf does
// not verify it again, so use the result only for display.
func RosterOf(path string) (*member.Roster, error) {
	return statedir.Dir(path).Roster()
}

// SwarmOf returns the name of the swarm that a state directory belongs to, or ErrNotJoined.
func SwarmOf(path string) (string, error) {
	m, err := statedir.Dir(path).Membership()
	return m.Swarm, err
}

// MemberKey returns the member key in a state directory. It creates the key if there is none.
func MemberKey(path string) (key ed25519.PrivateKey, err error) { return admin.MemberKey(path) }

// Restore initialises a state directory for the restored operator's node that h describes. The
// directory must not belong to a swarm yet. Restore verifies the documents in h as if another
// member had sent them.
func Restore(path string, h *Heir) (id member.ID, err error) { return admin.Restore(path, h) }

// WithOperator returns the next roster after r, with an additional operator's node that has the
// given key. previous is the digest of r's envelope. The new member's name is numbered:
// "operator-2" follows "operator". If spare is true, the node is marked as a spare, which stays
// switched off until another operator's node is lost.
func WithOperator(r *member.Roster, previous manifest.Digest, key envelope.Key, spare bool) (*member.Roster, error) {
	return admin.WithOperator(r, previous, key, spare)
}

// NewSuccession signs a key rotation based on the documents that Node.HandoverWithState returned. It
// verifies those documents against the root of next.Trust.
func NewSuccession(swarm string, h *Handover, next Successors) (*Succession, error) {
	return admin.NewSuccession(swarm, h, next)
}
