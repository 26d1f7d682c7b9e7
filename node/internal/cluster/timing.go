package cluster

import (
	"cmp"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
)

// Timing is how often a node does what it does again and again.
type Timing struct {
	Gossip        gossip.Profile
	Pull          time.Duration // pull what was missed from somebody, ± 50 %
	Report        time.Duration // report health though nothing changed
	IdleReport    time.Duration // the same while nothing goes on; 0 is as ever
	Retry         time.Duration // try again what a peer could not do
	FetchRetry    time.Duration // the same for images; a seed is asked for what it did not offer after twice as long
	Heartbeat     time.Duration // of raft
	Call          time.Duration // one request and its answer
	Dial          time.Duration // a member that is silent for so long when something is asked of it is out of reach
	SaveAddresses time.Duration // write down where members were heard
	VoterDead     time.Duration // a voter not heard for so long may lose its seat
	VoterUp       time.Duration // a member must be there for so long to get one
	FounderUp     time.Duration // and so long to be a founder; see founding
	eager         bool          // packets are cheap enough to spend on saving time; see Node.eager
	idle          time.Duration // connections of which nobody has need are kept for so long; see idleOf
	Direct        bool          // images have connections of their own: each costs 4 KB and two round trips
}

// Profiles are the profiles of the configuration. On a lan a lost leader is
// noticed within seconds; on a mesh control traffic is kept low; narrow is for radios of
// some 100 kbit/s that all share, where the pace of a mesh fills the air of ten nodes, a
// handshake for each report is most of what is sent, and a seed that is asked too soon
// sends everything to everybody (netsim run narrow-radio, narrow-dozen); local is for many nodes on one machine.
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

// DefaultProfile is the profile of a node that names none.
const DefaultProfile = "lan"

func TimingOf(profile string) (Timing, error) {
	t, ok := Profiles[cmp.Or(profile, DefaultProfile)]
	if !ok {
		return Timing{}, fmt.Errorf("node: profile %q: want lan, mesh, narrow or local", profile)
	}
	return t, nil
}

// IdleTimeout is how long connections of a class are kept without need. Those for control outlast a robot's turn
// through all voters, or every second report of a large swarm would cost a handshake while a rollout is open.
func (t Timing) IdleTimeout(class pace.Class) time.Duration {
	if class != pace.Control {
		return t.idle
	}
	return max(t.idle, (order.MaxVoters+1)*RolloutRecipientRounds*t.Report)
}

const (
	// LargeSwarm is how many members a swarm has before its robots tell one voter only. A
	// host keeps some hundred connections, see maxPeers.
	LargeSwarm = 64
	// RecipientRounds is after how many rounds of reports a robot tells another voter, and
	// RolloutRecipientRounds the same while a rollout is open: two voters of seven in the wrong hands
	// keep it silent for four rounds, minutes on the slowest links. Its connections to
	// the others stand meanwhile: see idleOf.
	RecipientRounds        = 16
	RolloutRecipientRounds = 2
	// MaxPeers is how many connections each of the two hosts holds: one voter of four
	// hears a quarter of the largest swarm, and those that told it before.
	MaxPeers = 512
)

// HedgeDelay is how long a request waits for one member before it is also sent to the next.
func (t Timing) HedgeDelay() time.Duration { return t.Call / 10 }
