package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// joinShare of the time for a call is what a robot's request to join waits here for
// the swarm; the rest is for the way.
const joinShare = 2

// refusals are those that an operator can do something about. Only who has the invite gets
// them, so strangers cannot fill the history.
var refusals = map[join.Refusal]string{
	join.ExpiredAt: "its invite has expired",
	join.UsedUp:    "its invite has been used up",
	join.Withdrawn: "its invite was withdrawn",
}

// maxRefusals is how many robots that were turned away within an hour are recorded: whoever
// holds an old invite may ask under any name.
const maxRefusals = 16

// noteRefusal records that a robot was turned away; once an hour, for it asks again and again.
func (ad *Service) noteRefusal(name string, why join.Refusal) {
	text, ok := refusals[why]
	if !ok {
		return
	}
	if !manifest.ValidName(name) {
		name = "robot"
	}
	text = fmt.Sprintf("%s asked to join and was not let in: %s", name, text)
	last := slices.DeleteFunc(ad.History.Since(0), func(e model.Event) bool { return e.Kind != "not-let-in" || time.Since(e.Time) >= model.RecentEvents })
	if len(last) >= maxRefusals || slices.ContainsFunc(last, func(e model.Event) bool { return e.Text == text }) {
		return
	}
	ad.History.Record(model.Event{Kind: "not-let-in", Member: name, Text: text})
}

// whenKnown holds an acceptance back until the swarm has the roster with the robot in
// it: before that other members take the robot for a stranger, and of two operators'
// rosters only one will count. Before the first generation there is nobody to wait
// for. If it takes too long the robot is told to ask again, which changes nothing.
func (ad *Service) whenKnown(ctx context.Context, robot envelope.Key, r join.Reply) join.Reply {
	if r.Refusal != join.None {
		return r
	}
	patience := ad.Cluster.Timing.Call / joinShare
	if v := ad.Cluster.View(); ad.Cluster.IsLarge(v) {
		if m := ad.ordered(v, robot); m != nil {
			r.Index, r.ID, r.Roster = m.Index, m.ID, v.Order.Roster.Digest
			return r
		}
		patience = 0 // others are in line, and strangers' connections are few
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	wait := join.Reply{Format: join.ProtocolFormat, Refusal: join.Wait}
	with := map[manifest.Digest]bool{} // rosters that have the robot in them
	for {
		v := ad.Cluster.View()
		m := v.Member(robot)
		if m == nil {
			return wait // another operator's roster came first: asked again, it gets into the next
		}
		with[v.RosterRef.Digest] = true
		if v.Order == nil || with[v.Order.Roster.Digest] {
			r.Index, r.ID, r.Roster = m.Index, m.ID, v.RosterRef.Digest
			return r
		}
		select {
		case <-v.Superseded:
		case <-ctx.Done():
			return wait
		}
	}
}

// ordered is the robot in the roster that the order names, or nil. In a large swarm the one
// here is mostly newer: it has those in it who came since.
func (ad *Service) ordered(v *verified.View, robot envelope.Key) *member.Member {
	if v.Order == nil || v.Trust == nil {
		return nil
	}
	data, err := ad.Cluster.Docs.Get(join.RosterDocument, v.Order.Roster.Digest)
	if err != nil {
		return nil // not here yet: the robot asks again
	}
	roster, _, err := member.OpenRoster(data, v.Swarm, v.Trust.Roles().Roster)
	if err != nil {
		return nil // the keeper says what is wrong with it
	}
	return roster.ByKey(robot)
}

type joinJob struct {
	request *join.Request
	robot   envelope.Key
	done    chan join.Reply // of depth 1
}

// handleJoin hands a request to the operator's goroutine, and answers when the swarm
// knows the robot.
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
		ad.Discovery.RecheckAddress() // the robot may have come by another way than was thought
		r = ad.whenKnown(ctx, robot, r)
		return r.Encode(), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// admit checks a request, counts the use of the invite, and signs a roster with
// the robot in it.
func (ad *Service) admit(ctx context.Context, v *verified.View, j joinJob) (join.Reply, error) {
	now := time.Now()
	e, why, err := ad.Book.UseIn(v.Generation(), j.request, j.robot, now)
	r := join.Reply{Format: join.ProtocolFormat}
	refuse := func(why join.Refusal) join.Reply {
		ad.noteRefusal(j.request.Name, why)
		r.Refusal = why.Sent()
		return r
	}
	if err != nil || why != join.None {
		return refuse(why), err
	}
	if m := v.Roster.ByKey(j.robot); m != nil { // asks again
		r.Index, r.ID, r.Roster = m.Index, m.ID, v.RosterRef.Digest
		return r, nil
	}
	if slices.ContainsFunc(v.Roster.Members, func(m member.Member) bool { return m.Key == j.robot }) {
		r.Refusal = join.KeyInUse
		return r, nil
	}
	// Its use may have been counted long ago, for a roster that gave way.
	if why := e.Refusal(now); why == join.Withdrawn || why == join.ExpiredAt {
		return refuse(why), nil
	}
	if e.UsedEarlier(j.robot) { // only a new start gives places away, and the roster forgets who was revoked there
		r.Refusal = join.KeyInUse
		return r, nil
	}
	if e.Replaces != "" && v.Roster.ByID(e.Replaces) != nil { // by another laptop's invite
		return refuse(join.UsedUp), nil
	}
	invite, next := &e.Invite, nextRoster(v.Roster)
	place, former, ok := succeed(next, e.Replaces)
	if !ok {
		return refuse(join.Full), nil
	}
	wish := cmp.Or(string(e.Replaces), j.request.Name)
	m := member.Member{
		Index: place, ID: freeName(next, wish), Key: j.robot, Role: invite.Role,
		Labels: map[string]string{member.PlatformLabel: j.request.Platform}, NoVote: invite.NoVote, JoinedAt: v.RosterRef.Epoch + 1,
	}
	for k, val := range invite.Labels {
		m.Labels[k] = val
	}
	next.Members[place] = m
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
		ad.History.Record(model.Event{Kind: "replaced", Member: string(m.ID), Text: fmt.Sprintf("%s has a new computer; the one that was %[1]s until now is called %s", m.ID, former)})
	}
	if manifest.ValidName(wish) && member.ID(wish) != m.ID {
		ad.History.Record(model.Event{Kind: "name-taken", Member: string(m.ID), Text: fmt.Sprintf("a second robot calls itself %s, and is %s in this swarm", wish, m.ID)})
	}
	return r, nil
}
