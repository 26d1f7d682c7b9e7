package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

// EnvPrefix is the prefix of the environment variables that override the file. The key's path
// follows in upper case, joined by underscores (STARLING_LISTEN_GOSSIP).
const EnvPrefix = "STARLING_"

// variableOf returns the variable for a key such as listen.gossip or listen/gossip.
func variableOf(key string) string {
	return EnvPrefix + strings.ToUpper(strings.NewReplacer(".", "_", "/", "_").Replace(key))
}

// variables returns the variables of env that start with EnvPrefix.
func variables(env []string) map[string]string {
	vars := map[string]string{}
	for _, kv := range env {
		if name, value, ok := strings.Cut(kv, "="); ok && strings.HasPrefix(name, EnvPrefix) {
			vars[name] = value
		}
	}
	return vars
}

// override applies the environment to scalar keys.
func (c *Config) override(env []string) error {
	vars := variables(env)
	var errs []error
	yamlfile.Scalars(c, func(path string, set func(string) error) {
		if value, ok := vars[variableOf(path)]; ok {
			if err := set(value); err != nil {
				errs = append(errs, fmt.Errorf("%w: %s: %w", ErrConfig, variableOf(path), err))
			}
		}
	})
	return errors.Join(errs...)
}

// unusedVariables reports environment variables that appear to set a configuration key but have no
// effect, such as a misspelled STARLING_LISTEN_GOSSIP. It checks only variables whose names start
// with EnvPrefix and a section of the configuration. It ignores other variables that start with
// EnvPrefix, because the starling command and the robot's programs use such variables.
func unusedVariables(env []string) (all faults) {
	var known []string
	sections := []string{variableOf("components.")}
	yamlfile.Scalars(&Config{}, func(path string, _ func(string) error) {
		known = append(known, variableOf(path))
		if section, _, nested := strings.Cut(path, "."); nested {
			sections = append(sections, variableOf(section+"."))
		}
	})
	for _, name := range slices.Sorted(maps.Keys(variables(env))) {
		inSection := slices.ContainsFunc(sections, func(s string) bool { return strings.HasPrefix(name+"_", s) })
		if !inSection || slices.Contains(known, name) {
			continue
		}
		hint := "set it in the configuration file; environment variables can only set scalar keys outside components"
		if near := human.Nearest(name, known); near != "" {
			hint = "did you mean " + near + "?"
		}
		all.bad("", "%s has no effect: %s", name, hint)
	}
	return all
}

// setBy returns the name of the environment variable that sets the given key or a key nested in it.
// It returns "" if there is no such variable.
func setBy(env []string, key string) string {
	want := variableOf(key)
	for _, kv := range env {
		if name, _, _ := strings.Cut(kv, "="); key != "" && (name == want || strings.HasPrefix(name, want+"_")) {
			return name
		}
	}
	return ""
}
