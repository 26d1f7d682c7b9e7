// Package selfupdate lets starlingd update itself. Its releases use two slots and the same update state
// machine as any other component. The difference is that the program being switched is the process
// that runs the state machine. An Application does the same for a program that embeds a node, and also
// gives it its settings.
//
// systemd always starts the installed starlingd, called the rescue binary. It acts as a boot loader
// (see Boot): it increments a boot counter and executes the program in the current slot. If that
// program exits or hangs, systemd restarts the service. After a few failed starts, Boot runs the
// committed slot or the rescue binary itself, whose Driver reports the failure to the state
// machine. A rollback therefore does not depend on the program on trial.
//
// The rescue binary may be years older than the program that it starts. Their interface is the
// StartedBy flag, the slot links, and the two files below.
package selfupdate

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// StartedBy is the command-line flag with which the rescue binary passes its own path to the agent
// version that it executes. The rescue binary is the starlingd that is installed on the system.
const StartedBy = "started-by"

const (
	// installedFile marks a slot that has no program and stands for the rescue binary.
	installedFile = "installed"
	// bootCounterFile, followed by a slot's name, is the file that holds the slot's boot counter.
	bootCounterFile = "starts-"
)

// A bootCounter counts the starts of a slot's program since it last ran stably or shut down
// cleanly.
type bootCounter struct {
	Count int    `json:"count"`
	Boot  string `json:"boot"` // the machine's boot ID at the last start
}

// A Home locates the agent binaries of one node.
type Home struct {
	Dir    statedir.Dir // the node's state directory
	Rescue string       // path of the installed starlingd
	// Application is the component name of a program that embeds a node and takes the role of
	// starlingd. It is empty for starlingd itself.
	Application string
}

func (h Home) component() string { return cmp.Or(h.Application, manifest.AgentComponent) }

func (h Home) path(parts ...string) string {
	return h.Dir.Path(append([]string{"slots", h.component()}, parts...)...)
}

func (h Home) link(name string) (update.Slot, bool) {
	to, unread := os.Readlink(h.path(name))
	s, err := update.ParseSlot(to)
	return s, unread == nil && err == nil
}

// program returns the path of the executable for a slot.
func (h Home) program(s update.Slot) string {
	path := h.path(s.String(), manifest.AgentProgram)
	if h.Application != "" {
		path = h.path(s.String(), applicationProgram)
	}
	if !exists(path) && exists(h.path(s.String(), installedFile)) {
		return h.Rescue
	}
	return path
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// Boot replaces this process with the version of Starling's binary (or of the embedding
// application) that should run. To do so it calls the function become, which must behave like
// execve(2). The calling process is the rescue binary, which is the version installed on the
// system. Boot returns only if the rescue binary itself should run.
func (h Home) Boot(become func(program string) error, log *slog.Logger) {
	committed, marked := h.link("committed")
	var turns []update.Slot
	if current, linked := h.link("current"); linked && (!marked || current != committed) {
		turns = append(turns, current)
	}
	if marked {
		turns = append(turns, committed)
	}
	for _, s := range turns {
		if h.program(s) == h.Rescue {
			return
		}
		err := h.countStart(s, !marked || s != committed, log)
		if err == nil {
			if err = become(h.program(s)); err == nil {
				return
			}
		}
		log.Error("skipping this starlingd executable", "program", h.program(s), "err", err)
	}
}

// countStart increments a slot's boot counter, or returns an error if the slot must be skipped.
//
// A power loss must not count against a version that is already committed. The counter of a
// committed version is therefore reset at each boot of the machine, and a committed version starts
// even if its counter cannot be written.
func (h Home) countStart(s update.Slot, trial bool, log *slog.Logger) error {
	path, limit := h.path(bootCounterFile+s.String()), update.MaxAttempts
	was, _, err := statedir.Load[bootCounter](path)
	if err != nil {
		log.Warn("cannot read the boot counter; resetting it", "err", err)
	}
	if !trial {
		if limit = update.CrashLoop; was.Boot != statedir.BootID() {
			was.Count = 0
		}
	}
	if was.Count >= limit {
		return fmt.Errorf("exited or hung soon after each of %d starts", was.Count)
	}
	err = statedir.Save(path, bootCounter{was.Count + 1, statedir.BootID()})
	if err != nil && !trial {
		log.Warn("cannot update the boot counter", "err", err)
		return nil
	}
	return err
}

// ResetBootCounters resets the boot counters of the slots.
func (h Home) ResetBootCounters(slots ...update.Slot) (err error) {
	for _, s := range slots {
		err = errors.Join(err, statedir.Remove(h.path(bootCounterFile+s.String())))
	}
	return err
}
