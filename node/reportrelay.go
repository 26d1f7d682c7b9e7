package node

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/reports"
	"github.com/starling-swarm/starling/node/internal/verified"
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

const (
	// largeSwarm is how many members a swarm has before its robots tell one voter only. A
	// host keeps some hundred connections, see maxPeers.
	largeSwarm = 64
	// listenerRounds is after how many rounds of reports a robot tells another voter, and
	// openListenerRounds the same while a rollout is open: two voters of seven in the wrong hands
	// keep it silent for four rounds, minutes on the slowest links. Its connections to
	// the others stand meanwhile: see idleOf.
	listenerRounds     = 16
	openListenerRounds = 2
	// relayShare of the time between two reports a voter waits for more to pass on, unless
	// nothing goes on or all that it has is routine.
	relayShare = 16
	// maxPeers is how many connections each of the two hosts holds: one voter of four
	// hears a quarter of the largest swarm, and those that told it before.
	maxPeers = 512
)

// large reports whether robots tell one voter only.
func (n *Node) large(v *verified.View) bool {
	return n.largeFrom > 0 && v.Roster != nil && len(v.Roster.Members) >= n.largeFrom
}

// answerReports takes reports. What comes from the robot itself is passed on. One of
// many may be of a robot that this node does not know yet: the others count.
func (n *Node) answerReports(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	r, err := reports.DecodeMessage(request)
	if err != nil {
		return nil, err
	}
	v := n.keeper.View()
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
		routine := own && n.routine(v, h)
		if n.heard(h, sealed, false) && own {
			n.relay.Add(h, sealed, routine)
		}
	}
	if len(errs) == len(r.Sealed) {
		return nil, errors.Join(errs...)
	}
	return nil, nil
}

// relayReports passes on what robots have told this voter.
func (n *Node) relayReports(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxPushes)
	for {
		select {
		case <-ctx.Done():
			return g.Wait()
		case <-n.relay.Waiting:
		}
		n.gatherReports(ctx)
		for _, r := range n.relay.Take() {
			for _, to := range n.listeners() {
				g.TryGo(func() error {
					if err := n.relayTo(ctx, to, r); err != nil && ctx.Err() == nil {
						n.log.Debug("not passed on", "reports", len(r.Sealed), "peer", to.Short(), "err", err)
					}
					return nil
				})
			}
		}
	}
}

// relayTo gives reports to another voter or an operator. What does not arrive is said
// again by the robots.
func (n *Node) relayTo(ctx context.Context, to envelope.Key, r *reports.Message) error {
	_, err := n.ask(ctx, to, reportsProtocol, r.Encode(), 16)
	if !errors.Is(err, p2p.ErrRefused) {
		return err
	}
	for _, sealed := range r.Sealed { // an older build
		if _, err := n.ask(ctx, to, reportProtocol, sealed, 16); err != nil {
			return err
		}
	}
	return nil
}
