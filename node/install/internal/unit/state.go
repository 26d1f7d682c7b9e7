package unit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/starling-swarm/starling/node/install/installtypes"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
)

// unitProperties lists the properties that are queried from systemd.
var unitProperties = []string{
	"Id", "LoadState", "LoadError", "ActiveState", "SubState", "Result", "MainPID", "ExecMainCode", "ExecMainStatus", "NRestarts", "InvocationID",
	"User", "Type", "Job", sinceBoot,
}

// sinceBoot is the property with the unit's last start time on the monotonic clock; 0 means never.
const sinceBoot = "InactiveExitTimestampMonotonic"

// A State holds a unit's properties by name. The extra key stopRequested is set if a manual stop
// was requested and the unit has not been started since.
type State map[string]string

const stopRequested = "forbidden"

// An activeState is a value of the property ActiveState.
type activeState string

const (
	active       activeState = "active"
	activating   activeState = "activating"
	reloading    activeState = "reloading"
	refreshing   activeState = "refreshing"
	deactivating activeState = "deactivating"
	inactive     activeState = "inactive"
	failed       activeState = "failed"
)

// A subState is a value of a service's property SubState.
type subState string

const (
	subRunning subState = "running"
	subExited  subState = "exited"
)

func (s State) active() activeState { return activeState(s["ActiveState"]) }
func (s State) sub() subState       { return subState(s["SubState"]) }

// HasExit reports whether systemd still has the exit status of a transient service.
func (s State) HasExit() bool { return s.active() == failed || s.sub() == subExited }

// RestartedSince reports whether the service is running as an invocation other than the given one.
func (s State) RestartedSince(invocation string) bool {
	return s["InvocationID"] != invocation && s.sub() == subRunning
}

// State queries systemd for the unit's properties, and for whether a manual stop was requested.
func (u *Supervisor) State(ctx context.Context) (State, error) {
	out, err := u.Systemctl(ctx, "show", "--property="+strings.Join(unitProperties, ","), u.Name, u.allowed())
	if err != nil {
		return nil, err
	}
	unit, allowed, _ := strings.Cut(string(out), "\n\n")
	s, a := ParseState(unit), ParseState(allowed)
	if a.active() == inactive && a.Number(sinceBoot) > 0 && !u.isRecorded(runEnded, s) {
		s[stopRequested] = "yes"
	}
	return s, nil
}

func ParseState(text string) State {
	s := State{}
	for line := range strings.Lines(text) {
		if k, v, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			s[k] = v
		}
	}
	return s
}

func (s State) Number(key string) int64 {
	n, err := strconv.ParseInt(s[key], 10, 64)
	if err != nil {
		return 0 // unset or not numeric
	}
	return n
}

// units returns the names in properties that list units. systemctl quotes a name that has a backslash.
func (s State) units(properties ...string) (names []string) {
	for _, p := range properties {
		for name := range strings.FieldsSeq(s[p]) {
			if unquoted, err := strconv.Unquote(name); err == nil {
				name = unquoted
			}
			names = append(names, name)
		}
	}
	return names
}

// restarts reports whether the unit has exited and systemd is about to restart it.
func (s State) restarts() bool { return strings.HasPrefix(s["SubState"], "auto-restart") }

func (s State) runs() bool {
	return slices.Contains([]activeState{active, activating, reloading, refreshing}, s.active()) && !s.restarts()
}

// exitCount returns how often the unit has exited on its own since its last explicit start.
func (s State) exitCount() int64 {
	if s.restarts() {
		return s.Number("NRestarts") + 1
	}
	return s.Number("NRestarts")
}

// down reports whether the unit is stopped and will not restart automatically.
func (s State) down() bool {
	return s.active() == inactive || s.active() == failed
}

// manuallyStopped reports whether an operator or a system shutdown has requested the unit's stop.
func (s State) manuallyStopped() bool { return s[stopRequested] != "" && !s.runs() && !s.restarts() }

// LoadError returns systemd's reason why the unit cannot be loaded, or "".
func (s State) LoadError() string {
	if s["LoadState"] == "loaded" || s["LoadState"] == "" {
		return ""
	}
	_, text, _ := strings.Cut(s["LoadError"], " ") // skip the D-Bus error name
	if text = strings.Trim(text, `"`); text == "" {
		text = "the unit is " + s["LoadState"]
	}
	return text
}

// Exit describes how the unit exited.
func (s State) Exit() installtypes.Exit {
	e := installtypes.Exit{Code: -1, Reason: "unit is " + s["ActiveState"]}
	status := int(s.Number("ExecMainStatus"))
	switch s["ExecMainCode"] { // si_code of waitid(2)
	case "1":
		e.Code, e.Reason = status, fmt.Sprintf("exit status %d", status)
		if status == 203 {
			e.Reason += ", cannot execute the command"
		}
	case "2", "3":
		e.Reason = "signal: " + syscall.Signal(status).String()
	}
	if r := s["Result"]; slices.Contains([]string{"watchdog", "oom-kill", "timeout", "protocol", "start-limit-hit"}, r) {
		e.Reason += ", " + r
	}
	if s["Result"] == "oom-kill" {
		e.Why = outcome.OutOfMemory
	}
	return e
}

// systemdTool returns a command that runs one of systemd's programs, such as systemctl. It removes
// NOTIFY_SOCKET from the environment. Otherwise the program would send its exit status to that
// socket, and systemd would log a warning.
func systemdTool(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = command.Environ("NOTIFY_SOCKET")
	return cmd
}

func Systemctl(ctx context.Context, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := systemdTool(ctx, "systemctl", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, systemctlError(args[0], err, stderr.String())
	}
	return out, nil
}

// systemctlError returns systemctl's message without the prefix that repeats the request. A health
// report has space for little more than "Unit nav.service is masked."
func systemctlError(verb string, err error, stderr string) error {
	for line := range strings.Lines(stderr) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "Warning: ") {
			continue
		}
		if rest, ok := strings.CutPrefix(line, "Failed to "+verb+" "); ok {
			_, line, _ = strings.Cut(rest, ": ")
		}
		return errors.New(line)
	}
	return fmt.Errorf("systemctl %s: %w", verb, err)
}
