package node

import (
	"cmp"
	"crypto/ed25519"
	"fmt"
	"os"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/admin"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// Leave has a state directory belong to no swarm any more, so that the machine can join as
// a new member: a cloned card, or one that was revoked. It goes on running what it runs.
// What made it a member moves into the folder that is returned.
func Leave(path string) (kept string, err error) { return statedir.Leave(path) }

// Found makes a directory the first node of a new swarm: the operator's. The
// trust bundle is that of trust.Init, signed already.
func Found(path, swarm string, name member.ID, b *trust.Bundle, operatorKey ed25519.PrivateKey) error {
	return verified.InitSwarm(path, swarm, name, b, operatorKey)
}

// MaxIdleTime is how long a swarm may have rested when it wakes up: what a clock says beyond that
// needs a person's word.
const LongestRest = verified.MaxIdleTime

// BookOf is the book of invites in an operator's state directory, whose node may be on or off.
func BookOf(path string) (*join.Book, error) {
	return admin.OpenBook(statedir.Dir(path))
}

// RosterOf is the roster that the node of a state directory has verified last. It is not verified
// again: it is for showing names.
func RosterOf(path string) (*member.Roster, error) {
	data, err := os.ReadFile(statedir.Dir(path).Path("roster"))
	if err != nil {
		return nil, fmt.Errorf("read the list of members: %w", err)
	}
	var r member.Roster
	e, err := envelope.Decode(data, envelope.Roster)
	if err == nil {
		err = e.Open(member.RosterFormat, &r)
	}
	if err = cmp.Or(err, r.Check()); err != nil {
		return nil, fmt.Errorf("read the list of members: %w", err)
	}
	return &r, nil
}

// SwarmOf is the swarm that a state directory belongs to, or ErrNotJoined.
func SwarmOf(path string) (string, error) {
	m, err := statedir.Dir(path).Membership()
	return m.Swarm, err
}

// MemberKey is the key of the member that a state directory is, made if there is none yet.
func MemberKey(path string) (key ed25519.PrivateKey, err error) { return admin.MemberKey(path) }

// Restore makes a directory that belongs to no swarm yet the heir's. It verifies the
// documents as if a member had sent them.
func Restore(path string, h *Heir) (id member.ID, err error) { return admin.Restore(path, h) }

// WithOperator is the roster after r, whose envelope has the digest previous, with one more
// operator's node, called operator-2 after operator. A spare one is not switched on until
// another is lost.
func WithOperator(r *member.Roster, previous manifest.Digest, key envelope.Key, spare bool) (*member.Roster, error) {
	return admin.WithOperator(r, previous, key, spare)
}

// NewSuccession signs a succession to what a member of a swarm has handed over, which it verifies
// against the root of next.Trust.
func NewSuccession(swarm string, h *Handover, next Successors) (*Succession, error) {
	return admin.NewSuccession(swarm, h, next)
}
