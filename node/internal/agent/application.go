package agent

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"syscall"

	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// applicationProgram is an application's file in its releases.
	applicationProgram = "run"
	// supervisedBy is the variable that does for an application what StartedBy does for starlingd. The linker leaves its
	// name out of a program that does not call Supervise, which tells them apart without running one.
	supervisedBy = "STARLINGD_SUPERVISED_BY"
)

// Supervise is Boot and New for an application, which keeps its arguments.
func Supervise(dir statedir.Dir, component string, restart func(), log *slog.Logger) (d *Driver, err error) {
	cfg := Config{Home: Home{dir, os.Getenv(supervisedBy), component}, Program: os.Args[0], Fit: supervised, Restart: restart, Log: log}
	if err := os.Unsetenv(supervisedBy); err != nil { // not for what it starts
		return nil, err
	}
	if cfg.Rescue == "" {
		if cfg.Rescue, err = os.Executable(); err != nil {
			return nil, err
		}
		cfg.Program = cfg.Rescue
		cfg.Boot(func(program string) error {
			return syscall.Exec(program, append([]string{program}, os.Args[1:]...), append(os.Environ(), supervisedBy+"="+cfg.Rescue))
		}, log)
	}
	return New(cfg)
}

// supervised refuses a program that would run, and never end its trial.
func supervised(program string) error {
	f, err := os.Open(program)
	if err != nil {
		return err
	}
	defer f.Close()
	buf := make([]byte, 1<<20)
	for at := int64(0); ; at += int64(len(buf) - len(supervisedBy)) {
		n, err := f.ReadAt(buf, at)
		switch {
		case bytes.Contains(buf[:n], []byte(supervisedBy)):
			return nil
		case errors.Is(err, io.EOF):
			return errors.New("its file run is no program that calls node.Supervise")
		case err != nil:
			return err
		}
	}
}

// Leave says that this process is ended in good order: no start counts against it, and what was passed over gets new tries.
func (d *Driver) Leave() error { return d.cfg.Forgive(update.A, update.B) }
