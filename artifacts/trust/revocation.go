package trust

import (
	"slices"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// TakenOut reports when the keys that signed e were revoked. The caller must already know that e's
// signatures are no longer valid.
//
// If a former operator signed e, TakenOut returns the version and signing time of the root that
// removed that operator. This result does not change when the metadata is renewed.
//
// For any other signer, the root chain does not show when the key was removed. TakenOut then
// returns the version of the newest root and the signing time of the targets.
func (s *Set) TakenOut(e *envelope.Envelope) (root uint64, at time.Time) {
	p, err := parseBundle(s.bundle, false)
	if err != nil { // unreachable: the bundle has been parsed before
		return s.ref.Root, s.signedAt
	}
	root = s.ref.Root
	at, _ = signedAt(p.targets) // parse has validated the time
	for i := len(p.roots) - 2; i >= 0; i-- {
		operators, err := rootRole(p.roots[i], metadata.TIMESTAMP)
		operators.Keys = slices.DeleteFunc(operators.Keys, func(k envelope.Key) bool { return slices.Contains(s.operator.Keys, k) })
		if operators.Threshold = 1; err == nil && e.Verify(e.Scope, operators) == nil {
			at, _ = signedAt(p.roots[i+1])
			return uint64(i) + 2, at
		}
	}
	return root, at
}
