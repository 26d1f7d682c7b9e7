package selfupdate

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"syscall"

	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// applicationProgram is the name of the executable in an application's releases.
	applicationProgram = "run"
	// supervisedBy is the environment variable that replaces the StartedBy flag for applications.
	// The linker omits this string from programs that do not call Supervise, so they can be
	// detected without running them.
	supervisedBy = "STARLINGD_SUPERVISED_BY"
)

// Supervise enables self-update for an application that embeds a node. It calls Home.Boot, which
// may replace this process with another version of the application, and then New. The replacement
// process gets the same command-line arguments.
func Supervise(dir statedir.Dir, component string, restart func(), log *slog.Logger) (d *Driver, err error) {
	cfg := Config{Home: Home{dir, os.Getenv(supervisedBy), component}, Program: os.Args[0], CheckProgram: checkSupervised, Restart: restart, Log: log}
	if err := os.Unsetenv(supervisedBy); err != nil { // child processes must not inherit it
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

// checkSupervised rejects a new application binary that does not call Supervise. Such a binary
// would run, but its update would never be committed.
func checkSupervised(program string) error {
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
			return errors.New("the release's file \"run\" does not call node.Supervise")
		case err != nil:
			return err
		}
	}
}

// Shutdown records a clean shutdown. It resets the boot counters of both slots, so that Boot
// retries a slot that it has skipped after too many failed starts.
func (d *Driver) Shutdown() error { return d.cfg.ResetBootCounters(update.A, update.B) }
