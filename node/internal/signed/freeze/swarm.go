package freeze

import (
	"crypto/cipher"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/join"
)

// swarmFiles lists the files of a node's directory that Read uses.
var swarmFiles = []string{"membership", "key", "trust", "roster", "peers", "ports", meteredFile}

// A Swarm is an immutable snapshot of a node's files: the keys that may freeze updates, and the
// members to notify.
type Swarm struct {
	name     string
	key      ed25519.PrivateKey // this member's private key
	port     uint16
	trust    *trust.Set
	aead     cipher.AEAD
	names    map[envelope.Key]string // names of unrevoked members, except non-robots without a known address
	peers    []peer                  // the other members whose address is known
	metered  []envelope.Key          // see meteredFile
	peersErr error                   // why names or peers are incomplete; receiving and responding still work
}

type peer struct {
	key envelope.Key
	at  netip.AddrPort
}

// Read loads a Swarm from a node's directory without modifying the directory.
func Read(d statedir.Dir) (*Swarm, error) {
	m, err := d.Membership()
	if err != nil {
		return nil, err
	}
	s := &Swarm{name: m.Swarm, names: map[envelope.Key]string{}}
	if s.key, err = d.ReadKey(); err != nil {
		return nil, err
	}
	if s.aead, err = cipherOf(m); err != nil {
		return nil, err
	}
	if s.trust, err = readTrust(d, m); err != nil {
		return nil, fmt.Errorf("read the keys that may freeze updates: %w", err)
	}
	ports, _, err := statedir.Load[statedir.Ports](d.Path("ports"))
	if s.port = uint16(ports.Control); s.port == 0 {
		return nil, errors.Join(errors.New("the node has not saved its port numbers yet"), err)
	}
	s.metered, err = loadMetered(d)
	s.peersErr = errors.Join(s.readMembers(d), err)
	return s, nil
}

func readTrust(d statedir.Dir, m statedir.Membership) (*trust.Set, error) {
	data, err := os.ReadFile(d.Path("trust"))
	if err != nil {
		return nil, err
	}
	b, err := trust.DecodeBundle(data)
	if err != nil {
		return nil, err
	}
	return trust.Open(m.Root, b, nil, time.Time{})
}

func (s *Swarm) readMembers(d statedir.Dir) error {
	data, err := os.ReadFile(d.Path("roster"))
	if err != nil {
		return err
	}
	roster, _, err := member.OpenRoster(data, s.name, s.trust.Roles().Roster)
	if err != nil {
		return err
	}
	for _, m := range roster.Members {
		if !m.Revoked && (m.Role == member.Robot || m.Key == envelope.KeyOf(s.key)) {
			s.names[m.Key] = string(m.ID)
		}
	}
	book, _, unread := statedir.Load[[]join.Address](d.Path("peers"))
	for _, a := range book {
		host, err := netip.ParseAddr(a.Host)
		if m := roster.At(a.Member); err == nil && a.Control != 0 && m != nil && !m.Revoked && m.Key != envelope.KeyOf(s.key) {
			s.names[m.Key] = string(m.ID)
			s.peers = append(s.peers, peer{m.Key, netip.AddrPortFrom(host, a.Control)})
		}
	}
	return unread
}

// Open verifies a token of this swarm.
func (s *Swarm) Open(sealed []byte) (*halt.Token, error) {
	return halt.Open(sealed, s.name, s.trust.Roles())
}

// clampToken limits the counter of a previously verified token to halt.Ceiling. That limit applies
// once the token's signing keys are revoked. clampToken returns the token and its signed bytes. If
// the counter was lowered, the returned bytes are nil.
func (s *Swarm) clampToken(t halt.Token, sealed []byte) (halt.Token, []byte) {
	if ceiling := halt.Ceiling(sealed, s.name, s.trust); t.Counter > ceiling {
		t.Counter, sealed = ceiling, nil
	}
	return t, sealed
}

// Members returns the sorted names of all members.
func (s *Swarm) Members() []string { return slices.Sorted(maps.Values(s.names)) }

// Self returns the name of this member.
func (s *Swarm) Self() string { return s.names[envelope.KeyOf(s.key)] }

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
