package adversary

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

const (
	// lieEvery is the interval between unsolicited lies, and callTimeout limits the wait for a
	// response.
	lieEvery, callTimeout = 2 * time.Second, 5 * time.Second
	// future is how many indexes a falsely announced order is ahead of the real orders.
	future = 1000
)

var errLie = errors.New("netsim: the compromised node refuses the request")

// answerStale responds to metadata requests with outdated orders, which were saved when the
// adversary took over the machine.
func answerStale(v *adversary) {
	v.bulk.Handle(join.MetaProtocol, p2p.Answer(join.MaxMetaRequestBytes, callTimeout, func(context.Context, envelope.Key, []byte) ([]byte, error) {
		v.mu.Lock()
		old := v.oldOrders
		v.mu.Unlock()
		if old == nil || !v.shouldLie() {
			return nil, errLie
		}
		return old, nil
	}))
}

// announceFuture saves the current orders for answerStale. It then announces orders that do not
// exist, so that peers request metadata from the adversary.
func announceFuture(ctx context.Context, v *adversary) error {
	for v.oldOrders == nil { // no other goroutine writes it
		old := v.fetchOrders(ctx)
		v.mu.Lock()
		v.oldOrders = old
		v.mu.Unlock()
		if !async.Sleep(ctx, lieEvery) {
			return nil // the fault ended before the first lie
		}
	}
	at := v.View.Pointer()
	repeat(ctx, 5*lieEvery, func() {
		if o := v.World.Order(); o != nil && at.Before(o.Pointer()) {
			at = o.Pointer()
		}
		at.Index += future
		p := gossip.Pointer{Pointer: at}
		fill(v.World.Random("future", v.Node.Name, at.Index), p.Digest[:])
		v.gossip.Announce(p)
	})
	return nil
}

// forgeHealth sends the voters false health reports, both as itself and as another robot.
func forgeHealth(ctx context.Context, v *adversary) error {
	sequence := uint64(time.Now().Unix()) << 32 // as after a node restart
	seed := v.World.Random("boot", v.Node.Name, sequence)
	boot := binary.LittleEndian.Uint64(seed[:])
	repeat(ctx, lieEvery, func() {
		payloads := v.World.Payloads(v.Node.Name)
		if len(payloads) == 0 || !v.shouldLie() {
			return
		}
		for _, p := range payloads {
			sequence++
			h := v.oppositeReport(p)
			h.Boot, h.Sequence = boot, sequence
			for _, robot := range []member.Index{v.View.Self, (v.View.Self + 1) % member.Index(len(v.View.Roster.Members))} {
				h.Robot = robot
				v.sendRequest(ctx, v.voters(), reportProtocol, h.Seal(v.View.Swarm).Sign(v.key).Encode())
			}
		}
	})
	return nil
}

// oppositeReport returns a health report that contradicts the real state of a payload. If the last
// rollout is for the payload's component, the report is about that rollout's release. Otherwise it
// is about the payload's committed release.
func (v *adversary) oppositeReport(p Payload) *member.Health {
	about, o := p.Committed, v.World.Order()
	if o != nil && o.Rollout != nil && o.Rollout.Component == p.Component {
		about = o.Rollout.Release
	}
	h := &member.Health{
		Format: member.HealthFormat, Component: p.Component, Release: about.Digest, Running: about.Digest,
		Phase: member.Committed, Result: member.Good, Healthy: math.MaxInt32, Level: order.Level,
	}
	if o != nil {
		h.Generation, h.Order = o.Generation, o.Index
	}
	if p.Committed == about { // the release is healthy, so report a failure
		h.Phase, h.Result, h.Healthy, h.Running = member.Reverted, member.Failed, 0, p.First
		h.Reason = "it fell over"
	}
	return h
}

// sendRequest sends a request to the control hosts of members and waits for all responses.
func (v *adversary) sendRequest(ctx context.Context, to []envelope.Key, protocol string, request []byte) {
	done := make(chan struct{})
	for _, k := range to {
		go func() {
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			if _, err := v.control.Call(ctx, k, protocol, request, 2<<10); err != nil {
				v.Node.Log.Debug("forged message rejected", "protocol", protocol, "err", err)
			}
			done <- struct{}{}
		}()
	}
	for range to {
		<-done
	}
}

// fetchOrders requests the full metadata from the other members and returns the first reply, or
// nil.
func (v *adversary) fetchOrders(ctx context.Context) []byte {
	ask := canonical.Encode(join.MetaRequest{Format: join.MetaFormat})
	for _, m := range v.View.Roster.Members {
		if m.Index == v.View.Self {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		data, err := v.bulk.Call(ctx, m.Key, join.MetaProtocol, ask, join.MaxMetaReplyBytes)
		cancel()
		if err == nil {
			return data
		}
	}
	return nil
}
