package node

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

// answerReport takes a health report, from the robot itself or passed on.
func (n *Node) answerReport(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	v := n.keeper.View()
	h, _, err := member.OpenHealth(request, v.Swarm, v.KeyOf)
	if err != nil {
		return nil, err
	}
	firstHand := v.KeyOf(h.Robot) == peer
	if !n.heard(h, request, firstHand) && firstHand {
		n.remind(ctx, peer, h)
	}
	return nil, nil
}

// heard keeps a verified report and hands it to the leader's machine. What matters
// for a gate is passed on to the other voters when it comes from the robot itself,
// for it may reach only one of them. It reports whether it was news.
func (n *Node) heard(h *member.Health, sealed []byte, firstHand bool) bool {
	if !n.health.Merge(h, sealed) {
		return false
	}
	n.changed()
	if h.Component != levelComponent {
		n.audit.Heard(h, sealed)
	}
	n.voterLock.heard(h)
	if h.Phase == member.Committed || h.Phase == member.Reverted {
		n.catchups.leave(h.Robot)
	}
	select {
	case n.voter.reports <- rollout.Reported{Health: h, Sealed: sealed}:
	default: // the leader reads them all; others do not read
		select {
		case <-n.voter.reports:
		default:
		}
	}
	if firstHand && h.Result == member.Failed && n.voter.replica.Load() != nil {
		select {
		case n.failures <- sealed:
		default: // the robot says it again
		}
	}
	return true
}
