package node

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/electorate"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// quorum is who votes, and who of them is there.
func (n *Node) quorum(v *verified.View, there map[member.Index]gossip.Member) Quorum {
	q := Quorum{Voters: []Voter{}}
	if v.Electorate == nil {
		if o := n.operator; o != nil && v.Self == founder && v.Roster != nil {
			q.Text = o.founding.describe(o.founding.prospects(time.Now(), v, there))
		}
		if q.Text == "" {
			q.Text = beforeVoters(v, there)
		}
		return q
	}
	leader, known := n.leader(v, there)
	var off []string
	for _, seat := range v.Electorate.Voters {
		g, heard := there[seat.Member]
		w := Voter{ID: member.ID(v.NameOf(seat.Member)), Index: seat.Member, Self: seat.Member == v.Self, Leader: known && seat.Member == leader, State: "unheard"}
		if heard {
			w.State = g.State.String()
		}
		if w.Self {
			w.State = gossip.Alive.String()
		}
		w.Alive = w.Self || (heard && g.State <= gossip.Suspect)
		if w.Alive {
			q.Alive++
		} else {
			off = append(off, string(w.ID))
		}
		if w.Leader {
			q.Leader = w.ID
		}
		q.Voters = append(q.Voters, w)
	}
	q.Need = order.Quorum(len(q.Voters))
	q.OK = q.Alive >= q.Need
	if r := n.voter.replica.Load(); r != nil {
		q.Term = r.Term()
	}
	switch {
	case n.finds(&q):
		q.Text = fmt.Sprintf("%d of %d deciding robots are heard so far, for this node has just started", q.Alive, len(q.Voters))
	case !q.OK:
		q.Text = fmt.Sprintf("%d of %d deciding robots must be on, and %d are within reach of here: switch on %d of %s", q.Need, len(q.Voters), q.Alive, q.Need-q.Alive, strings.Join(off, ", "))
	case q.Leader == "":
		q.Text = fmt.Sprintf("%d of %d deciding robots are on, and none of them leads yet, as far as is known here", q.Alive, len(q.Voters))
	default:
		q.Text = fmt.Sprintf("%d of %d voters are there, %s leads", q.Alive, len(q.Voters), q.Leader)
	}
	return q
}

// finds reports whether this node has just started and may still hear enough voters: that it
// has not yet says nothing of them.
func (n *Node) finds(q *Quorum) bool {
	may := q.Alive
	for _, w := range q.Voters {
		if !w.Alive && w.State == "unheard" {
			may++
		}
	}
	return !q.OK && may >= q.Need && time.Since(n.began) < findingTime
}

// enoughRobots begins the status of a swarm that has enough robots and has not started yet.
const enoughRobots = "enough robots have joined"

// beforeVoters says who must join, or be switched on, before the first generation
// starts.
func beforeVoters(v *verified.View, there map[member.Index]gossip.Member) string {
	var off []string
	may := 0
	if v.Roster != nil {
		for _, m := range v.Roster.Members {
			if !mayVote(&m) {
				continue
			}
			may++
			if g, heard := there[m.Index]; m.Index != v.Self && (!heard || g.State != gossip.Alive) {
				off = append(off, string(m.ID))
			}
		}
	}
	on := may - len(off)
	first, founding := there[founder]
	founding = v.Self == founder || (founding && first.State == gossip.Alive)
	switch {
	case on >= electorate.FoundingVoters && !founding:
		return fmt.Sprintf("%s made the swarm and starts it: switch it on; without it: starling begin on another operator's node", v.NameOf(founder))
	case on >= electorate.FoundingVoters:
		return fmt.Sprintf("%s: waiting for %s to start the swarm; starling status there names the robots that it waits for", enoughRobots, v.NameOf(founder))
	case may >= electorate.FoundingVoters:
		return fmt.Sprintf("the swarm starts when %d robots that may decide are on; %d of %d are: switch on %d of %s", electorate.FoundingVoters, on, may, electorate.FoundingVoters-on, strings.Join(off, ", "))
	case len(off) > 0:
		return fmt.Sprintf("the swarm starts when %d robots that may decide have joined and are on; %d have joined, and of them %s is off or out of reach", electorate.FoundingVoters, may, strings.Join(off, ", "))
	}
	return fmt.Sprintf("the swarm starts when %d robots that may decide have joined; %d have", electorate.FoundingVoters, may)
}

// leader is who leads: by raft if this node votes, else by what members say of
// themselves.
func (n *Node) leader(v *verified.View, there map[member.Index]gossip.Member) (member.Index, bool) {
	if r := n.voter.replica.Load(); r != nil {
		l, ok := r.Leader()
		return l.Member, ok
	}
	for _, seat := range v.Electorate.Voters {
		if g, ok := there[seat.Member]; ok && g.State == gossip.Alive && g.Meta.Flags&gossip.FlagLeader != 0 {
			return seat.Member, true
		}
	}
	return 0, false
}
