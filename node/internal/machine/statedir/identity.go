package statedir

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
)

// Key returns the robot's private key, and generates it at the first start.
func (d Dir) Key() (ed25519.PrivateKey, error) {
	data, err := d.readVital(keyFile)
	if err == nil {
		return openKey(data)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: key %s: %w", ErrDamaged, d.Path("key"), err)
	}
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("create the robot's key: %w", err)
	}
	if err := d.recordNewKey(); err != nil {
		return nil, fmt.Errorf("create the robot's key: %w", err)
	}
	return key, d.SaveKey(key)
}

// ReadKey is like Key, but never generates a key. It is for processes other than the node.
func (d Dir) ReadKey() (ed25519.PrivateKey, error) {
	data, err := d.readVital(keyFile)
	if err != nil {
		return nil, err
	}
	return openKey(data)
}

func openKey(data []byte) (ed25519.PrivateKey, error) {
	key, _, err := trust.OpenKey(data, nil)
	return key, err
}

// SaveKey writes the key and then its backup.
func (d Dir) SaveKey(key ed25519.PrivateKey) error {
	data, err := trust.SealKey(key, "robot", nil)
	if err != nil {
		return fmt.Errorf("create the robot's key: %w", err)
	}
	if err := durable.WriteFile(d.Path("key"), data, 0o600); err != nil {
		return err
	}
	return durable.WriteFile(d.Path("key")+copySuffix, data, 0o600)
}

// Membership holds the data that the node received when it joined.
type Membership struct {
	Format   uint            `json:"format"`
	Swarm    string          `json:"swarm"`
	Root     manifest.Digest `json:"trust_root"`
	Index    member.Index    `json:"index"`
	ID       member.ID       `json:"id"`
	Operator envelope.Key    `json:"operator"` // the operator's node that admitted this member, and its first contact
	Addrs    []string        `json:"operator_addresses"`
	// GossipKeys is sorted newest first. GossipKey is the number of the first key.
	GossipKeys [][]byte `json:"gossip_keys"`
	GossipKey  uint32   `json:"gossip_key"`
}

// Membership reads the stored membership.
func (d Dir) Membership() (Membership, error) {
	data, err := d.readVital(membershipFile)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Membership{}, fmt.Errorf("%w (%s)", ErrNotJoined, d)
	case errors.Is(err, canonical.ErrFuture):
		return Membership{}, fmt.Errorf("read %s: %w; update starling", d.Path("membership"), err)
	case err != nil:
		return Membership{}, fmt.Errorf("%w: swarm membership %s: %w", ErrDamaged, d.Path("membership"), err)
	}
	return openMembership(data)
}

func openMembership(data []byte) (m Membership, err error) {
	if err := json.Unmarshal(data, &m); err != nil {
		return m, err
	}
	if m.Format > 1 {
		return m, canonical.ErrFuture
	}
	if m.Swarm == "" {
		return m, errors.New("the swarm name is missing")
	}
	return m, nil
}

// SaveMembership writes the membership and then its backup.
func (d Dir) SaveMembership(m Membership) error {
	if err := SaveVital(d.Path("membership"), m); err != nil {
		return err
	}
	return Save(d.Path("membership")+copySuffix, m)
}

// The genesis has a backup. An operator's laptop that lost it while the robots were offline would
// bootstrap the same generation again, and every robot would suspend updates.

// SaveGenesis writes the genesis and then its backup.
func (d Dir) SaveGenesis(data []byte) error {
	if err := durable.WriteVital(d.Path("genesis"), data, 0o600); err != nil {
		return err
	}
	return durable.WriteVital(d.Path("genesis"+copySuffix), data, 0o600)
}

// Genesis returns the stored genesis or its backup, or nil if there is none. It repairs a copy that
// is missing, damaged or outdated after a power cut.
func (d Dir) Genesis() ([]byte, error) {
	read := func(name string) ([]byte, error) {
		data, err := ReadOptional(d.Path(name))
		if err == nil && data != nil {
			_, err = envelope.Decode(data, envelope.Genesis)
		}
		return data, err
	}
	data, err := read("genesis")
	copied, bad := read("genesis" + copySuffix)
	switch {
	case err == nil && data != nil:
		if bad != nil || !bytes.Equal(data, copied) {
			return data, d.SaveGenesis(data)
		}
		return data, nil
	case bad == nil && copied != nil:
		return copied, d.SaveGenesis(copied)
	}
	return nil, err
}

// Roster returns the last roster that the node has verified. It does not verify the roster again.
func (d Dir) Roster() (*member.Roster, error) {
	data, err := os.ReadFile(d.Path("roster"))
	if err != nil {
		return nil, fmt.Errorf("read the member list: %w", err)
	}
	var r member.Roster
	e, err := envelope.Decode(data, envelope.Roster)
	if err == nil {
		err = e.Open(member.RosterFormat, &r)
	}
	if err = cmp.Or(err, r.Check()); err != nil {
		return nil, fmt.Errorf("read the member list: %w", err)
	}
	return &r, nil
}
