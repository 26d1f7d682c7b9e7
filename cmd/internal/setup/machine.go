// Package setup configures a robot's system: it writes the systemd units and the configuration of
// the node, and adopts the unit that runs the robot's existing program.
package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Unit names and paths of a robot's system service.
const (
	NodeUnit       = "starlingd.service"
	freezeUnit     = "starling-freeze.service"
	PackageUnitDir = "/lib/systemd/system"
	ConfigFile     = "/etc/starling/" + swarmdir.RobotFile
	StateDir       = "/var/lib/starling"
	unitDir        = "/etc/systemd/system"
	programDir     = "/usr/local/bin" // for programs that no package has installed
)

// Machine is the system of a robot, as far as "starling join --service" and "starling adopt" change
// it.
type Machine struct {
	// Root is prepended to every path. It is empty except in tests.
	Root string
	// UID is the user who requests the change.
	UID int
}

// Path returns an absolute path below Root.
func (m Machine) Path(p string) string { return m.Root + p }

// CheckCanChange returns an error if this user cannot set up services on this machine. The argument
// is the command line that hints suggest running again.
func (m Machine) CheckCanChange(again string) error {
	if m.UID != 0 {
		return problem.New(api.Refused, "sudo "+again, "changing systemd services requires root")
	}
	if _, err := os.Stat(m.Path("/run/systemd/system")); err != nil {
		return problem.New(api.Refused, "let this machine's init system or container runtime run: starling join FILE --run",
			"cannot set up a service: systemd is not running on this machine (is it a container?)")
	}
	for _, dir := range []string{filepath.Dir(ConfigFile), unitDir} {
		if err := checkWritable(m.Path(dir)); errors.Is(err, syscall.EROFS) {
			return problem.New(api.Refused, "sudo mount -o remount,rw "+human.ShellQuote(mountPoint(m.Path(dir)))+" && sudo "+again, "%s is on a read-only file system", dir)
		} else if err != nil {
			return fmt.Errorf("write to %s: %w", dir, err)
		}
	}
	return nil
}

// checkWritable creates dir and returns an error if it is not writable.
func checkWritable(dir string) error {
	if err := durable.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return unix.Access(dir, unix.W_OK)
}

// mountPoint returns the mount point of the file system that holds dir. If dir does not exist, its
// nearest existing parent is used instead.
func mountPoint(dir string) string {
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

// Systemctl runs systemctl and returns its output.
func (m Machine) Systemctl(ctx context.Context, args ...string) (string, error) {
	return systemTool(ctx, "systemctl", args...)
}

// systemTool runs a systemd tool and returns its standard output. An error includes the tool's
// standard error.
func systemTool(ctx context.Context, name string, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, toolPath(name), args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		if ctx.Err() != nil {
			return "", ctx.Err()
		}
		words := cmp.Or(strings.Join(strings.Fields(stderr.String()), " "), err.Error())
		return "", fmt.Errorf("%s %s: %s", name, strings.Join(args, " "), words)
	}
	return stdout.String(), nil
}

// toolPath returns the path of a systemd tool, even if $PATH is unset or lacks the system's directories.
func toolPath(name string) string {
	for _, path := range []string{name, "/usr/bin/" + name, "/bin/" + name} {
		if _, err := exec.LookPath(path); err == nil {
			return path
		}
	}
	return name
}

// Properties returns the named properties of a unit. Unknown properties are empty.
func (m Machine) Properties(ctx context.Context, unit string, names ...string) (map[string]string, error) {
	text, err := m.Systemctl(ctx, "show", "--property="+strings.Join(names, ","), "--", unit)
	if err != nil {
		return nil, err
	}
	return ParseProperties(text), nil
}

// ParseProperties parses the KEY=VALUE lines of "systemctl show".
func ParseProperties(text string) map[string]string {
	out := map[string]string{}
	for line := range strings.Lines(text) {
		if k, v, ok := strings.Cut(strings.TrimSuffix(line, "\n"), "="); ok {
			out[k] = v
		}
	}
	return out
}

// Home returns the directory that holds the system service's configuration file. If that file is
// missing, Home returns the service's state directory. It reports false if the service has neither
// a configuration nor a swarm membership.
func (m Machine) Home() (swarmdir.Dir, bool) {
	for _, path := range []string{ConfigFile, StateDir + "/membership"} {
		if !safefile.Missing(m.Path(path)) {
			return swarmdir.Dir(filepath.Dir(m.Path(path))), true
		}
	}
	return "", false
}

// Start enables and restarts the node's units.
func (m Machine) Start(ctx context.Context) error {
	for _, unit := range []string{NodeUnit, freezeUnit} {
		for _, args := range [][]string{{"daemon-reload"}, {"enable", "--quiet", unit}, {"restart", unit}} {
			if _, err := m.Systemctl(ctx, args...); err != nil {
				return problem.New(api.ProblemOf(err).Code, "journalctl -u "+human.ShellQuote(unit)+" -n 20", "%v", err)
			}
		}
	}
	return nil
}

// Status returns the status of the service's node. If the node is unreachable, the error includes
// the reason reported by systemd.
func (m Machine) Status(ctx context.Context, socket string) (*node.Status, error) {
	cl := api.Dial(socket)
	defer cl.Close()
	s, err := cl.Status(ctx)
	if !problem.HasCode(err, api.Unreachable) {
		return s, err
	}
	if p := m.WhyUnreachable(ctx); p != nil {
		err = p
	}
	return nil, err
}

// WhyUnreachable explains why the service's node does not respond. It returns nil if systemd's
// state gives no reason.
func (m Machine) WhyUnreachable(ctx context.Context) *api.Problem {
	p, err := m.Properties(ctx, NodeUnit, "LoadState", "ActiveState", "UnitFileState", "StatusText")
	if err != nil {
		return nil
	}
	if p["LoadState"] == "not-found" && !safefile.Missing(m.Path(ConfigFile)) { // join --service was rejected or interrupted
		return problem.Make(api.Unreachable, "sudo starling join INVITE --service", "the node is not running: %s is not installed", NodeUnit)
	}
	if p["LoadState"] != "loaded" {
		return nil
	}
	if p["ActiveState"] != "active" {
		start := "start "
		if p["UnitFileState"] == "disabled" { // "start" alone would not survive a reboot
			start = "enable --now "
		}
		return problem.Make(api.Unreachable, "sudo systemctl "+start+NodeUnit, "the node is not running: %s is %s", NodeUnit, p["ActiveState"])
	}
	if why, next, ok := strings.Cut(p["StatusText"], " → "); ok {
		code, why := startFailure(why)
		if code == cause.JoinRefused {
			next += "; then run on this robot: sudo starling join INVITE --service"
		}
		return problem.Because(code, api.Unreachable, next, "%s is running, but cannot start the node yet: %s", NodeUnit, why)
	}
	return nil
}

// startFailure splits the service's status line into the code of its cause and its text.
func startFailure(line string) (cause.Code, string) {
	if code, text, ok := strings.Cut(line, "] "); ok && line[0] == '[' {
		return cause.Code(code[1:]), text
	}
	return legacy.StartFailure(line).Code, line
}

// finalFailures holds the causes that only a person can resolve, and the result code of each.
var finalFailures = map[cause.Code]api.Code{
	cause.JoinRefused: api.Refused, cause.JoinKeyRejected: api.Refused, cause.PortTaken: api.Usage, cause.DirectoryLocked: api.Locked,
}

// joinPollInterval is how often AwaitJoined requests the status.
const joinPollInterval = 200 * time.Millisecond

// AwaitJoined waits until the service's node has joined its swarm, or until ctx ends. It returns the
// node's latest status, and passes every status before that to the callback. It returns an error if
// the node never responded, or if it cannot join without a person's help.
func (m Machine) AwaitJoined(ctx context.Context, socket string, waiting func(*node.Status)) (*node.Status, error) {
	var last *node.Status
	var lastErr error
	for range async.Every(ctx, joinPollInterval) {
		s, err := m.Status(ctx, socket)
		switch {
		case err == nil && s.Joined:
			return s, nil
		case err == nil:
			last, lastErr = s, nil
			waiting(s)
		case ctx.Err() == nil || last == nil && lastErr == nil:
			last, lastErr = nil, err
			if code, final := finalFailures[cause.Of(err).Code]; final {
				p := *problem.Of(err)
				p.Code = code
				return nil, &p
			}
		}
	}
	return last, lastErr
}

// PackagedDaemon is the path of starlingd in the Debian package.
const PackagedDaemon = "/usr/bin/starlingd"
