package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/container"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/update"
)

// A launch is all that the start of a payload takes. It is made before anything is stopped.
type launch struct {
	Payload
	dir      string             // of the slot, behind its links
	image    *container.Image   // nil unless it is a container
	compose  *container.Compose // nil unless it is a compose file
	engine   *container.Engine  // nil unless it is one of these two
	argv     []string           // of a container: what that is given to run, if anything
	settings manifest.Settings
	as       command.Account
}

// name is what people call the payload.
func (l *launch) name() string {
	if l.image != nil {
		return "the container"
	}
	if l.compose != nil {
		return "the compose file"
	}
	return l.argv[0]
}

// prepare makes the launch of p, or says why it cannot be started.
func (d *DirSlot) prepare(ctx context.Context, p Payload) (*launch, error) {
	if d.Stopping(ctx) {
		return nil, outcome.Refuse(d.stopReason(), ErrStopped)
	}
	if err := unit.CheckFormerUnits(ctx, d.dir, ""); err != nil {
		return nil, err
	}
	l, err := d.resolve(d.withCommitted(p))
	if err != nil {
		return nil, err
	}
	if l.argv, err = d.command(l); err != nil {
		return nil, err
	}
	if !container.NeedsEngine(l.dir) {
		return l, nil
	}
	if l.engine, err = d.containers.ReadyEngine(ctx, l.dir); err != nil || l.image != nil {
		return l, err
	}
	l.compose = d.containers.Compose(d.containerSpec(l))
	return l, l.compose.SelectTool(ctx, l.engine)
}

// settle is a launch without its command.
func (d *DirSlot) resolve(p Payload) (l *launch, err error) {
	l = &launch{Payload: p}
	if l.dir, err = filepath.EvalSymlinks(d.SlotDir(p.Slot)); err != nil {
		return nil, fmt.Errorf("slot %s: %w", p.Slot, err)
	}
	l.image = container.ImageIn(l.dir)
	if l.settings, err = settingsIn(l.dir, d.cfg.Settings); err != nil {
		return nil, err
	}
	if container.ComposeFile(l.dir) != "" && l.settings.Confines() { // they would confine compose, and no service
		return nil, outcome.Refuse("robot.yaml has limits or a user, which a compose file cannot heed", ErrUnable, ErrLater)
	}
	for _, o := range d.cfg.ContainerOptions {
		if name, _, _ := strings.Cut(o, "="); l.image != nil && l.settings.Devices != nil && (name == "--device" || name == "--privileged") {
			return nil, outcome.Refuse("its devices are listed: take "+name+" out of robot.yaml", ErrUnable, ErrLater)
		}
	}
	if os.Getuid() == 0 || l.image != nil { // else it runs as this user, who is no more than another
		l.as, err = command.LookupAccount(l.settings)
	}
	return l, err
}

// command is what runs the payload.
func (d *DirSlot) command(l *launch) (argv []string, err error) {
	argv = slices.Clone(l.Run)
	if len(d.cfg.Run) > 0 {
		argv = slices.Clone(d.cfg.Run)
	}
	if l.image != nil {
		return argv, nil
	}
	if container.ComposeFile(l.dir) != "" {
		return nil, nil // see prepareCompose
	}
	if len(argv) == 0 || argv[0] == "" {
		return nil, fmt.Errorf("%w: give the release's variant a run, or the component in the configuration", ErrNoCommand)
	}
	if !filepath.IsAbs(argv[0]) {
		if !filepath.IsLocal(argv[0]) {
			return nil, fmt.Errorf("command %q leads out of its slot", argv[0])
		}
		inSlot := filepath.Join(l.dir, argv[0])
		if _, err := os.Stat(inSlot); err == nil || strings.Contains(argv[0], "/") {
			argv[0] = inSlot
		}
	}
	if argv[0], err = exec.LookPath(argv[0]); err != nil {
		return nil, fmt.Errorf("slot %s: %w", l.Slot, err)
	}
	return argv, nil
}

// furnish gives the payload its folders, and bounds its log. It runs whatever becomes of that: the disk may be
// read-only.
func (d *DirSlot) prepareDirs(l *launch) {
	d.logLimit.Store(l.settings.Limits.LogBytes)
	owner := l.as
	if owner.User == "" && l.image != nil {
		owner = container.ImageAccount(l.dir)
	}
	if err := d.chownDirs(owner, l.Slot); err != nil {
		d.log.Warn("the payload's user does not own its folders", "user", owner.User, "err", err)
	}
}

// givenFile is there, and empty, while no payload has run as root since its folders were given to a user. So
// they are walked once, and not at each start.
const chownedFile = "given"

// give gives the payload's user its folders, and the log, which it opens anew as /dev/stderr.
func (d *DirSlot) chownDirs(to command.Account, slot update.Slot) error {
	given := filepath.Join(d.dir, chownedFile)
	again := fsutil.Missing(given)
	switch {
	case os.Getuid() != 0, to.UID == 0 && again:
		return nil
	case to.UID == 0:
		return errors.Join(os.Remove(given), durable.SyncDir(d.dir))
	}
	err := errors.Join(to.Chown(d.cfg.Data, ".", again), to.Chown(d.cfg.Cache, ".", again))
	if err == nil && again {
		err = durable.WriteFile(given, nil, 0o644)
	}
	if python := d.pythonCache(slot); python != "" { // Install has made it, as root
		err = errors.Join(err, to.Chown(d.cfg.Cache, pythonFolder, false), to.Chown(d.cfg.Cache, filepath.Join(pythonFolder, filepath.Base(python)), false))
	}
	return errors.Join(err, to.ChownLog(d.cfg.Log))
}

// logBytes bounds the payload's log.
func (d *DirSlot) logBytes() int64 { return cmp.Or(d.logLimit.Load(), d.cfg.LogBytes) }
