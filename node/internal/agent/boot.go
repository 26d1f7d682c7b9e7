// Package agent lets starlingd update itself. Its releases lie in two slots as any component's do, and the same
// machine tries them; only, what is started is the process that holds that machine.
//
// systemd always starts the starlingd that was installed, the rescue. That one does what a boot loader does (Boot): it
// counts the start, and becomes the program of the current slot. One that ends or hangs is started again by systemd;
// after a few such starts the committed one runs, or the rescue itself, and its Driver tells the machine. So the way
// back needs nothing of the program on trial.
//
// A rescue may be years older than what it starts. The two agree on StartedBy, the links, and the two files below.
package agent

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// StartedBy is the flag by which the rescue tells a program its path.
const StartedBy = "started-by"

const (
	// installedFile, in a slot without a program, stands for the rescue.
	installedFile = "installed"
	// startsFile, with a slot's name behind it, holds its starts.
	startsFile = "starts-"
)

// starts are those of a slot's program since it last ran for a while or was ended in good order.
type starts struct {
	Count int    `json:"count"`
	Boot  string `json:"boot"` // of the machine, at the last
}

// A Home is where the agents of one node lie.
type Home struct {
	Dir    statedir.Dir // the node's
	Rescue string       // path of the starlingd that was installed
	// Application is the component of a program that embeds a node, and takes the place of starlingd in all this;
	// empty is starlingd.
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

// program is the path of what a slot stands for.
func (h Home) program(s update.Slot) string {
	path := h.path(s.String(), manifest.AgentProgram)
	if h.Application != "" {
		path = h.path(s.String(), applicationProgram)
	}
	if !there(path) && there(h.path(s.String(), installedFile)) {
		return h.Rescue
	}
	return path
}

func there(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// Boot has this process become the agent that is to run: become is execve(2). It returns if that is the rescue.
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
		err := h.count(s, !marked || s != committed, log)
		if err == nil {
			if err = become(h.program(s)); err == nil {
				return
			}
		}
		log.Error("this program is passed over", "program", h.program(s), "err", err)
	}
}

// count writes down a start, or says why there is to be none. A committed agent begins anew with each boot of the
// machine, and runs on a disk that takes nothing: batteries are pulled whatever runs.
func (h Home) count(s update.Slot, trial bool, log *slog.Logger) error {
	path, limit := h.path(startsFile+s.String()), update.MaxAttempts
	was, _, err := statedir.Load[starts](path)
	if err != nil {
		log.Warn("starts are counted anew", "err", err)
	}
	if !trial {
		if limit = update.CrashLoop; was.Boot != statedir.BootID() {
			was.Count = 0
		}
	}
	if was.Count >= limit {
		return fmt.Errorf("it has ended or hung soon after %d starts", was.Count)
	}
	err = statedir.Save(path, starts{was.Count + 1, statedir.BootID()})
	if err != nil && !trial {
		log.Warn("this start is not counted", "err", err)
		return nil
	}
	return err
}

// Forgive forgets the starts of slots.
func (h Home) Forgive(slots ...update.Slot) (err error) {
	for _, s := range slots {
		err = errors.Join(err, statedir.Remove(h.path(startsFile+s.String())))
	}
	return err
}
