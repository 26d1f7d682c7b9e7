package maintenance

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// Sweep removes the temporary files of writes that a power loss interrupted. It only removes files
// with names that the node itself generates.
func Sweep(dir statedir.Dir, log *slog.Logger) {
	folders := []string{dir.Path(), dir.Path("images"), dir.Path("invites"), dir.Path("raft"), dir.Path("chain")}
	for _, above := range []string{"docs", "state", "slots"} { // one subdirectory per document kind or component
		entries, err := os.ReadDir(dir.Path(above))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			log.Warn("cannot scan a directory for temporary files", "err", err)
		}
		for _, e := range entries {
			if e.IsDir() {
				folders = append(folders, dir.Path(above, e.Name()))
			}
		}
	}
	for _, f := range folders {
		if err := durable.Sweep(f); err != nil {
			log.Warn("cannot remove temporary files left by a power cut", "err", err)
		}
	}
}
