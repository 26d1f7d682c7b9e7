package install

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// unitProperties are what systemd is asked of a unit.
var unitProperties = []string{
	"Id", "LoadState", "LoadError", "ActiveState", "SubState", "Result", "MainPID", "ExecMainCode", "ExecMainStatus", "NRestarts", "InvocationID",
	"User", "Job", sinceBoot,
}

// sinceBoot is when the unit last began, on a clock that begins with the machine; 0 is never.
const sinceBoot = "InactiveExitTimestampMonotonic"

// A unitState is what systemd says of a unit, by property. Under forbidden it has a word if
// somebody asked the unit to stop, and nobody has started it since.
type unitState map[string]string

const forbidden = "forbidden"

// look asks systemd how the unit is.
func (d *Unit) look(ctx context.Context) (unitState, error) {
	out, err := d.cfg.Systemctl(ctx, "show", "--property="+strings.Join(unitProperties, ","), d.cfg.Unit, d.allowed())
	if err != nil {
		return nil, err
	}
	unit, allowed, _ := strings.Cut(string(out), "\n\n")
	s, a := properties(unit), properties(allowed)
	if a["ActiveState"] == "inactive" && a.number(sinceBoot) > 0 && !d.noted(runEnded, s) {
		s[forbidden] = "yes"
	}
	return s, nil
}

func properties(text string) unitState {
	s := unitState{}
	for line := range strings.Lines(text) {
		if k, v, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			s[k] = v
		}
	}
	return s
}

func (s unitState) number(key string) int64 {
	n, err := strconv.ParseInt(s[key], 10, 64)
	if err != nil {
		return 0 // systemd does not know it
	}
	return n
}

// restarts reports whether the unit has ended, and systemd is about to start it again.
func (s unitState) restarts() bool { return strings.HasPrefix(s["SubState"], "auto-restart") }

func (s unitState) runs() bool {
	return slices.Contains([]string{"active", "activating", "reloading", "refreshing"}, s["ActiveState"]) && !s.restarts()
}

// ends counts how often the unit has ended by itself since somebody started it.
func (s unitState) ends() int64 {
	if s.restarts() {
		return s.number("NRestarts") + 1
	}
	return s.number("NRestarts")
}

// down reports whether nothing of the unit runs, nor will without a start.
func (s unitState) down() bool {
	return s["ActiveState"] == "inactive" || s["ActiveState"] == "failed"
}

// asked reports whether somebody asked the unit to stop: a person, or the system that shuts
// down.
func (s unitState) asked() bool { return s[forbidden] != "" && !s.runs() && !s.restarts() }

// broken is why systemd cannot start the unit, in its own words; empty if it can.
func (s unitState) broken() string {
	if s["LoadState"] == "loaded" || s["LoadState"] == "" {
		return ""
	}
	_, text, _ := strings.Cut(s["LoadError"], " ") // its name on the bus comes first
	if text = strings.Trim(text, `"`); text == "" {
		text = "the unit is " + s["LoadState"]
	}
	return text
}

// exit says how the unit ended.
func (s unitState) exit() Exit {
	e := Exit{Code: -1, Reason: "unit is " + s["ActiveState"]}
	status := int(s.number("ExecMainStatus"))
	switch s["ExecMainCode"] { // of waitid(2)
	case "1":
		e.Code, e.Reason = status, fmt.Sprintf("exit status %d", status)
		if status == 203 {
			e.Reason += ", its command cannot be executed"
		}
	case "2", "3":
		e.Reason = "signal: " + syscall.Signal(status).String()
	}
	if r := s["Result"]; slices.Contains([]string{"watchdog", "oom-kill", "timeout", "protocol", "start-limit-hit"}, r) {
		e.Reason += ", " + r
	}
	if s["Result"] == "oom-kill" {
		e.Why = outOfMemory
	}
	return e
}
