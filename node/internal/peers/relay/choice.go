package relay

import (
	"cmp"
	"math/rand/v2"
	"net"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/gossip/member"
)

// A candidate is a member that could be a relay.
type candidate struct {
	*member.Member
	voter, online, connected bool
	public                   bool // it has further addresses, such as a port forward
}

// rank orders candidates that have failed equally often. Base stations and voters stay in range of the
// swarm, and a node is connected to the voters anyway. A laptop may leave at any time.
func (c candidate) rank() (rank int) {
	switch {
	case c.Role == member.Base || c.public:
	case c.Role == member.Operator:
		rank = 6
	case c.voter:
		rank = 2
	default:
		rank = 4
	}
	if !c.connected {
		rank++
	}
	if !c.online && !c.connected {
		rank += 8
	}
	return rank
}

// A choice selects relays, and remembers how each attempt has ended. It is safe for concurrent use, and
// its zero value is ready.
type choice struct {
	mu      sync.Mutex
	members map[member.Index]*attempts
	last    string // why the latest attempt has failed
}

type attempts struct {
	inUse    bool
	proven   bool // it has been this node's relay
	failures int  // since the last session
	host     string
}

func (c *choice) of(i member.Index) *attempts {
	if c.members[i] == nil {
		if c.members == nil {
			c.members = map[member.Index]*attempts{}
		}
		c.members[i] = &attempts{}
	}
	return c.members[i]
}

// take returns the best candidate that is not in use, or nil. The caller must release it.
//
// The node may be able to dial only one member of a hundred. Former relays, base stations and voters
// are therefore retried more often than the others, even though they have already failed.
func (c *choice) take(all []candidate) *member.Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	all = slices.DeleteFunc(all, func(m candidate) bool { return c.of(m.Index).inUse })
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	proven := func(m candidate) bool { return c.of(m.Index).proven }
	likely := func(m candidate) bool { return m.voter || m.public || m.Role == member.Base }
	untried := func(m candidate) bool { return c.of(m.Index).failures == 0 }
	if !slices.ContainsFunc(all, func(m candidate) bool { return untried(m) && (proven(m) || likely(m)) }) {
		if only := []func(candidate) bool{proven, likely, nil}[rand.IntN(3)]; only != nil && slices.ContainsFunc(all, only) {
			all = slices.DeleteFunc(all, func(m candidate) bool { return !only(m) })
		}
	}
	if len(all) == 0 {
		return nil
	}
	best := slices.MinFunc(all, func(a, b candidate) int {
		return cmp.Or(c.of(a.Index).failures-c.of(b.Index).failures, a.rank()-b.rank())
	})
	c.of(best.Index).inUse = true
	return best.Member
}

// release ends the use of a member. lasted is set if it has been a relay for more than a moment.
func (c *choice) release(i member.Index, lasted bool, why string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := c.of(i)
	if a.inUse, a.failures = false, a.failures+1; lasted {
		a.proven, a.failures = true, 0
		c.last = ""
		return
	}
	c.last = why
}

func (c *choice) problem() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// dialed records the address of the connection to a relay.
func (c *choice) dialed(i member.Index, at net.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.of(i).host, _, _ = net.SplitHostPort(at.String()) // empty if it is no such address
}

func (c *choice) hostOf(i member.Index) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.of(i).host
}
