package status

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/model"
)

// Quorum lists the voters and their reachability. View must not be nil.
func (sn *Snapshot) Quorum() model.Quorum {
	v, there := sn.View, sn.Members
	q := model.Quorum{Voters: []model.Voter{}}
	if v.Electorate == nil {
		q.Text = sn.Bootstrap.Text
		return q
	}
	leader, known := sn.Leader, sn.LeaderKnown
	var off []string
	for _, seat := range v.Electorate.Voters {
		g, heard := there[seat.Member]
		w := model.Voter{ID: member.ID(v.NameOf(seat.Member)), Index: seat.Member, Self: seat.Member == v.Self, Leader: known && seat.Member == leader, State: model.Unheard}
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
	q.Term, q.Fixed = sn.Term, policy.Of(v.Roster).FixedVoters
	voters := "voters"
	if len(q.Voters) == 1 {
		voters = "voter"
	}
	switch {
	case sn.stillDiscovering(&q):
		q.Text = fmt.Sprintf("%d of %d voters seen so far; this node has just started", q.Alive, len(q.Voters))
	case !q.OK:
		q.Text = fmt.Sprintf("no quorum: %d of %d voters reachable, %d needed (%s unreachable)", q.Alive, len(q.Voters), q.Need, strings.Join(off, ", "))
	case q.Leader == "":
		q.Text = fmt.Sprintf("%d of %d %s online, no leader yet", q.Alive, len(q.Voters), voters)
	default:
		q.Text = fmt.Sprintf("%d of %d %s online, leader %s", q.Alive, len(q.Voters), voters, q.Leader)
	}
	return q
}

// stillDiscovering reports whether the quorum may be missing only because this node has just
// started and has not contacted all voters yet.
func (sn *Snapshot) stillDiscovering(q *model.Quorum) bool {
	may := q.Alive
	for _, w := range q.Voters {
		if !w.Alive && w.State == model.Unheard {
			may++
		}
	}
	return !q.OK && may >= q.Need && sn.Now.Sub(sn.Started) < discoveryGrace
}
