package install

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/node/install/internal/command"
)

// unbufferedOutput makes Python and ROS write each line at once. By default they buffer output that
// does not go to a terminal, and lose it if they are killed.
var unbufferedOutput = []string{"PYTHONUNBUFFERED=1", "RCUTILS_LOGGING_BUFFERED_STREAM=0", "ROSCONSOLE_STDOUT_LINE_BUFFERED=1"}

// environ returns the payload's environment. It consists of this process's environment, the
// payload's variables, and defaults for unset variables that programs expect.
func (d *DirSlot) environ(l *launch) []string {
	if l.compose != nil {
		return l.compose.Env()
	}
	env := command.Environ(command.SystemdVariables...)
	if l.as.UID != 0 {
		env = command.Environ(append([]string{"HOME", "USER", "LOGNAME"}, command.SystemdVariables...)...)
		env = append(env, "USER="+l.as.User, "LOGNAME="+l.as.User)
	}
	env = append(env, d.variables(l)...)
	isSet := func(names ...string) bool {
		return slices.ContainsFunc(env, func(kv string) bool {
			name, value, _ := strings.Cut(kv, "=")
			return value != "" && slices.Contains(names, name)
		})
	}
	if !isSet("HOME") { // systemd sets none for system services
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
	return slices.Concat(env, command.Unset(unbufferedOutput, env), []string{"PWD=" + l.dir})
}

// variables returns the variables configured for the payload, followed by Starling's own.
func (d *DirSlot) variables(l *launch) []string {
	return slices.Concat(d.cfg.Env, variables(l.settings, l.config, d.facts(l)))
}

func (d *DirSlot) facts(l *launch) []string {
	return d.ownVariables(l.dir, d.cfg.Data, d.cfg.Cache, l.Release.Version)
}

// ownVariables returns the variables that give a payload its directories, component and version.
func (s *slots) ownVariables(slot, data, cache, version string) []string {
	return []string{"STARLING_SLOT=" + slot, "STARLING_DATA=" + data, "STARLING_CACHE=" + cache, "STARLING_COMPONENT=" + s.component, "STARLING_VERSION=" + version}
}
