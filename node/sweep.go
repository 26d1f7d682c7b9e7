package node

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// What a node leaves behind is removed by the node itself, and only under names that it gives:
// files half written when power was lost, the seats of generations that are past, and of the
// folders of those that this machine once was all but the last few.

const (
	// keptSeats is of how many generations a voter's log stays. The one before the newest is
	// there for the day on which the disk loses what is known of the newest.
	keptSeats = 2
)

// sweep removes what is left of files that were being written when power was lost.
func (n *Node) sweep() {
	folders := []string{n.dir.Path(), n.dir.Path("images"), n.dir.Path("invites"), n.dir.Path("raft")}
	for _, above := range []string{"docs", "state", "slots"} { // a folder for each kind, and for each component
		entries, err := os.ReadDir(n.dir.Path(above))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			n.log.Warn("folder not looked through for leftovers", "err", err)
		}
		for _, e := range entries {
			if e.IsDir() {
				folders = append(folders, n.dir.Path(above, e.Name()))
			}
		}
	}
	for _, f := range folders {
		if err := durable.Sweep(f); err != nil {
			n.log.Warn("leftovers of a power cut not removed", "err", err)
		}
	}
}

// unseat removes this node's seats of generations before the one that is known, but for the
// newest of them: nobody asks for a vote there any more. It does so once for each generation.
// Where one has taken the place of a later one, the seats from its number on are of a key that was taken out.
func (w *voter) unseat(v *verified.View) {
	now := uint64(v.Generation())
	if w.swept == now && w.sweptFor == v.GenesisRef {
		return
	}
	overruled := now <= w.swept
	w.swept, w.sweptFor = now, v.GenesisRef
	folder := w.n.dir.Path("raft")
	entries, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	for _, e := range entries {
		name, _ := strings.CutSuffix(e.Name(), damagedSeat)
		name, ok := strings.CutPrefix(name, "g")
		if g, bad := strconv.ParseUint(name, 10, 32); ok && bad == nil && (g+keptSeats <= now || overruled && g >= now) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(folder, e.Name())))
		}
	}
	if err != nil {
		w.n.log.Warn("seats of past generations not removed", "err", err)
	}
}
