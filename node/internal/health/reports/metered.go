package reports

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// MeteredInterval is the longest interval between the reports of a member with a metered link. It is
// shorter than the idle timeout and the keep-alive interval of a connection, so the reports need no
// handshake, and the connection no keep-alives.
const MeteredInterval = 90 * time.Second

// A meteredSender sends the reports of a member with a metered link. As in a large swarm, the reports
// go to one voter, which forwards them. One message holds the reports on all components, and is
// repeated only if it was not delivered.
type meteredSender struct {
	rs          *Service
	undelivered atomic.Bool // no recipient has accepted the last message
}

// applies reports whether this node sends its reports through the meteredSender.
func (ms *meteredSender) applies(v *verified.View) bool {
	return ms.rs.Cluster.Metered.Load() && v.Electorate != nil && v.Order != nil && !v.IsVoter()
}

// openRollouts returns a view for each open rollout.
func (ms *meteredSender) openRollouts(v *verified.View) []*verified.View {
	return slices.DeleteFunc(append(ms.rs.Plans.ConcurrentViews(v), v), func(w *verified.View) bool {
		return w.Order.Rollout == nil || w.Order.Rollout.Status.Final()
	})
}

// interval returns the time between unchanged reports. It is Timing.Report while a rollout may be
// waiting for this robot. Otherwise it only keeps within the silence deadlines of the open rollouts.
func (ms *meteredSender) interval(v *verified.View) time.Duration {
	rs, usual := ms.rs, ms.rs.Cluster.Timing.Report
	for _, r := range rs.Programs.Visible() {
		if p := r.Health().Phase; p == member.Armed || p == member.Trial || p == member.Reverting {
			return usual
		}
	}
	if ms.undelivered.Load() && slices.ContainsFunc(ms.recipients(v), rs.Cluster.MayBeOnline) {
		return usual
	}
	longest := MeteredInterval
	for _, w := range ms.openRollouts(v) {
		r := w.Order.Rollout
		p := rs.Plans.Plan(w, r)
		if r.Opened.Has(int(v.Self)) && (r.Status != order.Held || p == nil) {
			return usual
		}
		if p != nil {
			longest = min(longest, time.Duration(p.SilenceDeadlineSeconds)*time.Second/minDeadlineRounds)
		}
	}
	return max(usual, longest)
}

// isCritical reports whether h must also go directly to all recipients, so that no single voter can
// withhold it. That applies to a shutdown, to a new failure, and to any failure while a rollout can
// advance. Call it before h is added to the report table.
func (ms *meteredSender) isCritical(v *verified.View, h *member.Health) bool {
	before, _, _ := ms.rs.Health.Newest(h.Robot, h.Component)
	known := before.Result == member.Failed && before.Release == h.Release
	running := func(w *verified.View) bool { return w.Order.Rollout.Status == order.Running }
	return h.Leaving || h.Result == member.Failed && (!known || slices.ContainsFunc(ms.openRollouts(v), running))
}

// recipients returns the members to try, in order: the voters, beginning with the current one, and
// then the operators' nodes and base stations. Those that gossip considers offline come last.
func (ms *meteredSender) recipients(v *verified.View) []envelope.Key {
	rs, voters := ms.rs, v.Electorate.Voters
	var online, offline []envelope.Key
	for i := range voters {
		to := voters[(uint32(v.Self)+rs.Recipient.Load()+uint32(i))%uint32(len(voters))].Key
		if rs.Cluster.MayBeOnline(to) {
			online = append(online, to)
		} else {
			offline = append(offline, to)
		}
	}
	others := slices.DeleteFunc(rs.Cluster.ReportRecipients(), func(k envelope.Key) bool { return v.Electorate.Seat(k) >= 0 })
	return slices.Concat(online, others, offline)
}

// deliver sends reports to the first recipient that accepts them.
func (ms *meteredSender) deliver(ctx context.Context, g *errgroup.Group, v *verified.View, sealed [][]byte) {
	rs, request := ms.rs, (&Message{Format: Format, Sealed: sealed}).Encode()
	refused := false
	for i, to := range ms.recipients(v) {
		_, err := rs.RPC.Call(ctx, to, BatchProtocol, request, 16)
		if err == nil || ctx.Err() != nil {
			ms.undelivered.Store(false)
			return
		}
		if i == 0 {
			rs.Recipient.Add(1)
		}
		refused = refused || errors.Is(err, p2p.ErrRefused)
		rs.Log.Debug("cannot deliver health reports; trying another voter", "protocol", BatchProtocol, "peer", to.Short(), "err", err)
	}
	if ms.undelivered.Store(!refused); refused { // older builds without BatchProtocol
		for _, report := range sealed {
			rs.RPC.Push(ctx, g, reportProtocol, report)
		}
	}
}
