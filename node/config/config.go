// Package config reads the configuration of a node. The sources are a YAML file, the environment
// and flags, and each overrides the previous one.
//
// Every default is safe, so a robot's file can be as short as four lines. An unknown key is an
// error that shows the line and column, because a misspelt safety setting must not be ignored
// silently.
package config

import (
	"errors"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

// ErrConfig is wrapped by every configuration error.
var ErrConfig = errors.New("config")

// Config is the configuration of a node. The zero value with Dir set describes a robot that has not
// joined a swarm yet.
type Config struct {
	// Dir is the state directory (required). It holds the node's key, the swarm state, the update
	// records and the installed releases. Its disk must keep synced data across a power cut. If
	// "starling join" created the directory, the state is in the subdirectory "node". All relative
	// paths in the configuration are resolved against the directory of the configuration file.
	Dir string `yaml:"dir"`
	// Swarm is the name of the swarm, with or without its random suffix. If it is set, it must match
	// the invite.
	Swarm string `yaml:"swarm"`
	// Name is the name that the robot requests when it joins. The default is the host name. The
	// operator's node appends a number if the name is taken.
	Name string `yaml:"name"`
	// Join is the path of the invite file. It is needed until the robot has joined.
	Join string `yaml:"join"`
	// Listen holds the addresses to listen on.
	Listen Listen `yaml:"listen"`
	// Advertise is the IP address, without a port, at which other members reach this robot. By
	// default the node detects it.
	Advertise string `yaml:"advertise"`
	// Profile selects the timeouts and intervals for the type of network: "lan" (default; wired or
	// good Wi-Fi), "mesh" (a lossy radio mesh), "narrow" (a shared radio below 1 Mbit/s) or "local"
	// (all nodes on one machine). All members of a swarm must use the same profile.
	Profile string `yaml:"profile"`
	// Components are the separately updated parts of the robot's software, by name. The default is
	// one component "app" with default settings.
	Components map[string]Component `yaml:"components"`
	// FixedComponents, if true, keeps releases from adding components. By default, a signed release
	// can add a component, which gets the restrictions of "app".
	FixedComponents bool `yaml:"fixed_components"`
	// Window is the update window of all components, such as "Mon-Fri 22:00-05:00 Europe/Berlin".
	// Outside it, the robot downloads releases and rolls back, but activates no update. If the
	// rollout's plan has a window too, both must be open. By default the robot updates at any time.
	Window string `yaml:"window"`
	// TrustClock, if true, lets update windows open although the system clock is not synchronized. Set
	// it on a robot that has a correct clock but no time service. The clock must still agree with the
	// swarm's signed time.
	TrustClock bool `yaml:"trust_clock"`
	// Measure configures metric sources and thresholds.
	Measure Measure `yaml:"measure"`
	// Reserve is the disk space that downloads always leave free, so that the node can still write
	// its own state. The default is 64 MiB.
	Reserve Bytes `yaml:"reserve"`
	// Store limits the image cache, which holds imported images and delta packs.
	Store Store `yaml:"store"`
	// Audit limits the audit log.
	Audit Audit `yaml:"audit"`
	// Transfer limits how image transfers use this machine's network links.
	Transfer Transfer `yaml:"transfer"`
	// Network adapts the node to restrictive networks.
	Network Network `yaml:"network"`
	// Alerts configures alert rules and channels.
	Alerts Alerts `yaml:"alerts"`
	// Scraped configures the Prometheus endpoint of this node.
	Scraped Prometheus `yaml:"prometheus" toggle:"enabled" example:"listen: HOST:PORT"`
	// API is the path of the Unix socket for the local API. The default is api.sock in Dir.
	API string `yaml:"api"`
	// APIGroup is a Unix group that may use the parts of the local API that the robot's program
	// needs: the status (read-only), the update lock and the download conditions. By default only
	// the socket's owner has access.
	APIGroup string `yaml:"api_group"`
	// Base makes the node run no program if true, as on a base station. The machine downloads releases
	// for the robots only if it has also joined with an invite for a base station.
	Base bool `yaml:"base"`
	// Log sets the log level and format.
	Log Log `yaml:"log"`

	tolerated  error
	ambiguous  []string
	formerName string
}

// Listen holds the node's listen addresses in the form HOST:PORT or :PORT. With port 0, the node
// picks a free port once and keeps using it.
type Listen struct {
	Gossip  string `yaml:"gossip"`  // the address for membership gossip (UDP and TCP); the default is ":7946"
	Bulk    string `yaml:"bulk"`    // the address for image and metadata transfers (TCP); the default is ":7947"
	Control string `yaml:"control"` // the address for Raft, health reports and freezes (TCP); the default is ":7948"
}

// A Component configures how one part of the robot's software is installed and monitored.
type Component struct {
	// Driver selects how releases are installed. "dirslot" (default) runs a program, a container or
	// a compose file from A/B slots. "data" installs files without a program, such as models and
	// maps. "exec" delegates to your own driver script.
	Driver string `yaml:"driver"`
	// Dir is the directory for the component's two slots, which each hold one release. The default
	// is slots/NAME in the node's Dir.
	Dir string `yaml:"dir"`
	// Run is the program's command, as a list of arguments. A relative path starts in the release's
	// directory. It overrides the release's command.
	Run []string `yaml:"run"`
	// Unit is the systemd unit that runs the program. "starling adopt" sets it.
	Unit string `yaml:"unit"`
	// Script is the path of the driver script. It is required for driver "exec".
	Script string `yaml:"script"`
	// Can lists the capabilities of the driver script, which a release may require: "atomic"
	// (activation is safe against a power cut), "ab" (the previous release stays intact) and
	// "reboot" (activation needs a reboot).
	Can []string `yaml:"can"`
	// Reload is a command for driver "data", as a list of arguments. It runs after the symlink
	// "current" has changed, to notify the programs that use the files.
	Reload []string `yaml:"reload"`
	// Env holds environment variables specific to this machine, for the program and its probes,
	// such as "LIDAR: /dev/ttyUSB1". They override the release's variables.
	Env Variables `yaml:"env" legacy:"verbatim"`
	// Limits are the program's resource limits.
	Limits Limits `yaml:"limits"`
	// User is the account that runs the program, instead of root or the release's user.
	User string `yaml:"user"`
	// Groups are supplementary groups of the program. If the release also lists groups, only those
	// in both lists apply.
	Groups []string `yaml:"groups"`
	// Devices are the only devices that the program may open, such as [/dev/ttyUSB0, /dev/video*].
	// If the release also lists devices, only those in both lists apply.
	Devices []string `yaml:"devices"`
	// Service holds additional properties of the program's systemd service, such as "Nice: -5" or
	// "LimitRTPRIO: 99" (systemd.exec(5)). They apply if systemd runs the node.
	Service map[string]string `yaml:"service"`
	// Container configures releases that are container images.
	Container Container `yaml:"container"`
	// RestoreData backs up $STARLING_DATA before another release starts, and restores the backup on
	// a rollback. The backup needs disk space. If the key is absent, the release decides.
	RestoreData bool `yaml:"restore_data"`
	// Hooks is a directory of hook scripts. It has one subdirectory for each hook point, with
	// executables named like quiesce/10-park.
	Hooks string `yaml:"hooks"`
	// Grace is the time between the stop signal and SIGKILL. If the key is absent, the release decides.
	// The default is 10s.
	Grace time.Duration `yaml:"grace"`
	// StopSignal is the signal that stops the program: SIGTERM, SIGINT, SIGHUP, SIGQUIT,
	// SIGUSR1 or SIGUSR2. It overrides the release's stop signal. The default is SIGINT for ROS
	// launchers and recorders, and otherwise SIGTERM.
	StopSignal string `yaml:"stop_signal"`
	// MinHealthy is how long a new release must run without a failed probe before the robot commits
	// (keeps) it. The default is 1m, or 1s for driver "data". It applies only to updates outside a
	// rollout: the first install, and a robot that catches up later. A rollout uses its own plan.
	MinHealthy time.Duration `yaml:"min_healthy"`
	// HealthyDeadline is the time that a new release has to become healthy, counted from its start.
	// After that it is rolled back. The default is 15m. It must exceed MinHealthy.
	HealthyDeadline time.Duration `yaml:"healthy_deadline"`
	// Probes are health checks, in addition to those of the release. Without any probes, the
	// program is considered healthy while it runs.
	Probes []Probe `yaml:"probes"`
	// Gate is the update lock, with which the application controls when the robot may activate a
	// release.
	Gate Gate `yaml:"gate"`

	defaultGrace bool // the file does not set Grace
	keepsData    bool // the file sets RestoreData to false
}

// Container configures how this machine runs releases that are container images.
type Container struct {
	// Engine is the container engine: "podman", "docker" or the path of either. By default the node
	// selects an installed engine.
	Engine string `yaml:"engine"`
	// Options are extra arguments for the engine's run command, as a list, such as [--ipc=host].
	Options []string `yaml:"options"`
}

// A Probe is a periodic health check of the program. Exactly one of Exec, HTTP and File is set.
type Probe struct {
	Name string   `yaml:"name"` // the probe's name in reports and messages
	Exec []string `yaml:"exec"` // a command, as a list of arguments; exit code 0 means healthy
	HTTP string   `yaml:"http"` // a URL; a 2xx response means healthy
	File string   `yaml:"file"` // a file that must exist; a relative path starts at $STARLING_DATA
	// Contains is text that File must contain.
	Contains string `yaml:"contains"`
	// MaxAge is the longest allowed time since File was last written.
	MaxAge  time.Duration `yaml:"max_age"`
	Every   time.Duration `yaml:"every"`   // the interval between checks; the default is 2s
	Timeout time.Duration `yaml:"timeout"` // how long to wait for a response; the default is 5s
	// FailAfter is the number of consecutive failed checks after which the program is unhealthy.
	// The default is 3.
	FailAfter int `yaml:"fail_after"`
	// StartAfter is the program's startup period. Failed checks are ignored until it has passed or
	// a check has succeeded. The default is 0.
	StartAfter time.Duration `yaml:"start_after"`
}

// Gate configures the robot's update lock. The application operates it with "starling lock".
type Gate struct {
	// Mode selects when the robot may activate a release: "permit" (only while the application
	// permits it), "hold" (unless the application holds the lock) or "none" (at any time). If the key
	// is absent, the running release decides. By default there is no lock.
	Mode string `yaml:"mode"`
}

// Log sets the level and format of the node's log.
type Log struct {
	Level  string `yaml:"level"`  // "debug", "info" (default), "warn" or "error"
	Format string `yaml:"format"` // "text" (default) or "json"
}

// Bytes is a size such as "64MiB", "2MB" or a plain number of bytes.
type Bytes int64

// UnmarshalText reads a size.
func (b *Bytes) UnmarshalText(text []byte) error {
	n, err := human.Bytes(string(text))
	if err == nil {
		*b = Bytes(n)
	}
	return err
}

// String formats b exactly, as UnmarshalText reads it.
func (b Bytes) String() string { return human.FormatBytesExact(int64(b)) }

// Load reads the configuration file at path, applies the overrides in env (in the format of
// os.Environ) and validates the result. An empty path is treated as an empty file in the current
// directory. Load accepts the mistakes that earlier releases accepted, so that a robot still starts
// after an update; see [Config.Tolerated].
func Load(path string, env []string) (*Config, error) {
	src, err := open(path, env)
	if err != nil {
		return nil, err
	}
	c, _, err := src.loadCompatibly()
	return c, err
}

// Parse decodes a file as Load does, without environment, defaults or validation. Errors show
// the line and mark the column.
func Parse(data []byte) (*Config, error) {
	c, src := &Config{}, source{data: data}
	_, strictErr := src.decode(yamlfile.Strict, c)
	if strictErr == nil {
		return c, nil
	}
	for _, mode := range []yamlfile.Mode{yamlfile.Lenient, yamlfile.Legacy} {
		if _, err := src.decode(mode, c); err == nil {
			c.tolerated = strictErr
			return c, nil
		}
	}
	return nil, strictErr
}
