package verified

import (
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
)

// Omitted returns the entry of key in a signed roster if a merge omits that member, and otherwise nil.
func (v *View) Omitted(key envelope.Key, sealed []byte) *member.Member {
	r, err := v.OpenRoster(sealed)
	if err != nil {
		return nil
	}
	for _, m := range rostermerge.Merge(v.Roster, r.Roster, nil).Omitted {
		if m.Key == key {
			return &m
		}
	}
	return nil
}
