package netsim

import (
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// unansweredStarts are tries to ship that ended in an error. The swarm may have decided one all the
// same: who sees its rollout goes on with the story, as a person would.
type unansweredStarts struct {
	mu    sync.Mutex
	tries []startTry
}

type startTry struct {
	step *scenario.Ship
	plan manifest.Digest
}

// note takes a try, with the order from before it.
func (u *unansweredStarts) note(step *scenario.Ship, plan manifest.Digest, before *order.Order) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if before.Rollout == nil || before.Rollout.Plan != plan {
		u.tries = append(u.tries, startTry{step, plan})
	}
}

// began reports whether o, which may be nil, shows the rollout of a try of this step.
func (u *unansweredStarts) began(step *scenario.Ship, o *order.Order) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return o != nil && o.Rollout != nil && slices.Contains(u.tries, startTry{step, o.Rollout.Plan})
}
