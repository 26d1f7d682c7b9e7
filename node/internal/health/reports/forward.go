package reports

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
)

// In a small swarm each robot sends its reports directly to all voters and operators, which is
// fastest. In a large swarm each recipient would need a connection to every robot, or a new
// connection per report, whose handshake is twenty times the size of the report. So each robot
// reports to one voter, which forwards the reports of many robots in one message.
//
// A compromised voter can withhold reports. The robots then appear silent, which never lets a
// rollout advance. Robots switch to another voter after a while, and sooner during a rollout, where
// a long silence counts as a failure. A failure report always goes to all recipients, even in a
// large swarm.

// handleReports receives a batch of health reports. Reports that come directly from their own robot
// are queued for forwarding. One invalid report does not cause the others to be rejected, because a
// batch may include a robot that this node does not know yet.
func (rs *Service) handleReports(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	r, err := DecodeMessage(request)
	if err != nil {
		return nil, err
	}
	v := rs.Cluster.View()
	var errs []error
	for _, sealed := range r.Sealed {
		h, _, err := member.OpenHealth(sealed, v.Swarm, v.KeyOf)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		// Only reports that the table accepts are forwarded. That excludes replayed old reports,
		// and components beyond the limit per robot.
		own := v.KeyOf(h.Robot) == peer
		routine := own && rs.isRoutine(v, h)
		if rs.accept(h, sealed, false) && own {
			rs.Relay.Add(h, sealed, routine)
		} else if own {
			rs.sendNewerReport(ctx, peer, h)
		}
	}
	if len(errs) == len(r.Sealed) {
		return nil, errors.Join(errs...)
	}
	return nil, nil
}

// Forward sends the reports that this voter has queued to the other voters and the operators.
func (rs *Service) Forward(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(rpc.MaxPushes)
	for {
		select {
		case <-ctx.Done():
			return g.Wait()
		case <-rs.Relay.Waiting:
		}
		rs.awaitBatch(ctx)
		for _, r := range rs.Relay.Take() {
			for _, to := range rs.Cluster.ReportRecipients() {
				g.TryGo(func() error {
					if err := rs.relayTo(ctx, to, r); err != nil && ctx.Err() == nil {
						rs.Log.Debug("cannot forward health reports", "reports", len(r.Sealed), "peer", to.Short(), "err", err)
					}
					return nil
				})
			}
		}
	}
}

// relayTo sends reports to another voter or an operator. It does not retry, because the robots
// repeat their reports.
func (rs *Service) relayTo(ctx context.Context, to envelope.Key, r *Message) error {
	_, err := rs.RPC.Call(ctx, to, BatchProtocol, r.Encode(), 16)
	if !errors.Is(err, p2p.ErrRefused) {
		return err
	}
	for _, sealed := range r.Sealed { // an older build without BatchProtocol
		if _, err := rs.RPC.Call(ctx, to, reportProtocol, sealed, 16); err != nil {
			return err
		}
	}
	return nil
}
