package trust

import (
	"slices"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// TakenOut says since when the signatures on e, which count no more, have not counted: the version and date of the
// root that took out an operator who signed it. That answer stays the same however often the metadata is renewed.
// Of other keys the roots say nothing: then it is the newest root, and the date of the targets.
func (s *Set) TakenOut(e *envelope.Envelope) (root uint64, at time.Time) {
	p, err := takeApart(s.bundle, false)
	if err != nil { // it was taken apart before
		return s.ref.Root, s.signedAt
	}
	root = s.ref.Root
	at, _ = signedAt(p.targets) // parse has refused dates that do not read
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
