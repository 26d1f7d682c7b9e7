// Package composefile interprets a release's compose file on a robot. It resolves the robot's
// variables, finds keys that a compose tool would ignore, and renders the file that the tool runs.
// It starts no programs.
package composefile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/interpolation"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/tree"
	"github.com/sirupsen/logrus"
	"go.yaml.in/yaml/v3"

	"github.com/starling-swarm/starling/artifacts/bounded"
)

// compose-go logs each unset variable to standard error, bypassing the node's log.
func init() { logrus.SetOutput(io.Discard) }

const maxFileBytes = 4 << 20

type object = map[string]any

// as returns v if it has type T, and otherwise the zero value.
func as[T any](v any) T {
	t, _ := v.(T)
	return t
}

// at returns the value at a path of keys, or nil.
func at(v any, path ...string) any {
	for _, key := range path {
		v = as[object](v)[key]
	}
	return v
}

func sortedKeys(v any) []string { return slices.Sorted(maps.Keys(as[object](v))) }

// A Project is a compose file whose variables have been resolved.
type Project struct {
	// Resolved is false for a release built by an older Starling. Its file is as its author wrote
	// it, and must be run as it is.
	Resolved bool

	dir     string
	model   object
	written object            // the model before its variables were resolved
	env     map[string]string // all variables
	values  map[string]string // those that the tool does not have under their own names
	home    string            // of the tool
}

// Load reads a compose file. env holds the compose tool's environment as NAME=VALUE pairs, which
// override the .env file in the compose file's directory. The fleet's values override both.
func Load(path string, env []string, values map[string]string) (*Project, error) {
	p := &Project{dir: filepath.Dir(path), env: map[string]string{}, values: values}
	for _, pair := range env {
		name, value, _ := strings.Cut(pair, "=")
		p.env[name] = value
	}
	p.home = p.env["HOME"]
	maps.Copy(p.env, values)
	defaults, err := readEnvFile(filepath.Join(p.dir, ".env"), "", p.lookup)
	if err == nil {
		maps.Copy(defaults, p.env)
		p.env = defaults
	} else if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.EISDIR) {
		return nil, err
	}
	data, err := bounded.ReadFile(path, "a compose file", maxFileBytes)
	if err != nil {
		return nil, err
	}
	if err := yaml.Unmarshal(data, &p.model); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Base(path), err)
	}
	p.written = p.model
	p.Resolved = at(p.model, "x-starling", "format") == 1
	p.model, err = interpolation.Interpolate(p.model, interpolation.Options{LookupValue: p.lookup, TypeCastMapping: casts()})
	if unset := unsetVariable(err); unset != nil {
		return nil, unset
	}
	if err != nil {
		short := strings.NewReplacer("error while interpolating services.", "", "failed to cast to expected type: ", "")
		return nil, errors.New(short.Replace(err.Error()))
	}
	return p, nil
}

// ErrUnset is wrapped if a required variable has no value.
var ErrUnset = errors.New("set it with starling config set, or in robot.yaml")

// unsetVariable checks whether err reports a required variable that is not set. If so, it returns
// an error that wraps ErrUnset. Otherwise it returns nil.
func unsetVariable(err error) error {
	if unset, ok := errors.AsType[*template.MissingRequiredError](err); ok {
		return fmt.Errorf("the compose file needs %s: %w", unset.Variable, ErrUnset)
	}
	return nil
}

func (p *Project) lookup(name string) (string, bool) {
	value, ok := p.env[name]
	return value, ok
}

func readEnvFile(path, format string, lookup dotenv.LookupFn) (map[string]string, error) {
	data, err := bounded.ReadFile(path, "an env file", maxFileBytes)
	if err != nil {
		return nil, err
	}
	if format == "raw" {
		return parseRaw(string(data), lookup), nil
	} else if format != "" {
		return nil, fmt.Errorf("env_file %s has the unknown format %q", path, format)
	}
	values, err := dotenv.ParseWithLookup(bytes.NewReader(data), lookup)
	if err != nil { // its text would quote the file, which may hold secrets, in a health report
		return nil, cmp.Or(unsetVariable(err), fmt.Errorf("%s is not a valid env file", path))
	}
	return values, nil
}

// casts returns the type conversions for values that come from variable interpolation, which yields
// strings. They are needed where the type matters: for example, podman-compose treats the string
// "false" as true.
func casts() map[tree.Path]interpolation.Cast {
	all := map[tree.Path]interpolation.Cast{
		"services.*.scale": toInt, "services.*.deploy.replicas": toInt,
		"networks.*.internal": toBool, "networks.*.enable_ipv6": toBool,
	}
	for key := range strings.FieldsSeq("init privileged read_only stdin_open tty healthcheck.disable volumes.[].read_only") {
		all[tree.Path("services.*."+key)] = toBool
	}
	return all
}

func toInt(text string) (any, error) {
	n, err := strconv.Atoi(text)
	if err != nil {
		return nil, fmt.Errorf("expected an integer, not %q", text)
	}
	return n, nil
}

func toBool(text string) (any, error) {
	switch strings.ToLower(text) {
	case "true", "yes", "y", "on":
		return true, nil
	case "false", "no", "n", "off":
		return false, nil
	}
	return nil, fmt.Errorf("expected true or false, not %q", text)
}

func (p *Project) names() []string { return sortedKeys(p.model["services"]) }

func (p *Project) service(name string) object { return as[object](at(p.model, "services", name)) }

func replicas(s object) int {
	for _, v := range []any{s["scale"], at(s, "deploy", "replicas")} {
		if n, ok := v.(int); ok {
			return n
		}
	}
	return 1
}

// Started returns the services that get a container.
func (p *Project) Started() []string {
	return slices.DeleteFunc(p.names(), func(name string) bool { return replicas(p.service(name)) == 0 })
}

// AlwaysRestarted returns the services that must be restarted even after exit status 0.
func (p *Project) AlwaysRestarted() []string {
	return slices.DeleteFunc(p.names(), func(name string) bool {
		s := p.service(name)
		if policy := at(s, "deploy", "restart_policy"); policy != nil {
			return cmp.Or(as[string](at(policy, "condition")), "any") != "any"
		}
		return s["restart"] != "always" && s["restart"] != "unless-stopped"
	})
}

// RestartLimits returns how often a service may be restarted, for the services that set a limit.
func (p *Project) RestartLimits() map[string]int {
	limits := map[string]int{}
	for _, name := range p.names() {
		s := p.service(name)
		policy := at(s, "deploy", "restart_policy")
		attempts := at(policy, "max_attempts")
		if policy == nil {
			attempts = strings.TrimPrefix(as[string](s["restart"]), "on-failure:")
		}
		if n, err := strconv.Atoi(fmt.Sprint(attempts)); err == nil && n > 0 {
			limits[name] = n
		}
		if attempts == "no" || at(policy, "condition") == "none" {
			limits[name] = 0
		}
	}
	return limits
}

// Overruled returns the variables that have a different value on this robot than they had when the
// release was built. The build has already used these variables to select images and files, so the
// robot's values cannot change that selection.
func (p *Project) Overruled() []string {
	fixed := at(p.model, "x-starling", "fixed")
	return slices.DeleteFunc(sortedKeys(fixed), func(name string) bool {
		return p.env[name] == "" || p.env[name] == at(fixed, name)
	})
}
