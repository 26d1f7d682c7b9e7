package robotenv

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
)

// Values are meant for containers, so they must not configure the engine or the compose tool on the
// host. They stay out of those programs' environments wherever there is another way to pass them.

// hostVariable matches the variables that engines, compose tools, their interpreters and their helper
// programs are known to read.
var hostVariable = regexp.MustCompile(`^(?:` +
	`(?:_?CONTAINERS?|COMPOSE|DOCKER|PODMAN|BUILDAH|BUILDKIT|BUILDX|STORAGE|REGISTRY|REGISTRIES|CNI|NETAVARK|CONMON|CRUN|RUNC|` +
	`LD|XDG|DBUS|SSL|SSH|LC|OTEL|BASH|GLIBC|MALLOC|LISTEN|SYSTEMD)_.*|PYTHON.*|GO[A-Z]+|(?i:(?:https?|ftp|all|no)_proxy)|` +
	`PATH|HOME|USER|LOGNAME|SHELL|ENV|IFS|PWD|TMP|TEMP|TMPDIR|LANG|LANGUAGE|LOCPATH|GCONV_PATH|NOTIFY_SOCKET|(?:REQUESTS|CURL)_CA_BUNDLE)$`)

// ForHost returns c without the values that are known to configure an engine or a compose tool. It is
// for commands on the host that can receive values only in their environment.
func (c Config) ForHost() Config {
	c.Values = maps.Clone(c.Values)
	maps.DeleteFunc(c.Values, func(name, _ string) bool { return hostVariable.MatchString(name) })
	return c
}

// A Route is the way in which an engine's "run" command receives a value for the container.
type Route int

const (
	// InFile is an env file, which cannot hold a line break.
	InFile Route = iota
	// InEnvironment is the engine's own environment.
	InEnvironment
	// InArguments is the command line, which all users can read.
	InArguments
)

// RouteOf returns the most private route on which a value does not configure the engine.
func RouteOf(name, value string) Route {
	switch {
	case !strings.ContainsAny(value, "\r\n"):
		return InFile
	case !hostVariable.MatchString(name):
		return InEnvironment
	}
	return InArguments
}

// CheckRoutes returns an error if a secret would be on the engine's command line.
func (c Config) CheckRoutes() error {
	for _, name := range c.Secrets {
		if RouteOf(name, c.Values[name]) == InArguments {
			return fmt.Errorf("the secret %s has several lines and would configure the container engine: rename it, or make it one line", name)
		}
	}
	return nil
}
