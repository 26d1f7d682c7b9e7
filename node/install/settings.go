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

// settingsIn are those of the release in a slot's folder, as the robot's own narrow them.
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

// ownVariable is what a value may refer to: where a slot lies, no release knows.
var ownVariable = regexp.MustCompile(`\$(STARLING_[A-Z]+\b|\{STARLING_[A-Z]+\})`)

// anyVariable is what people take for one.
var anyVariable = regexp.MustCompile(`\$\{?([A-Z][A-Z0-9_]+)\b\}?`)

// Unexpanded is the first variable in a value of env that no driver puts in, such as "$PATH"; empty is none.
func Unexpanded(value string) string {
	for _, m := range anyVariable.FindAllStringSubmatch(value, -1) {
		if !slices.Contains([]string{"STARLING_SLOT", "STARLING_DATA", "STARLING_CACHE", "STARLING_COMPONENT", "STARLING_VERSION"}, m[1]) {
			return m[0]
		}
	}
	return ""
}

// variables is the environment of s, followed by the facts that tell a payload where it is.
func variables(s manifest.Settings, facts []string) (env []string) {
	fact := func(ref string) string {
		for _, kv := range facts {
			if value, ok := strings.CutPrefix(kv, strings.Trim(ref, "${}")+"="); ok {
				return value
			}
		}
		return ref
	}
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		env = append(env, name+"="+ownVariable.ReplaceAllStringFunc(s.Env[name], fact))
	}
	return append(env, facts...)
}

// devicesOf are those that s names and that are plugged in now.
func devicesOf(s manifest.Settings) (out []string) {
	for _, pattern := range s.Devices {
		found, _ := filepath.Glob(pattern) // Settings.Check has seen that it is one
		out = append(out, found...)
	}
	return out
}
