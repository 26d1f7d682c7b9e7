package composefile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// inject gives a service the variables in o.Inject and the mount of o.SettingsFile. The variables
// override the service's own, as they override those of a release. The exception is a variable that
// the service computes from itself, as in MAP: /maps/${MAP}.
//
// The values stay out of the rendered file, because the tool has them in its environment. Docker's
// tools look up an entry without a value there. For podman-compose, see InjectOptions.
func (p *Project) inject(service string, o Options) {
	s := p.service(service)
	env := child(s, "environment")
	for _, name := range o.Inject {
		written := writtenValue(at(p.written, "services", service, "environment"), name)
		computed := env[name] != p.env[name] && regexp.MustCompile(`\$\{?`+regexp.QuoteMeta(name)+`\b`).MatchString(written)
		switch {
		case computed:
		case o.Tool.PodmanCompose:
			delete(env, name)
		default:
			env[name] = nil
		}
	}
	if o.SettingsFile != "" && !covered(s, o.SettingsFile) {
		s["volumes"] = append(as[[]any](s["volumes"]), o.SettingsFile+":"+o.SettingsFile+":ro")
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

// InjectOptions returns the options that the tool needs for Options.Inject. podman-compose puts the values
// of a service's variables on podman's command line, where all users can read them. With these
// options, podman reads the values from its environment instead. A service's own entry still wins.
func InjectOptions(t Tool, names []string) []string {
	if !t.PodmanCompose || len(names) == 0 {
		return nil
	}
	return []string{"--podman-run-args=--env=" + strings.Join(names, " --env=")}
}

// hideSecrets moves the variables of a service that contain a secret to an env file, which it adds to
// files. That keeps them off podman's command line until podman-compose 1.2, which reads env files
// itself. An env file cannot hold a line break.
func (p *Project) hideSecrets(service string, o Options, files map[string][]byte) {
	if !o.Tool.passesEnvFiles() {
		return
	}
	s, file := p.service(service), valuesFile(service)
	env := child(s, "environment")
	for _, name := range sortedKeys(env) {
		value := as[string](env[name])
		secret := slices.ContainsFunc(o.Secrets, func(secret string) bool { return secret != "" && strings.Contains(value, secret) })
		if !secret || strings.ContainsAny(value, "\r\n") || slices.Contains(o.Inject, name) { // an injected variable would override the file
			continue
		}
		if files[file] == nil {
			s["env_file"] = append(as[[]any](s["env_file"]), file)
		}
		files[file] = fmt.Appendf(files[file], "%s=%s\n", name, value)
		delete(env, name)
	}
}
