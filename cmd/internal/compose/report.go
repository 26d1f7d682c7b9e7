package compose

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// A report collects the findings for a Result, without duplicates.
type report struct{ Result }

func (r *report) warn(name, what, advice string) { addFinding(&r.Warnings, name, what, advice) }

func (r *report) note(name, what, advice string) { groupFinding(&r.Notes, name, what, advice) }

func (r *report) need(name, what, advice string) { groupFinding(&r.Needs, name, what, advice) }

// groupFinding adds a finding to the list. If the list already has a finding with the same text and
// advice, groupFinding adds the name to that finding instead.
func groupFinding(list *[]bundle.Warning, name, what, advice string) {
	i := slices.IndexFunc(*list, func(w bundle.Warning) bool { return w.What == what && w.Advice == advice })
	if name = display(name); i < 0 {
		addFinding(list, name, what, advice)
	} else if w := &(*list)[i]; !slices.Contains(strings.Split(w.Name, ", "), name) {
		w.Name += ", " + name
	}
}

func addFinding(list *[]bundle.Warning, name, what, advice string) {
	*list = lists.AppendNew(*list, bundle.Warning{Name: display(name), What: what, Advice: advice})
}

// needPath records that robots must provide the file or directory at path. The caller must have
// substituted the known variables in path with variables.preview.
func (r *report) needPath(path string) {
	switch {
	case path == "" || strings.HasPrefix(path, mark+"{STARLING_"):
	case strings.HasPrefix(path, "~") || strings.HasPrefix(path, mark+"{HOME}"):
		r.warn(path, "on a robot under systemd, the home directory is the component's data directory, which starts empty",
			"for a user's files, give the absolute path, or set HOME under \"env\" in robot.yaml")
	default:
		r.need(path, "this file or directory", "if the source of a mount is missing, compose creates an empty directory")
	}
}

// reportVariables reports the variables that robots must set, and the variables whose values were
// fixed at build time.
func (p *project) reportVariables() {
	const advice = "set values with \"starling config set\", under \"env\" in robot.yaml or starling-release.yaml, or in .env"
	unset := map[string]bool{} // true if it is required
	var scan func(text string) string
	scan = func(text string) string {
		for _, r := range references(text) {
			value, known := p.vars.values[r.name]
			if required := strings.HasSuffix(r.op, "?"); !known && (r.op == "" || required) || r.op == ":?" && value == "" {
				unset[r.name] = unset[r.name] || required
			} else if !known && strings.HasSuffix(r.op, "-") {
				scan(r.arg)
			}
		}
		return text
	}
	mapStrings(p.model, scan)
	for _, values := range p.vars.envFiles {
		for _, value := range values {
			scan(value)
		}
	}
	for _, name := range p.inherited() {
		scan(reference{name: name}.String())
	}
	for _, name := range slices.Sorted(maps.Keys(unset)) {
		if unset[name] {
			p.report.warn(name, "is a required variable that the release does not set: a robot without a setting for it defers the release",
				advice)
			p.report.need(name, "a value for this variable", advice)
		} else {
			p.report.need(name, "a value for this variable, which is otherwise empty", advice)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.vars.fixed)) {
		value := p.vars.fixed[name]
		if shell, ok := os.LookupEnv(name); ok && shell != value {
			p.report.warn(name, fmt.Sprintf("is set in this shell, but shell variables are ignored: the release uses %q", value),
				"to change it, set it in .env or under \"env\" in starling-release.yaml")
		}
		p.report.note(name+"="+value, "selects images, files or services for all robots",
			"a different value on a robot has no effect on this selection")
	}
	if shell := os.Getenv("COMPOSE_FILE"); shell != "" && shell != p.vars.values["COMPOSE_FILE"] {
		p.report.warn("COMPOSE_FILE", "is set in this shell, but shell variables are ignored", "set it in .env")
	}
}

// inherited returns the variables that the project uses by name alone, without the ${NAME} syntax,
// such as an environment entry that has no value.
func (p *project) inherited() (names []string) {
	for _, s := range p.services() {
		for _, item := range as[[]any](s["environment"]) {
			if name := as[string](item); !strings.ContainsAny(name, "="+mark) {
				names = append(names, name)
			}
		}
		for name, value := range as[object](s["environment"]) {
			if value == nil {
				names = append(names, name)
			}
		}
	}
	for _, kind := range []string{"configs", "secrets"} {
		for _, c := range objects(p.model[kind]) {
			if name, ok := c["environment"].(string); ok {
				names = append(names, name)
			}
		}
	}
	return names
}

// reportResources lists the devices, runtimes and engine objects that robots must provide.
func (p *project) reportResources() {
	for _, s := range p.services() {
		for _, item := range as[[]any](s["devices"]) {
			device, _ := cutColon(p.vars.preview(as[string](item)))
			p.report.need(device, "this device", "a service does not start without its devices")
		}
		if runtime := p.vars.preview(as[string](s["runtime"])); runtime != "" {
			p.report.need(runtime, "this container runtime", "install it before you ship")
		}
		if s["gpus"] != nil || as[object](as[object](as[object](s["deploy"])["resources"])["reservations"])["devices"] != nil {
			p.report.need("GPU", "a container engine with GPU support", "install the vendor's container toolkit")
		}
		p.reportTool(s)
	}
	for _, volume := range objects(p.model["volumes"]) {
		if device := p.vars.preview(as[string](as[object](volume["driver_opts"])["device"])); strings.HasPrefix(device, "/") {
			p.report.need(device, "this file or directory", "a volume is bound to this path")
		}
	}
	for _, kind := range []string{"networks", "volumes", "configs", "secrets"} {
		for key, resource := range objects(p.model[kind]) {
			name, named := resource["name"].(string)
			if !named {
				name = key
			}
			if resource["external"] == true {
				p.report.need(p.vars.preview(name), "an existing "+strings.TrimSuffix(kind, "s")+" with this name", "compose does not create external "+kind)
			} else if kind == "volumes" && !named {
				p.report.note(key, "this volume belongs to the component and starts empty",
					"to reuse a volume from an earlier \"docker compose up\", give its name, such as name: "+p.name+"_"+key)
			}
		}
	}
}

// reportTool reports the keys of service s that podman-compose ignores, and that therefore need
// Docker's compose tool. It checks only the common keys; robots check the complete list.
func (p *project) reportTool(s object) {
	const (
		dockersTool = "Docker's compose tool, because podman-compose ignores this key"
		advice      = "install docker-compose, which also works with podman.socket"
	)
	for _, key := range []string{"gpus", "ipc"} {
		if s[key] != nil {
			p.report.need(key, dockersTool, advice)
		}
	}
	for _, dependency := range objects(s["depends_on"]) {
		if dependency["condition"] == "service_completed_successfully" {
			p.report.need("service_completed_successfully", dockersTool, advice)
		}
	}
	for _, key := range []string{"group_add", "network_mode", "pid"} {
		if s[key] != nil {
			p.report.need(key, "Docker's compose tool, or a newer podman-compose than Debian 12 has", advice)
		}
	}
}
