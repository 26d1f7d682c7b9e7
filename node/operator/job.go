package operator

import (
	"cmp"
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
)

// EnrollJob adds the member of a CI job to the roster, unless it is listed. Builds of all versions
// treat it as a spare operator's node, so its absence raises no alert.
func (v *Operator) EnrollJob(ctx context.Context, name string, key envelope.Key) error {
	if v.Roster.ByKey(key) != nil {
		return nil
	}
	next, err := node.WithOperator(v.Roster, v.RosterRef.Digest, key, true)
	if err != nil {
		return err
	}
	m := next.ByKey(key)
	m.NoVote, m.Labels = true, map[string]string{node.SpareLabel: node.SpareCI, PersonLabel: name}
	m.ID = rostermerge.FreeName(v.Roster, member.ID(name))
	if err := cmp.Or(next.Check(), v.AwaitQuorum(ctx)); err != nil {
		return err
	}
	signer, err := v.signer()
	if err != nil {
		return err
	}
	if err := v.publishRoster(ctx, signer, nil, next, v.ownNode()); err != nil {
		return fmt.Errorf("add member %s: %w", m.ID, err)
	}
	return v.Refresh(ctx)
}
