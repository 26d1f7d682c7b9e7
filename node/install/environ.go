package install

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/container"
)

// environ is the payload's environment: ours, what programs expect of a service where that says
// nothing, and the words that tell a payload where it is.
func (d *DirSlot) environ(l *launch) []string {
	if l.compose != nil {
		return l.compose.Env()
	}
	env := command.Environ(command.SystemdVariables...)
	if l.as.UID != 0 {
		env = command.Environ(append([]string{"HOME", "USER", "LOGNAME"}, command.SystemdVariables...)...)
	}
	env = append(env, d.variables(l)...)
	isSet := func(names ...string) bool {
		return slices.ContainsFunc(env, func(kv string) bool {
			name, value, _ := strings.Cut(kv, "=")
			return value != "" && slices.Contains(names, name)
		})
	}
	if !isSet("HOME") { // systemd gives the system's services none
		env = append(env, "HOME="+d.cfg.Data)
	}
	if !isSet("PATH") {
		env = append(env, "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
	}
	if !isSet("LANG", "LC_ALL", "LC_CTYPE") {
		env = append(env, "LANG=C.UTF-8")
	}
	if cache := d.pythonCache(l.Slot); cache != "" && !isSet("PYTHONPYCACHEPREFIX", "PYTHONDONTWRITEBYTECODE") {
		env = append(env, "PYTHONPYCACHEPREFIX="+cache)
	}
	if container.ComposeFile(l.dir) != "" { // else podman-compose says what it did long after what came of it
		env = append(env, "PYTHONUNBUFFERED=1")
	}
	return append(env, "PWD="+l.dir)
}

// variables are those that were set for the payload, and those that tell it where it is, and what.
func (d *DirSlot) variables(l *launch) []string {
	return slices.Concat(d.cfg.Env, variables(l.settings, d.ownVariables(l.dir, d.cfg.Data, d.cfg.Cache, l.Release.Version)))
}

// ownVariables returns the variables that give a payload its directories, component and version.
func (s *slots) ownVariables(slot, data, cache, version string) []string {
	return []string{"STARLING_SLOT=" + slot, "STARLING_DATA=" + data, "STARLING_CACHE=" + cache, "STARLING_COMPONENT=" + s.component, "STARLING_VERSION=" + version}
}
