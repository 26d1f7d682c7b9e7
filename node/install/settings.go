package install

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// settingsIn returns the settings of the release in dir, restricted by the robot's settings.
func settingsIn(dir string, robot manifest.Settings) (manifest.Settings, error) {
	f, err := os.Open(filepath.Join(dir, manifest.SettingsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return manifest.Settings{}.Narrow(robot), nil
	}
	if err != nil {
		return manifest.Settings{}, fmt.Errorf("read the release's settings: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, manifest.MaxSettingsBytes+1))
	if err != nil {
		return manifest.Settings{}, fmt.Errorf("read the release's settings: %w", err)
	}
	s, err := manifest.ParseSettings(data)
	return s.Narrow(robot), err
}

// ownVariable matches references to Starling's own variables, such as $STARLING_DATA, which are
// expanded in the values of a release's settings. A release needs these references because it
// cannot know its slot's path.
var ownVariable = regexp.MustCompile(`\$(STARLING_[A-Z]+\b|\{STARLING_[A-Z]+\})`)

// anyVariable matches text that looks like a variable reference.
var anyVariable = regexp.MustCompile(`\$\{?([A-Z][A-Z0-9_]+)\b\}?`)

// Unexpanded finds the variable references in value that drivers do not expand, such as "$PATH". It
// returns the first such reference, or "" if there is none.
func Unexpanded(value string) string {
	for _, m := range anyVariable.FindAllStringSubmatch(value, -1) {
		if !slices.Contains([]string{"STARLING_SLOT", "STARLING_DATA", "STARLING_CACHE", "STARLING_COMPONENT", "STARLING_VERSION"}, m[1]) {
			return m[0]
		}
	}
	return ""
}

// variables returns the environment variables of s, followed by Starling's own variables, which the
// parameter facts holds as NAME=value pairs. References to Starling's variables in the values of s
// are expanded.
func variables(s manifest.Settings, facts []string) (env []string) {
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		env = append(env, name+"="+expand(s.Env[name], facts))
	}
	return append(env, facts...)
}

// expand replaces the references to Starling's variables in value. The parameter facts holds the
// variables as NAME=value pairs.
func expand(value string, facts []string) string {
	return ownVariable.ReplaceAllStringFunc(value, func(ref string) string {
		for _, kv := range facts {
			if value, ok := strings.CutPrefix(kv, strings.Trim(ref, "${}")+"="); ok {
				return value
			}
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
