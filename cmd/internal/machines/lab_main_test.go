//go:build linux

package machines

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
)

const (
	// enableEnv enables the machine tests. They take minutes and need root, so "go test ./..."
	// skips them by default.
	enableEnv = "STARLING_MACHINES"
	// insideEnv holds the base directory in the process that runs inside the namespaces.
	insideEnv = "STARLING_MACHINES_INSIDE"
)

// skipReason returns why machines cannot run on this host, or "" if they can.
func skipReason() string {
	if os.Getenv(insideEnv) != "" {
		return ""
	}
	if os.Getenv(enableEnv) == "" {
		return "boots machines: set " + enableEnv + "=1, as root on Debian (.ci/run and .ci/long do)"
	}
	if os.Geteuid() != 0 {
		return "only root can boot machines"
	}
	for _, tool := range []struct{ name, from string }{
		{"debootstrap", "debootstrap"}, {"systemd-nspawn", "systemd-container"}, {"ip", "iproute2"}, {"nft", "nftables"}, {"nsenter", "util-linux"},
	} {
		if _, err := exec.LookPath(tool.name); err != nil {
			return "the command " + tool.name + " is not installed (package " + tool.from + ")"
		}
	}
	if _, err := cgroupRoots(); err != nil {
		return err.Error()
	}
	probe := exec.Command("true")
	probe.SysProcAttr = namespaces()
	if err := probe.Run(); err != nil {
		return fmt.Sprintf("this system lets root make no namespaces, as in most containers: %v", err)
	}
	return ""
}

// namespaces returns the attributes that give a run its own namespaces.
func namespaces() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWIPC, Unshareflags: syscall.CLONE_NEWNS}
}

// Main runs a package's tests, and is called from TestMain. If this host can run machines, Main
// prepares their files and re-executes the tests in new namespaces.
func Main(m *testing.M) {
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, "machines:", err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (code int, err error) {
	if os.Getenv(insideEnv) != "" {
		if err := enter(); err != nil {
			return 1, err
		}
		return m.Run(), nil
	}
	if skipReason() != "" {
		return m.Run(), nil
	}
	b, err := makeBase()
	if err != nil {
		return 1, err
	}
	err = b.runInside()
	if _, ok := errors.AsType[*exec.ExitError](err); ok { // the child has printed the failure
		code, err = 1, nil
	}
	return code, errors.Join(err, b.remove())
}

// runInside re-executes this program as PID 1 of new namespaces. All processes in them die with the
// child, and the child dies with this process.
func (b base) runInside() error {
	runtime.LockOSThread() // Pdeathsig is tied to the creating thread
	defer runtime.UnlockOSThread()
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), insideEnv+"="+string(b))
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = namespaces()
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	stop := make(chan os.Signal, 1) // Ctrl-C
	signal.Notify(stop, os.Interrupt, syscall.SIGTERM)
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("make namespaces: %w", err)
	}
	ended := make(chan struct{})
	defer close(ended)
	go func() {
		select {
		case <-stop:
			_ = cmd.Process.Kill() // it may have exited already
		case <-ended:
		}
	}()
	return cmd.Wait()
}

// runDir is the mount point of the namespaces' private tmpfs. It holds the machines' disks and the
// state of ip and systemd-nspawn.
const runDir = "/run"

// enter mounts the file systems that the new namespaces need.
func enter() error {
	// The disks survive a machine's reboot. With the default number of inodes, nodes would take them for volatile.
	for _, m := range []struct{ kind, at, options string }{{"proc", "/proc", ""}, {"tmpfs", runDir, "nr_inodes=5000000"}} {
		if err := syscall.Mount(m.kind, m.at, m.kind, 0, m.options); err != nil {
			return fmt.Errorf("mount %s: %w", m.at, err)
		}
	}
	return os.MkdirAll(filepath.Join(runDir, "netns"), 0o755)
}
