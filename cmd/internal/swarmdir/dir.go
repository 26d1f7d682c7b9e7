// Package swarmdir defines the layout of a swarm directory, which holds a machine's keys, its
// configuration and the state of its node.
package swarmdir

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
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
	// FreezeExpiryFile holds the date on which the last freeze file from this laptop expires.
	FreezeExpiryFile = "freeze-file.expires"
	// InviteIDFile holds the ID of the invite with which a colleague's laptop has joined.
	InviteIDFile = "invite-id"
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
	if s, err := Find(string(h)); err == nil {
		return "", problem.New(api.Usage, "select the swarm by its name: --swarm "+human.ShellQuote(s.Name), "%s is the name of a swarm, not its directory", h)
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

// Swarm returns the ID of the directory's swarm, or "" if it is unknown. A directory that only holds keys has
// it in its configuration.
func (h Dir) Swarm() string {
	if id, err := node.SwarmOf(h.Path("node")); err == nil {
		return id
	}
	if cfg, err := config.Load(h.Path(OperatorFile), nil); err == nil {
		return cfg.Swarm
	}
	return ""
}

// ShortName returns a swarm's ID without its random suffix.
func ShortName(swarm string) string {
	if i := strings.LastIndexByte(swarm, '.'); i > 0 {
		return swarm[:i]
	}
	return swarm
}

// Create creates the directory atomically. The function fill writes the content into a hidden
// sibling directory, which is then renamed. Leftovers of an interrupted attempt are removed first.
// This is safe because the keys among them were never used.
func (h Dir) Create(fill func(half Dir) error) (err error) {
	half := Dir(filepath.Join(filepath.Dir(string(h)), "."+filepath.Base(string(h))+".unfinished"))
	if err := durable.MkdirAll(string(half), 0o700); err != nil {
		return fmt.Errorf("create the swarm directory: %w", err)
	}
	lock := flock.New(half.Path("lock"))
	free, err := lock.TryLock()
	if err != nil {
		return fmt.Errorf("create the swarm directory: %w", err)
	}
	if !free {
		return problem.New(api.Locked, "wait for the other command to finish, or stop it", "another command is creating %s", h)
	}
	defer lock.Unlock() //nolint:errcheck // the process ends with it
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(string(half)))
		}
	}()
	left, err := os.ReadDir(string(half))
	if err != nil {
		return fmt.Errorf("create the swarm directory: %w", err)
	}
	for _, e := range left {
		if e.Name() == "lock" {
			continue
		}
		if err := os.RemoveAll(half.Path(e.Name())); err != nil {
			return fmt.Errorf("remove the files of an interrupted command: %w", err)
		}
	}
	if err := fill(half); err != nil {
		return err
	}
	if err := errors.Join(os.Remove(half.Path("lock")), durable.SyncDir(string(half)), os.Rename(string(half), string(h))); err != nil {
		return fmt.Errorf("create the swarm directory: %w", err)
	}
	return durable.SyncDir(filepath.Dir(string(h)))
}

// Trust returns the node's trust metadata or the trust metadata that was last signed on this
// machine, whichever is newer.
func (h Dir) Trust() (*trust.Set, error) {
	var newest *trust.Set
	for _, path := range []string{h.Path("node", "trust"), h.Path("trust")} {
		data, err := bounded.ReadFile(path, "trust metadata", trust.MaxBundleBytes)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read the trust metadata: %w", err)
		}
		b, err := trust.DecodeBundle(data)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
		s, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
		if newest == nil || s.Ref().Timestamp > newest.Ref().Timestamp {
			newest = s
		}
	}
	if newest == nil {
		return nil, problem.New(api.Usage, "select the swarm directory with --dir, or start the agent: starling agent", "no trust metadata in %s", h)
	}
	return newest, nil
}

// Freezes, unfreezes and rollout commands carry a counter, and the highest counter wins. The
// counter is based on the time, but also on the counters already used, because the clocks of
// laptops that share a key may differ.

// NextCounter returns and saves the counter for the next message of the given kind. The counter is
// the current time in Unix nanoseconds. If necessary, it is raised above the parameter known and
// above the last counter that this directory saved for that kind. An unreadable counter file is
// ignored, because it must not prevent the user from freezing updates. The counter is usable even
// if the error is not nil.
func (h Dir) NextCounter(kind string, known uint64) (uint64, error) {
	path := h.Path("keys", kind+".counter")
	var last uint64
	if data, err := os.ReadFile(path); err == nil {
		if n, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 64); err == nil && n <= math.MaxInt64 { // a larger value is no timestamp; it followed a counter signed with a stolen key
			last = n
		}
	}
	n := CounterAbove(last, known)
	return n, safefile.Write(path, fmt.Appendf(nil, "%d\n", n), 0o600)
}

// CounterAbove returns a counter that is higher than all used counters. This is the current time in
// Unix nanoseconds or the highest used counter plus one, whichever is larger.
func CounterAbove(used ...uint64) uint64 {
	n := uint64(max(time.Now().UnixNano(), 1)) // negative after 2262
	for _, u := range used {
		if u >= n && u+1 > u {
			n = u + 1
		}
	}
	return n
}
