package admin

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
	"github.com/starling-swarm/starling/node/internal/wording"
)

const (
	// freshnessDivisor sets how long a probe response is valid: the steady time divided by this
	// value. That is longer than a typical fade, and shorter than gossip takes to declare a member
	// dead.
	freshnessDivisor = 3
	// maxFounderProbes limits the robots that are probed at a time. The others must qualify through
	// gossip.
	maxFounderProbes = 2 * electorate.InitialVoters
)

// founding selects the voters of the first generation. A robot that joins and is then switched off
// must not become a voter. A robot therefore qualifies only if it has been online for a minimum
// time (Timing.FounderUp) and is still online.
//
// A robot meets both conditions if gossip has reported it as alive for that whole time. That never
// happens on an intermittent radio link, because gossip marks the robot as suspect at each dropout.
// Such a robot qualifies by responding to a probe instead, even if gossip has declared it dead.
//
// founding does no I/O and is safe for concurrent use.
type founding struct {
	steady time.Duration

	mu     sync.Mutex
	robots map[member.Index]presence // bounded by the roster
}

// A presence is a period in which a robot counts as continuously online: no gap between its signs
// of life was as long as Timing.FounderUp.
type presence struct {
	since, last time.Time // the first and the latest sign of life
	responded   time.Time // the last probe response; zero if there was none
}

// A candidate is a robot that is online and may vote.
type candidate struct {
	robot     string // see member.Member.Robot
	seat      order.Voter
	left      time.Duration // time until it has been online for the steady time
	qualified bool
}

func newFounding(steady time.Duration) *founding {
	return &founding{steady: steady, robots: map[member.Index]presence{}}
}

// seen records that member i was online at the time now. The parameter probed is true if the member
// responded to a probe.
func (f *founding) seen(now time.Time, i member.Index, probed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p, known := f.robots[i]
	if !known || now.Sub(p.last) >= f.steady {
		p = presence{since: now}
	}
	if p.last = now; probed {
		p.responded = now
	}
	f.robots[i] = p
}

// observe records the members' gossip states.
func (f *founding) observe(now time.Time, members map[member.Index]gossip.Member) {
	for i, g := range members {
		switch g.State {
		case gossip.Alive:
			f.seen(now, i, false)
		case gossip.Left:
			f.mu.Lock()
			delete(f.robots, i)
			f.mu.Unlock()
		}
	}
}

// candidates lists the robots that are online, may vote and are not relayed, in roster order.
func (f *founding) candidates(now time.Time, v *verified.View, members map[member.Index]gossip.Member) []candidate {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out []candidate
	for _, m := range v.Roster.Members {
		g, heard := members[m.Index]
		p := f.robots[m.Index]
		if !cluster.MayVote(&m) || !heard || g.Relayed || g.State == gossip.Left || now.Sub(p.last) >= f.steady {
			continue
		}
		c := candidate{seat: order.Voter{Member: m.Index, Key: m.Key, Server: string(m.ID)}, robot: m.Robot()}
		c.left = max(0, f.steady-now.Sub(p.since))
		c.qualified = g.State == gossip.Alive && now.Sub(g.Since) >= f.steady ||
			c.left == 0 && now.Sub(p.responded) < f.steady/freshnessDivisor
		out = append(out, c)
	}
	return out
}

// chooseFounders returns the first InitialVoters qualified candidates as the voters. If too few
// candidates are qualified, it returns no voters, and the second result lists the candidates that
// are worth probing.
func chooseFounders(all []candidate) (voters, probe []order.Voter) {
	seated := map[string]bool{}
	for _, c := range all {
		if c.qualified && !seated[c.robot] {
			voters, seated[c.robot] = append(voters, c.seat), true
		}
		if c.left == 0 { // even if qualified: it needs a fresh response when its next fade begins
			probe = append(probe, c.seat)
		}
	}
	switch {
	case len(voters) >= electorate.InitialVoters:
		return voters[:electorate.InitialVoters], nil
	case len(all) < electorate.InitialVoters:
		return nil, nil
	}
	return nil, probe[:min(len(probe), maxFounderProbes)]
}

// describe returns a status text that names the robots that the bootstrap is waiting for. If there
// are fewer online candidates than the number of voters that the first generation needs, it returns
// "".
func (f *founding) describe(all []candidate) string {
	if len(all) < electorate.InitialVoters {
		return ""
	}
	var waits []string
	for _, c := range all {
		switch {
		case c.qualified:
		case c.left > 0:
			waits = append(waits, fmt.Sprintf("%s (%s left)", c.seat.Server, (c.left+time.Second-1).Truncate(time.Second)))
		default:
			waits = append(waits, c.seat.Server+" (no response yet)")
		}
	}
	text := fmt.Sprintf("enough robots have joined: the swarm bootstraps when %d of them have been online for %s", electorate.InitialVoters, f.steady)
	if len(waits) > 0 {
		text += "; waiting for " + strings.Join(human.Shorten(waits, wording.MaxNamed), ", ")
	}
	return text
}
