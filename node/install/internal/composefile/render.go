package composefile

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Rendered is the name of the compose file that Render returns. JSON is the subset of YAML that all
// tools read alike.
const Rendered = "compose.json"

// Options are the facts about a robot that Render needs.
type Options struct {
	Tool     Tool
	LogBytes int64               // the limit of each service's log in the engine
	Volumes  map[string][]string // the VOLUME paths of each image, by tag
	Images   map[string]Image    // by tag
	// StopSignal and the variables in Defaults apply to each service that does not set its own.
	StopSignal string
	Defaults   []string
	// Inject names the variables that each service gets: the fleet's values, and variables of the tool.
	Inject []string
	// Secrets are values that should not appear on a command line.
	Secrets []string
	// SettingsFile and SocketDir are mounted into each service, unless they are empty.
	SettingsFile, SocketDir string
}

// Render returns the files to pass to the compose tool, by file name. All variables in them are
// already resolved.
func (p *Project) Render(o Options) (map[string][]byte, error) {
	out := &Project{dir: p.dir, env: p.env, values: p.values, home: p.home, written: p.written, model: as[object](mapStrings(p.model, strings.Clone))}
	delete(out.model, "x-starling")
	out.removeDuplicates()
	out.nameVolumes(o.Volumes)
	files := map[string][]byte{}
	for _, name := range out.names() {
		s := out.service(name)
		// With any restart policy, the engine would start the containers at boot, before the node
		// has decided which release runs. The node restarts services instead.
		delete(s, "restart")
		delete(as[object](s["deploy"]), "restart_policy")
		boundLog(s, o.LogBytes)
		nameDevices(s)
		quoteHealthcheck(s, o.Tool)
		p.anchorMounts(s)
		unset := out.unsetDefaults(s, o)
		if err := out.resolveEnvironment(name, o.Tool, files); err != nil {
			return nil, err
		}
		applyDefaults(s, unset, o)
		out.inject(name, o)
		out.hideSecrets(name, o, files)
		if o.Tool.PodmanCompose {
			adaptToPodmanCompose(s)
		}
	}
	if o.Tool.PodmanCompose {
		out.nameExternals()
		if data := p.valuesInFile(); data != nil {
			files[injectedFile] = data
		}
	} else {
		out.renameEnvironmentSources()
	}
	if !o.Tool.PodmanCompose && o.Tool.Version.Before(Version{1, 28, 0}) {
		out.adaptToVersionedFormat()
	}
	escaped := mapStrings(out.model, func(s string) string { return strings.ReplaceAll(s, "$", "$$") })
	var err error
	files[Rendered], err = json.MarshalIndent(escaped, "", "  ")
	return files, err
}

// mapStrings returns a copy of a model in which f has replaced each string value.
func mapStrings(v any, f func(string) string) any {
	switch v := v.(type) {
	case string:
		return f(v)
	case []any:
		out := slices.Clone(v)
		for i := range out {
			out[i] = mapStrings(out[i], f)
		}
		return out
	case object:
		out := maps.Clone(v)
		for key := range out {
			out[key] = mapStrings(out[key], f)
		}
		return out
	}
	return v
}

// child returns the mapping under key, adding it if necessary.
func child(o object, key string) object {
	if as[object](o[key]) == nil {
		o[key] = object{}
	}
	return as[object](o[key])
}

// removeDuplicates keeps only the last mount or device for each target path, and each port only
// once, as Docker's compose loader does. This runs on the robot, because entries that contain
// variables cannot be compared when the release is built.
func (p *Project) removeDuplicates() {
	for _, name := range p.names() {
		s := p.service(name)
		for key, identity := range map[string]func(any) string{
			"volumes": target, "devices": deviceTarget, "ports": func(v any) string { return fmt.Sprint(v) },
		} {
			var unique []any
			for _, item := range as[[]any](s[key]) {
				if i := slices.IndexFunc(unique, func(v any) bool { return identity(v) == identity(item) }); i >= 0 {
					unique[i] = item
				} else {
					unique = append(unique, item)
				}
			}
			if unique != nil {
				s[key] = unique
			}
		}
	}
}

// deviceTarget returns the name of a device in the container.
func deviceTarget(device any) string {
	parts := strings.Split(as[string](device), ":")
	if len(parts) > 1 && strings.HasPrefix(parts[1], "/") {
		return parts[1]
	}
	return parts[0]
}

// anchorMounts converts relative mount sources, which variable interpolation can produce, to
// absolute paths in the release's directory. Otherwise podman-compose would resolve them relative
// to the rendered file.
func (p *Project) anchorMounts(s object) {
	mounts := as[[]any](s["volumes"])
	for i, mount := range mounts {
		if source, rest, ok := strings.Cut(as[string](mount), ":"); ok && strings.HasPrefix(source, ".") {
			mounts[i] = filepath.Join(p.dir, source) + ":" + rest
		} else if source := as[string](at(mount, "source")); at(mount, "type") == "bind" && strings.HasPrefix(source, ".") {
			as[object](mount)["source"] = filepath.Join(p.dir, source)
		}
	}
}

// boundLog limits the log files that engines keep, which by default grow without bound.
func boundLog(s object, limit int64) {
	logging := child(s, "logging")
	if logging["driver"] == nil {
		logging["driver"] = "json-file"
	}
	if driver := logging["driver"]; (driver == "json-file" || driver == "k8s-file") && at(logging, "options", "max-size") == nil {
		child(logging, "options")["max-size"] = strconv.FormatInt(limit, 10)
	}
}

// nameDevices makes each device appear in the container under the name that the compose file uses,
// which may be a udev symlink. By default, podman would name the device after the symlink's target.
//
// In a privileged container, engines ignore all or part of the device list, and copy the host's
// device nodes without symlinks. A device that needs another name is therefore bind-mounted
// instead.
func nameDevices(s object) {
	var devices []any
	for _, item := range as[[]any](s["devices"]) {
		parts := strings.Split(as[string](item), ":")
		if strings.HasPrefix(parts[0], "/") && (len(parts) == 1 || !strings.HasPrefix(parts[1], "/")) {
			parts = slices.Insert(parts, 1, parts[0])
		}
		if s["privileged"] == true && len(parts) > 1 && isAlias(parts[0], parts[1]) && !covered(s, parts[1]) {
			s["volumes"] = append(as[[]any](s["volumes"]), parts[0]+":"+parts[1])
		} else {
			devices = append(devices, strings.Join(parts, ":"))
		}
	}
	if delete(s, "devices"); len(devices) > 0 {
		s["devices"] = devices
	}
}

// isAlias reports whether the device at the path device is plugged in, and name is only an alias
// for that device. The name is an alias if it differs from the path, or if the path is a symlink.
func isAlias(device, name string) bool {
	node, err := os.Stat(device)
	if err != nil || node.Mode()&fs.ModeDevice == 0 {
		return false
	}
	_, notLink := os.Readlink(device)
	return name != device || notLink == nil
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
