package install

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
	"github.com/starling-swarm/starling/node/internal/systemd"
	"github.com/starling-swarm/starling/node/update"
)

// Where systemd runs this process, it runs the payload too: as a service that is there for as long as the
// payload is. So each has its own cgroup and limits, a restart or a sandbox of the daemon is nothing to the
// payload, and what the payload has started ends with it. systemd-run asks for it over D-Bus: it knows all
// properties that people may write.

// serviceScript is what such a payload's process runs first: as gateScript, without a gate, for systemd knows
// the process.
const serviceScript = "export " + payloadPid + "=$$\n"

// serviceName is how systemd calls the payload.
func (d *DirSlot) serviceName() string { return d.hostedName() + ".service" }

// startService has systemd start the payload. What systemd refuses is no fault of a release without
// settings: a shell starts its program.
func (d *DirSlot) startService(ctx context.Context, l *launch) (*process, error) {
	out, logAt, err := d.openLog()
	if err != nil {
		return nil, err
	}
	if err := out.Close(); err != nil {
		return nil, err
	}
	name := d.serviceName()
	files, err := systemd.WriteFiles(name, serviceScript, l.argv, d.environ(l))
	marks, unmarked := d.markProperties(l)
	if err := cmp.Or(err, unmarked); err != nil {
		return nil, refuse("tell systemd what to run: "+err.Error(), ErrUnable)
	}
	grace := d.cfg.Grace
	if l.compose != nil {
		grace, marks = l.compose.stopTimeout(grace), append(marks, l.compose.shutdownProperties(name)...)
	}
	properties := append(marks,
		"Description=Starling runs "+d.component, "WorkingDirectory="+l.dir, "EnvironmentFile="+files.Environment,
		"StandardOutput=append:"+out.Name(), "StandardError=inherit", "IgnoreSIGPIPE=no",
		fmt.Sprintf("TimeoutStopSec=%dms", max(grace.Milliseconds(), 1)),
		"RemainAfterExit=yes", // else systemd forgets how it ended
	)
	for _, k := range slices.Sorted(maps.Keys(d.cfg.Service)) {
		properties = append(properties, k+"="+d.cfg.Service[k])
	}
	if command := noSwapCommand(l.settings.Limits, memoryCgroupV1); command != "" {
		properties = append(properties, "ExecStartPre=-"+command) // as root: see markProperties
	}
	args := []string{"--quiet", "--unit=" + name, "--service-type=exec"}
	for _, p := range append(properties, l.properties()...) {
		args = append(args, "--property="+p)
	}
	args = append(args, "--", systemd.Shell, files.Script)
	d.forgetService(ctx)
	before, err := serviceState(ctx, name)
	if err != nil {
		return nil, refuse(err.Error(), ErrUnable)
	}
	said, refused := systemdTool(ctx, "systemd-run", args...).CombinedOutput()
	s, err := serviceState(ctx, name)
	if err != nil {
		return nil, refuse(err.Error(), ErrUnable)
	}
	if refused != nil && s.number("ExecMainPID") != 0 && s.number("ExecMainPID") == before.number("ExecMainPID") {
		return nil, refuse("systemd still holds the last run: systemctl status "+name, ErrUnable)
	}
	// A program that ends at once may do so before systemd has seen it start.
	if status := s.number("ExecMainStatus"); refused != nil && (s.number("ExecMainPID") == 0 || firstOfSystemd <= status && status <= lastOfSystemd) {
		text := plain(firstLine(said)) + " (systemd-run: " + refused.Error() + ")"
		if status != 0 {
			text = fmt.Sprintf("systemd says %d: journalctl -u %s", status, name)
		}
		if !missing(filepath.Join(l.dir, manifest.SettingsFile)) { // the one before may run
			return nil, errors.New(text)
		}
		return nil, refuse(text, ErrUnable)
	}
	p := d.serviceProcess(s, l.Slot, logAt)
	p.program = l.argv[0]
	return p, nil
}

// With these exit codes systemd says that it could not set a process up (systemd.exec(5)).
const firstOfSystemd, lastOfSystemd = 200, 245

// serviceProcess is the main process of the payload's service, which may have ended. It is written down.
func (d *DirSlot) serviceProcess(s unitState, slot update.Slot, logAt int64) *process {
	pid := int(s.number("ExecMainPID"))
	started, _ := lookAt(pid)
	p := newProcess(pid, started, slot, nil)
	p.unit, p.invocation, p.logAt = d.serviceName(), s["InvocationID"], logAt
	d.notePid(p)
	return p
}

// forgetService frees the name of a service that has failed.
func (d *DirSlot) forgetService(ctx context.Context) {
	_, _ = systemctl(ctx, "reset-failed", d.serviceName()) // an error says that there is none
}

// serviceState asks systemd how a service is.
func serviceState(ctx context.Context, name string) (unitState, error) {
	out, err := systemctl(ctx, "show", "--property=ExecMainPID,"+strings.Join(unitProperties, ","), name)
	return properties(string(out)), err
}

// serviceEvery is how often systemd is asked about a service that is ending.
const serviceEvery = 200 * time.Millisecond

// settled is the state that p's service comes to after p's end: it has ended, or runs anew. It is nil if
// systemd does not say, or nobody cares.
func settled(ctx context.Context, p *process) unitState {
	tick := time.NewTicker(serviceEvery)
	defer tick.Stop()
	for !p.isDropped() {
		s, err := serviceState(ctx, p.unit)
		if err != nil {
			return nil
		}
		anew := s["SubState"] == "running" && s.number("MainPID") != int64(p.pid)
		if s.number("Job") == 0 && (s.down() || s["SubState"] == "exited" || anew) {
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
func (d *DirSlot) stopService(ctx context.Context) error {
	name := d.serviceName()
	s, err := serviceState(ctx, name)
	if err != nil || s.down() {
		return err
	}
	if !d.Stopping(ctx) { // else that stop goes on counting
		if err := d.unmark(markWanted); err != nil {
			return err
		}
	}
	_, err = systemctl(ctx, "stop", name)
	return err
}

// inService reports whether a process that was found without its pid file is that of the service.
func (d *DirSlot) inService(pid int) bool {
	if !d.cfg.Launcher.services() {
		return false
	}
	cgroup, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	return err == nil && strings.Contains(string(cgroup), "/"+d.serviceName())
}
