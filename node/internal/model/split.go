package model

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
)

// A DiscardedDecision was made in a history of the swarm that has lost against another.
type DiscardedDecision struct {
	// Kind is rollout, rollback, outdated_rollback, pause, revocation, member_list or voters.
	Kind    string       `json:"kind"`
	Release *ReleaseName `json:"release,omitempty"`
	// Robots have followed the decision or run its release, as far as this node knows.
	Robots []member.ID `json:"robots"`
	Text   string      `json:"text"`
	Next   string      `json:"next"`
}

// DescribeOutdated states the age of the knowledge of a node that reaches no member.
func DescribeOutdated(since, now time.Time) string {
	return fmt.Sprintf("no member is reachable, so this node knows of no changes after %s (%s ago); to catch up, switch on a robot that was on recently",
		since.Local().Format("2006-01-02 15:04"), human.FormatAge(max(now.Unix()-since.Unix(), 0)))
}

// JoinIDs lists at most MaxNamed members.
func JoinIDs(ids []member.ID) string {
	return human.JoinFirst(lists.Strings(ids), MaxNamed, ", ")
}
