// Package statedir is the directory in which a node keeps what it must know after a restart:
// who this machine is, which has a copy, and small files, each written whole.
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
)

var (
	// ErrLocked is returned when another process runs a node in the same
	// directory: stop it, or use another directory.
	ErrLocked = errors.New("node: another process runs a node in this directory")
	// ErrNotJoined is returned when a directory belongs to no swarm yet: join one
	// with "starling join FILE", or name an invite in the configuration.
	ErrNotJoined = errors.New("node: this directory belongs to no swarm yet; join one with: starling join FILE")
	// ErrDamaged is returned when the disk has lost who this machine is, and the copy of it:
	// what is installed runs, and the machine must join anew.
	ErrDamaged = errors.New("node: the disk has damaged what only this machine knows")
)

// Dir is a node's state directory. The files in it, each written whole:
//
//	lock        held while a node runs here
//	key         the robot's private key; its public half is its identity
//	membership  which swarm this is and who we are in it
//	*.copy      of these two and of genesis; *.damaged: what was in their place
//	trust, roster, genesis, orders   what was verified last
//	trust-base  what the swarm went by when trust was signed or heard before it was decided
//	halt        the newest halt token; freeze: that of the service apart from the node
//	boots       how often a node was started here
//	peers       where members were last heard, ports: where we listened
//	docs/       plans, releases, manifests, by whom releases were built, by digest
//	raft/       a voter's log
//	slots/, state/<component>/   images, the updater's record, the pack used last
//	images/     what is served from beside the slots: imported images, and packs
//	audit/      what was decided and what robots said, where that is recorded: see package audit
//	history     one JSON line per event, appended; history.1: what was before
//	reserve     space for some of these when the disk is full
//	replaces    the lost operator's node whose place this one took, until it is revoked
//	leaving, former-<time>/   whom this machine was before it left: see Leave
type Dir string

// Ports is the file "ports": where the node listened last.
type Ports struct {
	Gossip  int `json:"gossip"`
	Bulk    int `json:"bulk"`
	Control int `json:"control"`
}

// Path is that of a file in it.
func (d Dir) Path(parts ...string) string {
	return filepath.Join(append([]string{string(d)}, parts...)...)
}

// Lock makes the directory and holds it for this process.
func (d Dir) Lock() (*flock.Flock, error) {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return nil, fmt.Errorf("make the state directory: %w", err)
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

// lastByClock is the highest number of a start that a clock can give, that of January 2038:
// as many are left for starts that only count, whatever a clock once said.
const lastByClock = 1 << 31

// NextBoot numbers a start. The number goes into the upper half of the sequence of
// health reports, so that it rises over reboots without a write per report. It is
// the time in seconds, or one more than the last where the clock has gone back, or says
// what no clock can know; also on an error it is the best that can be said. At the end of all
// numbers it stays, and what others have heard tells the rest.
func (d Dir) NextBoot(now time.Time) (uint64, error) {
	last, _, err := Load[uint64](d.Path("boots"))
	n := min(max(last+1, uint64(min(max(now.Unix(), 0), lastByClock))), math.MaxUint32)
	return n, errors.Join(err, Save(d.Path("boots"), n))
}

// BootID names this boot of the machine; empty where the system has no name for it.
func BootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}
