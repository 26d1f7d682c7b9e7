package drivercheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/update"
)

// program is the "run" script of a test release. Each process holds its own FIFO open while it
// lives, so liveness can be checked without trusting the driver or knowing process IDs. The process
// exits when a line is written to the FIFO.
const program = `#!/bin/sh
pipe=%s/%s.$$
mkfifo "$pipe" && exec 3<>"$pipe" && read -r _ <&3
`

// ownSession is the advice for a driver script that leaves the program in the script's process
// group, where it is killed when the script ends.
const ownSession = "start slot_dir/run in its own session (setsid) or through systemd, because the script's process group is killed when the script exits"

// programs monitors the processes of the test releases. On a nil *programs, all checks pass.
type programs struct {
	dir    string        // holds the FIFOs
	settle time.Duration // how long a program may take to start or exit
}

func newPrograms(dir string) (*programs, error) {
	return &programs{dir, settle}, os.Mkdir(dir, 0o755)
}

// write creates the release directory for slot s.
func (p *programs) write(s update.Slot) (dir string, err error) {
	dir = filepath.Join(filepath.Dir(p.dir), "release-"+s.String())
	if err := os.Mkdir(dir, 0o755); err != nil {
		return "", err
	}
	quoted := human.ShellQuote(p.dir)
	return dir, os.WriteFile(filepath.Join(dir, "run"), fmt.Appendf(nil, program, quoted, s), 0o755)
}

// running returns the FIFOs of the processes that run from slot s.
func (p *programs) running(s update.Slot) ([]string, error) {
	if p == nil {
		return nil, nil
	}
	entries, err := os.ReadDir(p.dir)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, e := range entries {
		pipe := filepath.Join(p.dir, e.Name())
		if strings.HasPrefix(e.Name(), s.String()+".") && hasReader(pipe) {
			out = append(out, pipe)
		}
	}
	return out, nil
}

// hasReader reports whether a process has the FIFO open for reading. It relies on the fact that a
// non-blocking open for writing fails if there is no reader.
func hasReader(pipe string) bool {
	fd, err := syscall.Open(pipe, syscall.O_WRONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	_ = syscall.Close(fd) // nothing was written
	return true
}

// awaitOnly waits until the program of slot s is the only running program.
func (p *programs) awaitOnly(ctx context.Context, s update.Slot) error {
	if p == nil {
		return nil
	}
	var here, other []string
	err := p.until(ctx, func() (ok bool, err error) {
		here, err = p.running(s)
		if err == nil {
			other, err = p.running(s.Other())
		}
		return len(here) == 1 && len(other) == 0, err
	})
	switch {
	case err == nil || !errors.Is(err, errNotYet):
		return err
	case len(here) == 0:
		return &violation{fmt.Sprintf("status reports slot %s as running, but its program is not running", s), ownSession}
	case len(here) > 1:
		return &violation{fmt.Sprintf("the program in slot %s has %d running instances", s, len(here)), "stop the running program before starting a program, even from the same slot"}
	}
	return &violation{fmt.Sprintf("slot %s is running, but the program in slot %s has not exited", s, s.Other()), "wait for the previous program to exit before starting the other slot"}
}

// awaitNone waits until no program is running.
func (p *programs) awaitNone(ctx context.Context) error {
	left, err := p.awaitExit(ctx, func(string) {})
	if errors.Is(err, errNotYet) {
		return &violation{fmt.Sprintf("status reports no running slot, but programs are still running (%d)", left), "stop all started programs, and wait for them to exit"}
	}
	return err
}

// end stops the programs that the script has left running.
func (p *programs) end(ctx context.Context) error {
	_, err := p.awaitExit(ctx, signalExit)
	if errors.Is(err, errNotYet) {
		return errors.New("the script left a process behind that keeps restarting the test programs: stop that process")
	}
	return err
}

// awaitExit waits until no program is running, and meanwhile calls visit with the FIFO of each program.
// It returns the number of programs that are left.
func (p *programs) awaitExit(ctx context.Context, visit func(pipe string)) (left int, err error) {
	if p == nil {
		return 0, nil
	}
	err = p.until(ctx, func() (bool, error) {
		a, errA := p.running(update.A)
		b, errB := p.running(update.B)
		for _, pipe := range append(a, b...) {
			visit(pipe)
		}
		left = len(a) + len(b)
		return left == 0, errors.Join(errA, errB)
	})
	return left, err
}

// signalExit makes the program that holds the FIFO exit.
func signalExit(pipe string) {
	fd, err := syscall.Open(pipe, syscall.O_WRONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil { // it has already exited
		return
	}
	defer syscall.Close(fd)                //nolint:errcheck // what was written is in the pipe
	_, _ = syscall.Write(fd, []byte("\n")) // fails only if it has already exited
}

// errNotYet is returned by until when it times out.
var errNotYet = errors.New("timed out waiting for the test programs")

// until calls the function ok repeatedly, and stops when that function returns true or an error. It
// waits for at most p.settle.
func (p *programs) until(ctx context.Context, ok func() (bool, error)) error {
	limited, cancel := context.WithTimeout(ctx, p.settle)
	defer cancel()
	for range async.Every(limited, 10*time.Millisecond) {
		if done, err := ok(); done || err != nil {
			return err
		}
	}
	return cmp.Or(ctx.Err(), errNotYet)
}
