package reports

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/rpc"
)

// In a small swarm each robot tells all voters and operators itself how it is: that is
// quickest. In a large swarm each of them would need a connection with everybody, or a new
// one for each report, whose handshake is twenty times as long as the report. There a
// robot tells one voter, and the voter passes on what many have told it in one message.
//
// A voter in the wrong hands may keep reports to itself. Then robots seem silent, which
// lets nobody advance; after a while they tell another voter: soon while a rollout is
// open, for who is silent for long then counts as failed. A failure is told to all, also
// in a large swarm.

// handleReports takes reports. What comes from the robot itself is passed on. One of
// many may be of a robot that this node does not know yet: the others count.
func (rs *Service) handleReports(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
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
		// What is no news is not passed on: old reports, however often they are said
		// again, and components beyond those that a robot can have.
		own := v.KeyOf(h.Robot) == peer
		routine := own && rs.routine(v, h)
		if rs.accept(h, sealed, false) && own {
			rs.Relay.Add(h, sealed, routine)
		}
	}
	if len(errs) == len(r.Sealed) {
		return nil, errors.Join(errs...)
	}
	return nil, nil
}

// Forward passes on what robots have told this voter.
func (rs *Service) Forward(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(rpc.MaxPushes)
	for {
		select {
		case <-ctx.Done():
			return g.Wait()
		case <-rs.Relay.Waiting:
		}
		rs.gatherReports(ctx)
		for _, r := range rs.Relay.Take() {
			for _, to := range rs.Cluster.ReportRecipients() {
				g.TryGo(func() error {
					if err := rs.relayTo(ctx, to, r); err != nil && ctx.Err() == nil {
						rs.Log.Debug("not passed on", "reports", len(r.Sealed), "peer", to.Short(), "err", err)
					}
					return nil
				})
			}
		}
	}
}

// relayTo gives reports to another voter or an operator. What does not arrive is said
// again by the robots.
func (rs *Service) relayTo(ctx context.Context, to envelope.Key, r *Message) error {
	_, err := rs.RPC.Call(ctx, to, BatchProtocol, r.Encode(), 16)
	if !errors.Is(err, p2p.ErrRefused) {
		return err
	}
	for _, sealed := range r.Sealed { // an older build
		if _, err := rs.RPC.Call(ctx, to, reportProtocol, sealed, 16); err != nil {
			return err
		}
	}
	return nil
}
