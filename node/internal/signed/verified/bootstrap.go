package verified

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"os"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// InitSwarm initializes a directory as the first node of a new swarm, which is the operator's node. b
// is the signed result of trust.Init.
func InitSwarm(path, swarm string, name member.ID, b *trust.Bundle, operatorKey ed25519.PrivateKey) error {
	return InitSwarmWith(path, swarm, name, b, operatorKey, nil)
}

// InitSwarmWith is like InitSwarm, but gives the first member labels.
func InitSwarmWith(path, swarm string, name member.ID, b *trust.Bundle, operatorKey ed25519.PrivateKey, labels map[string]string) error {
	d := statedir.Dir(path)
	l, err := d.Lock()
	if err != nil {
		return err
	}
	defer l.Unlock() //nolint:errcheck // the process ends with it
	if _, err := d.Membership(); !errors.Is(err, statedir.ErrNotJoined) {
		return errors.Join(fmt.Errorf("node: %s already belongs to a swarm; choose an empty directory", path), err)
	}
	key, err := d.Key()
	if err != nil {
		return err
	}
	gossipKey := make([]byte, gossip.KeyBytes)
	rand.Read(gossipKey)
	root := manifest.Sum(b.Roots[0])
	roster := &member.Roster{
		Format: member.RosterFormat, Swarm: swarm, Epoch: 1, GossipKey: 1, GossipProof: manifest.Sum(gossipKey),
		Members: []member.Member{{Index: 0, ID: name, Key: envelope.KeyOf(key), Role: member.Operator, JoinedAt: 1, Labels: labels}},
	}
	if err := roster.Check(); err != nil {
		return err
	}
	sealed := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(swarm), roster).Sign(operatorKey).Encode()
	if err := halt.Create(d.Path("halt"), swarm); err != nil {
		return err
	}
	if err := writeNew(d.Path("trust"), b.Encode()); err != nil {
		return err
	}
	if err := writeNew(d.Path("roster"), sealed); err != nil {
		return err
	}
	return d.SaveMembership(statedir.Membership{
		Format: 1, Swarm: swarm, Root: root, Index: 0, ID: name, Operator: envelope.KeyOf(key),
		GossipKeys: [][]byte{gossipKey}, GossipKey: 1,
	})
}

// writeNew creates a file, and fails if it already exists.
func writeNew(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Sync(), f.Close())
}
