package freeze

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// meteredFile lists the keys of the members with a metered link, which may include this member. The
// node writes it. The list affects only the periodic sync: new tokens still go to all members.
const meteredFile = "metered"

func loadMetered(d statedir.Dir) ([]envelope.Key, error) {
	keys, _, err := statedir.Load[[]envelope.Key](d.Path(meteredFile))
	return keys, err
}

// SaveMetered tells the Service of a node's directory which members have a metered link. It writes
// only if the list has changed or is unreadable.
func SaveMetered(d statedir.Dir, keys []envelope.Key) error {
	if stored, err := loadMetered(d); err == nil && slices.Equal(stored, keys) {
		return nil
	}
	return statedir.Save(d.Path(meteredFile), keys)
}

// isMetered reports whether this member's link is metered.
func (s *Swarm) isMetered() bool {
	return len(s.metered) > 0 && slices.Contains(s.metered, envelope.KeyOf(s.key))
}

// syncPeers returns the peers for the periodic sync. Metered members are left out, because they start
// their own syncs. Only a metered member falls back to them.
func (s *Swarm) syncPeers() []peer {
	free := slices.DeleteFunc(slices.Clone(s.peers), func(p peer) bool { return slices.Contains(s.metered, p.key) })
	if len(free) == 0 && s.isMetered() {
		return s.peers
	}
	return free
}
