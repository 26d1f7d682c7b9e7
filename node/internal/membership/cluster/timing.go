package cluster

import (
	"cmp"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
)

const (
	// LargeSwarm is the number of members from which each robot reports to only one voter. A host
	// keeps only a few hundred connections; see MaxPeers.
	LargeSwarm = 64
	// RecipientRounds is the number of report rounds after which a robot switches to another voter.
	// RolloutRecipientRounds replaces it while a rollout is open. Two compromised voters out of
	// seven can then suppress a robot's reports for four rounds, which is minutes on the slowest
	// links. The connections to the other voters stay open meanwhile; see Timing.IdleTimeout.
	RecipientRounds        = 16
	RolloutRecipientRounds = 2
	// MaxPeers limits the connections of each of the two hosts. One of four voters receives reports
	// from a quarter of the largest swarm, and is still connected to the robots that reported to it
	// before.
	MaxPeers = 512
)

// DefaultProfile is the profile of a node whose configuration selects none.
const DefaultProfile = "lan"

// Timing holds a node's intervals and timeouts.
type Timing struct {
	Gossip        gossip.Profile
	Pull          time.Duration // interval between metadata pulls, ± 50 %
	Report        time.Duration // interval between unchanged health reports
	IdleReport    time.Duration // replaces Report while the swarm is idle; 0 keeps Report
	Retry         time.Duration // delay before a failed request is retried
	FetchRetry    time.Duration // Retry for images; after twice this, a seed is sent requests for pieces it did not offer
	Heartbeat     time.Duration // Raft heartbeat timeout
	Call          time.Duration // timeout of one request and its response
	Dial          time.Duration // dial timeout, after which a member counts as unreachable
	SaveAddresses time.Duration // interval between saves of the address book
	VoterDead     time.Duration // a voter that is offline for this long may be replaced
	VoterUp       time.Duration // a member must be online for this long to become a voter
	FounderUp     time.Duration // a member must be online for this long to be an initial voter
	eager         bool          // packets are cheap enough to spend on saving time; see State.IsEager
	idle          time.Duration // how long unused connections stay open; see IdleTimeout
	Direct        bool          // images use dedicated connections, each of which costs 4 KB and two round trips
}

// Profiles holds the timing profiles that the configuration can select:
//
//   - "lan" detects a lost leader within seconds.
//   - "mesh" keeps control traffic low.
//   - "narrow" is for a shared radio channel of about 100 kbit/s. On such a channel, ten nodes with
//     mesh timing use all the airtime, a handshake per report makes up most of the traffic, and early
//     requests make a seed send everything to every robot (netsim run narrow-radio, narrow-dozen).
//   - "local" is for many nodes on one machine.
var Profiles = map[string]Timing{
	"lan": {
		Gossip: gossip.LAN, Pull: 30 * time.Second, Report: 5 * time.Second, IdleReport: time.Minute, Retry: 2 * time.Second, FetchRetry: 2 * time.Second,
		Heartbeat: 3 * time.Second, Call: 10 * time.Second, Dial: 3 * time.Second, SaveAddresses: 10 * time.Second,
		VoterDead: 5 * time.Minute, VoterUp: time.Minute, FounderUp: 18 * time.Second, idle: 2 * time.Minute, eager: true, Direct: true,
	},
	"mesh": {
		Gossip: gossip.Mesh, Pull: 30 * time.Second, Report: 30 * time.Second, Retry: 5 * time.Second, FetchRetry: 5 * time.Second,
		Heartbeat: 5 * time.Second, Call: 30 * time.Second, Dial: 8 * time.Second, SaveAddresses: 30 * time.Second,
		VoterDead: 10 * time.Minute, VoterUp: 2 * time.Minute, FounderUp: time.Minute, idle: time.Minute,
	},
	"narrow": {
		Gossip: gossip.Narrow, Pull: 2 * time.Minute, Report: time.Minute, Retry: 15 * time.Second, FetchRetry: 45 * time.Second,
		Heartbeat: 20 * time.Second, Call: time.Minute, Dial: 8 * time.Second, SaveAddresses: 30 * time.Second,
		VoterDead: 10 * time.Minute, VoterUp: 2 * time.Minute, FounderUp: 90 * time.Second, idle: 10 * time.Minute,
	},
	"local": {
		Gossip: gossip.Local, Pull: time.Second, Report: time.Second, Retry: 300 * time.Millisecond, FetchRetry: 300 * time.Millisecond,
		Heartbeat: 500 * time.Millisecond, Call: 5 * time.Second, Dial: 3 * time.Second, SaveAddresses: time.Second,
		VoterDead: 10 * time.Second, VoterUp: 2 * time.Second, FounderUp: 2 * time.Second, idle: time.Minute, eager: true, Direct: true,
	},
}

func TimingOf(profile string) (Timing, error) {
	t, ok := Profiles[cmp.Or(profile, DefaultProfile)]
	if !ok {
		return Timing{}, fmt.Errorf("node: invalid profile %q: expected lan, mesh, narrow or local", profile)
	}
	return t, nil
}

// IdleTimeout returns how long unused connections of a traffic class stay open. In a large swarm, a
// robot sends its reports to each voter in turn. The timeout of control connections is therefore
// longer than one cycle through all voters. Otherwise every second report during a rollout would
// need a new handshake.
func (t Timing) IdleTimeout(class pace.Class) time.Duration {
	if class != pace.Control {
		return t.idle
	}
	return max(t.idle, (order.MaxVoters+1)*RolloutRecipientRounds*t.Report)
}

// OfflineAfter returns how long the reports of a robot that gossip suspects must be missing before a
// rollout continues without it.
func (t Timing) OfflineAfter() time.Duration { return 2*t.Report + t.Dial }

// HedgeDelay returns how long to wait for a member's response before sending the same request to
// the next member as well.
func (t Timing) HedgeDelay() time.Duration { return t.Call / 10 }
