package unit

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/node/install/internal/fsutil"
)

// stopRelations are the properties that list the units to which systemd propagates a stop.
var stopRelations = []string{"RequiredBy", "RequisiteOf", "BoundBy", "ConsistsOf", "PropagatesStopTo"}

// Dependents restarts the units that a stop of the supervised unit has taken down. systemd does that only
// in a restart, which leaves no time to switch slots. The unit's sockets stop too, because a connection
// would start the old release again.
//
// The list is a file, so that it survives a restart of this process. It lasts until a release is committed
// or rolled back, because a crash in the trial also stops the units that have BindsTo.
type Dependents struct{ u *Supervisor }

// Dependents returns the unit's dependents.
func (u *Supervisor) Dependents() Dependents { return Dependents{u} }

func (d Dependents) path() string {
	return filepath.Join(cmp.Or(d.u.SpareDir, d.u.Dir), "stopped-units")
}

func (d Dependents) load() ([]string, error) {
	data, err := os.ReadFile(d.path())
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return strings.Fields(string(data)), err
}

func isSocket(name string) bool { return strings.HasSuffix(name, ".socket") }

// record adds the active dependents to the list, and returns the unit's own sockets.
func (d Dependents) record(ctx context.Context) (sockets []string, err error) {
	stopped, err := d.load()
	if err != nil {
		return nil, err
	}
	queue := []string{unitName(d.u.Name)}
	for i := 0; i < len(queue); i++ {
		out, err := d.u.Systemctl(ctx, "show", "--property=ActiveState,TriggeredBy,"+strings.Join(stopRelations, ","), "--", queue[i])
		if err != nil {
			return nil, err
		}
		s := ParseState(string(out))
		var next []string
		if i == 0 {
			sockets = slices.DeleteFunc(s.units("TriggeredBy"), func(name string) bool { return !isSocket(name) })
			next = slices.Clone(sockets)
		} else if s.runs() && !slices.Contains(stopped, queue[i]) {
			stopped = append(stopped, queue[i])
		}
		for _, name := range append(next, s.units(stopRelations...)...) {
			if name != d.u.allowed() && !slices.Contains(queue, name) {
				queue = append(queue, name)
			}
		}
	}
	if len(stopped) > 0 {
		if _, err := writeAll(filepath.Dir(d.path()), [][2]string{{filepath.Base(d.path()), strings.Join(stopped, "\n")}}, 0o644); err != nil {
			return nil, err
		}
	}
	return sockets, nil
}

// start starts the listed sockets, or else the other listed units. A failure does not concern the release.
func (d Dependents) start(ctx context.Context, sockets bool) {
	names, err := d.load()
	if names = slices.DeleteFunc(names, func(name string) bool { return isSocket(name) != sockets }); len(names) > 0 {
		// A crashing release restarts them until they reach their start limit.
		if _, err := d.u.Systemctl(ctx, append([]string{"reset-failed", "--"}, names...)...); err != nil {
			d.u.Log.Debug("cannot reset the start limit of the dependent units", "err", err)
		}
		_, err = d.u.Systemctl(ctx, append([]string{"start", "--no-block", "--"}, names...)...)
	}
	if err != nil {
		d.u.Log.Error("cannot start the units that were stopped with the program; start them with systemctl", "units", names, "err", err)
	}
}

// Forget clears the list.
func (d Dependents) Forget() {
	if fsutil.Missing(d.path()) {
		return
	}
	if err := os.Remove(d.path()); err != nil {
		d.u.Log.Warn("cannot clear the list of stopped units; the next start of the program starts them again", "err", err)
	}
}
