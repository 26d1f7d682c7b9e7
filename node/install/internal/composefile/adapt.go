package composefile

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// adaptToPodmanCompose rewrites forms that some versions of podman-compose misread.
func adaptToPodmanCompose(s object) {
	for key, separator := range map[string]string{"sysctls": "=", "extra_hosts": ":"} {
		pairs, ok := s[key].(object)
		if !ok {
			continue
		}
		list := []any{}
		for _, name := range sortedKeys(pairs) {
			values, several := pairs[name].([]any)
			if !several {
				values = []any{pairs[name]}
			}
			for _, value := range values {
				list = append(list, fmt.Sprint(name, separator, value))
			}
		}
		s[key] = list
	}
	if s["scale"] != nil {
		child(s, "deploy")["replicas"] = s["scale"]
	}
	groups := as[[]any](s["group_add"])
	for i := range groups {
		groups[i] = fmt.Sprint(groups[i])
	}
	for _, mount := range as[[]any](s["volumes"]) {
		if mode, ok := at(mount, "tmpfs", "mode").(int); ok { // podman reads the digits as octal
			as[object](at(mount, "tmpfs"))["mode"] = strconv.FormatInt(int64(mode), 8)
		}
	}
}

// quoteHealthcheck rewrites a CMD health check as a quoted shell command, if the compose tool t
// would otherwise split the check's arguments incorrectly. Such splitting can make a failing check
// pass. podman-compose before 1.5 quotes the arguments incorrectly when it passes them to a shell,
// and podman's Docker API joins them with spaces. Other checks stay unchanged, because the image
// may have no shell.
func quoteHealthcheck(s object, t Tool) {
	test := as[[]any](at(s, "healthcheck", "test"))
	if len(test) < 2 || test[0] != "CMD" {
		return
	}
	var words []string
	hasSpaces := false
	for _, word := range test[1:] {
		text := fmt.Sprint(word)
		words, hasSpaces = append(words, human.ShellQuote(text)), hasSpaces || len(strings.Fields(text)) != 1
	}
	if t.PodmanCompose && t.Version.Before(Version{1, 5}) || t.Podman && !t.PodmanCompose && hasSpaces {
		as[object](s["healthcheck"])["test"] = []any{"CMD-SHELL", strings.Join(words, " ")}
	}
}

// nameExternals gives each external volume and network an explicit name. Otherwise old versions of
// podman-compose would prefix the project's name, and so create a new, empty volume.
func (p *Project) nameExternals() {
	for _, kind := range []string{"volumes", "networks"} {
		for key, resource := range as[object](p.model[kind]) {
			if at(resource, "external") == true && at(resource, "name") == nil {
				as[object](resource)["name"] = key
			}
		}
	}
}

// adaptToVersionedFormat adapts the project to docker-compose before 1.28, which Ubuntu 20.04 has.
// It sets a file format version and removes pull_policy. Removing that key is safe, because the
// tool pulls only missing images, and the node loads all images before each start.
func (p *Project) adaptToVersionedFormat() {
	p.model["version"] = "2.4"
	if p.Uses("secrets") {
		p.model["version"] = "3.7"
	} else {
		delete(p.model, "secrets")
	}
	for _, name := range p.names() {
		delete(p.service(name), "pull_policy")
	}
}
