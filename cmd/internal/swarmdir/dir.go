package swarmdir

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
)

// Dir is the path of a swarm directory. An operator's has keys/ and operator.yaml, and a robot's
// has robot.yaml. The node's state is in node/.
type Dir string

// Path joins parts to the directory's path.
func (h Dir) Path(parts ...string) string {
	return filepath.Join(append([]string{string(h)}, parts...)...)
}

// The configuration files in a swarm directory.
const (
	// OperatorFile configures an operator's node.
	OperatorFile = "operator.yaml"
	// RobotFile configures a robot's node.
	RobotFile = "robot.yaml"
)

// The source file of the fleet configuration.
const (
	// FleetConfigFile is its default name in an operator's directory.
	FleetConfigFile = "fleet-config.yaml"
	// FleetConfigVariable is the environment variable that selects another file.
	FleetConfigVariable = "STARLING_FLEET_CONFIG"
)

// FleetConfig returns the path of the fleet configuration's source file, unless a flag names another.
func (h Dir) FleetConfig() string {
	return cmp.Or(os.Getenv(FleetConfigVariable), h.Path(FleetConfigFile))
}

// ConfigFile returns the path of the node's configuration.
func (h Dir) ConfigFile() (string, error) {
	for _, name := range []string{OperatorFile, RobotFile} {
		if _, err := os.Stat(h.Path(name)); err == nil {
			return h.Path(name), nil
		}
	}
	if !safefile.Missing(h.KeyFile(trust.RoleOperator)) {
		return "", h.unconfigured()
	}
	return "", problem.New(api.Usage, "create a swarm (starling init NAME), join a swarm (starling join FILE), or select its directory with --dir",
		"no swarm found in %s: it contains neither %s nor %s", h, OperatorFile, RobotFile)
}

// unconfigured returns the error for an operator's directory without a configuration file. The hint
// explains how to recreate the file, or how to restore the node if its state is also missing.
func (h Dir) unconfigured() error {
	next := "restore the node through the socket of a robot's agent: starling restore " + human.ShellQuote(h.Path("keys")) + " --addr unix:SOCKET"
	if swarm, err := node.SwarmOf(h.Path("node")); err == nil {
		next = fmt.Sprintf(`recreate the file, and add a "profile:" line if the swarm's network profile is not lan: printf 'swarm: %s\ndir: node\nbase: true\n' >%s`, swarm, human.ShellQuote(h.Path(OperatorFile)))
	}
	return problem.New(api.Usage, next, "%s contains an operator's keys, but %s is missing", h, OperatorFile)
}

// Base returns the directory that holds this user's swarm directories and the builder's key. Without
// $HOME, as in a system service, it takes the home directory from the user database.
func Base() (string, error) {
	dir, err := os.UserConfigDir()
	if err == nil {
		return filepath.Join(dir, "starling"), nil
	}
	if u, unknown := user.Current(); os.Getenv("XDG_CONFIG_HOME") == "" && unknown == nil && filepath.IsAbs(u.HomeDir) {
		if runtime.GOOS == "darwin" {
			return filepath.Join(u.HomeDir, "Library", "Application Support", "starling"), nil
		}
		return filepath.Join(u.HomeDir, ".config", "starling"), nil
	}
	return "", problem.New(api.Usage, "set $HOME, or select a directory with --dir", "cannot find the user's configuration directory: %v", err)
}

// KeyFile returns the path of a role's key.
func (h Dir) KeyFile(role string) string { return h.Path("keys", role+".key") }

// NextKeyFile returns the path of the replacement for a role's key during a key rotation. The file
// is written before the new key is sent to the swarm, and is renamed once the swarm uses that key.
// The valid key is therefore always in this file or in KeyFile. If KeyFile is a symbolic link, this
// file is next to the link's target, so that a key on a USB stick stays on the stick.
func (h Dir) NextKeyFile(role string) string { return safefile.Resolve(h.KeyFile(role)) + ".next" }

// WriteOperatorConfig writes operator.yaml. The parameter links holds additional lines of YAML with
// the network settings.
func (h Dir) WriteOperatorConfig(swarm, name, links string) error {
	text := fmt.Sprintf("# Configuration of the operator's node. To start the node, run: starling agent\nswarm: %s\nname: %s\ndir: node\nbase: true\n%s",
		config.Word(swarm), config.Word(name), links)
	return safefile.Write(h.Path(OperatorFile), []byte(text), 0o600)
}

// ShortName returns a swarm's ID without its random suffix.
func ShortName(swarm string) string {
	if i := strings.LastIndexByte(swarm, '.'); i > 0 {
		return swarm[:i]
	}
	return swarm
}
