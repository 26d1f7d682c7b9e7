package install

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	boundedio "github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
	"github.com/starling-swarm/starling/node/internal/machine/programsocket"
)

// settingsIn returns the settings of the release in dir, restricted by the robot's settings.
func settingsIn(dir string, robot manifest.Settings) (manifest.Settings, error) {
	if _, err := os.Lstat(dir + emptySuffix); err == nil {
		return manifest.Settings{NoProgram: true}, nil
	}
	data, err := boundedio.ReadHead(filepath.Join(dir, manifest.SettingsFile), manifest.MaxSettingsBytes+1)
	if errors.Is(err, fs.ErrNotExist) {
		return manifest.Settings{}.Narrow(robot), nil
	}
	if err != nil {
		return manifest.Settings{}, fmt.Errorf("read the release's settings: %w", err)
	}
	s, err := manifest.ParseSettings(data)
	return s.Narrow(robot), err
}

// LockModeIn returns the mode of the update lock that the release in dir declares.
func LockModeIn(dir string) (GateMode, error) {
	s, err := settingsIn(dir, manifest.Settings{})
	return GateMode(s.Lock), err
}

// ownVariable matches references to Starling's own variables, such as $STARLING_DATA, which are
// expanded in the values of a release's settings. A release needs these references because it
// cannot know its slot's path.
var ownVariable = regexp.MustCompile(`\$(STARLING_([A-Z]+|LABEL_[A-Z0-9_]+)\b|\{STARLING_([A-Z]+|LABEL_[A-Z0-9_]+)\})`)

// anyVariable matches text that looks like a variable reference.
var anyVariable = regexp.MustCompile(`\$\{?([A-Z][A-Z0-9_]+)\b\}?`)

// Unexpanded finds the variable references in value that drivers do not expand, such as "$PATH". It
// returns the first such reference, or "" if there is none.
func Unexpanded(value string) string {
	expanded := []string{
		"STARLING_SLOT", "STARLING_DATA", "STARLING_CACHE", "STARLING_COMPONENT", "STARLING_VERSION", robotenv.SwarmVar, programsocket.Variable,
	}
	for _, m := range anyVariable.FindAllStringSubmatch(value, -1) {
		if !slices.Contains(expanded, m[1]) && !robotenv.Reserved(m[1]) {
			return m[0]
		}
	}
	return ""
}

// effective returns the variables of s, overridden by the values of c. The parameter facts holds
// Starling's other variables as NAME=value pairs. References to Starling's variables are expanded only
// in the values of s.
func effective(s manifest.Settings, c robotenv.Config, facts []string) map[string]string {
	env, facts := map[string]string{}, slices.Concat(facts, c.Own())
	for name, value := range s.Env {
		env[name] = expand(value, facts)
	}
	maps.Copy(env, c.Values)
	return env
}

// variables returns the result of effective as NAME=value pairs, followed by Starling's own variables.
func variables(s manifest.Settings, c robotenv.Config, facts []string) (env []string) {
	all := effective(s, c, facts)
	env = lists.Map(slices.Sorted(maps.Keys(all)), func(name string) string { return name + "=" + all[name] })
	return slices.Concat(env, facts, c.Own())
}

// expand replaces the references to Starling's variables in value. The parameter facts holds the
// variables as NAME=value pairs. A label that the robot lacks is empty.
func expand(value string, facts []string) string {
	return ownVariable.ReplaceAllStringFunc(value, func(ref string) string {
		name := strings.Trim(ref, "${}")
		for _, kv := range facts {
			if value, ok := strings.CutPrefix(kv, name+"="); ok {
				return value
			}
		}
		if strings.HasPrefix(name, robotenv.LabelPrefix) {
			return ""
		}
		return ref
	})
}

// devicesOf returns the devices in s that are currently present.
func devicesOf(s manifest.Settings) (out []string) {
	for _, pattern := range s.Devices {
		found, _ := filepath.Glob(pattern) // Settings.Check has validated the pattern
		out = append(out, found...)
	}
	return out
}
