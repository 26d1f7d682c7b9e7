package invariant

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
)

// locklessWindow is how long after a voter lacked a quorum it may still be rolling back without the
// voter lock.
const locklessWindow = 2 * time.Minute

// rollbacks tracks the rollbacks that operators have signed without a quorum.
type rollbacks struct {
	signed     []*signedRollback              // those that were not cancelled
	followed   map[*Machine][]manifest.Digest // the withdrawn releases that each robot has left
	noQuorumAt time.Duration                  // when a voter that requested a switch last lacked a quorum; 0 is never
}

type signedRollback struct {
	*rollout.Withdrawal
	key envelope.Key
	// outlastsKey is true if the owner who has removed the key knew of the rollback.
	outlastsKey bool
}

// OnKeysChanged records that an owner with view v has changed the keys that may sign rollbacks.
func (c *Checker) OnKeysChanged(v *node.View, keys []envelope.Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.rollbacks.signed {
		removed := slices.Contains(v.Trust.Roles().Plan.Keys, w.key) && !slices.Contains(keys, w.key)
		w.outlastsKey = w.outlastsKey || removed && v.Effective().Quarantined(w.Releases[0].Digest)
	}
}

// OnSignedRollback records a rollback or a reinstatement that an operator has signed with a key.
func (c *Checker) OnSignedRollback(d *rollout.Withdrawal, key envelope.Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ws := &c.rollbacks
	if d.Reinstate {
		ws.signed = slices.DeleteFunc(ws.signed, func(w *signedRollback) bool { return w.Lists(d.Releases[0].Digest) })
	} else {
		ws.signed = append(ws.signed, &signedRollback{Withdrawal: d, key: key})
	}
}

func (ws *rollbacks) lists(release manifest.Digest) bool {
	return slices.ContainsFunc(ws.signed, func(w *signedRollback) bool { return w.Lists(release) })
}

func (ws *rollbacks) listsTogether(a, b manifest.Digest) bool {
	return slices.ContainsFunc(ws.signed, func(w *signedRollback) bool { return w.Lists(a) && w.Lists(b) })
}

func (ws *rollbacks) isTarget(release manifest.Ref) bool {
	return slices.ContainsFunc(ws.signed, func(w *signedRollback) bool { return w.To == release })
}

func (ws *rollbacks) lackedQuorum(now time.Duration) bool {
	return ws.noQuorumAt > 0 && now-ws.noQuorumAt < locklessWindow
}

// check records a switch of robot m, which trusts the given keys. It describes a return to a withdrawn
// release, or returns "".
func (ws *rollbacks) check(m *Machine, s *switching, keys []envelope.Key, history []*order.Order) string {
	if ws.lists(s.from.Digest) && s.leavesBlocked() {
		if ws.followed == nil {
			ws.followed = map[*Machine][]manifest.Digest{}
		}
		ws.followed[m] = append(ws.followed[m], s.from.Digest)
	}
	// An outdated rollback never blocks the way back from a newer release.
	overtaken := s.leavesBlocked() && s.from.Counter > s.to.Counter && !ws.listsTogether(s.from.Digest, s.to.Digest)
	if !overtaken && slices.Contains(ws.followed[m], s.to.Digest) && ws.blocks(s.to, keys, history) {
		return "the release was rolled back without a quorum, and the robot had already left it"
	}
	return ""
}

// blocks reports whether a rollback of a release is in force. A rollback is discarded if a rollout that
// its operator did not know has made a newer release active, or if an owner who did not know it has removed its key.
func (ws *rollbacks) blocks(release manifest.Ref, keys []envelope.Key, history []*order.Order) bool {
	return slices.ContainsFunc(ws.signed, func(w *signedRollback) bool {
		return w.Lists(release.Digest) && (w.outlastsKey || slices.Contains(keys, w.key)) && !slices.ContainsFunc(history, func(o *order.Order) bool {
			c := o.Component(w.Component)
			return o.Rollouts > w.Rollouts && c != nil && c.Active.Counter > release.Counter
		})
	})
}

// connectedSeats counts the running voters that the voter m can reach, including m. The caller holds
// mu.
func (c *Checker) connectedSeats(m *Machine, v *node.View) int {
	return 1 + len(slices.DeleteFunc(c.reachableVoters(m, v), func(voter *Machine) bool { return voter.Node() == nil }))
}
