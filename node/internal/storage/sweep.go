package storage

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node/internal/statedir"
)

// What a node leaves behind is removed by the node itself, and only under names that it gives:
// files half written when power was lost, the seats of generations that are past, and of the
// folders of those that this machine once was all but the last few.

// Sweep removes what is left of files that were being written when power was lost.
func Sweep(dir statedir.Dir, log *slog.Logger) {
	folders := []string{dir.Path(), dir.Path("images"), dir.Path("invites"), dir.Path("raft")}
	for _, above := range []string{"docs", "state", "slots"} { // a folder for each kind, and for each component
		entries, err := os.ReadDir(dir.Path(above))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			log.Warn("folder not looked through for leftovers", "err", err)
		}
		for _, e := range entries {
			if e.IsDir() {
				folders = append(folders, dir.Path(above, e.Name()))
			}
		}
	}
	for _, f := range folders {
		if err := durable.Sweep(f); err != nil {
			log.Warn("leftovers of a power cut not removed", "err", err)
		}
	}
}
