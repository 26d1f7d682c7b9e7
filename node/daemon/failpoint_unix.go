//go:build linux || darwin

package daemon

import (
	"fmt"
	"io"
	"os"
	"syscall"
)

// FailPoint returns a hook for crash tests, or nil if step is empty. At the named step of an
// update, such as "app/armed", the hook writes "failpoint app/armed" to w and stops the process
// with SIGSTOP. A test can then kill the process at exactly that point. The hook does not return,
// because the signal may be delayed.
func FailPoint(step string, w io.Writer) func(string) {
	if step == "" {
		return nil
	}
	return func(at string) {
		if at != step {
			return
		}
		if _, err := fmt.Fprintln(w, "failpoint", at); err != nil {
			panic("daemon: cannot report the fail point: " + err.Error())
		}
		if err := syscall.Kill(os.Getpid(), syscall.SIGSTOP); err != nil {
			panic("daemon: fail point: " + err.Error())
		}
		select {}
	}
}
