package reports

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// reportRepeats is how often a robot resends a changed report before it slows down, in case one is
// lost.
const reportRepeats = 3

// Send sends this robot's health reports, after each change and periodically.
func (rs *Service) Send(ctx context.Context) error {
	defer close(rs.done)
	rs.inUse, rs.soaks = hoursInUse{}, map[string]*soakCounter{}
	boots, err := rs.Cluster.Dir.NextBoot(time.Now())
	if err != nil {
		rs.Log.Error("cannot update the start counter; numbering reports by the clock instead", "err", err)
	}
	boot := randomUint64()
	sequence, round := member.FirstSequence(boots), 0
	lastSent, repeats := time.Time{}, 0
	tick := time.NewTimer(0)
	defer tick.Stop()
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(rpc.MaxPushes)
	metered, isMetered := &meteredSender{rs: rs}, false
	var informed []envelope.Key // the recipients of the last round
	var batch [][]byte          // the reports of this round, if isMetered
	send := func(report func() (*member.Health, component.Snapshot)) {
		sequence = max(sequence, rs.newerReport.Load()) + 1
		rs.Sequence.Store(sequence) // before the report is built; see order.Armed.Sequence
		h, status := report()
		v := rs.Cluster.View()
		h.Robot, h.Boot, h.Sequence, h.Level = v.Self, boot, sequence, rs.Cluster.Level()
		h.Generation, h.Order = v.Pointer().Generation, v.Pointer().Index
		h.Leaving = rs.Cluster.Leaving.Load()
		rs.countInUse(v, h)
		rs.countSoak(v, h)
		why := rs.deferUnable(v, h, &status)
		h.SetCause(why)
		rs.Causes.attach(h, why, status.ProgramCause)
		h.SetNodeCrashes(rs.Cluster.Crashes.Recent(time.Now()))
		h.SetExits(int(status.Exits))
		sealed := h.Seal(v.Swarm).Sign(rs.Cluster.PrivateKey).Encode()
		routine := v.IsVoter() && rs.Cluster.IsLarge(v) && rs.isRoutine(v, h)
		direct := !isMetered || v.Order == nil || metered.isCritical(v, h)
		rs.accept(h, sealed, false)
		if direct {
			rs.deliver(ctx, g, h, sealed, routine)
		}
		if isMetered && !h.Leaving {
			batch = append(batch, sealed)
		}
	}
	for {
		select {
		case <-ctx.Done():
			return errors.Join(g.Wait())
		case <-rs.sendNow:
			repeats = reportRepeats
		case <-tick.C:
			tick.Reset(async.Jitter(rs.Cluster.Timing.Report))
			rs.Voter.PushAccusations(ctx, g)
			repeats--
			if v := rs.Cluster.View(); metered.applies(v) {
				if wait := metered.interval(v) - time.Since(lastSent); wait > 0 {
					tick.Reset(min(wait, rs.Cluster.Timing.Report))
					continue
				}
			} else if repeats < 0 && time.Since(lastSent) < rs.Cluster.Timing.IdleReport-rs.Cluster.Timing.Report && rs.isIdle(v) &&
				!slices.ContainsFunc(rs.directRecipients(v), func(k envelope.Key) bool { return !slices.Contains(informed, k) }) {
				continue
			}
		case sealed := <-rs.failures:
			rs.RPC.Push(ctx, g, reportProtocol, sealed)
			continue
		}
		round, lastSent = round+1, time.Now()
		rs.rotateRecipient(round)
		v := rs.Cluster.View()
		isMetered, batch, informed = metered.applies(v), nil, rs.directRecipients(v)
		grantor, switching := rs.grantor.Load(), rs.isSwitching()
		for _, r := range rs.Programs.Visible() {
			send(r.Report)
		}
		if !switching {
			rs.grantor.CompareAndSwap(grantor, nil)
		}
		if rs.reportsLevel(rs.Cluster.View()) {
			send(levelReport)
		}
		if sealed := batch; len(sealed) > 0 {
			g.TryGo(func() error {
				metered.deliver(ctx, g, v, sealed)
				return nil
			})
		}
		if rs.Cluster.Leaving.Load() { // wait until the final report is delivered
			return g.Wait()
		}
	}
}

// directRecipients returns the members that get every report from this robot. An idle robot reports to a
// laptop that comes online, because the robot may be switched off within its usual interval.
func (rs *Service) directRecipients(v *verified.View) []envelope.Key {
	if rs.Cluster.IsLarge(v) {
		return nil
	}
	return rs.Cluster.ReportRecipients()
}

// Done returns a channel that is closed when Send has returned. If the node is leaving, Send
// returns after it has sent the node's last report.
func (rs *Service) Done() <-chan struct{} { return rs.done }

// SendNow makes Send report immediately, because something has changed.
func (rs *Service) SendNow() {
	async.Signal(rs.sendNow)
	rs.History.NotifyChange()
}

// ReportTo sends this robot's reports directly to the voter that has permitted its switch, until the
// switch has ended. In a large swarm, a forwarded report would delay the next robot by seconds. A
// voter passes its own key, and then reports directly to all voters, because they hold its lock.
func (rs *Service) ReportTo(voter envelope.Key) { rs.grantor.Store(&voter) }

// isSwitching reports whether a component is requesting a switch or is between two releases.
func (rs *Service) isSwitching() bool {
	return slices.ContainsFunc(rs.Programs.Components(), func(r *component.Runner) bool {
		p := r.Status().Phase
		return p == member.Armed || p == member.Trial || p == member.Reverting
	})
}

func randomUint64() uint64 {
	var b [8]byte
	rand.Read(b[:])
	return binary.BigEndian.Uint64(b[:])
}

// deliver sends one of this robot's reports to its recipients.
func (rs *Service) deliver(ctx context.Context, g *errgroup.Group, h *member.Health, sealed []byte, routine bool) {
	v, grantor := rs.Cluster.View(), rs.grantor.Load()
	switch {
	case !rs.Cluster.IsLarge(v) || h.Result == member.Failed || h.Leaving || grantor != nil && *grantor == v.Key:
		rs.RPC.PushWhile(ctx, g, rs.Cluster.ReportRecipients(), reportProtocol, sealed, func() bool {
			newest, _, _ := rs.Health.Newest(h.Robot, h.Component)
			return newest.Sequence == h.Sequence
		})
	case v.IsVoter():
		rs.Relay.Add(h, sealed, routine)
	case v.Electorate != nil: // there are no voters before the genesis
		g.TryGo(func() error {
			if grantor == nil || !rs.deliverToGrantor(ctx, grantor, sealed) {
				rs.deliverToOne(ctx, g, v, sealed)
			}
			return nil
		})
	}
}

// rotateRecipient periodically selects the next voter as the recipient of this robot's reports. A
// round is one pass of Send, which sends a report for each component. The recipient changes every
// few rounds instead of every few reports, so that all components change their recipient together.
// Otherwise a component's reports could always go to the same subset of the voters.
func (rs *Service) rotateRecipient(round int) {
	if round%roundsPerRecipient(rs.Cluster.View().Order) == 0 {
		rs.Recipient.Add(1)
	}
}

// roundsPerRecipient returns how many times a robot sends its set of reports to one voter before it
// switches to the next voter.
func roundsPerRecipient(o *order.Order) int {
	if o != nil && o.Rollout != nil && !o.Rollout.Status.Final() {
		return cluster.RolloutRecipientRounds
	}
	return cluster.RecipientRounds
}

// deliverToGrantor sends a report to the voter that ReportTo has named, and reports whether it has
// arrived. A voter that is unreachable gets no further reports in this way.
func (rs *Service) deliverToGrantor(ctx context.Context, voter *envelope.Key, sealed []byte) bool {
	err := rs.relayTo(ctx, *voter, &Message{Format: Format, Sealed: [][]byte{sealed}})
	if err != nil {
		rs.Log.Debug("cannot deliver health reports; trying another voter", "peer", voter.Short(), "err", err)
		rs.grantor.CompareAndSwap(voter, nil)
	}
	return err == nil
}

// deliverToOne sends a report to the first voter that responds. Each robot starts at a different
// voter.
func (rs *Service) deliverToOne(ctx context.Context, g *errgroup.Group, v *verified.View, sealed []byte) {
	voters := v.Electorate.Voters
	request := (&Message{Format: Format, Sealed: [][]byte{sealed}}).Encode()
	for range voters {
		turn := rs.Recipient.Load()
		to := voters[(uint32(v.Self)+turn)%uint32(len(voters))]
		_, err := rs.RPC.Call(ctx, to.Key, BatchProtocol, request, 16)
		switch {
		case err == nil || ctx.Err() != nil:
			return
		case errors.Is(err, p2p.ErrRefused): // an older build without BatchProtocol
			rs.RPC.Push(ctx, g, reportProtocol, sealed)
			return
		}
		rs.Log.Debug("cannot deliver health reports; trying another voter", "protocol", BatchProtocol, "peer", to.Key.Short(), "err", err)
		rs.Recipient.CompareAndSwap(turn, turn+1) // advance only once if several reports fail concurrently
	}
}

// reportsLevel reports whether this node must send a separate report to announce the feature level
// that it supports. That is the case if the node has no components and supports a higher level than
// the swarm uses. A node with components includes its level in its regular reports. A robot
// without components always sends the report, which supersedes the reports of its earlier boots.
func (rs *Service) reportsLevel(v *verified.View) bool {
	if len(rs.Programs.Components()) > 0 || v.Order == nil {
		return false
	}
	me := v.Me()
	if cluster.IsJob(me) { // it keeps no sequence number, and its report would outlive it
		return false
	}
	return v.Order.Level < rs.Cluster.Level() || me != nil && me.Role == member.Robot
}

func levelReport() (*member.Health, component.Snapshot) {
	return &member.Health{Format: member.HealthFormat, Component: LevelComponent}, component.Snapshot{}
}

// deferUnable marks a report as deferred if its batch is open but a pin, a block or the upgrade path keeps the
// robot from the release, or if it can never install its target because it lacks a component. Otherwise the batch
// would wait for the robot, and the cause would not be recorded. It returns the report's cause.
func (rs *Service) deferUnable(v *verified.View, h *member.Health, s *component.Snapshot) cause.Cause {
	swarm := plans.SwarmOf(v, rs.Selections())
	c := swarm.Course(plans.StandingOf(v, v.Me(), h.Component, s.Running, plans.AttemptOf(h.Phase, h.Result, s.Cause.Code, h.Release), s.LeftByHand()...))
	var why cause.Cause
	switch failed := h.Result == member.Failed; {
	case c.May != rollout.MayArm || c.Cause == rollout.GoingBack:
	case (c.Rule == assign.Pinned || c.Rule == assign.Blocked) && c.Cause == rollout.InRollout && (!failed || h.RolledBackBefore(v.Order.Rollout.ID)):
		why = cause.Text(c.Reason)
	case c.Moves() && h.Release != c.Release.Digest:
		switch rel := rs.Cluster.Releases.Get(c.Release.Digest); {
		case rel == nil:
		case c.Cause == rollout.InRollout && !rel.MayReplace(s.Released()) && !s.Switching():
			why = cause.Text(assign.DescribeUpgradePath(rel, s.Released()))
		case !failed:
			why = swarm.MissingComponent(rel, func(name string) bool { return rs.Programs.Named(name) != nil })
		}
	}
	if why.Code == "" {
		return s.Cause
	}
	h.Release, h.Phase, h.Result = c.Release.Digest, member.Idle, member.Deferred
	return why
}

// idleRelayDivisor sets how long a voter collects reports while the swarm is idle: Timing.IdleReport
// divided by this value.
const idleRelayDivisor = 6

const (
	// urgentRelayDivisor sets how long a voter collects urgent reports: Timing.Report divided by this
	// value.
	urgentRelayDivisor = 16
	// routineRelayDivisor sets how long a voter collects routine reports: Timing.Report divided by
	// this value.
	routineRelayDivisor = 2
	// minDeadlineRounds is the number of report intervals that must fit into a plan's silence deadline
	// for any report of an updated robot to be routine.
	minDeadlineRounds = 16
)

// isIdle reports whether this node knows of no open rollout and none of its components is updating.
// An idle node sends unchanged reports less often, but still sends changes immediately.
func (rs *Service) isIdle(v *verified.View) bool {
	if rs.Cluster.Timing.IdleReport == 0 || v.Order == nil || v.Order.Rollout != nil && !v.Order.Rollout.Status.Final() || len(rs.Plans.ConcurrentViews(v)) > 0 {
		return false
	}
	for _, r := range rs.Programs.Components() {
		if p := r.Health().Phase; p != member.Committed && p != member.Idle {
			return false
		}
	}
	return true
}

// awaitBatch waits until the queued reports are due for forwarding. Batching them saves
// messages.
func (rs *Service) awaitBatch(ctx context.Context) {
	enough := time.NewTimer(rs.Cluster.Timing.IdleReport / idleRelayDivisor)
	defer enough.Stop()
	urgent := rs.Relay.Urgent // in a small swarm, only metered members send reports to forward
	if rs.Cluster.IsLarge(rs.Cluster.View()) {
		urgent = nil
	}
	for v := rs.Cluster.View(); rs.isIdle(v); v = rs.Cluster.View() {
		select {
		case <-ctx.Done():
			return
		case <-enough.C:
			return
		case <-urgent:
			return
		case <-v.Superseded:
		}
	}
	select {
	case <-ctx.Done():
	case <-time.After(rs.Cluster.Timing.Report / routineRelayDivisor):
	case <-rs.Relay.Urgent:
		async.Sleep(ctx, rs.Cluster.Timing.Report/urgentRelayDivisor)
	}
}

// isRoutine reports whether the forwarding of report h may be delayed. Call it before h is added to
// the report table, because it compares h with the robot's previous report. A stage gate can
// require a total healthy time, and isRoutine assumes that all robots contribute equally to that
// total. If they do not, the gate may pass late by as much as the forwarding delay.
func (rs *Service) isRoutine(v *verified.View, h *member.Health) bool {
	before, _, heard := rs.Health.Newest(h.Robot, h.Component)
	if !heard || v.Order == nil || !Repeats(before.Health, *h) || len(rs.Plans.ConcurrentViews(v)) > 0 {
		return false
	}
	r := v.Order.Rollout
	if r == nil || r.Status.Final() || !r.Opened.Has(int(h.Robot)) {
		return true
	}
	p := rs.Plans.Plan(v, r)
	return p != nil && time.Duration(p.SilenceDeadlineSeconds)*time.Second >= minDeadlineRounds*rs.Cluster.Timing.Report &&
		!plans.CompletesSoak(plans.GateOf(p, r.Stage), r.Opened.Count(), before.Healthy, h.Healthy)
}
