package config

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Added returns the configuration of a component that a release adds. It has the account, devices, limits and
// sandbox of a configured program, preferably of "app", but not that program's commands, variables and ports.
// The release thus gets nothing that a release of that program could not have.
//
// mayRun is false if the node starts no configured program itself. It then does not know their restrictions.
func (c *Config) Added(name string) (added Component, mayRun bool) {
	added = Component{Driver: "dirslot", Dir: filepath.Join(c.Dir, "slots", name), Grace: defaultGrace, defaultGrace: true}
	names := append([]string{manifest.DefaultComponent}, slices.Sorted(maps.Keys(c.Components))...)
	like, mayRun := c.Components[lists.First(names, func(n string) bool { return c.Components[n].Driver == "dirslot" && c.Components[n].Unit == "" })]
	added.User, added.Groups, added.Devices, added.Limits = like.User, like.Groups, like.Devices, like.Limits
	added.Container = Container{Engine: like.Container.Engine, Options: sharedOptions(like.Container.Options)}
	added.Service = maps.Clone(like.Service)
	maps.DeleteFunc(added.Service, func(property, _ string) bool { return isPrivateProperty(property) })
	return added, mayRun
}

// isPrivateProperty reports whether a property of a systemd service holds a command, variables or secrets.
func isPrivateProperty(name string) bool {
	command := strings.HasPrefix(name, "Exec") && name != "ExecPaths"
	return command || strings.HasPrefix(name, "Environment") || strings.Contains(name, "Credential") || name == "WorkingDirectory"
}

// privateOptions are the options of a container engine that belong to one program. Each takes a value.
var privateOptions = []string{"--env", "-e", "--env-file", "--secret", "--publish", "-p", "--entrypoint", "--workdir", "-w"}

// sharedOptions returns the options without privateOptions and their values.
func sharedOptions(options []string) (shared []string) {
	for i := 0; i < len(options); i++ {
		name, _, _ := strings.Cut(options[i], "=")
		if !strings.HasPrefix(name, "--") { // a short option may be followed directly by its value
			name = name[:min(len(name), 2)]
		}
		switch {
		case !slices.Contains(privateOptions, name):
			shared = append(shared, options[i])
		case name == options[i]:
			i++
		}
	}
	return shared
}
