package metadata

import (
	"time"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// meteredPull replaces Timing.Pull for pulls over a metered link. Each costs a handshake, about 8 KB.
const meteredPull = 20 * time.Minute

// maySkipPull reports whether a periodic pull would use a metered link, either this node's or the
// source's, although nothing suggests that this node is outdated. New orders and freeze tokens arrive
// without such pulls. A missed freeze token shows in the gossip metadata of the other members.
func maySkipPull(v *verified.View, metered bool, members []gossip.Member) bool {
	if v.Order == nil || v.Roster == nil || v.Roster.GossipKey > v.GossipKey {
		return false
	}
	var online, free, disagree int
	for _, m := range members {
		if m.Index == v.Self || m.State > gossip.Suspect {
			continue
		}
		if online++; !m.Metered {
			free++
		}
		if (m.Meta.Flags&gossip.FlagHalted != 0) != v.Halted {
			disagree++
		}
	}
	return (metered || online > 0 && free == 0) && 2*disagree <= online
}
