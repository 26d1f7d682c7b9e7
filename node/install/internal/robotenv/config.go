// Package robotenv holds what the swarm gives to one program: the robot's identity, and the values
// from the fleet configuration. It turns them into variables and into the program's settings file,
// and remembers those of the last start.
package robotenv

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node/internal/machine/programsocket"
)

// The variables that Config.Own returns.
const (
	RobotVar    = "STARLING_ROBOT"
	SwarmVar    = "STARLING_SWARM"
	LabelsVar   = "STARLING_LABELS"
	LabelPrefix = "STARLING_LABEL_"
	FileVar     = "STARLING_SETTINGS"
)

// A Config is the configuration of one start of a program. Its maps are never modified. The zero
// value adds nothing to the program's environment.
type Config struct {
	Robot  string            `json:"robot,omitempty"`
	Swarm  string            `json:"swarm,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
	Values map[string]string `json:"values,omitempty"`
	// Secrets lists the names of the secrets in Values.
	Secrets []string `json:"secrets,omitempty"`
	// Overridden lists the names that were removed from Values because the robot sets them itself.
	Overridden []string `json:"overridden,omitempty"`
	// File is the path of the settings file. It is empty if there is no such file.
	File string `json:"file,omitempty"`
}

func (c Config) isEmpty() bool { return c.Robot == "" && len(c.Values) == 0 }

// Without returns c without the values that the robot's own variables override.
func (c Config) Without(robot map[string]string) Config {
	values, overridden := maps.Clone(c.Values), []string(nil)
	for _, name := range slices.Sorted(maps.Keys(robot)) {
		if _, ok := values[name]; ok || slices.Contains(c.Overridden, name) {
			overridden = append(overridden, name)
			delete(values, name)
		}
	}
	c.Values, c.Overridden = values, overridden
	c.Secrets = slices.DeleteFunc(slices.Clone(c.Secrets), func(name string) bool { return slices.Contains(overridden, name) })
	return c
}

// Names returns the names of all variables that the swarm sets, including the overridden ones.
func (c Config) Names() []string {
	names := append(slices.Sorted(maps.Keys(c.Values)), c.Overridden...)
	for _, kv := range c.Own() {
		name, _, _ := strings.Cut(kv, "=")
		names = append(names, name)
	}
	return names
}

var labelSeparators = strings.NewReplacer(".", "_", "-", "_")

// Own returns the variables that name the robot and the settings file, as NAME=value pairs.
func (c Config) Own() (env []string) {
	if c.Robot != "" {
		var pairs []string
		byName := map[string]string{} // the labels a-b and a.b share a variable
		for _, key := range slices.Sorted(maps.Keys(c.Labels)) {
			pairs = append(pairs, human.FormatLabels(map[string]string{key: c.Labels[key]}))
			byName[LabelPrefix+strings.ToUpper(labelSeparators.Replace(key))] = c.Labels[key]
		}
		env = []string{RobotVar + "=" + c.Robot, SwarmVar + "=" + c.Swarm, LabelsVar + "=" + strings.Join(pairs, ",")}
		for _, name := range slices.Sorted(maps.Keys(byName)) {
			env = append(env, name+"="+byName[name])
		}
	}
	if c.File != "" {
		env = append(env, FileVar+"="+c.File)
	}
	return env
}

// SecretValues returns the values of the secrets.
func (c Config) SecretValues() []string {
	return lists.Map(c.Secrets, func(name string) string { return c.Values[name] })
}

// Reserved reports whether a variable describes a program's robot, so that the program must not
// inherit it from the node. It is false for SwarmVar, with which users may configure the node, and
// which then has the same value.
func Reserved(name string) bool {
	return name == RobotVar || name == LabelsVar || name == FileVar || name == programsocket.Variable || strings.HasPrefix(name, LabelPrefix)
}

// Settings is the content of the settings file. Programs rely on its keys.
type Settings struct {
	Robot  string            `json:"robot"`
	Swarm  string            `json:"swarm"`
	Labels map[string]string `json:"labels"`
	// Variables are those of the release, the fleet configuration and the robot, after precedence.
	Variables map[string]string `json:"variables"`
}

// Values are meant for containers, so they must not configure the engine or the compose tool on the
// host. They stay out of those programs' environments wherever there is another way to pass them.

// hostVariable matches the variables that engines, compose tools, their interpreters and their helper
// programs are known to read.
var hostVariable = regexp.MustCompile(`^(?:` +
	`(?:_?CONTAINERS?|COMPOSE|DOCKER|PODMAN|BUILDAH|BUILDKIT|BUILDX|STORAGE|REGISTRY|REGISTRIES|CNI|NETAVARK|CONMON|CRUN|RUNC|` +
	`LD|XDG|DBUS|SSL|SSH|LC|OTEL|BASH|GLIBC|MALLOC|LISTEN|SYSTEMD)_.*|PYTHON.*|GO[A-Z]+|(?i:(?:https?|ftp|all|no)_proxy)|` +
	`PATH|HOME|USER|LOGNAME|SHELL|ENV|IFS|PWD|TMP|TEMP|TMPDIR|LANG|LANGUAGE|LOCPATH|GCONV_PATH|NOTIFY_SOCKET|(?:REQUESTS|CURL)_CA_BUNDLE)$`)

// ForHost returns c without the values that are known to configure an engine or a compose tool. It is
// for commands on the host that can receive values only in their environment.
func (c Config) ForHost() Config {
	c.Values = maps.Clone(c.Values)
	maps.DeleteFunc(c.Values, func(name, _ string) bool { return hostVariable.MatchString(name) })
	return c
}

// A Route is the way in which an engine's "run" command receives a value for the container.
type Route int

const (
	// InFile is an env file, which cannot hold a line break.
	InFile Route = iota
	// InEnvironment is the engine's own environment.
	InEnvironment
	// InArguments is the command line, which all users can read.
	InArguments
)

// RouteOf returns the most private route on which a value does not configure the engine.
func RouteOf(name, value string) Route {
	switch {
	case !strings.ContainsAny(value, "\r\n"):
		return InFile
	case !hostVariable.MatchString(name):
		return InEnvironment
	}
	return InArguments
}

// CheckRoutes returns an error if a secret would be on the engine's command line.
func (c Config) CheckRoutes() error {
	for _, name := range c.Secrets {
		if RouteOf(name, c.Values[name]) == InArguments {
			return fmt.Errorf("the secret %s has several lines and would configure the container engine: rename it, or make it one line", name)
		}
	}
	return nil
}
