package invariant

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
)

// locklessWindow is how long after a voter lacked a quorum it may still be rolling back without the
// voter lock.
const locklessWindow = 2 * time.Minute

// usableLoss is the highest packet loss rate at which a voter must obtain the voter lock over a link.
// If most packets are lost, TCP's backoff outlasts the timeout of a request.
const usableLoss = 0.5

// rollbacks tracks the rollbacks that operators have signed without a quorum.
type rollbacks struct {
	signed     []*rollout.Withdrawal // those that were not cancelled
	noQuorumAt time.Duration         // when a voter that requested a switch last lacked a quorum; 0 is never
}

// OnSignedRollback records a rollback or a reinstatement that an operator has signed.
func (c *Checker) OnSignedRollback(d *rollout.Withdrawal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ws := &c.rollbacks
	if d.Reinstate {
		ws.signed = slices.DeleteFunc(ws.signed, func(w *rollout.Withdrawal) bool { return w.Lists(d.Releases[0].Digest) })
	} else {
		ws.signed = append(ws.signed, d)
	}
}

func (ws *rollbacks) isTarget(release manifest.Ref) bool {
	return slices.ContainsFunc(ws.signed, func(w *rollout.Withdrawal) bool { return w.To == release })
}

func (ws *rollbacks) lackedQuorum(now time.Duration) bool {
	return ws.noQuorumAt > 0 && now-ws.noQuorumAt < locklessWindow
}

// connectedSeats counts the voters that can respond to the voter m in time, including m. The caller
// holds mu.
func (c *Checker) connectedSeats(m *Machine, v *node.View) int {
	responds := func(voter *Machine) bool {
		loss := max(c.cfg.Network.Loss(m.Host, voter.Host), c.cfg.Network.Loss(voter.Host, m.Host))
		return voter.Node() != nil && !m.Paused() && !voter.Paused() && loss <= usableLoss
	}
	return 1 + len(lists.Filter(c.voters(v), responds))
}
