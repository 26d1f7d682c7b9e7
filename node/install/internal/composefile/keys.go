package composefile

import (
	"maps"
	"slices"
	"strings"
)

// Keys returns the compose keys that the project sets, sorted. A service's keys are paths without
// service names and list indexes, such as "healthcheck.retries". Top-level keys start with "/", as
// in "/volumes.driver". If a tool's support for a key depends on its value, the value is appended,
// as in "volumes.type=image".
func (p *Project) Keys() []string {
	keys := keySet{}
	for _, name := range p.names() {
		for key, value := range p.service(name) {
			keys.add(key, value)
		}
	}
	for _, kind := range []string{"volumes", "networks", "configs", "secrets"} {
		for _, resource := range as[object](p.model[kind]) {
			keys.add("/"+kind, resource)
		}
	}
	return slices.Sorted(maps.Keys(keys))
}

// freeForm lists the keys whose subkeys are chosen by the user and not defined by the compose
// specification.
var freeForm = strings.Fields("annotations aux_addresses build driver_opts environment extends extra_hosts " +
	"labels options storage_opt sysctls ulimits")

// valued are the keys whose support depends on their value.
var valued = strings.Fields("depends_on.condition pid volumes.type /networks.driver /volumes.driver")

type keySet map[string]bool

func (keys keySet) add(path string, value any) {
	key := path[strings.LastIndex(path, ".")+1:]
	if strings.HasPrefix(key, "x-") {
		return
	}
	switch value := value.(type) {
	case nil:
	case []any:
		for _, item := range value {
			keys.add(path, item)
		}
	case object:
		keys.addObject(path, value, slices.Contains(freeForm, key))
	case bool:
		onByDefault := key == "create_host_path" || key == "attach" || key == "enable_ipv4" || key == "required"
		if value != onByDefault {
			keys[path] = true
		}
	case string:
		if slices.Contains(valued, path) {
			kind, _, _ := strings.Cut(value, ":")
			path += "=" + kind
		} else if path == "links" && strings.Contains(value, ":") {
			path += "=alias"
		}
		if value != "" {
			keys[path] = true
		}
	default:
		keys[path] = true
	}
}

func (keys keySet) addObject(path string, o object, opaque bool) {
	for name, child := range o {
		switch {
		case opaque:
			keys[path] = true
		case path == "depends_on" || path == "networks":
			for key, value := range as[object](child) {
				keys.add(path+"."+key, value)
			}
		default:
			keys.add(path+"."+name, child)
		}
	}
}

// within reports whether key equals parent or is nested in parent.
func within(key, parent string) bool {
	rest, ok := strings.CutPrefix(key, parent)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '=')
}

// Uses reports whether a service sets key, or a key below it.
func (p *Project) Uses(key string) bool {
	return slices.ContainsFunc(p.Keys(), func(k string) bool { return within(k, key) })
}
