package composefile

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
)

const (
	// valuePrefix precedes the name of each of the fleet's values in the environment of Docker's tools,
	// so that a value such as DOCKER_HOST or PATH does not configure them.
	valuePrefix = "STARLING_VALUE_"
	// injectedFile is the env file in which podman receives the fleet's values.
	injectedFile = "settings.env"
)

// A reference is text in which the tool substitutes a variable. Render does not escape it.
type reference string

// inject gives a service the variables in o.Inject and the mounts of o.SettingsFile and o.SocketDir.
// The variables override the service's own, as they override those of a release. The exception is a variable that
// the service computes from itself, as in MAP: /maps/${MAP}.
//
// Docker's tools find the values in their environment; see ToolVariables. For podman-compose, see
// InjectOptions.
func (p *Project) inject(service string, o Options) {
	s := p.service(service)
	env := child(s, "environment")
	for _, name := range o.Inject {
		written := writtenValue(at(p.written, "services", service, "environment"), name)
		computed := env[name] != p.env[name] && regexp.MustCompile(`\$\{?`+regexp.QuoteMeta(name)+`\b`).MatchString(written)
		switch value, isValue := p.values[name]; {
		case computed:
		case o.Tool.PodmanCompose && robotenv.RouteOf(name, value) == robotenv.InArguments:
			env[name] = value
		case o.Tool.PodmanCompose:
			delete(env, name)
		case isValue:
			env[name] = reference("${" + valuePrefix + name + "}")
		default:
			env[name] = nil
		}
	}
	for _, path := range []string{o.SettingsFile, o.SocketDir} {
		if path != "" && !covered(s, path) {
			s["volumes"] = append(as[[]any](s["volumes"]), path+":"+path+":ro")
		}
	}
}

// writtenValue returns a variable's value in a service's environment, which is a list or a mapping.
func writtenValue(environment any, name string) string {
	value := as[string](at(environment, name))
	for _, item := range as[[]any](environment) {
		if rest, ok := strings.CutPrefix(as[string](item), name+"="); ok {
			value = rest
		}
	}
	return value
}

// renameEnvironmentSources adapts the secrets and configs whose content is one of the fleet's values.
func (p *Project) renameEnvironmentSources() {
	for _, kind := range []string{"configs", "secrets"} {
		for _, resource := range as[object](p.model[kind]) {
			name := as[string](at(resource, "environment"))
			if _, isValue := p.values[name]; isValue {
				as[object](resource)["environment"] = valuePrefix + name
			}
		}
	}
}

// ToolVariables returns the variables that the tool needs to pass the fleet's values to the services.
func (p *Project) ToolVariables(t Tool) map[string]string {
	env := map[string]string{}
	for name, value := range p.values {
		if !t.PodmanCompose {
			env[valuePrefix+name] = value
		} else if robotenv.RouteOf(name, value) == robotenv.InEnvironment {
			env[name] = value
		}
	}
	return env
}

// valuesInFile returns the content of injectedFile, or nil if the file is not needed.
func (p *Project) valuesInFile() (data []byte) {
	for _, name := range slices.Sorted(maps.Keys(p.values)) {
		if robotenv.RouteOf(name, p.values[name]) == robotenv.InFile {
			data = fmt.Appendf(data, "%s=%s\n", name, p.values[name])
		}
	}
	return data
}

// InjectOptions returns the options that the tool needs for Options.Inject, if the rendered files are in
// dir. podman-compose puts the values of a service's variables on podman's command line, where all users
// can read them. With these options, podman reads the values from a file or from its environment
// instead. A service's own entry still wins.
func (p *Project) InjectOptions(t Tool, names []string, dir string) []string {
	if !t.PodmanCompose || len(names) == 0 {
		return nil
	}
	var args []string
	if p.valuesInFile() != nil {
		args = append(args, "--env-file="+human.ShellQuote(filepath.Join(dir, injectedFile)))
	}
	for _, name := range names {
		if value, isValue := p.values[name]; !isValue || robotenv.RouteOf(name, value) == robotenv.InEnvironment {
			args = append(args, "--env="+name)
		}
	}
	return []string{"--podman-run-args=" + strings.Join(args, " ")}
}
