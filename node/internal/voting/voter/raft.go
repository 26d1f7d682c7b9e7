package voter

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// keptGenerations is the number of generations whose Raft logs are kept. The previous generation's
// log is needed if the disk loses the metadata of the newest generation.
const keptGenerations = 2

// damagedSuffix is appended to the name of a damaged Raft directory.
const damagedSuffix = ".damaged"

// LogDir returns this node's Raft directory for the generation of v. The directory is reused when
// the server ID changes, so that the voter never forgets which orders it has signed.
func (vt *Voter) LogDir(v *verified.View) string {
	return vt.Cluster.Dir.Path("raft", fmt.Sprintf("g%d", v.Generation()))
}

// entersGeneration reports whether this node has just moved to the generation of v from an earlier one,
// and so cannot have voted in it. A node without an earlier generation may instead have lost its state.
// Call it before RemoveOldLogs.
func (vt *Voter) entersGeneration(v *verified.View) bool {
	absent := func(path string) bool {
		_, err := os.Lstat(path)
		return errors.Is(err, fs.ErrNotExist)
	}
	if vt.swept >= uint64(v.Generation()) { // RemoveOldLogs removes the log of a genesis that has lost
		return vt.sweptFor != v.GenesisRef
	}
	return vt.swept > 0 && absent(vt.LogDir(v)) && absent(vt.LogDir(v)+damagedSuffix)
}

// moveDamagedLog renames a damaged Raft directory, so that the log counts as lost. If the disk is
// full, it leaves the directory in place, because the log is then probably intact.
func (vt *Voter) moveDamagedLog(v *verified.View) error {
	if v.Proven.Certificate == nil {
		return errors.New("cannot distinguish a lost Raft log from a first start: the voters have not signed a swarm state yet")
	}
	probe := vt.Cluster.Dir.Path("raft", "probe")
	if err := errors.Join(durable.WriteFile(probe, make([]byte, 1<<20), 0o600), os.Remove(probe)); err != nil {
		return fmt.Errorf("cannot write to the disk: %w", err)
	}
	dir := vt.LogDir(v)
	if err := os.RemoveAll(dir + damagedSuffix); err != nil {
		return err
	}
	vt.Log.Error("this voter's raft directory is damaged and was moved aside", "kept", dir+damagedSuffix)
	return os.Rename(dir, dir+damagedSuffix)
}

// RemoveOldLogs removes the Raft directories of past generations, because no more voting happens in
// them. It keeps the directory of the previous generation. It does the work once per generation.
//
// After a tie or the removal of a key, a new generation can replace a generation with the same or a
// higher number. If v's generation did that, RemoveOldLogs also removes every directory whose
// number is equal to or higher than v's generation.
func (vt *Voter) RemoveOldLogs(v *verified.View) {
	now := uint64(v.Generation())
	if vt.swept == now && vt.sweptFor == v.GenesisRef {
		return
	}
	overruled := now <= vt.swept
	vt.swept, vt.sweptFor = now, v.GenesisRef
	folder := vt.Cluster.Dir.Path("raft")
	entries, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	for _, e := range entries {
		name, _ := strings.CutSuffix(e.Name(), damagedSuffix)
		name, ok := strings.CutPrefix(name, "g")
		if g, bad := strconv.ParseUint(name, 10, 32); ok && bad == nil && (g+keptGenerations <= now || overruled && g >= now) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(folder, e.Name())))
		}
	}
	if err != nil {
		vt.Log.Warn("cannot remove the raft directories of previous generations", "err", err)
	}
}

// raftStreams connects a Replica to the other voters over the control host.
type raftStreams struct {
	control  *p2p.Host
	accepted chan *p2p.Stream // from handleRaftStream to Accept; a stream that is not accepted in time is reset
	done     chan struct{}    // closed by Close
	once     sync.Once
}

func newRaftStreams(control *p2p.Host) *raftStreams {
	return &raftStreams{control: control, accepted: make(chan *p2p.Stream), done: make(chan struct{})}
}

// Dial connects to the voter with this key.
func (s *raftStreams) Dial(ctx context.Context, to envelope.Key) (net.Conn, error) {
	return s.control.Open(ctx, to, raftProtocol)
}

// Accept waits for a voter's connection.
func (s *raftStreams) Accept() (net.Conn, envelope.Key, error) {
	select {
	case c := <-s.accepted:
		return c, c.Peer(), nil
	case <-s.done:
		return nil, envelope.Key{}, net.ErrClosed
	}
}

// Close unblocks Accept.
func (s *raftStreams) Close() error {
	s.once.Do(func() { close(s.done) })
	return nil
}

// handleRaftStream passes a voter's stream to the running replica. If no replica is running, it
// resets the stream.
func (vt *Voter) handleRaftStream(ctx context.Context, c *p2p.Stream) {
	if s := vt.streams.Load(); s != nil {
		select {
		case s.accepted <- c:
			return
		case <-s.done:
		case <-time.After(vt.Cluster.Timing.Call):
		case <-ctx.Done():
		}
	}
	vt.RPC.Reset(c)
}
