package unit

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/node/install/internal/outcome"
)

const (
	// adoptionDropIn is the drop-in with which "starling adopt" replaces a unit's command.
	adoptionDropIn = "90-starling.conf"
	// directFile holds the name of a unit whose ExecStart has named the component's directory.
	directFile = "runs-directly"
)

// CheckCommand returns an error if the unit does not start the current release, as after "systemctl edit"
// or "systemctl revert". It cannot judge a unit that has always used a wrapper script.
func (u *Supervisor) CheckCommand(ctx context.Context) error {
	show := func() (State, error) {
		out, err := u.Systemctl(ctx, "show", "--property=ExecStart,WorkingDirectory,DropInPaths,NeedDaemonReload", "--", u.Name)
		return ParseState(string(out)), err
	}
	s, err := show()
	if err == nil && s["NeedDaemonReload"] == "yes" { // the edit would take effect at the next reload or boot
		if _, err = u.Systemctl(ctx, "daemon-reload"); err == nil {
			s, err = show()
		}
	}
	if err != nil {
		return outcome.Refuse(err.Error(), outcome.ErrUnable, outcome.ErrLater)
	}
	current, adopted := filepath.Join(u.Dir, "current"), strings.Contains(s["DropInPaths"], adoptionDropIn)
	if s.starts(current, adopted) {
		if _, err := writeAll(u.Dir, [][2]string{{directFile, u.Name}}, 0o644); err != nil {
			u.Log.Warn("cannot record the unit's command; a later change of it may go unnoticed", "err", err)
		}
		return nil
	}
	if name, err := os.ReadFile(filepath.Join(u.Dir, directFile)); err == nil && string(name) == u.Name || adopted {
		return outcome.Refuse(fmt.Sprintf("ExecStart of %s was changed, and must start %s/run; remove the override, or run: starling adopt %[1]s --undo && starling adopt %[1]s --component %[3]s",
			u.Name, current, u.Component), outcome.ErrUnable, outcome.ErrLater)
	}
	return nil
}

// starts reports whether ExecStart names the directory current. An adopted unit must name its file "run".
func (s State) starts(current string, adopted bool) bool {
	file, dirs := "", []string{current, "$STARLING_SLOT", "${STARLING_SLOT}"}
	if adopted {
		file = "/run"
	}
	if s["WorkingDirectory"] == current {
		dirs = append(dirs, " .")
	}
	return slices.ContainsFunc(dirs, func(dir string) bool { return strings.Contains(s["ExecStart"], dir+file) })
}

// awaitedByType describes what systemd waits for when it starts a service.
var awaitedByType = map[string]string{
	"forking": "move to the background", "notify": "send READY=1", "notify-reload": "send READY=1", "dbus": "acquire its bus name",
}
