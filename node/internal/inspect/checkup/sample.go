package checkup

import (
	"math/rand/v2"
	"slices"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
)

const (
	// maxSample limits the members of one checkup. Each costs about 20 KB, so a narrowband radio
	// uses narrowSample instead.
	maxSample, narrowSample = 12, 3
	// perKind is how many base stations, relayed members and offline members a sample prefers.
	perKind = 2
)

func sampleSize(t cluster.Timing) int {
	if t.Gossip == gossip.Narrow {
		return narrowSample
	}
	return maxSample
}

// sample selects at most size members: this node's relays, the voters, a few of each special kind,
// and random others. Offline laptops are normal, so they are selected only if no member is online.
func sample(all []Member, relays []member.ID, size int) (out []Member) {
	rest := slices.Clone(all)
	rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	pick := func(limit int, wanted func(Member) bool) {
		rest = slices.DeleteFunc(rest, func(m Member) bool {
			if limit == 0 || len(out) == size || !wanted(m) {
				return false
			}
			out, limit = append(out, m), limit-1
			return true
		})
	}
	pick(size, func(m Member) bool { return slices.Contains(relays, m.ID) })
	pick(size, func(m Member) bool { return m.Voter })
	pick(perKind, func(m Member) bool { return m.Online && m.Role == member.Base.String() })
	pick(perKind, func(m Member) bool { return m.Online && m.Relayed })
	pick(perKind, func(m Member) bool { return !m.Online && m.Role != member.Operator.String() })
	pick(size, func(m Member) bool { return m.Online && !m.Metered })
	if !slices.ContainsFunc(all, func(m Member) bool { return m.Online }) {
		pick(size, func(Member) bool { return true })
	}
	return out
}
