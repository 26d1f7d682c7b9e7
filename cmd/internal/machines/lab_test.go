//go:build linux

package machines

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// A Lab holds the machines and switches of one test. Only the test's goroutine may use it.
type Lab struct {
	t        *testing.T
	id       int
	machines []*Machine
	closers  []func() // remove the switches
}

var labs atomic.Int32

// New returns an empty lab whose machines are killed when the test ends. If this host cannot run
// machines, New skips the test with the reason.
func New(t *testing.T) *Lab {
	t.Helper()
	if why := skipReason(); why != "" {
		t.Skip(why)
	}
	l := &Lab{t: t, id: int(labs.Add(1))}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(l.logs())
		}
		if os.Getenv(enableEnv) == "hold" {
			l.hold()
		}
		for _, m := range l.machines {
			m.Cut()
		}
		for _, remove := range l.closers {
			remove()
		}
	})
	return l
}

// pollInterval is how often Until checks its condition.
const pollInterval = 250 * time.Millisecond

// Until polls look until it returns nil, and returns the elapsed time. After limit, it fails the
// test with the last error and the machines' logs.
func (l *Lab) Until(limit time.Duration, what string, look func() error) time.Duration {
	l.t.Helper()
	again := time.NewTicker(pollInterval)
	defer again.Stop()
	for start := time.Now(); ; <-again.C {
		err := look()
		took := time.Since(start)
		if err == nil {
			return took
		}
		if took > limit {
			l.t.Fatalf("waited %s until %s: %v", limit, what, err)
		}
	}
}

// hold prints how to open a shell on each machine, and waits until all of them are off.
func (l *Lab) hold() {
	fmt.Println("The machines stay on until Ctrl-C. For a shell:")
	for _, m := range l.machines {
		fmt.Printf("  sudo nsenter --target $(pgrep --parent $(pgrep --full -- '--machine=%s ')) --mount --uts --ipc --net --pid su --login user\n", m.id)
	}
	for _, m := range l.machines {
		if m.on() {
			<-m.ended
		}
	}
}

// logs returns the log tails of all machines.
func (l *Lab) logs() string {
	var b strings.Builder
	for _, m := range l.machines {
		fmt.Fprintf(&b, "\n--- %s\n%s", m.Name, m.logs())
	}
	return b.String()
}

// ip runs the command ip in the lab's own network namespace.
func (l *Lab) ip(args ...string) {
	l.t.Helper()
	l.command("", "ip", args...)
}

// command runs a program on the host and returns its output. It fails the test on an error.
func (l *Lab) command(input, name string, args ...string) string {
	l.t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.Output()
	if err != nil {
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			err = fmt.Errorf("%w: %s", err, exit.Stderr)
		}
		l.t.Fatalf("%s %s: %v", name, strings.Join(args, " "), err)
	}
	return string(out)
}
