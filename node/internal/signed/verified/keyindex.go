package verified

import (
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
)

// A keyIndex speeds up finding a member by key, which every incoming stream requires.
type keyIndex struct {
	roster *member.Roster
	first  []byte // the first byte of each member's key
}

func indexKeys(r *member.Roster) keyIndex {
	if r == nil {
		return keyIndex{}
	}
	x := keyIndex{r, make([]byte, len(r.Members))}
	for i := range r.Members {
		x.first[i] = r.Members[i].Key[0]
	}
	return x
}

// find is equivalent to the roster's ByKey.
func (x keyIndex) find(k envelope.Key) *member.Member {
	for i, first := range x.first {
		if m := &x.roster.Members[i]; first == k[0] && m.Key == k && !m.Revoked {
			return m
		}
	}
	return nil
}
