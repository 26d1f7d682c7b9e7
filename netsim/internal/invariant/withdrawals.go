package invariant

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
)

// locklessWindow is how long after a voter lacked a quorum it may still be rolling back without the
// voter lock.
const locklessWindow = 2 * time.Minute

// withdrawals tracks the rollbacks that operators have signed without a quorum.
type withdrawals struct {
	signed     []*rollout.Withdrawal          // those that were not cancelled
	followed   map[*Machine][]manifest.Digest // the withdrawn releases that each robot has left
	noQuorumAt time.Duration                  // when a voter that requested a switch last lacked a quorum; 0 is never
}

// OnWithdraw records a withdrawal or a reinstatement that an operator has signed.
func (c *Checker) OnWithdraw(d *rollout.Withdrawal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ws := &c.withdrawals
	if d.Reinstate {
		ws.signed = slices.DeleteFunc(ws.signed, func(w *rollout.Withdrawal) bool { return w.Lists(d.Releases[0].Digest) })
	} else {
		ws.signed = append(ws.signed, d)
	}
}

func (ws *withdrawals) lists(release manifest.Digest) bool {
	return slices.ContainsFunc(ws.signed, func(w *rollout.Withdrawal) bool { return w.Lists(release) })
}

func (ws *withdrawals) listsTogether(a, b manifest.Digest) bool {
	return slices.ContainsFunc(ws.signed, func(w *rollout.Withdrawal) bool { return w.Lists(a) && w.Lists(b) })
}

func (ws *withdrawals) isTarget(release manifest.Ref) bool {
	return slices.ContainsFunc(ws.signed, func(w *rollout.Withdrawal) bool { return w.To == release })
}

func (ws *withdrawals) lackedQuorum(now time.Duration) bool {
	return ws.noQuorumAt > 0 && now-ws.noQuorumAt < locklessWindow
}

// check records a switch of robot m. It describes a return to a withdrawn release, or returns "".
func (ws *withdrawals) check(m *Machine, s *switching, history []*order.Order) string {
	if ws.lists(s.from.Digest) && s.leavesBlocked() {
		if ws.followed == nil {
			ws.followed = map[*Machine][]manifest.Digest{}
		}
		ws.followed[m] = append(ws.followed[m], s.from.Digest)
	}
	// An outdated rollback never blocks the way back from a newer release.
	overtaken := s.leavesBlocked() && s.from.Counter > s.to.Counter && !ws.listsTogether(s.from.Digest, s.to.Digest)
	if !overtaken && slices.Contains(ws.followed[m], s.to.Digest) && ws.blocks(s.to, history) {
		return "the release was rolled back without a quorum, and the robot had already left it"
	}
	return ""
}

// blocks reports whether a rollback of a release is in force. A rollback is discarded if a rollout that
// its operator did not know has made a newer release active.
func (ws *withdrawals) blocks(release manifest.Ref, history []*order.Order) bool {
	return slices.ContainsFunc(ws.signed, func(w *rollout.Withdrawal) bool {
		return w.Lists(release.Digest) && !slices.ContainsFunc(history, func(o *order.Order) bool {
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
