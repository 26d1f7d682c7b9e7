package install

import (
	"os"
	"slices"
	"strings"
)

// environ is the environment of this process without some variables, and without what opens an operator's
// keys.
func environ(without ...string) []string {
	return slices.DeleteFunc(os.Environ(), func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return name == "STARLING_PASSPHRASE" || slices.Contains(without, name)
	})
}

// notForPayloads is what systemd says to this process alone.
var notForPayloads = []string{"NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC", "LISTEN_FDS", "LISTEN_PID", "LISTEN_FDNAMES", "PWD",
	"INVOCATION_ID", "JOURNAL_STREAM", "SYSTEMD_EXEC_PID", "MEMORY_PRESSURE_WATCH", "MEMORY_PRESSURE_WRITE"}

// environ is the payload's environment: ours, what programs expect of a service where that says
// nothing, and the words that tell a payload where it is.
func (d *DirSlot) environ(dir string, p Payload) []string {
	env := environ(notForPayloads...)
	env = append(env, d.cfg.Env...)
	said := func(names ...string) bool {
		return slices.ContainsFunc(env, func(kv string) bool {
			name, value, _ := strings.Cut(kv, "=")
			return value != "" && slices.Contains(names, name)
		})
	}
	if !said("HOME") { // systemd gives the system's services none
		env = append(env, "HOME="+d.cfg.Data)
	}
	if !said("PATH") {
		env = append(env, "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
	}
	if !said("LANG", "LC_ALL", "LC_CTYPE") {
		env = append(env, "LANG=C.UTF-8")
	}
	if cache := d.pythonCache(p.Slot); cache != "" && !said("PYTHONPYCACHEPREFIX", "PYTHONDONTWRITEBYTECODE") {
		env = append(env, "PYTHONPYCACHEPREFIX="+cache)
	}
	return append(append(env, "PWD="+dir), d.facts(dir, p)...)
}

// facts tell a payload where it is, and what.
func (d *DirSlot) facts(dir string, p Payload) []string {
	return []string{
		"STARLING_SLOT=" + dir, "STARLING_DATA=" + d.cfg.Data, "STARLING_CACHE=" + d.cfg.Cache,
		"STARLING_COMPONENT=" + d.component, "STARLING_VERSION=" + p.Release.Version,
	}
}
