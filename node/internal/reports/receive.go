package reports

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
)

// handleReport takes a health report, from the robot itself or passed on.
func (rs *Service) handleReport(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	v := rs.Cluster.View()
	h, _, err := member.OpenHealth(request, v.Swarm, v.KeyOf)
	if err != nil {
		return nil, err
	}
	firstHand := v.KeyOf(h.Robot) == peer
	if !rs.accept(h, request, firstHand) && firstHand {
		rs.sendNewerReport(ctx, peer, h)
	}
	return nil, nil
}

// accept keeps a verified report and hands it to the leader's machine. What matters
// for a gate is passed on to the other voters when it comes from the robot itself,
// for it may reach only one of them. It reports whether it was news.
func (rs *Service) accept(h *member.Health, sealed []byte, firstHand bool) bool {
	if !rs.Health.Merge(h, sealed) {
		return false
	}
	rs.History.NotifyChange()
	if h.Component != model.LevelComponent {
		rs.Audit.RecordReport(h, sealed)
	}
	rs.Voter.Observe(h, sealed)
	if firstHand && h.Result == member.Failed && rs.Voter.Replica() != nil {
		select {
		case rs.failures <- sealed:
		default: // the robot says it again
		}
	}
	return true
}

// saidProtocol tells a member which newer report of its own others have: of two reports the
// one with the higher sequence counts, so the lower ones are not heard. That happens to the
// first of two machines with one card when the second has spoken, and to a machine whose
// disk was put back to an earlier day while its clock is wrong. The request is that report,
// as the member's key signed it; the answer is empty.
const saidProtocol = "/starling/said/1"

// sendNewerReport tells a member whose report is old which one is newer.
func (rs *Service) sendNewerReport(ctx context.Context, to envelope.Key, h *member.Health) {
	r, _, ok := rs.Health.Newest(h.Robot, h.Component)
	if !ok || r.Health.Boot == h.Boot || r.Health.Sequence < h.Sequence {
		return // the same report, or two that passed each other
	}
	if _, err := rs.RPC.Call(ctx, to, saidProtocol, r.Sealed, 0); err != nil {
		rs.Log.Debug("member not told that others have a newer report", "member", h.Robot, "err", err)
	}
}

// handleNewerReport has this member's next reports be newer than one that somebody else, or an
// earlier run, has signed with its key.
func (rs *Service) handleNewerReport(_ context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	v := rs.Cluster.View()
	h, _, err := member.OpenHealth(request, v.Swarm, v.KeyOf)
	if err != nil || h.Robot != v.Self || h.Sequence <= rs.Sequence.Load() {
		return nil, err
	}
	rs.Log.Warn("others have a newer report of this member: a cloned card, or a copy of an old disk?", "sequence", h.Sequence)
	rs.newerReport.Store(h.Sequence) // for the next regular report: of two that both run none hurries
	return nil, nil
}
