package composefile

import (
	"slices"
	"strings"
	"time"
)

// maxGrace bounds how long one group of services can delay a rollback.
const maxGrace = time.Hour

// A StopGroup is a set of services that may stop at the same time.
type StopGroup struct {
	Services []string
	Grace    time.Duration // the longest stop_grace_period among them, or 0
}

// StopOrder returns all services, in groups, in the order in which they must stop. Each service is
// in an earlier group than the services that it depends on.
func (p *Project) StopOrder() (groups []StopGroup) {
	for left := p.names(); len(left) > 0; {
		needed := map[string]bool{}
		for _, name := range left {
			for _, other := range dependencies(p.service(name)) {
				needed[other] = true
			}
		}
		g := StopGroup{Services: slices.DeleteFunc(slices.Clone(left), func(name string) bool { return needed[name] })}
		if len(g.Services) == 0 { // a cycle, which compose does not start
			g.Services = slices.Clone(left)
		}
		for _, name := range g.Services {
			if grace, err := time.ParseDuration(as[string](p.service(name)["stop_grace_period"])); err == nil {
				g.Grace = max(g.Grace, min(grace, maxGrace))
			}
		}
		left = slices.DeleteFunc(left, func(name string) bool { return slices.Contains(g.Services, name) })
		groups = append(groups, g)
	}
	return groups
}

// dependencies returns the services that s depends on, explicitly or by using their resources.
func dependencies(s object) []string {
	names := slices.Concat(sortedKeys(s["depends_on"]),
		beforeColons(s["depends_on"]), beforeColons(s["links"]), beforeColons(s["volumes_from"]))
	for _, key := range []string{"network_mode", "ipc", "pid", "uts", "cgroup"} {
		if name, ok := strings.CutPrefix(as[string](s[key]), "service:"); ok {
			names = append(names, name)
		}
	}
	return names
}

// beforeColons returns the part before the first colon of each string in v. v is a list of strings
// or a single string.
func beforeColons(v any) (names []string) {
	if one, ok := v.(string); ok {
		v = []any{one}
	}
	for _, item := range as[[]any](v) {
		name, _, _ := strings.Cut(as[string](item), ":")
		names = append(names, name)
	}
	return names
}
