package contract

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/update"
)

// program is the file run of a release. Each process that runs it holds a pipe of its own open for
// as long as it lives, so that nobody has to believe the script, or to know process ids. It ends
// when somebody writes there.
const program = `#!/bin/sh
pipe=%s/%s.$$
mkfifo "$pipe" && exec 3<>"$pipe" && read -r _ <&3
`

// ownSession is what scripts miss that start programs in the background.
const ownSession = "start the file run of slot_dir in a session of its own (setsid), or through systemd: what stays in the script's process group is killed when the script ends"

// programs are the processes of the releases that the package has made. A nil one knows nothing,
// and objects to nothing.
type programs struct {
	dir    string        // of the pipes
	settle time.Duration // that a program may take to come or to go
}

func newPrograms(dir string) (*programs, error) {
	return &programs{dir, settle}, os.Mkdir(dir, 0o755)
}

// write makes the folder of a slot's release.
func (p *programs) write(s update.Slot) (dir string, err error) {
	dir = filepath.Join(filepath.Dir(p.dir), "release-"+s.String())
	if err := os.Mkdir(dir, 0o755); err != nil {
		return "", err
	}
	quoted := human.ShellQuote(p.dir)
	return dir, os.WriteFile(filepath.Join(dir, "run"), fmt.Appendf(nil, program, quoted, s), 0o755)
}

// living are the pipes of those that run from the slot.
func (p *programs) living(s update.Slot) ([]string, error) {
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
		if strings.HasPrefix(e.Name(), s.String()+".") && held(pipe) {
			out = append(out, pipe)
		}
	}
	return out, nil
}

// held reports whether a program has the pipe open: else nobody could read what is written there.
func held(pipe string) bool {
	fd, err := syscall.Open(pipe, syscall.O_WRONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	_ = syscall.Close(fd) // nothing was written
	return true
}

// alone returns nil once one program runs, and that from the slot.
func (p *programs) alone(ctx context.Context, s update.Slot) error {
	if p == nil {
		return nil
	}
	var here, other []string
	err := p.until(ctx, func() (ok bool, err error) {
		here, err = p.living(s)
		if err == nil {
			other, err = p.living(s.Other())
		}
		return len(here) == 1 && len(other) == 0, err
	})
	switch {
	case err == nil || !errors.Is(err, errNotYet):
		return err
	case len(here) == 0:
		return &breach{fmt.Sprintf("status says that %s runs, and its program does not", s), ownSession}
	case len(here) > 1:
		return &breach{fmt.Sprintf("the program of %s runs %d times", s, len(here)), "stop what runs before you start anything, also if it is the same slot"}
	}
	return &breach{fmt.Sprintf("%s runs, and the program of %s still does", s, s.Other()), "wait until what ran has ended before you start the other slot"}
}

// gone returns nil once no program runs.
func (p *programs) gone(ctx context.Context) error {
	if p == nil {
		return nil
	}
	var left int
	err := p.until(ctx, func() (bool, error) {
		a, errA := p.living(update.A)
		b, errB := p.living(update.B)
		left = len(a) + len(b)
		return left == 0, errors.Join(errA, errB)
	})
	if errors.Is(err, errNotYet) {
		return &breach{fmt.Sprintf("status says that nothing runs, and %d of the programs started do", left), "stop all that was started, and wait until it has ended"}
	}
	return err
}

// end ends the programs that the script has left behind.
func (p *programs) end(ctx context.Context) error {
	if p == nil {
		return nil
	}
	err := p.until(ctx, func() (bool, error) {
		a, errA := p.living(update.A)
		b, errB := p.living(update.B)
		for _, pipe := range append(a, b...) {
			release(pipe)
		}
		return len(a)+len(b) == 0, errors.Join(errA, errB)
	})
	if errors.Is(err, errNotYet) {
		return errors.New("the script has left something behind that starts the programs again and again: end it")
	}
	return err
}

// release lets the program end that holds the pipe.
func release(pipe string) {
	fd, err := syscall.Open(pipe, syscall.O_WRONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil { // it has ended
		return
	}
	defer syscall.Close(fd)                //nolint:errcheck // what was written is in the pipe
	_, _ = syscall.Write(fd, []byte("\n")) // as above
}

// errNotYet is what until returns when its time is over.
var errNotYet = errors.New("contract: not yet")

// until asks again and again whether something has come true.
func (p *programs) until(ctx context.Context, ok func() (bool, error)) error {
	limit := time.NewTimer(p.settle)
	defer limit.Stop()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		if done, err := ok(); done || err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-limit.C:
			return errNotYet
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
