package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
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
func (n *Node) noteRefusal(name string, why join.Refusal) {
	text, ok := refusals[why]
	if !ok {
		return
	}
	if !manifest.ValidName(name) {
		name = "robot"
	}
	text = fmt.Sprintf("%s asked to join and was not let in: %s", name, text)
	last := slices.DeleteFunc(n.events.since(0), func(e Event) bool { return e.Kind != "not-let-in" || time.Since(e.Time) >= lately })
	if len(last) >= maxRefusals || slices.ContainsFunc(last, func(e Event) bool { return e.Text == text }) {
		return
	}
	n.note(Event{Kind: "not-let-in", Member: name, Text: text})
}

// whenKnown holds an acceptance back until the swarm has the roster with the robot in
// it: before that other members take the robot for a stranger, and of two operators'
// rosters only one will count. Before the first generation there is nobody to wait
// for. If it takes too long the robot is told to ask again, which changes nothing.
func (n *Node) whenKnown(ctx context.Context, robot envelope.Key, r join.Reply) join.Reply {
	if r.Refusal != join.None {
		return r
	}
	patience := n.time.call / joinShare
	if v := n.keeper.View(); n.large(v) {
		if m := n.ordered(v, robot); m != nil {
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
		v := n.keeper.View()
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
func (n *Node) ordered(v *verified.View, robot envelope.Key) *member.Member {
	if v.Order == nil || v.Trust == nil {
		return nil
	}
	data, err := n.docs.Get(join.RosterDocument, v.Order.Roster.Digest)
	if err != nil {
		return nil // not here yet: the robot asks again
	}
	roster, _, err := member.OpenRoster(data, v.Swarm, v.Trust.Roles().Roster)
	if err != nil {
		return nil // the keeper says what is wrong with it
	}
	return roster.ByKey(robot)
}
