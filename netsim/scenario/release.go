package scenario

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// A Ref names a release: "1.1" for the component app, or "nav/1.1" for another component.
type Ref string

// Split returns the component and the version of r.
func (r Ref) Split() (component, version string) {
	if c, v, ok := strings.Cut(string(r), "/"); ok {
		return c, v
	}
	return manifest.DefaultComponent, string(r)
}

func (r Ref) isSettings() bool {
	component, _ := r.Split()
	return component == fleetconfig.Component
}

// A Release is one version of one component, with the simulated behaviour of its program.
type Release struct {
	Version   string `yaml:"version"`
	Component string `yaml:"component" default:"app"`
	// Size is the size of each variant's image.
	Size Bytes `yaml:"size" default:"1MiB" min:"1KiB" max:"4GiB" below:"a number without a unit counts bytes"`
	// Shared is the fraction of the image that is identical to the component's previous release.
	Shared Share `yaml:"shared"`
	// Installed means that robots already have the release at the start, so it is not transferred.
	// It applies only to the first release of a component.
	Installed bool `yaml:"installed"`
	// Behaviour is how the program behaves on every robot.
	Behaviour Behaviour `yaml:"behaviour" default:"ok"`
	// Requires and Rejects name variables. The program exits if it lacks one of the former, or gets one
	// of the latter.
	Requires []string `yaml:"requires,one"`
	Rejects  []string `yaml:"rejects,one"`
	// Variants lists one variant per model. If it is empty, a single variant serves all models.
	Variants []Variant `yaml:"variants"`
	// Changes are the release's effects on metrics.
	Changes []Change `yaml:"changes"`
	// Settings are the values in a release of the component fleet-config. Each release lists all values.
	Settings []Setting `yaml:"settings"`
}

// Ref returns the reference that names r.
func (r *Release) Ref() Ref {
	if r.Component == manifest.DefaultComponent {
		return Ref(r.Version)
	}
	return Ref(r.Component + "/" + r.Version)
}

// A Variant is the build of a release for one model. Unset fields are inherited from the release.
type Variant struct {
	Model     string     `yaml:"model"`
	Size      *Bytes     `yaml:"size" min:"1KiB" max:"4GiB" below:"a number without a unit counts bytes"`
	Behaviour *Behaviour `yaml:"behaviour"`
}

// The kinds of Behaviour.
const (
	OK               = "ok"
	CrashAtStart     = "crash-at-start"
	CrashAfter       = "crash-after"        // takes a duration
	UnhealthyAfter   = "unhealthy-after"    // takes a duration, after which the probe fails
	SlowLeak         = "slow-leak"          // takes a duration; slows down until then, and crashes
	WrongPlatform    = "wrong-platform"     // is built for another platform
	FailsOn          = "fails-on"           // takes a model; crashes at start on that model only
	FailsAfterReboot = "fails-after-reboot" // is healthy until the machine reboots
)

// behaviours maps each kind to the type of its argument.
var behaviours = map[string]string{OK: "", CrashAtStart: "", CrashAfter: "time", UnhealthyAfter: "time",
	SlowLeak: "time", WrongPlatform: "", FailsOn: "model", FailsAfterReboot: ""}

const behaviourHelp = "ok, crash-at-start, crash-after 30s, unhealthy-after 2s, slow-leak 5m, wrong-platform, fails-on MODEL or fails-after-reboot"

// A Behaviour describes how a simulated program behaves. Some kinds take an argument, which is
// either a time since the program's start or a robot model.
type Behaviour struct {
	Kind  string
	After time.Duration
	Model string
}

// UnmarshalText parses "ok", "crash-after 30s", "fails-on quad" and so on.
func (b *Behaviour) UnmarshalText(text []byte) error {
	bad := fmt.Errorf("invalid behaviour %q: expected %s", text, behaviourHelp)
	words := strings.Fields(string(text))
	if len(words) == 0 {
		return bad
	}
	if words[0] = human.Word(words[0]); len(words) > 2 { // crash-after 30 s
		words = []string{words[0], strings.Join(words[1:], " ")}
	}
	takes, known := behaviours[words[0]]
	if !known || (takes == "") != (len(words) == 1) {
		return bad
	}
	*b = Behaviour{Kind: words[0]}
	switch takes {
	case "time":
		after, err := strict.ParseDuration(words[1])
		if err != nil || after < 0 {
			return bad
		}
		b.After = after
	case "model":
		if strings.Contains(words[1], " ") {
			return bad
		}
		b.Model = words[1]
	}
	return nil
}

// String returns the text form that UnmarshalText parses.
func (b Behaviour) String() string {
	switch behaviours[b.Kind] {
	case "time":
		return b.Kind + " " + strict.FormatDuration(b.After)
	case "model":
		return b.Kind + " " + b.Model
	}
	return b.Kind
}

// MarshalText returns the same text as String.
func (b Behaviour) MarshalText() ([]byte, error) { return []byte(b.String()), nil }

// Check returns an error if b is invalid.
func (b Behaviour) Check() error {
	if takes, known := behaviours[b.Kind]; !known || (takes == "model") != (b.Model != "") || b.After < 0 || (b.After > 0 && takes != "time") {
		return fmt.Errorf("invalid behaviour %q: expected %s", b.String(), behaviourHelp)
	}
	return nil
}

// At returns the behaviour of r on a robot of the given model.
func (r *Release) At(model string) Behaviour {
	b := r.Behaviour
	for _, v := range r.Variants {
		if v.Model == model && v.Behaviour != nil {
			b = *v.Behaviour
		}
	}
	if b.Kind != FailsOn {
		return b
	}
	if b.Model == model {
		return Behaviour{Kind: CrashAtStart}
	}
	return Behaviour{Kind: OK}
}

// Accepts reports whether the values satisfy Requires and Rejects.
func (r *Release) Accepts(values map[string]string) bool {
	isSet := func(name string) bool {
		_, ok := values[name]
		return ok
	}
	return !slices.ContainsFunc(r.Rejects, isSet) && !slices.ContainsFunc(r.Requires, func(name string) bool { return !isSet(name) })
}

// Bytes returns the size of r's image for the given model.
func (r *Release) Bytes(model string) Bytes {
	for _, v := range r.Variants {
		if v.Model == model && v.Size != nil {
			return *v.Size
		}
	}
	return r.Size
}

// RobotNumber is a placeholder in the value of a Setting. It stands for the robot's position in the
// fleet, starting at 1.
const RobotNumber = "{n}"

// A Setting is one variable in a release of the component fleet-config.
type Setting struct {
	Name string `yaml:"name"`
	// Value is the variable's value. If it contains RobotNumber, each selected robot that has joined
	// gets its own entry, as with "starling config import".
	Value string `yaml:"value"`
	// Labels limits the setting to robots with all these labels, and Component to one program.
	Labels    map[string]string `yaml:"labels"`
	Component string            `yaml:"component"`
	// Secret encrypts the value to the selected robots that have joined when the release is published.
	Secret bool `yaml:"secret"`
	// Behaviour is how a program behaves that is started with this value.
	Behaviour Behaviour `yaml:"behaviour" default:"ok"`
}

// IsSettings reports whether r is a version of the fleet's settings. Such a release has no program,
// and robots do not start with it.
func (r *Release) IsSettings() bool { return r.Component == fleetconfig.Component }

// settings checks the keys of a release that depend on whether it holds settings.
func (c *checker) settings(path string, r *Release) {
	if !r.IsSettings() {
		if len(r.Settings) > 0 {
			c.fail(path+".settings", "\"settings\" needs \"component: %s\"", fleetconfig.Component)
		}
		c.variables(path+".requires", r.Requires)
		c.variables(path+".rejects", r.Rejects)
		return
	}
	plain := Release{Version: r.Version, Component: r.Component, Settings: r.Settings}
	if strict.Fill(&plain); !reflect.DeepEqual(*r, plain) {
		c.fail(path, "a release of %s can have only \"version\" and \"settings\"", r.Component)
	}
	if !c.hasProgram("") {
		c.fail(path, "settings need a program: add a release of another component")
	}
	for i, s := range r.Settings {
		at := fmt.Sprintf("%s.settings[%d]", path, i)
		entry := fleetconfig.Entry{Name: s.Name, Value: s.Value, Labels: s.Labels}
		switch err := entry.Check(); {
		case err != nil:
			c.fail(at, "%v", err)
		case s.Component != "" && !c.hasProgram(s.Component):
			c.fail(at+".component", "no program has the component name %q", s.Component)
		case s.Behaviour.Kind == FailsOn:
			c.fail(at+".behaviour", "a setting selects robots by label: use crash-at-start with \"labels: {model: %s}\"", s.Behaviour.Model)
		}
	}
}

// variables checks that some release of the settings sets each of the named variables.
func (c *checker) variables(path string, names []string) {
	for _, name := range names {
		if !slices.ContainsFunc(c.s.Releases, func(r Release) bool {
			return slices.ContainsFunc(r.Settings, func(s Setting) bool { return s.Name == name })
		}) {
			c.fail(path, "no release of %s sets the variable %q: add it under \"settings\"", fleetconfig.Component, name)
		}
	}
}

// hasProgram reports whether the component has a release with a program. "" matches any component.
func (c *checker) hasProgram(component string) bool {
	return slices.ContainsFunc(c.s.Releases, func(r Release) bool {
		return !r.IsSettings() && (component == "" || r.Component == component)
	})
}
