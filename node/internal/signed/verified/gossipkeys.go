package verified

import (
	"bytes"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// A new gossip key must reach all members before any of them encrypts with it. A member without the
// key cannot decrypt such messages and declares their senders dead. A node therefore rotates in
// three steps:
//   - It decrypts with a new key as soon as it has the key.
//   - It encrypts with the key after the propagation time, in which all members can fetch it.
//   - After twice that time again, it drops the previous key, which a revoked member can still use.
//
// Each further key postpones the switch. A member receives only the newest key and may have missed
// earlier ones, so a switch after a fixed time could select a key that others never get.
//
// If keys arrive about one propagation time apart, members postpone differently. They may then
// encrypt with more than gossip.MaxKeys different keys, and lose contact until the last key has
// propagated. Node.Revoke warns about this.
const (
	// KeyPropagationPulls is the propagation time of a gossip key, in pull intervals.
	KeyPropagationPulls = 3
	// oldKeyPeriods is how long the previous key is accepted after the switch, in propagation
	// times. Members that received the new key late also switch late.
	oldKeyPeriods = 2
)

// keyRotation tracks which gossip key a node encrypts with, and when that changes.
type keyRotation struct {
	primary     []byte        // the encryption key; nil before the first key
	propagation time.Duration // the propagation time of a key
	since       time.Time     // since when a newer key has been propagating, or zero
	due         time.Time     // time of the next step, or zero
	shelved     [][]byte      // the keys of superseded rosters, newest first; see restoreShelvedKey
	// ownSide holds the keys that only this node's side of a split has; see View.KeysFor.
	ownSide [][]byte
}

// shelve remembers a key whose roster was superseded.
func (t *keyRotation) shelve(key []byte) {
	t.shelved = append([][]byte{key}, t.shelved[:min(len(t.shelved), gossip.MaxKeys-1)]...)
}

// ring returns the keyring for gossip. The first key encrypts, and all keys decrypt.
func (t *keyRotation) ring(keys [][]byte) [][]byte {
	if t.primary == nil {
		return keys
	}
	return append([][]byte{t.primary}, lists.Filter(keys, func(k []byte) bool { return !bytes.Equal(k, t.primary) })...)
}

// useNewest switches to the newest key and schedules the removal of the older ones. A node also
// calls it at startup, because the other members have probably switched while it was offline.
func (t *keyRotation) useNewest(now time.Time, keys [][]byte) {
	if t.since, t.due = (time.Time{}), (time.Time{}); len(keys) > 1 {
		t.due = now.Add(oldKeyPeriods * t.propagation)
	}
	if len(keys) > 0 {
		t.primary = keys[0]
	}
}

// learn records that a new key has arrived, which is keys[0]. The parameter used is true if the
// sender already encrypts with that key.
func (t *keyRotation) learn(now time.Time, keys [][]byte, used bool) {
	if used || t.primary == nil {
		t.useNewest(now, keys)
		return
	}
	if t.since.IsZero() {
		t.since = now
	}
	t.due = now.Add(t.propagation)
}

// dropOne removes one key to make space for another. If the newest key arrived so recently that no
// member encrypts with it yet, dropOne removes that key. Otherwise it removes the oldest key that
// this node does not encrypt with.
func (t *keyRotation) dropOne(now time.Time, keys [][]byte) [][]byte {
	if !t.since.IsZero() && t.due.Sub(now) > t.propagation*2/3 {
		return keys[1:]
	}
	last := len(keys) - 1
	if bytes.Equal(keys[last], t.primary) {
		return append(keys[:last-1:last-1], keys[last])
	}
	return keys[:last]
}

// step performs the rotation step that is due, and returns the keys that are still needed.
func (t *keyRotation) step(now time.Time, keys [][]byte) [][]byte {
	if t.due.IsZero() || now.Before(t.due) {
		return keys
	}
	if t.since.IsZero() {
		t.due = time.Time{}
		return keys[:1]
	}
	t.useNewest(now, keys)
	return keys
}

// KeysFor returns the gossip keys to send to a member. The parameter known is the number of the
// newest key that the member has, or 0 for a joining member.
//
// A joining member always gets all keys, so that it can decrypt messages from members that have not
// switched keys yet. Any other member gets all keys until this node encrypts with the newest key.
// From then on it gets only the newest key, which signals that it should switch to that key at
// once.
func (v *View) KeysFor(known uint32) [][]byte {
	if known > 0 && bytes.Equal(v.KeysInUse[0], v.GossipKeys[0]) {
		return v.GossipKeys[:1]
	}
	if known == 0 {
		return v.GossipKeys
	}
	// A member of this node's side of a split must notice, too, that the other side lacks its key.
	return append(v.GossipKeys[:1:1], lists.Filter(v.GossipKeys[1:], func(key []byte) bool { return !hasKey(v.ownSideKeys, key) })...)
}

// acceptRosterKey accepts the gossip key that the current roster specifies.
func (k *Keeper) acceptRosterKey(r *join.MetaReply, keep bool) error {
	return k.acceptKeys(r, k.state.Roster, keep)
}

// acceptKeys adds the gossip key that roster authenticates to the keys in use. It also adds the older keys
// in r that this node has missed, because the swarm may still encrypt with them. They have no proof, but
// come from a member, which could as well disclose the current key.
func (k *Keeper) acceptKeys(r *join.MetaReply, roster *member.Roster, keep bool) error {
	if len(r.GossipKeys) == 0 || roster == nil || r.GossipKey <= k.state.GossipKey || r.GossipKey != roster.GossipKey ||
		len(r.GossipKeys[0]) != gossip.KeyBytes || manifest.Sum(r.GossipKeys[0]) != roster.GossipProof {
		return nil
	}
	before := k.state.GossipKeys
	older := slices.DeleteFunc(slices.Clone(r.GossipKeys[1:]), func(key []byte) bool { return len(key) != gossip.KeyBytes })
	// After a split, the sender's side cannot decrypt this node's messages.
	apart := len(older) > 0 && !hasKey(older, k.rotation.primary) && (len(before) == 0 || !hasKey(older, before[0]))
	if apart {
		k.rotation.ownSide = lists.Filter(before, func(key []byte) bool { return !hasKey(older, key) })
		before = slices.Concat(older, before)
		before = before[:min(len(before), gossip.MaxKeys-1)]
	} else if missed := slices.IndexFunc(older, func(key []byte) bool { return hasKey(before, key) }); missed > 0 && len(before) < gossip.MaxKeys {
		before = slices.Concat(older[:min(missed, gossip.MaxKeys-1-len(before))], before)
	}
	if len(before) == gossip.MaxKeys {
		before = k.rotation.dropOne(time.Now(), before)
	}
	keys := [][]byte{r.GossipKeys[0]}
	for _, old := range before {
		if !hasKey(keys, old) {
			keys = append(keys, old)
		}
	}
	if keep {
		if err := k.saveKeys(keys, r.GossipKey); err != nil {
			return err
		}
	}
	k.state.GossipKeys, k.state.GossipKey = keys, r.GossipKey
	if apart && k.rotation.primary != nil {
		k.rotation.primary = older[0]
	}
	k.rotation.learn(time.Now(), keys, len(older) == 0)
	return nil
}

func hasKey(keys [][]byte, key []byte) bool {
	return slices.ContainsFunc(keys, func(x []byte) bool { return bytes.Equal(x, key) })
}

// SetPullInterval sets the interval at which members pull updates. It determines the propagation time of
// a gossip key.
func (k *Keeper) SetPullInterval(every time.Duration) {
	k.rotation.propagation = KeyPropagationPulls * every
}

func (k *Keeper) saveKeys(keys [][]byte, newest uint32) error {
	m, err := k.dir.Membership()
	if err != nil {
		return err
	}
	m.GossipKeys, m.GossipKey = keys, newest
	return k.dir.SaveMembership(m)
}

// rotateKeys performs the due step of the gossip key rotation and persists the result.
func (k *Keeper) rotateKeys() {
	keys := k.rotation.step(time.Now(), k.state.GossipKeys)
	if len(keys) == len(k.state.GossipKeys) {
		return
	}
	if err := k.saveKeys(keys, k.state.GossipKey); err != nil {
		k.log.Warn("cannot remove an old gossip key; it will be accepted for a while after a restart", "err", err)
	}
	k.state.GossipKeys = keys
}

// restoreShelvedKey accepts a dropped key again if the current roster authenticates it. While histories
// join, a roster can lose and then win again, and by then all members may have dropped its key.
func (k *Keeper) restoreShelvedKey(keep bool) error {
	r := k.state.Roster
	for _, key := range k.rotation.shelved {
		if manifest.Sum(key) == r.GossipProof {
			return k.acceptKeys(&join.MetaReply{GossipKeys: [][]byte{key, k.rotation.primary}, GossipKey: r.GossipKey}, r, keep)
		}
	}
	return nil
}

// dropUnprovenKey drops the newest gossip key if the roster does not authenticate the key. That
// happens if power was lost before the key's roster was written, or if another roster has
// superseded the key's roster.
func (k *Keeper) dropUnprovenKey() {
	r := k.state.Roster
	if r == nil || r.GossipKey > k.state.GossipKey || len(k.state.GossipKeys) == 0 || manifest.Sum(k.state.GossipKeys[0]) == r.GossipProof {
		return
	}
	// The superseded roster may have been several keys ahead.
	keys := k.state.GossipKeys
	k.rotation.shelve(keys[0])
	if i := slices.IndexFunc(keys, func(key []byte) bool { return manifest.Sum(key) == r.GossipProof }); i > 0 {
		k.state.GossipKeys, k.state.GossipKey = keys[i:], r.GossipKey
	} else { // keep a sole key until the right one arrives
		k.state.GossipKeys, k.state.GossipKey = keys[min(1, len(keys)-1):], max(r.GossipKey, 1)-1
	}
	k.rotation.useNewest(time.Now(), k.state.GossipKeys)
}
