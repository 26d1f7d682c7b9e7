package install

import (
	"errors"
	"log/slog"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/update"
)

// Files that hold environment values are readable only by this process's user. The payload gets the
// values through its environment and does not need the files. Images record no private modes, so
// the drivers restrict the files at each installation, and at startup for installed releases.

// hideSettings restricts the files with the settings of the release in dir.
func hideSettings(dir string) error {
	in := func(name string) string { return filepath.Join(dir, name) }
	if err := localfs.MakePrivate(in(manifest.SettingsFile), in("starling-release.yaml"), in("starling-release.yml")); err != nil {
		return outcome.Refuse(err.Error(), ErrLater)
	}
	return nil
}

// hideFiles restricts the settings in both slots, and the files next to them that an earlier
// version of Starling may have left readable.
func (s *slots) hideFiles(log *slog.Logger) {
	err := errors.Join(hideSettings(s.SlotDir(update.A)), hideSettings(s.SlotDir(update.B)), localfs.MakePrivate(
		unit.EnvironmentFile(s.dir), filepath.Join(s.dir, "committed-a.json"), filepath.Join(s.dir, "committed-b.json")))
	if err != nil {
		log.Warn(notHidden, "err", err)
	}
}

// hideComposeFiles restricts the compose file and the env files in both slots.
func (d *DirSlot) hideComposeFiles() {
	if err := localfs.MakePrivate(append(d.containers.PrivateFiles(update.A), d.containers.PrivateFiles(update.B)...)...); err != nil {
		d.log.Warn(notHidden, "err", err)
	}
}

const notHidden = "other users can read a file with environment values"
