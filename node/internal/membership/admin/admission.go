package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// joinWaitDivisor sets how long a join request waits for the voters: Timing.Call divided by this
// value. The rest of the call's timeout is left for the network.
const joinWaitDivisor = 2

// refusals holds the descriptions of those reasons for refusing a join that an operator can act on.
// Only these are recorded in the history. Only the holder of an invite can cause them, so unknown
// peers cannot fill the history.
var refusals = map[join.Refusal]string{
	join.TooOld:    "its version of Starling cannot read a member list in which a robot has more than 8 labels and pins; update Starling on it, or remove a pin",
	join.ExpiredAt: "its invite has expired",
	join.UsedUp:    "its invite has no uses left",
	join.Withdrawn: "its invite was canceled",
}

// maxRefusals limits the refused robots that are recorded per hour. The holder of an old invite can
// send requests under any name.
const maxRefusals = 16

// recordRefusal records a refused join in the history. It records the same refusal at most once per
// hour, because the robot keeps retrying.
func (ad *Service) recordRefusal(name string, why join.Refusal) {
	text, ok := refusals[why]
	if !ok {
		return
	}
	if !manifest.ValidName(name) {
		name = "robot"
	}
	text = fmt.Sprintf("%s was not allowed to join: %s", name, text)
	last := slices.DeleteFunc(ad.History.Since(0), func(e model.Event) bool { return e.Kind != "not-let-in" || time.Since(e.Time) >= history.RecentEvents })
	if len(last) >= maxRefusals || slices.ContainsFunc(last, func(e model.Event) bool { return e.Text == text }) {
		return
	}
	ad.History.Record(model.Event{Kind: "not-let-in", Member: name, Text: text})
}

// awaitAdmission delays a successful reply to a join request until the voters have decided on a
// roster that contains the robot. Before that decision, other members would reject the robot, and a
// concurrent roster from another operator could replace this node's roster.
//
// Before the first generation there are no voters to wait for. If the wait times out, the reply
// makes the robot retry. A retry is safe, because joining is idempotent.
func (ad *Service) awaitAdmission(ctx context.Context, robot envelope.Key, r join.Reply) join.Reply {
	if r.Refusal != join.None {
		return r
	}
	timeout := ad.Cluster.Timing.Call / joinWaitDivisor
	if v := ad.Cluster.View(); ad.Cluster.IsLarge(v) {
		if m := ad.decidedMember(v, robot); m != nil {
			r.Index, r.ID, r.Roster = m.Index, m.ID, v.Order.Roster.Digest
			return r
		}
		timeout = 0 // other robots are queued, and connections from non-members are limited
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	wait := join.Reply{Format: join.ProtocolFormat, Refusal: join.Wait}
	with := map[manifest.Digest]bool{} // rosters that contain the robot
	for v := range ad.Cluster.Keeper.Views(ctx) {
		m := v.Member(robot)
		if m == nil {
			return wait // another operator's roster won; a retry adds the robot to the next roster
		}
		with[v.RosterRef.Digest] = true
		if v.Order == nil || with[v.Order.Roster.Digest] {
			r.Index, r.ID, r.Roster = m.Index, m.ID, v.RosterRef.Digest
			return r
		}
	}
	return wait
}

// decidedMember returns the robot's entry in the roster that the voters have decided on, or nil. It
// does not use the local roster, which in a large swarm is usually newer because more robots have
// joined since.
func (ad *Service) decidedMember(v *verified.View, robot envelope.Key) *member.Member {
	if v.Order == nil || v.Trust == nil {
		return nil
	}
	data, err := ad.Cluster.Docs.Get(join.RosterDocument, v.Order.Roster.Digest)
	if err != nil {
		return nil // not downloaded yet; the robot retries
	}
	roster, _, err := member.OpenRoster(data, v.Swarm, v.Trust.Roles().Roster)
	if err != nil {
		return nil // the keeper reports the error
	}
	return roster.ByKey(robot)
}

type joinJob struct {
	request *join.Request
	robot   envelope.Key
	done    chan join.Reply // capacity 1
}

// handleJoin passes a join request to the serve goroutine. It responds when the voters have
// accepted the robot.
func (ad *Service) handleJoin(ctx context.Context, robot envelope.Key, request []byte) ([]byte, error) {
	q, err := join.DecodeRequest(request)
	if err != nil {
		return nil, err
	}
	j := joinJob{q, robot, make(chan join.Reply, 1)}
	select {
	case ad.joins <- j:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case r := <-j.done:
		ad.Discovery.RecheckAddress() // the robot may have connected through an unexpected address
		r = ad.awaitAdmission(ctx, robot, r)
		return r.Encode(), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// admit checks a join request, counts the use of the invite, and signs a roster that contains the
// robot.
func (ad *Service) admit(ctx context.Context, v *verified.View, j joinJob) (join.Reply, error) {
	now := time.Now()
	e, why, err := ad.Book.UseIn(v.Generation(), j.request, j.robot, now)
	r := join.Reply{Format: join.ProtocolFormat}
	refuse := func(why join.Refusal) join.Reply {
		ad.recordRefusal(j.request.Name, why)
		r.Refusal = why.Sent()
		return r
	}
	if err != nil || why != join.None {
		return refuse(why), err
	}
	if m := v.Roster.ByKey(j.robot); m != nil { // a repeated request
		r.Index, r.ID, r.Roster = m.Index, m.ID, v.RosterRef.Digest
		return r, nil
	}
	if slices.ContainsFunc(v.Roster.Members, func(m member.Member) bool { return m.Key == j.robot }) {
		r.Refusal = join.KeyInUse
		return r, nil
	}
	// Check the invite again. Its use may have been counted long ago, for a roster that was
	// superseded.
	if why := e.Refusal(now); why == join.Withdrawn || why == join.ExpiredAt {
		return refuse(why), nil
	}
	if e.UsedEarlier(j.robot) { // the robot was revoked, and its roster slot was reused after a re-bootstrap
		r.Refusal = join.KeyInUse
		if !rostermerge.HasFreedSlots(v.Roster) && time.Since(v.Learnt) < ad.Cluster.Timing.Pull {
			r.Refusal = join.Wait // or its roster has just lost, and a merge may admit it
		}
		return r, nil
	}
	if e.Replaces != "" && v.Roster.ByID(e.Replaces) != nil { // already replaced through another laptop's invite
		return refuse(join.UsedUp), nil
	}
	if j.request.Level < feature.ExtraPins && hasExtraPins(v.Roster) {
		return refuse(join.TooOld), nil
	}
	invite, next := &e.Invite, nextRoster(v.Roster)
	slot, former, ok := allocateReplacementSlot(next, e.Replaces)
	if !ok {
		return refuse(join.Full), nil
	}
	requested := cmp.Or(string(e.Replaces), j.request.Name)
	m := member.Member{
		Index: slot, ID: freeName(next, requested), Key: j.robot, Role: invite.Role,
		Labels: map[string]string{member.PlatformLabel: j.request.Platform}, NoVote: invite.NoVote, JoinedAt: v.RosterRef.Epoch + 1,
	}
	maps.Copy(m.Labels, invite.Labels)
	next.Members[slot] = m
	waits := ad.publisher.mayWait(v)
	if err := ad.SignRoster(ctx, v, next); err != nil {
		return r, err
	}
	r.Index, r.ID, r.Roster = m.Index, m.ID, ad.Cluster.View().RosterRef.Digest
	if waits {
		ad.publisher.joinsOnly.Store(&r.Roster)
	}
	ad.Log.Info("robot joined", "member", m.ID, "index", m.Index)
	ad.History.Record(model.Event{Kind: "joined", Member: string(m.ID), Text: fmt.Sprintf("%s joined as member %d", m.ID, m.Index)})
	if former != "" {
		ad.History.Record(model.Event{Kind: "replaced", Member: string(m.ID), Text: fmt.Sprintf("the computer of %s was replaced; the old computer is now named %s", m.ID, former)})
	}
	if manifest.ValidName(requested) && member.ID(requested) != m.ID {
		ad.History.Record(model.Event{Kind: "name-taken", Member: string(m.ID), Text: fmt.Sprintf("the name %s was already in use, so the new robot joined as %s", requested, m.ID)})
	}
	return r, nil
}

// Invite creates an invite, stores it in Book and returns it.
func (ad *Service) Invite(ctx context.Context, r model.InviteRequest) (*join.Invite, error) {
	var out *join.Invite
	err := ad.Do(ctx, func(_ context.Context, v *verified.View) (err error) {
		if out, err = ad.newInvite(v, r); err != nil {
			return err
		}
		return ad.Book.Add(out)
	})
	return out, err
}

func (ad *Service) newInvite(v *verified.View, r model.InviteRequest) (*join.Invite, error) {
	if err := v.CheckClock(); err != nil {
		return nil, err
	}
	if err := checkOrdinaryLabels(r.Labels); err != nil {
		return nil, err
	}
	life := cmp.Or(time.Duration(r.Seconds)*time.Second, model.DefaultInviteLife)
	if r.Seconds < 0 || r.Seconds > int64(model.LongestInviteLife/time.Second) {
		return nil, fmt.Errorf("%w: invalid invite lifetime of %.1f days: expected more than 0 and at most %d days", nodeerr.ErrRequest, life.Hours()/24, model.LongestInviteLife/(24*time.Hour))
	}
	role := member.Robot
	switch r.Role {
	case "", member.Robot.String():
	case member.Base.String():
		role = member.Base
	default:
		return nil, fmt.Errorf(`%w: invalid role %q: expected "robot" or "base"`, nodeerr.ErrRequest, r.Role)
	}
	if len(r.Addresses) == 0 {
		if r.Addresses = ad.InviteAddresses(v); len(r.Addresses) == 0 {
			return nil, fmt.Errorf("%w: this machine has no network connection, so robots cannot reach it; connect it to the robots' network, or specify an address", nodeerr.ErrRequest)
		}
	}
	for _, a := range r.Addresses {
		host, port, err := net.SplitHostPort(a)
		if n, badPort := strconv.ParseUint(port, 10, 16); err != nil || badPort != nil || n == 0 || host == "" || strings.ContainsAny(host, " /,@") {
			return nil, fmt.Errorf("%w: invalid address %q: expected HOST:PORT, with a port from 1 to 65535", nodeerr.ErrRequest, a)
		}
	}
	i, err := join.New(join.Invite{
		Swarm: v.Swarm, Root: v.Root, Operator: ad.Cluster.Key(), Addrs: r.Addresses, Labels: r.Labels, Role: role, NoVote: r.NoVote,
		Expires: time.Now().Add(life).UTC().Truncate(time.Second), Uses: max(r.Uses, 1), Profile: ad.Cluster.Profile,
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", nodeerr.ErrRequest, err)
	}
	return i, nil
}
