package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/api"
)

// Where a robot's service has its files.
const (
	serviceUnit  = "starlingd.service"
	freezeUnit   = "starling-freeze.service"
	packageUnits = "/lib/systemd/system"
	serviceFile  = "/etc/starling/" + robotFile
	serviceState = "/var/lib/starling"
	unitFolder   = "/etc/systemd/system"
)

// A machine is the robot's own system, as far as join --service and adopt change it.
type machine struct {
	root string // stands before every path; empty but for tests
	uid  int    // who asks for the change
}

// thisMachine is the one that the program runs on.
var thisMachine = machine{uid: os.Getuid()}

func (m machine) path(p string) string { return m.root + p }

// mayChange says why the system cannot be changed from here, and what to type instead.
// again is the command that was typed.
func (m machine) mayChange(again string) error {
	if m.uid != 0 {
		return problem(api.Refused, "sudo "+again, "this changes the system's services, which only root may")
	}
	if _, err := os.Stat(m.path("/run/systemd/system")); err != nil {
		return problem(api.Refused, "starling join FILE --run, started by whatever starts programs here",
			"systemd does not run this machine (a container?), so there is no service to set up")
	}
	for _, dir := range []string{filepath.Dir(serviceFile), unitFolder} {
		if err := writable(m.path(dir)); errors.Is(err, syscall.EROFS) {
			return problem(api.Refused, "sudo mount -o remount,rw "+human.ShellQuote(mountOf(m.path(dir)))+" && sudo "+again, "%s is on a disk that is read-only", dir)
		} else if err != nil {
			return fmt.Errorf("write to %s: %w", dir, err)
		}
	}
	return nil
}

// writable makes dir, and says why nothing can be written there.
func writable(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return unix.Access(dir, unix.W_OK)
}

// mountOf is where the file system is mounted that dir, or the nearest folder above it
// that is there, lies on.
func mountOf(dir string) string {
	device := func(p string) (uint64, bool) {
		info, err := os.Stat(p)
		if err != nil {
			return 0, false
		}
		st, ok := info.Sys().(*syscall.Stat_t)
		return uint64(st.Dev), ok
	}
	for dir != "/" {
		here, ok := device(dir)
		if above, _ := device(filepath.Dir(dir)); ok && above != here {
			return dir
		}
		dir = filepath.Dir(dir)
	}
	return dir
}

// systemctl runs systemctl and returns what it printed.
func (m machine) systemctl(ctx context.Context, args ...string) (string, error) {
	return systemTool(ctx, "systemctl", args...)
}

// systemTool runs a program of systemd's and returns what it printed. An error has the
// program's own words.
func systemTool(ctx context.Context, name string, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		if ctx.Err() != nil {
			return "", ctx.Err()
		}
		words := strings.Join(strings.Fields(stderr.String()), " ")
		if words == "" {
			words = err.Error()
		}
		return "", fmt.Errorf("%s %s: %s", name, strings.Join(args, " "), words)
	}
	return stdout.String(), nil
}

// properties are what systemd says of a unit; one that it does not know is empty.
func (m machine) properties(ctx context.Context, unit string, names ...string) (map[string]string, error) {
	text, err := m.systemctl(ctx, "show", "--property="+strings.Join(names, ","), "--", unit)
	if err != nil {
		return nil, err
	}
	return parseProperties(text), nil
}

func parseProperties(text string) map[string]string {
	out := map[string]string{}
	for line := range strings.Lines(text) {
		if k, v, ok := strings.Cut(strings.TrimSuffix(line, "\n"), "="); ok {
			out[k] = v
		}
	}
	return out
}

// missing reports whether there is nothing at path.
func missing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}
