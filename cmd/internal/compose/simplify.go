package compose

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// simplify prepares the project for robots. It removes settings that have no effect there, and
// rejects features that a release does not support. It also converts settings back to the short
// syntax, which old compose tools understand too.
func (p *project) simplify() (err error) {
	for _, key := range []string{"jobs", "models"} {
		if len(as[object](p.model[key])) > 0 {
			err = errors.Join(err, fmt.Errorf("%s are not supported in a release: remove them", key))
		}
	}
	maps.DeleteFunc(p.model, func(key string, _ any) bool { return strings.HasPrefix(key, "x-") && key != "x-podman" })
	for _, kind := range []string{"configs", "secrets"} {
		for _, c := range objects(p.model[kind]) {
			if c["environment"] != nil { // the loader has inserted this machine's value
				delete(c, "content")
				delete(c, "x-#value")
			}
		}
	}
	for _, v := range objects(p.model["volumes"]) {
		if options := as[object](v["driver_opts"]); options["device"] != nil {
			options["device"] = strings.TrimPrefix(fmt.Sprint(options["device"]), onRobot)
		}
	}
	for name, s := range p.services() {
		for _, hook := range as[[]any](s["pre_start"]) {
			for _, key := range []string{"image", "volumes", "env_file", "label_file"} {
				if as[object](hook)[key] != nil {
					err = errors.Join(err, fmt.Errorf("service %s: pre_start with its own %s is not "+
						"supported: use a separate service and depends_on", name, key))
				}
			}
		}
		p.removeIneffective(name, s)
		shortenLists(s)
		shortenMappings(s)
	}
	return err
}

// swarmKeys are the keys of deploy that only Docker Swarm reads.
var swarmKeys = []string{"endpoint_mode", "labels", "mode", "placement", "rollback_config", "update_config"}

func (p *project) removeIneffective(name string, s object) {
	policy := as[string](s["pull_policy"])
	if !slices.Contains([]string{"", "never", "missing", "if_not_present"}, policy) {
		p.report.warn("service "+name, "pull_policy "+policy+" has no effect: robots run the image in the release",
			"pull or build the image before you ship")
	}
	s["pull_policy"] = "never"
	for _, key := range []string{"build", "develop", "platform", "pull_refresh_after"} {
		delete(s, key)
	}
	deploy := as[object](s["deploy"])
	for _, key := range swarmKeys {
		if deploy[key] != nil {
			p.report.warn("service "+name, "deploy."+key+" has no effect outside Docker Swarm", "remove it")
			delete(deploy, key)
		}
	}
}

// mapItems replaces each item of a list that is a YAML mapping with the result of the function
// replace.
func mapItems(list any, replace func(object) any) {
	items := as[[]any](list)
	for i, item := range items {
		if o, ok := item.(object); ok {
			items[i] = replace(o)
		}
	}
}

func shortenLists(s object) {
	mapItems(s["ports"], func(port object) any {
		if port[written] != nil {
			return port[written]
		}
		return port
	})
	mapItems(s["devices"], func(d object) any {
		long := fmt.Sprintf("%s:%s:%s", d["source"], cmp.Or(d["target"], d["source"]), cmp.Or(d["permissions"], "rwm"))
		return cmp.Or(as[string](d[written]), long)
	})
	for _, kind := range []string{"configs", "secrets"} {
		mapItems(s[kind], func(use object) any {
			if len(use) == 1 {
				return use["source"]
			}
			return use
		})
	}
}

func shortenMappings(s object) {
	for _, key := range []string{"environment", "labels", "annotations", "sysctls"} {
		values := as[object](s[key])
		for name, value := range values {
			if value != nil {
				values[name] = fmt.Sprint(value) // as Docker converts numbers and booleans
			}
		}
	}
	hosts := as[[]any](s["extra_hosts"])
	for i := range hosts {
		hosts[i] = strings.Replace(as[string](hosts[i]), "=", ":", 1)
	}
	var plain []any
	for name, dependency := range objects(s["depends_on"]) {
		if dependency["required"] == true {
			delete(dependency, "required")
		}
		if len(dependency) == 1 && dependency["condition"] == "service_started" {
			plain = append(plain, name)
		}
	}
	if len(plain) > 0 && len(plain) == len(as[object](s["depends_on"])) {
		s["depends_on"] = plain
	}
}
