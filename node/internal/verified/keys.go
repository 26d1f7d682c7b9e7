package verified

import (
	"bytes"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// A new gossip key goes round before anybody sends with it: who does not have it hears nobody
// who does, and takes them for dead. A node hears with a key as soon as it has it, sends with
// it when all have had the time to ask for what they missed, and after twice as long again it
// forgets the one before, with which whoever was revoked can still speak.
//
// Each further key puts the turn off, for a member gets only the newest one and may have missed any
// before it: a turn after a fixed time would be to a key that others never get. Members do not put it off
// alike when keys come about as far apart as one goes round. Then they may send with more keys than
// gossip.MaxKeys, and hear each other again when the last one has gone round; Node.Revoke says so.
const (
	// SpreadPulls is how many times a member asks others in the time that a key goes round.
	SpreadPulls = 3
	// hearFor is how long the key before is heard after the turn, in times of one key going
	// round: members turn as late as they got it.
	hearFor = 2
)

// keyTurn is which of the gossip keys a node sends with, and when that changes.
type keyTurn struct {
	sends  []byte        // encrypts; nil before the first key
	spread time.Duration // how long a key goes round
	since  time.Time     // a newer key than sends goes round; zero if none does
	due    time.Time     // the next step; zero is none
}

// ring is what gossip shall use: the first encrypts, all decrypt.
func (t *keyTurn) ring(keys [][]byte) [][]byte {
	if t.sends == nil {
		return keys
	}
	out := [][]byte{t.sends}
	for _, k := range keys {
		if !bytes.Equal(k, t.sends) {
			out = append(out, k)
		}
	}
	return out
}

// begin is called when a node starts: it was away, and those who are there have gone on. It
// sends with the newest key that it has.
func (t *keyTurn) begin(now time.Time, keys [][]byte) {
	if t.since, t.due = (time.Time{}), (time.Time{}); len(keys) > 1 {
		t.due = now.Add(hearFor * t.spread)
	}
	if len(keys) > 0 {
		t.sends = keys[0]
	}
}

// learn takes note of a newer key at the front of keys. It is in use if whoever gave it has
// turned to it already.
func (t *keyTurn) learn(now time.Time, keys [][]byte, used bool) {
	if used || t.sends == nil {
		t.begin(now, keys)
		return
	}
	if t.since.IsZero() {
		t.since = now
	}
	t.due = now.Add(t.spread)
}

// dropOne makes room among keys. The last to come goes if it has not been here for long: nobody sends with
// it yet. Else the oldest goes, unless this node sends with that.
func (t *keyTurn) dropOne(now time.Time, keys [][]byte) [][]byte {
	if !t.since.IsZero() && t.due.Sub(now) > t.spread*2/3 {
		return keys[1:]
	}
	last := len(keys) - 1
	if bytes.Equal(keys[last], t.sends) {
		return append(keys[:last-1:last-1], keys[last])
	}
	return keys[:last]
}

// step makes the change that is due, and returns the keys that are still needed.
func (t *keyTurn) step(now time.Time, keys [][]byte) [][]byte {
	if t.due.IsZero() || now.Before(t.due) {
		return keys
	}
	if t.since.IsZero() {
		t.due = time.Time{}
		return keys[:1]
	}
	t.begin(now, keys)
	return keys
}

// KeysFor are the gossip keys for a member that knows those up to the number known. The newest
// alone says that the swarm sends with it already, and that whoever is late shall, too. Who joins
// needs them all, to hear those who have not turned yet.
func (v *View) KeysFor(known uint32) [][]byte {
	if known > 0 && bytes.Equal(v.KeysInUse[0], v.GossipKeys[0]) {
		return v.GossipKeys[:1]
	}
	return v.GossipKeys
}

// takeNamedKeys takes the gossip key of the roster that is known.
func (k *Keeper) takeNamedKeys(r *join.MetaReply, keep bool) error {
	return k.takeKeys(r, k.now.Roster, keep)
}

// takeKeys takes the gossip key that roster vouches for, beside those that are in use. Who
// has none yet hears with the others that came, too: the swarm may still send with them.
func (k *Keeper) takeKeys(r *join.MetaReply, roster *member.Roster, keep bool) error {
	if len(r.GossipKeys) == 0 || roster == nil || r.GossipKey <= k.now.GossipKey || r.GossipKey != roster.GossipKey ||
		len(r.GossipKeys[0]) != gossip.KeyBytes || manifest.Sum(r.GossipKeys[0]) != roster.GossipProof {
		return nil
	}
	before := k.now.GossipKeys
	if len(before) == 0 {
		before = r.GossipKeys[1:]
	}
	if len(before) == gossip.MaxKeys {
		before = k.turn.dropOne(time.Now(), before)
	}
	keys := [][]byte{r.GossipKeys[0]}
	for _, old := range before {
		if len(old) == gossip.KeyBytes {
			keys = append(keys, old)
		}
	}
	if keep {
		if err := k.saveKeys(keys, r.GossipKey); err != nil {
			return err
		}
	}
	k.now.GossipKeys, k.now.GossipKey = keys, r.GossipKey
	k.turn.learn(time.Now(), keys, len(r.GossipKeys) == 1)
	return nil
}

// SpreadKeys says how often members ask others, and so how long a new gossip key goes round.
func (k *Keeper) SpreadKeys(every time.Duration) { k.turn.spread = SpreadPulls * every }

func (k *Keeper) saveKeys(keys [][]byte, newest uint32) error {
	m, err := k.dir.Membership()
	if err != nil {
		return err
	}
	m.GossipKeys, m.GossipKey = keys, newest
	return k.dir.SaveMembership(m)
}

// turnKeys does what is due with the gossip keys.
func (k *Keeper) turnKeys() {
	keys := k.turn.step(time.Now(), k.now.GossipKeys)
	if len(keys) == len(k.now.GossipKeys) {
		return
	}
	if err := k.saveKeys(keys, k.now.GossipKey); err != nil {
		k.log.Warn("an old gossip key is still on the disk, and heard for a while after a restart", "err", err)
	}
	k.now.GossipKeys = keys
}

// unproven drops the newest gossip key if the roster does not vouch for it: power was lost
// before that was written down, or the roster that did gave way to another.
func (k *Keeper) unproven() {
	r := k.now.Roster
	if r == nil || r.GossipKey > k.now.GossipKey || len(k.now.GossipKeys) == 0 || manifest.Sum(k.now.GossipKeys[0]) == r.GossipProof {
		return
	}
	if k.now.GossipKey--; len(k.now.GossipKeys) > 1 { // else there is no better one until the right one comes
		k.now.GossipKeys = k.now.GossipKeys[1:]
	}
	if k.now.GossipKey >= r.GossipKey { // however far the roster that gave way had counted
		if k.now.GossipKey = r.GossipKey; r.GossipKey > 0 && manifest.Sum(k.now.GossipKeys[0]) != r.GossipProof {
			k.now.GossipKey--
		}
	}
	k.turn.begin(time.Now(), k.now.GossipKeys)
}
