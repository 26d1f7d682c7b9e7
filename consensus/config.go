package consensus

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// DefaultHeartbeat suits a LAN; 5 s suits a radio mesh.
	DefaultHeartbeat = time.Second
	// DefaultSnapshotEvery keeps the log below a few hundred KiB.
	DefaultSnapshotEvery = 256
)

// Config holds a voter's identity and the callbacks that its node provides.
type Config struct {
	// Dir holds the Raft log, snapshots, certificates and the signing log. It belongs to one voter
	// in one generation, and to one process at a time. It is created if necessary.
	Dir string
	// Key is the voter's signing key. Its public key identifies the voter.
	Key ed25519.PrivateKey
	// Self is this robot's index in the roster.
	Self member.Index
	// Server is the voter's Raft server ID, as in order.Voter. A voter that lost its Dir must
	// rejoin under a new ID.
	Server string
	// Genesis is the verified start of the generation. GenesisDigest is the digest of its envelope,
	// and TrustRoot is the digest of the swarm's first TUF root.
	Genesis       *order.Genesis
	GenesisDigest manifest.Digest
	TrustRoot     manifest.Digest
	// Known are certified orders that the node has already verified: the voter changes, oldest
	// first, and then the newest order. They identify the peers that a new voter may accept, and
	// reveal a voter that has lost its log. Known may be empty.
	Known []order.Proven
	// FirstStart states that this node has never run a replica in this generation. A founding voter
	// that was offline when the generation began then starts with an empty log, instead of ErrLost.
	FirstStart bool
	// Streams connects voters. Run closes it.
	Streams Streams
	// Checker decides, from the node's own information, whether this voter may sign next. It
	// returns nil to allow it. After an error it is called again every Heartbeat.
	//
	// prev is the newest state that is certified or that this voter signed. It may be several
	// decisions old, so a rejected change cannot pass as part of a later order. Checker must not
	// modify either state. A nil Checker signs everything that Apply accepts.
	Checker func(prev, next *rollout.State) error
	// Push sends a signature, from this voter or another, to a voter whose node then calls
	// AddSignature. It may be called concurrently for different voters.
	Push func(ctx context.Context, to order.Voter, s SignedStatement) error
	// Heartbeat is how long a follower waits for the leader before it starts an election. All other
	// timeouts derive from it. Zero means DefaultHeartbeat. It must be the same on all voters and
	// more than twice the worst round-trip time.
	Heartbeat time.Duration
	// SnapshotEvery is the number of entries between log compactions. A quarter of that number is
	// retained for followers that lag slightly. Zero means DefaultSnapshotEvery.
	SnapshotEvery uint64
	// Log is the logger. Nil discards all output.
	Log *slog.Logger
	// Applied, if not nil, is called in order for each accepted log entry. After a restart it is
	// called again for the entries since the last snapshot. It may retain the bytes but must not
	// modify them, and it must not block.
	Applied func(index uint64, decision []byte)
}

// Validate returns all problems in c.
func (c *Config) Validate() error {
	var errs []error
	bad := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf("consensus: "+format, args...))
		}
	}
	bad(c.Dir != "", "Dir is empty")
	bad(len(c.Key) == ed25519.PrivateKeySize, "Key has %d bytes, expected an Ed25519 private key", len(c.Key))
	bad(c.Server != "" && len(c.Server) <= 48, "Server %q must have 1 to 48 bytes", c.Server)
	bad(c.Streams != nil, "Streams is nil")
	bad(c.Push != nil, "Push is nil")
	bad(c.Heartbeat == 0 || c.Heartbeat >= 20*time.Millisecond, "Heartbeat %s is below 20ms", c.Heartbeat)
	bad(c.SnapshotEvery == 0 || c.SnapshotEvery >= 4, "SnapshotEvery %d is below 4", c.SnapshotEvery)
	bad(c.Genesis != nil, "Genesis is nil")
	if c.Genesis != nil {
		bad(c.Genesis.Seal().Digest() == c.GenesisDigest, "GenesisDigest does not match Genesis")
	}
	return errors.Join(errs...)
}
