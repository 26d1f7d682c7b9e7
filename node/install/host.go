package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/container"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/update"
)

// These checks find problems of the robot that would keep any release from running. Their errors
// defer the update, so the release does not count as failed and the running payload is not stopped.

// checkHost returns an error if the release that l describes cannot run from its slot on this robot.
func (d *DirSlot) checkHost(l *launch) error {
	if container.NeedsEngine(l.dir) || l.Rollback { // the engine runs its own copy of the images
		return nil
	}
	argv := l.Run
	if len(d.cfg.Run) > 0 {
		argv = d.cfg.Run
	}
	return cmp.Or(d.checkAccess(l), checkExecutable(l.dir, argv))
}

// checkAccess returns an error if the payload's user cannot reach its slot.
func (d *DirSlot) checkAccess(l *launch) error {
	if d.cfg.Service["AmbientCapabilities"] != "" { // a capability may override the permissions
		return nil
	}
	return l.as.CheckAccess(filepath.Dir(l.dir))
}

// checkHost returns an error if the unit cannot run the release p on this robot.
func (d *Unit) checkHost(ctx context.Context, p Payload) error {
	own, err := d.supervisor.Own(ctx)
	if err != nil || p.Rollback {
		return nil //nolint:nilerr // Activate reports that systemd does not respond
	}
	// The lookup fails for a DynamicUser. The zero account then passes the check.
	as, _ := command.LookupAccount(manifest.Settings{User: own.User})
	return cmp.Or(as.CheckAccess(d.dir), checkExecutable(d.SlotDir(p.Slot), strings.Fields(own.ExecStart)))
}

// checkExecutable returns an error if the slot in dir is mounted with noexec and has executables or
// shared libraries. A script that argv passes to an interpreter does not count.
func checkExecutable(dir string, argv []string) error {
	if !localfs.NoExec(dir) {
		return nil
	}
	return filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return nil //nolint:nilerr // the store reports unreadable files
		}
		info, err := e.Info()
		named := slices.IndexFunc(argv, func(arg string) bool { return strings.HasSuffix("/"+arg, strings.TrimPrefix(path, dir)) })
		interpreted := named > 0 && argv[named-1] != "-c"
		if err == nil && info.Mode()&0o100 != 0 && !interpreted || strings.HasSuffix(path, ".so") || strings.Contains(e.Name(), ".so.") {
			return noExecError(dir)
		}
		return nil
	})
}

func noExecError(slot string) error {
	return outcome.Refuse("disk is mounted noexec: remount it with exec, or move "+filepath.Dir(slot), ErrUnable, ErrLater)
}

// checkSwitch returns an error if the link "current" would have to move to the slot but cannot be
// replaced, for example on a read-only disk or one without free inodes.
func (s *slots) checkSwitch(to update.Slot) error {
	if at, ok := s.read(linkCurrent); ok && at == to {
		return nil
	}
	tmp := filepath.Join(s.dir, linkCurrent+".tmp")
	if err := cmp.Or(fsutil.Remove(tmp), os.Symlink(to.String(), tmp), os.Remove(tmp)); localfs.Fault(err) != nil {
		return outcome.Refuse(s.diskFault(err), ErrUnable, ErrLater)
	}
	return nil
}

// diskFault describes a failed write to the component's directory. The cause comes first, because
// health reports truncate the text.
func (s *slots) diskFault(err error) string {
	if short := localfs.CheckMoreInodes(s.dir, 1); short != nil && errors.Is(err, syscall.ENOSPC) {
		return short.Error()
	}
	return fmt.Sprintf("%v: cannot write to %s", localfs.Fault(err), s.dir)
}
