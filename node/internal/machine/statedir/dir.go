// Package statedir manages a node's state directory. It stores the machine's identity with backup
// copies, and small files that are written atomically.
package statedir

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gofrs/flock"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
)

var (
	// ErrLocked is returned when another process runs a node in the same directory. Stop it, or use
	// another directory.
	ErrLocked = cause.New(cause.DirectoryLocked, legacy.DirectoryLockedText)
	// ErrNotJoined is returned when a directory does not belong to a swarm yet. Run "starling join
	// FILE", or set an invite in the configuration.
	ErrNotJoined = errors.New("node: this node has not joined a swarm yet; to join, run: starling join FILE")
	// ErrDamaged is returned when both the machine's identity and its backup are damaged. Installed
	// programs keep running, but the machine must join again.
	ErrDamaged = errors.New("node: this node's identity files are damaged")
)

// Dir is the path of a node's state directory. It contains:
//
//	lock        held while a node is running
//	key         the robot's private key; the public key is its identity
//	membership  the swarm, and this member's place in it
//	pending-invite   the invite of a node that has not joined yet
//	*.copy      backups of key, membership and genesis; *.damaged: the files that they replaced
//	trust, roster, genesis, orders   the latest verified documents
//	certified-state   a copy of the voters' state; carry: that state, until new voters have it
//	trust-base  the last decided trust metadata, while the file trust is undecided
//	refusals    blocked and disowned releases that those documents do not list
//	halt        the newest halt token; freeze: the freeze service's copy
//	boots       the node's boot counter
//	peers       the last known member addresses; ports: the last listen ports
//	docs/       plans, releases, manifests and provenance, by digest
//	raft/       a voter's log
//	slots/, state/<component>/   images, the update record, the soak time and the most recent pack
//	images/     the cache of imported images and packs
//	audit/      the audit log, on nodes that record one; see package audit
//	history     one JSON line per event, append-only; history.1: the rotated file
//	reserve     space reserved for some of these files on a full disk
//	replaces    the lost operator's node that this one replaces, until that is revoked
//	leaving, former-<time>/   earlier identities of this machine; see Leave
type Dir string

// Ports is the content of the file "ports": the ports on which the node last listened.
type Ports struct {
	Gossip  int `json:"gossip"`
	Bulk    int `json:"bulk"`
	Control int `json:"control"`
}

// Path returns the path of a file in the directory.
func (d Dir) Path(parts ...string) string {
	return filepath.Join(append([]string{string(d)}, parts...)...)
}

// Lock creates the directory if necessary and locks it for this process.
func (d Dir) Lock() (*flock.Flock, error) {
	if parent := filepath.Dir(filepath.Clean(string(d))); errors.Is(unix.Access(parent, unix.F_OK), unix.ENOENT) {
		_ = localfs.MkdirAll(parent) // the next call reports the error
	}
	if err := durable.MkdirAll(string(d), 0o700); err != nil {
		return nil, fmt.Errorf("create the state directory: %w", err)
	}
	l := flock.New(d.Path("lock"))
	ok, err := l.TryLock()
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", d, err)
	}
	if !ok {
		return nil, fmt.Errorf("%w (%s)", ErrLocked, d)
	}
	return l, nil
}

// maxBootFromClock is the highest boot number that is taken from the clock (January 2038). It
// leaves half of the range for plain increments, even after a wrong clock reading.
const maxBootFromClock = 1 << 31

// NextBoot stores and returns a new boot number. The boot number forms the upper half of the
// sequence numbers of health reports. Sequence numbers thus increase across reboots without a disk
// write for each report.
//
// The boot number is the higher of two values: the previous number plus one, and the Unix time
// capped at maxBootFromClock. The result is usable even with an error. At math.MaxUint32 the number
// stops increasing, and the node relies on the sequence numbers that other members have seen.
func (d Dir) NextBoot(now time.Time) (uint64, error) {
	last, _, err := Load[uint64](d.Path("boots"))
	n := min(max(last+1, uint64(min(max(now.Unix(), 0), maxBootFromClock))), math.MaxUint32)
	return n, errors.Join(err, Save(d.Path("boots"), n))
}

// BootID returns the kernel's ID of the current boot, or "" if the system has none.
func BootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}
