package unit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/internal/machine/systemd"
)

// If systemd runs this process, it also runs the payload, as a transient service. Each payload then
// has its own cgroup and limits, is unaffected by the daemon's restarts and sandbox, and its
// descendants end with it. The service is created with systemd-run, which can parse every property
// that users may configure.

// serviceScript runs before the payload is executed. It does not wait for a pid file, because
// systemd tracks the process.
const serviceScript = "export " + proc.PayloadPIDVar + "=$$\n"

// A Service is the transient unit that runs one component's payload.
type Service struct {
	Name    string // such as "starling-nav-3fa9c1.service"
	Enabled bool   // if false, Stop may still be used on a service that an earlier process left running
}

// A ServiceSpec describes what a Service runs.
type ServiceSpec struct {
	Component   string
	Dir         string // the slot, which is also the working directory
	Argv        []string
	Environment string // a result of systemd.Environment
	LogFile     string
	Grace       time.Duration     // from SIGTERM to SIGKILL
	StopScript  string            // shell commands that run before systemd signals the payload
	Properties  []string          // in systemd-run's syntax
	Overrides   map[string]string // properties from the robot's configuration
	Account     command.Account
	Settings    manifest.Settings
	Devices     []string // those of Settings.Devices that are present
}

// Start starts the service and returns its state. If systemd refuses to start the service and the
// release has no settings, the error wraps ErrUnable, which means that the robot is at fault. A
// release without settings cannot cause a refusal, because systemd starts only a shell and not the
// release's program itself.
func (u Service) Start(ctx context.Context, spec ServiceSpec) (State, error) {
	name := u.Name
	files, err := systemd.WriteFiles(name, serviceScript, spec.Argv, spec.Environment)
	marks, unmarked := u.markProperties(spec)
	if err := cmp.Or(err, unmarked); err != nil {
		return nil, outcome.Refuse("write the service files: "+err.Error(), outcome.ErrUnable)
	}
	properties := append(append(marks, spec.Properties...),
		"Description=Starling component "+spec.Component, "WorkingDirectory="+spec.Dir, "EnvironmentFile="+files.Environment,
		"StandardOutput=append:"+spec.LogFile, "StandardError=inherit", "IgnoreSIGPIPE=no",
		fmt.Sprintf("TimeoutStopSec=%dms", max(spec.Grace.Milliseconds(), 1)),
		"RemainAfterExit=yes", // otherwise systemd discards the exit status
	)
	for _, k := range slices.Sorted(maps.Keys(spec.Overrides)) {
		properties = append(properties, k+"="+spec.Overrides[k])
	}
	if command := noSwapCommand(spec.Settings.Limits, memoryCgroupV1); command != "" {
		properties = append(properties, "ExecStartPre=-"+command) // runs as root; see markProperties
	}
	args := []string{"--quiet", "--unit=" + name, "--service-type=exec"}
	for _, p := range append(properties, spec.properties()...) {
		args = append(args, "--property="+p)
	}
	args = append(args, "--", systemd.Shell, files.Script)
	u.ResetFailed(ctx)
	before, err := serviceState(ctx, name)
	if err != nil {
		return nil, outcome.Refuse(err.Error(), outcome.ErrUnable)
	}
	output, refused := systemdTool(ctx, "systemd-run", args...).CombinedOutput()
	s, err := serviceState(ctx, name)
	if err != nil {
		return nil, outcome.Refuse(err.Error(), outcome.ErrUnable)
	}
	if refused != nil && s.Number("ExecMainPID") != 0 && s.Number("ExecMainPID") == before.Number("ExecMainPID") {
		return nil, outcome.Refuse("systemd did not unload the old unit "+name, outcome.ErrUnable)
	}
	// systemd-run also fails if the program exits immediately. That is an exit and not a failed
	// start.
	if status := s.Number("ExecMainStatus"); refused != nil && (s.Number("ExecMainPID") == 0 || firstOfSystemd <= status && status <= lastOfSystemd) {
		text := outcome.Printable(outcome.FirstLine(output)) + " (systemd-run: " + refused.Error() + ")"
		if status != 0 {
			text = fmt.Sprintf("systemd error %d: journalctl -u %s", status, name)
		}
		if !fsutil.Missing(filepath.Join(spec.Dir, manifest.SettingsFile)) { // the settings may be at fault, so a rollback may help
			return nil, errors.New(text)
		}
		return nil, outcome.Refuse(text, outcome.ErrUnable)
	}
	return s, nil
}

// systemd uses this range of exit codes when it cannot set up a process (systemd.exec(5)).
const firstOfSystemd, lastOfSystemd = 200, 245

// ResetFailed unloads a failed service, which frees its name.
func (u Service) ResetFailed(ctx context.Context) {
	_, _ = Systemctl(ctx, "reset-failed", u.Name) // fails if the service does not exist
}

// serviceState queries the state of a service.
func serviceState(ctx context.Context, name string) (State, error) {
	out, err := Systemctl(ctx, "show", "--property=ExecMainPID,"+strings.Join(unitProperties, ","), name)
	return ParseState(string(out)), err
}

// servicePollInterval is how often a stopping service is queried.
const servicePollInterval = 200 * time.Millisecond

// AwaitSettled waits until the named service has either stopped or restarted, and returns the
// service's state. Call it after the service's main process, given as pid, has exited. It returns
// nil if systemd does not respond, or if the callback abandoned returns true.
func AwaitSettled(ctx context.Context, name string, pid int, abandoned func() bool) State {
	tick := time.NewTicker(servicePollInterval)
	defer tick.Stop()
	for !abandoned() {
		s, err := serviceState(ctx, name)
		if err != nil {
			return nil
		}
		restarted := s.sub() == subRunning && s.Number("MainPID") != int64(pid)
		if s.Number("Job") == 0 && (s.down() || s.sub() == subExited || restarted) {
			return s
		}
		select { // systemd is stopping the remaining processes, or has not noticed the exit
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// Stop stops the service and all of its processes.
func (u Service) Stop(ctx context.Context) error {
	name := u.Name
	s, err := serviceState(ctx, name)
	if err != nil || s.down() {
		return err
	}
	if !u.Stopping() { // a manual stop must stay in effect
		if err := fsutil.Remove(u.mark(markWanted)); err != nil {
			return err
		}
	}
	_, err = Systemctl(ctx, "stop", name)
	return err
}

// EnvironmentFile returns the path of the file with the variables of the service's last start.
func (u Service) EnvironmentFile() string { return systemd.FilesOf(u.Name).Environment }

// Contains reports whether a process is in the service's cgroup.
func (u Service) Contains(pid int) bool {
	if !u.Enabled {
		return false
	}
	cgroup, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	return err == nil && strings.Contains(string(cgroup), "/"+u.Name)
}

// properties returns the service's limits, account and device policy.
func (spec ServiceSpec) properties() []string {
	out := LimitProperties(spec.Settings.Limits)
	if spec.Account.User != "" {
		out = append(out, "User="+spec.Account.User)
	}
	for _, g := range spec.Account.GroupIDs() {
		out = append(out, "SupplementaryGroups="+g)
	}
	if spec.Settings.Devices != nil {
		out = append(out, "DevicePolicy=closed")
	}
	for _, device := range spec.Devices {
		out = append(out, "DeviceAllow="+device+" rw")
	}
	return out
}

// Operators can stop and restart the payload's service with systemctl, like any other service. Two
// empty marker files are used to detect this: if both exist, the service was stopped manually. The
// files survive a restart of the daemon but not a reboot.
const (
	markWanted  = ".wanted"  // created at each start, removed before Service.Stop stops the service
	markStopped = ".stopped" // created on a stop request, but not when the payload exits on its own
)

func (u Service) mark(kind string) string {
	return filepath.Join(systemd.RunDir, u.Name+kind)
}

// markProperties returns the systemd properties that maintain the marker files, which record
// whether the service was stopped manually. The commands in these properties run as root, whichever
// user runs the payload. The ExecStop script checks SERVICE_RESULT, because systemd also runs that
// script when it stops the service for its own reasons, such as a memory limit.
func (u Service) markProperties(spec ServiceSpec) ([]string, error) {
	script := `[ "$SERVICE_RESULT" != success ] || : >` + u.mark(markStopped) + "\n" + spec.StopScript
	stop := u.mark(".stop.sh")
	return []string{
		"PermissionsStartOnly=yes",
		"ExecStartPre=-/bin/rm -f " + u.mark(markStopped),
		"ExecStartPre=-/bin/cp /dev/null " + u.mark(markWanted),
		"ExecStop=-" + systemd.Shell + " " + stop,
	}, os.WriteFile(stop, []byte(script), 0o600)
}

// Stopping reports whether a manual stop of the service is in progress or in effect.
func (u Service) Stopping() bool {
	return u.Enabled && !fsutil.Missing(u.mark(markStopped)) && !fsutil.Missing(u.mark(markWanted))
}

// Allow clears the record of a manual stop, so that the payload may be started again.
func (u Service) Allow() error {
	if !u.Enabled {
		return nil
	}
	return fsutil.Remove(u.mark(markStopped))
}
