package manifest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/syspkg"
)

const (
	// SettingsFile is the file in an image that holds its Settings. As part of the image, the
	// settings are signed with it, need no separate record, and are rolled back with their slot.
	SettingsFile = ".starling-settings.json"
	// SettingsRequirement is required by a variant whose image has a SettingsFile. Older robots,
	// which would run it without its probes and limits, defer it. Each new key needs a new
	// requirement.
	SettingsRequirement = "newer-starling.settings"
	// StopSignalRequirement is required by a variant whose Settings have a StopSignal.
	StopSignalRequirement = "newer-starling.stop-signal"
	// IdentityRequirement is required by a variant whose variables or file probes refer to the robot's
	// identity, as in $STARLING_ROBOT. Older robots would leave the reference unexpanded.
	IdentityRequirement = "newer-starling.identity"
	// UpdateRulesRequirement is required by a variant whose Settings have a Lock, a Grace or RestoreData. It
	// stands for the three requirements above too, because a variant can have only eight.
	UpdateRulesRequirement = "newer-starling.update-rules"
	// RestoreDataRequirement is required by a variant whose Settings enable RestoreData.
	RestoreDataRequirement = "restore-data"
	// AddRequirement marks a variant that adds its component to a robot that lacks it.
	AddRequirement = "newer-starling.add-component"
	// NoProgramRequirement is required by a variant whose Settings have NoProgram.
	NoProgramRequirement = "no-program"
	// NoLock is the mode with which a robot's configuration disables the update lock of all releases.
	NoLock = "none"
	// MaxGrace bounds how long a release can delay its own rollback.
	MaxGrace = time.Hour
	// MaxSettingsBytes bounds encoded Settings.
	MaxSettingsBytes = 64 << 10
	// LeastMemoryBytes is the lowest memory limit that container engines accept.
	LeastMemoryBytes = 6 << 20
	// LeastLogBytes is the lowest log limit. It is enough for the log tail of a crashed program.
	LeastLogBytes = 16 << 10
)

// Settings control how a release's program is run and monitored. A robot may have settings of its
// own; see Narrow. A zero field is unset.
type Settings struct {
	Env    map[string]string `json:"env,omitempty"`
	Limits Limits            `json:"limits,omitzero"`
	// User and Groups are accounts on the robot, by name or number.
	User   string   `json:"user,omitempty"`
	Groups []string `json:"groups,omitzero"`
	// Devices lists the only devices that the program may open, as path.Match patterns. An empty
	// list that is not nil allows none.
	Devices []string `json:"devices,omitzero"`
	Probes  []Probe  `json:"probes,omitempty"`
	// Beside selects a blue-green update: the previous container keeps running until the new one
	// has passed its trial.
	Beside bool `json:"beside,omitempty"`
	// StopSignal is the signal that requests the program to stop, such as "SIGINT". If it is empty,
	// ROS launchers get SIGINT and other programs SIGTERM.
	StopSignal string `json:"stop_signal,omitempty"`
	// Lock is the mode of the update lock while the release runs: "hold" or "permit".
	Lock string `json:"lock,omitempty"`
	// Grace is the time between the stop signal and SIGKILL.
	Grace time.Duration `json:"grace_ns,omitempty"`
	// RestoreData backs up the program's data before the release starts or is replaced, and restores it in a rollback.
	RestoreData *bool `json:"restore_data,omitempty"`
	// NoProgram marks a release of an added component that only has files.
	NoProgram bool `json:"no_program,omitempty"`
	// Measure is encoded separately, in MeasureFile. It may be nil.
	Measure *Measure `json:"-"`
	// Packages holds the declared system packages, which become part of syspkg.File. It may be nil.
	Packages *syspkg.Record `json:"-"`
}

// Limits apply to a program together with its child processes. Zero means no limit.
type Limits struct {
	MemoryBytes int64 `json:"memory_bytes,omitempty"`
	CPUPercent  int64 `json:"cpu_percent,omitempty"` // of one core
	Tasks       int64 `json:"tasks,omitempty"`
	LogBytes    int64 `json:"log_bytes,omitempty"`
}

// A Probe is a health check of the program. Exactly one of Exec, HTTP and File is set. Its fields
// have the same meaning as in a robot's configuration.
type Probe struct {
	Name       string        `json:"name"`
	Exec       []string      `json:"exec,omitempty"`
	HTTP       string        `json:"http,omitempty"`
	File       string        `json:"file,omitempty"`
	Contains   string        `json:"contains,omitempty"`
	MaxAge     time.Duration `json:"max_age_ns,omitempty"`
	Every      time.Duration `json:"every_ns,omitempty"`
	Timeout    time.Duration `json:"timeout_ns,omitempty"`
	FailAfter  int           `json:"fail_after,omitempty"`
	StartAfter time.Duration `json:"start_after_ns,omitempty"`
}

// Encode returns the deterministic encoding of s. Errors are those of ParseSettings.
func (s *Settings) Encode() ([]byte, error) {
	data, err := json.MarshalIndent(s, "", " ")
	if err != nil {
		return nil, err
	}
	data = append(data, '\n')
	_, err = ParseSettings(data)
	return data, err
}

// ParseSettings reads a SettingsFile. Errors wrap ErrInvalid.
func ParseSettings(data []byte) (Settings, error) {
	if len(data) > MaxSettingsBytes {
		return Settings{}, fmt.Errorf("%w: the settings exceed %d bytes", ErrInvalid, MaxSettingsBytes)
	}
	var s Settings
	in := json.NewDecoder(bytes.NewReader(data))
	in.DisallowUnknownFields()
	err := in.Decode(&s)
	if s.Grace < 0 || s.Grace > MaxGrace {
		err = errors.Join(err, fmt.Errorf("grace %s: expected at most %s", s.Grace, MaxGrace))
	}
	s.Check(func(_, format string, args ...any) { err = errors.Join(err, fmt.Errorf(format, args...)) })
	if err != nil {
		return Settings{}, fmt.Errorf("%w: settings: %v", ErrInvalid, err)
	}
	return s, nil
}

var (
	variablePattern = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
	accountPattern  = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]*$`)
	stopSignals     = []string{"SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"}
)

// Check calls the given function for each invalid value, with the path of the value's key, such as
// "limits/memory".
func (s *Settings) Check(bad func(at, format string, args ...any)) {
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		switch {
		case !variablePattern.MatchString(name) || strings.Contains(s.Env[name], "\x00"):
			bad("env/"+name, "env %q: expected a name of letters, digits and _, and text as its value", name)
		case strings.HasPrefix(name, "STARLING_"):
			bad("env/"+name, "env %s: names that begin with STARLING_ are reserved; use a different name", name)
		}
	}
	s.Limits.check(bad)
	if s.User != "" && !accountPattern.MatchString(s.User) {
		bad("user", "user %q: expected one name or number; list the user's groups under the key \"groups\"", s.User)
	}
	for _, g := range s.Groups {
		if !accountPattern.MatchString(g) {
			bad("groups", "group %q: expected a name or number", g)
		}
	}
	for _, d := range s.Devices {
		if _, err := path.Match(d, ""); err != nil || !strings.HasPrefix(d, "/dev/") || d != path.Clean(d) || strings.ContainsAny(d, " \n") || strings.Contains(d, ":/") {
			bad("devices", "device %q: expected a path such as /dev/ttyUSB0 or /dev/video*", d)
		}
	}
	if s.StopSignal != "" && !slices.Contains(stopSignals, s.StopSignal) {
		bad("stop_signal", "stop_signal %q: expected one of %s", s.StopSignal, strings.Join(stopSignals, ", "))
	}
	if s.Lock != "" && s.Lock != "hold" && s.Lock != "permit" {
		bad("gate/mode", "gate.mode %q: expected permit or hold", s.Lock)
	}
	checkProbes(s.Probes, bad)
}

// Adds reports whether a variant of r requires AddRequirement.
func (r *Release) Adds() bool {
	return slices.ContainsFunc(r.Variants, func(v Variant) bool { return slices.Contains(v.Requires, AddRequirement) })
}

// RestoresData reports whether RestoreData is set and true.
func (s *Settings) RestoresData() bool { return s.RestoreData != nil && *s.RestoreData }

// HasUpdateRules reports whether s needs UpdateRulesRequirement.
func (s *Settings) HasUpdateRules() bool { return s.Lock != "" || s.Grace != 0 || s.RestoreData != nil }

func (l Limits) check(bad func(at, format string, args ...any)) {
	if l.MemoryBytes != 0 && l.MemoryBytes < LeastMemoryBytes {
		bad("limits/memory", "limits.memory: %d bytes is too small; add a unit, such as 512MiB", l.MemoryBytes)
	}
	if l.LogBytes != 0 && l.LogBytes < LeastLogBytes {
		bad("limits/log", "limits.log: expected at least 16KiB, got %d bytes", l.LogBytes)
	}
	if l.CPUPercent < 0 || l.Tasks < 0 {
		bad("limits", "limits: values cannot be negative")
	}
}

func checkProbes(all []Probe, bad func(at, format string, args ...any)) {
	seen := map[string]bool{}
	for i, p := range all {
		at := fmt.Sprintf("probes/%d", i)
		n := lists.Count([]bool{len(p.Exec) > 0, p.HTTP != "", p.File != ""}, func(set bool) bool { return set })
		if n != 1 || !ValidName(p.Name) {
			bad(at, "probe %d (%q): expected a name (a-z 0-9 . - _) and exactly one of the keys \"exec\", \"http\" and \"file\"", i+1, p.Name)
		}
		if p.Every < 0 || p.Timeout < 0 || p.FailAfter < 0 || p.StartAfter < 0 {
			bad(at, "probe %q: values cannot be negative", p.Name)
		}
		if seen[p.Name] {
			bad(at+"/name", "two probes are called %q", p.Name)
		}
		seen[p.Name] = true
	}
}

// Confines reports whether s has restrictions that the operating system must enforce.
func (s *Settings) Confines() bool {
	return s.Limits != Limits{LogBytes: s.Limits.LogBytes} || s.User != "" || len(s.Groups) > 0 || s.Devices != nil
}

// Narrow combines the settings s of a release with a robot's own settings, and returns the
// effective settings. If both set a field, the robot's settings cannot grant more than the
// release's settings. The result has the lower value of each limit, and only the groups and devices
// that both list. If the robot's settings name a user other than root, the result has that user.
// The robot's environment variables, stop signal, grace period and RestoreData take precedence,
// because they describe that machine. The fields Probes, Beside and Lock always come from s.
func (s Settings) Narrow(robot Settings) Settings {
	env := map[string]string{}
	maps.Copy(env, s.Env)
	maps.Copy(env, robot.Env)
	s.Env, s.Limits = env, s.Limits.Narrow(robot.Limits)
	s.StopSignal, s.Grace, s.RestoreData = cmp.Or(robot.StopSignal, s.StopSignal), cmp.Or(robot.Grace, s.Grace), cmp.Or(robot.RestoreData, s.RestoreData)
	if robot.User != "root" && robot.User != "0" {
		s.User = cmp.Or(robot.User, s.User)
	}
	s.Groups, s.Devices = intersectPatterns(s.Groups, robot.Groups), intersectPatterns(s.Devices, robot.Devices)
	return s
}

// Narrow returns the lower of each pair of limits, ignoring unset limits.
func (l Limits) Narrow(m Limits) Limits {
	lower := func(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }
	return Limits{lower(l.MemoryBytes, m.MemoryBytes), lower(l.CPUPercent, m.CPUPercent), lower(l.Tasks, m.Tasks), lower(l.LogBytes, m.LogBytes)}
}

// intersectPatterns returns the intersection of two lists of patterns. A nil list is unrestricted.
func intersectPatterns(a, b []string) []string {
	if a == nil {
		return b
	}
	if b == nil {
		return a
	}
	out := []string{}
	for _, name := range slices.Concat(a, b) {
		covers := func(pattern string) bool {
			is, err := path.Match(pattern, name)
			// Only a star can cover another pattern. tty? matches the text "tty*" but is narrower.
			return pattern == name || err == nil && is && !(strings.ContainsAny(name, "*?[") && strings.ContainsAny(pattern, "?["))
		}
		if slices.ContainsFunc(a, covers) && slices.ContainsFunc(b, covers) && !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	return out
}
