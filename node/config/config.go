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
	// Dir is the directory for all state: the key, orders, records and slots. Its disk must persist
	// synced data. Relative paths in the file are relative to the file's directory. If "starling
	// join" created the directory, the state is in its subdirectory node.
	Dir string `yaml:"dir"`
	// Swarm is the name of the swarm. If it is set, it must match the invite.
	Swarm string `yaml:"swarm"`
	// Name is the name that the robot requests when it joins. The default is the host name. The
	// operator's node appends a number if the name is taken.
	Name string `yaml:"name"`
	// Join is the path of the invite file. It is needed until the robot has joined.
	Join string `yaml:"join"`
	// Listen holds the addresses to listen on.
	Listen Listen `yaml:"listen"`
	// Advertise is the host at which other members reach this robot. By default it is an address
	// through which a member has connected.
	Advertise string `yaml:"advertise"`
	// Profile selects the timers for the kind of network: "lan" (default), "mesh", "narrow" or
	// "local".
	Profile string `yaml:"profile"`
	// Components are the parts of the robot's software, by name. The default is one component "app"
	// with default settings.
	Components map[string]Component `yaml:"components"`
	// Measure configures metric sources and thresholds.
	Measure Measure `yaml:"measure"`
	// Reserve is disk space that images never use, so that the node can always write its own
	// records. The default is 64 MiB.
	Reserve Bytes `yaml:"reserve"`
	// Store limits the image cache, which holds imported images and delta packs.
	Store Store `yaml:"store"`
	// Transfer limits how image transfers use this machine's network links.
	Transfer Transfer `yaml:"transfer"`
	// Network adapts the node to restrictive networks.
	Network Network `yaml:"network"`
	// Alerts configures alert rules and channels.
	Alerts Alerts `yaml:"alerts"`
	// Scraped lets Prometheus scrape this node.
	Scraped Prometheus `yaml:"prometheus" toggle:"enabled" example:"listen: HOST:PORT"`
	// API is the Unix socket of the local API. The default is api.sock in Dir.
	API string `yaml:"api"`
	// APIGroup is a Unix group that may use the parts of the local API that the robot's program
	// needs: reading the status, the update lock and the conditions. By default only the socket's
	// owner has access.
	APIGroup string `yaml:"api_group"`
	// Base makes this machine a base station, which runs no program but can vote and uploads images
	// to robots.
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
	Gossip  string `yaml:"gossip"`  // membership, UDP and TCP; default ":7946"
	Bulk    string `yaml:"bulk"`    // images and metadata, TCP; default ":7947"
	Control string `yaml:"control"` // decisions, reports, the freeze of updates, TCP; default ":7948"
}

// A Component configures how one part of the robot's software is installed and monitored.
type Component struct {
	// Driver is "dirslot" (default), "data" for files without a program, such as models and maps,
	// or "exec".
	Driver string `yaml:"driver"`
	// Dir is the directory for the slots. The default is slots/NAME in the node's Dir.
	Dir string `yaml:"dir"`
	// Run is the program's command, as a list of words, relative to the slot. It overrides the
	// release's command.
	Run []string `yaml:"run"`
	// Unit is the systemd unit that runs the program. "starling adopt" sets it.
	Unit string `yaml:"unit"`
	// Script is the driver script of driver "exec".
	Script string `yaml:"script"`
	// Can lists the capabilities that the script offers to releases that require them: atomic (a
	// switch survives a power cut), ab (the previous release stays intact), reboot (a switch needs
	// a reboot).
	Can []string `yaml:"can"`
	// Reload is a command, as a list of words, for driver "data". It notifies the programs that use
	// the files after the link current has changed.
	Reload []string `yaml:"reload"`
	// Env holds environment variables specific to this machine, for the program and its probes,
	// such as "LIDAR: /dev/ttyUSB1". They override the release's variables.
	Env Variables `yaml:"env" legacy:"verbatim"`
	// Limits restrict the program's resources.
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
	// RestoreData copies $STARLING_DATA before another release starts, and restores the copy on a
	// rollback. It needs disk space for the copy.
	RestoreData bool `yaml:"restore_data"`
	// Hooks is a directory of hook scripts, in the hooks.d layout.
	Hooks string `yaml:"hooks"`
	// Grace is how long the program has to stop before it is killed. The default is 10s.
	Grace time.Duration `yaml:"grace"`
	// StopSignal is the signal that requests the program to stop: SIGTERM, SIGINT, SIGHUP, SIGQUIT,
	// SIGUSR1 or SIGUSR2. It overrides the release's. The default is SIGINT for ROS launchers and
	// recorders, and otherwise SIGTERM.
	StopSignal string `yaml:"stop_signal"`
	// MinHealthy is how long a release on trial must run without a failed probe before it is
	// committed. The default is 1m, or 1s for driver "data". It applies only where no rollout plan
	// does: to the first install, and to a robot that catches up.
	MinHealthy time.Duration `yaml:"min_healthy"`
	// HealthyDeadline is how long after its start a release on trial is rolled back if it has not
	// become healthy. The default is 15m. It must exceed MinHealthy.
	HealthyDeadline time.Duration `yaml:"healthy_deadline"`
	// Probes are health checks, in addition to those of the release. Without any probes, the
	// program counts as healthy while it runs.
	Probes []Probe `yaml:"probes"`
	// Gate is the update lock, with which the application controls when the robot may switch
	// releases.
	Gate Gate `yaml:"gate"`
}

// Container configures how this machine runs releases that are container images.
type Container struct {
	// Engine is "podman", "docker" or the path of such a program. The default is the first of them
	// that is installed.
	Engine string `yaml:"engine"`
	// Options are extra arguments for the engine's run command, as a list of words, such as
	// "--ipc=host".
	Options []string `yaml:"options"`
}

// A Probe is a periodic health check of the program. Exactly one of Exec, HTTP and File is set.
type Probe struct {
	Name string   `yaml:"name"` // the probe's name in reports and messages
	Exec []string `yaml:"exec"` // a command, as a list of words; exit code 0 means healthy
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
	// StartAfter is how long the program has to start up. Failed checks during this time are
	// ignored.
	StartAfter time.Duration `yaml:"start_after"`
}

// A Gate is the robot's update lock: see "starling lock".
type Gate struct {
	// Mode is "permit" (the robot switches only while the application permits it), "hold" (it
	// switches unless the application holds the lock) or empty (it may always switch).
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
