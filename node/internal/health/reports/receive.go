package reports

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
)

// handleReport receives one health report, either directly from its robot or forwarded.
func (rs *Service) handleReport(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	v := rs.Cluster.View()
	h, _, err := member.OpenHealth(request, v.Swarm, v.KeyOf)
	if err != nil {
		return nil, err
	}
	firstHand := v.KeyOf(h.Robot) == peer
	rs.accept(h, request, firstHand)
	if firstHand {
		rs.sendNewerReport(ctx, peer, h)
	}
	return nil, nil
}

// accept stores a verified report, passes it to this node's voter role, and returns whether the
// report was new. If a failure report comes directly from its robot, a voter forwards the report,
// because the robot may have reached only this voter.
func (rs *Service) accept(h *member.Health, sealed []byte, firstHand bool) bool {
	if !rs.Health.Merge(h, sealed) {
		return false
	}
	rs.Causes.observe(h)
	rs.History.NotifyChange()
	if h.Component != model.LevelComponent {
		rs.Audit.RecordReport(h, sealed)
	}
	rs.Voter.Observe(h, sealed)
	if firstHand && h.Result == member.Failed && rs.Voter.Replica() != nil {
		select {
		case rs.failures <- sealed:
		default: // the robot repeats its report
		}
	}
	return true
}

// sendNewerReport responds to the report h if it is outdated. It sends the member the newer report
// of another boot that this node has stored for that member.
func (rs *Service) sendNewerReport(ctx context.Context, to envelope.Key, h *member.Health) {
	r, ok := rs.Health.latest(h.Robot)
	if !ok || r.Health.Boot == h.Boot || r.Health.Sequence < h.Sequence {
		return // h is from the latest boot
	}
	if _, err := rs.RPC.Call(ctx, to, newerReportProtocol, r.Sealed, 0); err != nil {
		rs.Log.Debug("cannot notify a member that its report is outdated", "member", h.Robot, "err", err)
	}
}

// handleNewerReport receives a report that was signed with this member's key by another machine or
// an earlier run. If that report has a higher sequence number than this node's, the node's next
// regular report continues above that number.
func (rs *Service) handleNewerReport(_ context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	v := rs.Cluster.View()
	h, _, err := member.OpenHealth(request, v.Swarm, v.KeyOf)
	if err != nil || h.Robot != v.Self || h.Sequence <= rs.Sequence.Load() {
		return nil, err
	}
	rs.Log.Warn("other members have a newer report from this member; check for a cloned or restored disk", "sequence", h.Sequence)
	rs.newerReport.Store(h.Sequence) // wait for the next regular report, so that two running clones do not race
	return nil, nil
}
