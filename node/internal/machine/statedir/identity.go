package statedir

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
)

// Key returns the robot's private key, and generates it at the first start.
func (d Dir) Key() (ed25519.PrivateKey, error) {
	data, err := d.vital("key")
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
	return key, d.SaveKey(key)
}

// ReadKey is like Key, but never generates a key. It is for processes other than the node.
func (d Dir) ReadKey() (ed25519.PrivateKey, error) {
	data, err := d.vital("key")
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
	data, err := d.vital("membership")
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
