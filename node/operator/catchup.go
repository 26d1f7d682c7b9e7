package operator

import (
	"cmp"
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/internal/wording"
)

// CatchUp makes the node fetch what it has missed from the members that it can reach, and then calls
// Refresh. Call it before changing the swarm. If the node reaches no member, CatchUp reports the age of
// its knowledge in a warning, and the caller may continue.
func (v *Operator) CatchUp(ctx context.Context) error {
	k, err := v.Client.CatchUp(ctx)
	if stale := v.Refresh(ctx); stale != nil || cause.Of(err).Code == cause.OlderAgent {
		return stale
	} else if err != nil {
		v.warn("cannot check whether this node is up to date: %s", api.ProblemOf(err).Reason)
	} else if k.OutdatedSince != nil {
		v.warn("%s", wording.DescribeOutdated(*k.OutdatedSince, time.Now()))
	}
	return nil
}

// DraftMerge returns the change with which the owners merge the trust metadata of split histories, or nil
// if there is nothing to merge. Draft it with the returned time, and apply it with a [KeyChange].
func (v *Operator) DraftMerge(ctx context.Context, now time.Time) (*trust.Change, time.Time, error) {
	k, err := v.Client.CatchUp(ctx)
	if err := cmp.Or(err, v.Refresh(ctx)); err != nil {
		return nil, now, err
	}
	var branches []*trust.Set
	for _, data := range k.Branches {
		s, err := v.openTrust(data)
		if err != nil {
			return nil, now, err
		}
		if branches = append(branches, s); now.Sub(s.SignedAt()) < time.Second {
			now = s.SignedAt().Add(time.Second)
		}
	}
	if c, needed := v.Trust.Merge(branches, trust.Preference{InUse: k.InUse}); needed {
		return &c, now, nil
	}
	return nil, now, nil
}
