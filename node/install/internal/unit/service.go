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
	"github.com/starling-swarm/starling/node/internal/systemd"
)

// Where systemd runs this process, it runs the payload too: as a service that is there for as long as the
// payload is. So each has its own cgroup and limits, a restart or a sandbox of the daemon is nothing to the
// payload, and what the payload has started ends with it. systemd-run asks for it over D-Bus: it knows all
// properties that people may write.

// serviceScript is what such a payload's process runs first: as gateScript, without a gate, for systemd knows
// the process.
const serviceScript = "export " + proc.PayloadPIDVar + "=$$\n"

// A Service is the transient unit that runs one component's payload.
type Service struct {
	Name    string // such as "starling-nav-3fa9c1.service"
	Enabled bool   // if false, Stop may still be used on a service that an earlier process left running
}

// A ServiceSpec describes what a Service runs.
type ServiceSpec struct {
	Component  string
	Dir        string // the slot, which is also the working directory
	Argv, Env  []string
	LogFile    string
	Grace      time.Duration     // from SIGTERM to SIGKILL
	StopScript string            // shell commands that run before systemd signals the payload
	Properties []string          // in systemd-run's syntax
	Overrides  map[string]string // properties from the robot's configuration
	Account    command.Account
	Settings   manifest.Settings
	Devices    []string // those of Settings.Devices that are present
}

// startService has systemd start the payload. What systemd refuses is no fault of a release without
// settings: a shell starts its program.
func (u Service) Start(ctx context.Context, spec ServiceSpec) (State, error) {
	name := u.Name
	files, err := systemd.WriteFiles(name, serviceScript, spec.Argv, spec.Env)
	marks, unmarked := u.markProperties(spec)
	if err := cmp.Or(err, unmarked); err != nil {
		return nil, outcome.Refuse("tell systemd what to run: "+err.Error(), outcome.ErrUnable)
	}
	properties := append(append(marks, spec.Properties...),
		"Description=Starling runs "+spec.Component, "WorkingDirectory="+spec.Dir, "EnvironmentFile="+files.Environment,
		"StandardOutput=append:"+spec.LogFile, "StandardError=inherit", "IgnoreSIGPIPE=no",
		fmt.Sprintf("TimeoutStopSec=%dms", max(spec.Grace.Milliseconds(), 1)),
		"RemainAfterExit=yes", // else systemd forgets how it ended
	)
	for _, k := range slices.Sorted(maps.Keys(spec.Overrides)) {
		properties = append(properties, k+"="+spec.Overrides[k])
	}
	if command := noSwapCommand(spec.Settings.Limits, memoryCgroupV1); command != "" {
		properties = append(properties, "ExecStartPre=-"+command) // as root: see markProperties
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
		return nil, outcome.Refuse("systemd still holds the last run: systemctl status "+name, outcome.ErrUnable)
	}
	// A program that ends at once may do so before systemd has seen it start.
	if status := s.Number("ExecMainStatus"); refused != nil && (s.Number("ExecMainPID") == 0 || firstOfSystemd <= status && status <= lastOfSystemd) {
		text := outcome.Printable(outcome.FirstLine(output)) + " (systemd-run: " + refused.Error() + ")"
		if status != 0 {
			text = fmt.Sprintf("systemd says %d: journalctl -u %s", status, name)
		}
		if !fsutil.Missing(filepath.Join(spec.Dir, manifest.SettingsFile)) { // the one before may run
			return nil, errors.New(text)
		}
		return nil, outcome.Refuse(text, outcome.ErrUnable)
	}
	return s, nil
}

// With these exit codes systemd says that it could not set a process up (systemd.exec(5)).
const firstOfSystemd, lastOfSystemd = 200, 245

// forgetService frees the name of a service that has failed.
func (u Service) ResetFailed(ctx context.Context) {
	_, _ = Systemctl(ctx, "reset-failed", u.Name) // an error says that there is none
}

// serviceState asks systemd how a service is.
func serviceState(ctx context.Context, name string) (State, error) {
	out, err := Systemctl(ctx, "show", "--property=ExecMainPID,"+strings.Join(unitProperties, ","), name)
	return ParseState(string(out)), err
}

// serviceEvery is how often systemd is asked about a service that is ending.
const servicePollInterval = 200 * time.Millisecond

// settled is the state that p's service comes to after p's end: it has ended, or runs anew. It is nil if
// systemd does not say, or nobody cares.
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
		select { // it ends what the payload has started, or has not seen the end yet
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// stopService ends the payload's service and all that is in it.
func (u Service) Stop(ctx context.Context) error {
	name := u.Name
	s, err := serviceState(ctx, name)
	if err != nil || s.down() {
		return err
	}
	if !u.Stopping() { // else that stop goes on counting
		if err := fsutil.Remove(u.mark(markWanted)); err != nil {
			return err
		}
	}
	_, err = Systemctl(ctx, "stop", name)
	return err
}

// inService reports whether a process that was found without its pid file is that of the service.
func (u Service) Contains(pid int) bool {
	if !u.Enabled {
		return false
	}
	cgroup, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	return err == nil && strings.Contains(string(cgroup), "/"+u.Name)
}

// properties confine a service as the launch says.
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

// People stop and restart the payload's service as any other. Two empty files tell, which outlive the daemon
// and no boot: where both are, somebody else has stopped it.
const (
	markWanted  = ".wanted"  // made at each start, removed before a stop of ours
	markStopped = ".stopped" // made when a stop is asked for, and not when the payload ends
)

func (u Service) mark(kind string) string {
	return filepath.Join(systemd.RunDir, u.Name+kind)
}

// markProperties have the service keep its marks, as root whoever runs the payload. ExecStop runs also when
// systemd stops it for a reason of its own, such as memory.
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

// Allow clears a manual stop.
func (u Service) Allow() error {
	if !u.Enabled {
		return nil
	}
	return fsutil.Remove(u.mark(markStopped))
}
