package node

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/reports"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// report says how this robot is: at each change, and now and then.
func (n *Node) report(ctx context.Context) error {
	defer close(n.goodbye)
	n.inUse = hoursInUse{}
	boots, err := n.dir.NextBoot(time.Now())
	if err != nil {
		n.log.Error("start not counted; the clock must do", "err", err)
	}
	boot := randomUint64()
	sequence, round := boots<<32, 0
	said, again := time.Time{}, 0
	tick := time.NewTimer(0)
	defer tick.Stop()
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxPushes)
	say := func(health func() *member.Health) {
		sequence = max(sequence, n.newerReport.Load()) + 1
		n.sequence.Store(sequence) // before the report is made: see order.Armed.Sequence
		h := health()
		v := n.keeper.View()
		h.Robot, h.Boot, h.Sequence, h.Level = v.Self, boot, sequence, n.level()
		h.Generation, h.Order = v.Pointer().Generation, v.Pointer().Index
		h.Leaving = n.leaving.Load()
		n.countInUse(v, h)
		deferPinned(v, h)
		n.deferUnable(v, h)
		sealed := h.Seal(v.Swarm).Sign(n.priv).Encode()
		routine := v.Votes() && n.large(v) && n.routine(v, h)
		n.heard(h, sealed, false)
		n.tellSwarm(ctx, g, h, sealed, routine)
	}
	for {
		select {
		case <-ctx.Done():
			return errors.Join(g.Wait())
		case <-n.telling:
			again = sayAgain
		case <-tick.C:
			tick.Reset(jitter(n.time.report))
			n.pushAccusations(ctx, g)
			if again--; again < 0 && time.Since(said) < n.time.rest-n.time.report && n.atRest(n.keeper.View()) {
				continue
			}
		case sealed := <-n.failures:
			n.push(ctx, g, reportProtocol, sealed)
			continue
		}
		round, said = round+1, time.Now()
		n.nextListener(round)
		for _, r := range n.shown() {
			say(r.Health)
		}
		if n.saysLevel(n.keeper.View()) {
			say(levelReport)
		}
		if n.leaving.Load() { // the last word: it is worth waiting for
			return g.Wait()
		}
	}
}

func randomUint64() uint64 {
	var b [8]byte
	if _, err := rand.Read(b[:]); err != nil {
		panic(fmt.Sprintf("node: the system has no randomness: %v", err)) // crypto/rand never fails on Linux
	}
	return binary.BigEndian.Uint64(b[:])
}

// tellSwarm sends a report of this robot's to those who are to hear it.
func (n *Node) tellSwarm(ctx context.Context, g *errgroup.Group, h *member.Health, sealed []byte, routine bool) {
	v := n.keeper.View()
	switch {
	case !n.large(v) || h.Result == member.Failed || h.Leaving:
		n.pushWhile(ctx, g, reportProtocol, sealed, func() bool {
			newest, _, _ := n.health.Newest(h.Robot, h.Component)
			return newest.Sequence == h.Sequence
		})
	case v.Votes():
		n.relay.Add(h, sealed, routine)
	case v.Electorate != nil: // before that nobody decides
		g.TryGo(func() error {
			n.tellOne(ctx, g, v, sealed)
			return nil
		})
	}
}

// nextListener makes this robot tell another voter in some rounds. It goes by rounds, for
// all its components turn together: else each could come upon the same voters always.
func (n *Node) nextListener(round int) {
	if round%roundsPerListener(n.keeper.View().Order) == 0 {
		n.listener.Add(1)
	}
}

// roundsPerListener is after how many rounds of reports a robot tells another voter.
func roundsPerListener(o *order.Order) int {
	if o != nil && o.Rollout != nil && !o.Rollout.Status.Final() {
		return openListenerRounds
	}
	return listenerRounds
}

// tellOne gives a report to one voter that answers. Robots begin at different ones.
func (n *Node) tellOne(ctx context.Context, g *errgroup.Group, v *verified.View, sealed []byte) {
	voters := v.Electorate.Voters
	request := (&reports.Message{Format: reports.Format, Sealed: [][]byte{sealed}}).Encode()
	for range voters {
		turn := n.listener.Load()
		to := voters[(uint32(v.Self)+turn)%uint32(len(voters))]
		_, err := n.ask(ctx, to.Key, reportsProtocol, request, 16)
		switch {
		case err == nil || ctx.Err() != nil:
			return
		case errors.Is(err, p2p.ErrRefused): // an older build
			n.push(ctx, g, reportProtocol, sealed)
			return
		}
		n.log.Debug("not delivered, trying another voter", "protocol", reportsProtocol, "peer", to.Key.Short(), "err", err)
		n.listener.CompareAndSwap(turn, turn+1) // once, though several reports are on their way
	}
}

// tell wakes report: something changed that the swarm should hear.
func (n *Node) tell() {
	nudge(n.telling)
	n.changed()
}
