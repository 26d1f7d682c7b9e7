// Package config reads the configuration of a node: a YAML file, then the
// environment, then flags, each overriding the one before.
//
// The file of a robot can be four lines long; every default is safe. An unknown
// key is an error that shows the line and marks the column, because a misspelt
// safety setting must not be silently off.
package config

import (
	"errors"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

// ErrConfig is wrapped by every complaint about a configuration.
var ErrConfig = errors.New("config")

// Config is what a node is told. The zero value with Dir set is a robot that
// knows no swarm yet.
type Config struct {
	// Dir holds all state: key, orders, records, slots. It must be on a disk that
	// keeps what was synced. Relative paths in the file are relative to the file. If
	// "starling join" has made the directory, the state is in node below it.
	Dir string `yaml:"dir"`
	// Swarm, if given, must be the name of the swarm that the invite is for.
	Swarm string `yaml:"swarm"`
	// Name is what the robot wishes to be called; empty is the host name. The
	// operator's node adds a number if it is taken.
	Name string `yaml:"name"`
	// Join is the invite file; it is needed until the robot has joined.
	Join string `yaml:"join"`
	// Listen are the addresses to listen at.
	Listen Listen `yaml:"listen"`
	// Advertise is the host that others reach this robot at; empty is found out
	// from the route to the first peer.
	Advertise string `yaml:"advertise"`
	// Profile sets timers for the links: "lan" (default), "mesh", "narrow" or
	// "local".
	Profile string `yaml:"profile"`
	// Components are the parts of the robot's software by name; empty is one
	// component "app" with the defaults.
	Components map[string]Component `yaml:"components"`
	// Measure has sources of metrics, and thresholds.
	Measure Measure `yaml:"measure"`
	// Reserve is disk space that images never use, so that the node's own records can
	// always be written. Zero is 64 MiB.
	Reserve Bytes `yaml:"reserve"`
	// Store bounds the image cache: images that were imported, and packs.
	Store Store `yaml:"store"`
	// Transfer says how images may use this machine's links.
	Transfer Transfer `yaml:"transfer"`
	// Network is for networks that allow less than usual.
	Network Network `yaml:"network"`
	// Alerts says what people are told, and how.
	Alerts Alerts `yaml:"alerts"`
	// Scraped lets Prometheus scrape this node.
	Scraped Prometheus `yaml:"prometheus" toggle:"enabled" example:"listen: HOST:PORT"`
	// API is the unix socket of the local API; empty is api.sock in Dir.
	API string `yaml:"api"`
	// APIGroup is a group of this machine that may use the local API as the robot's program
	// needs it: to look, for the update lock and for the conditions. Empty is nobody but the
	// owner.
	APIGroup string `yaml:"api_group"`
	// Base makes this a computer without a program, which helps to decide and hands out images.
	Base bool `yaml:"base"`
	// Log says what is logged and how.
	Log Log `yaml:"log"`

	tolerated  error
	ambiguous  []string
	formerName string
}

// Listen are addresses HOST:PORT or :PORT. Port 0 picks a free port once and keeps it.
type Listen struct {
	Gossip  string `yaml:"gossip"`  // membership, UDP and TCP; default ":7946"
	Bulk    string `yaml:"bulk"`    // images and metadata, TCP; default ":7947"
	Control string `yaml:"control"` // decisions, reports, the freeze of updates, TCP; default ":7948"
}

// A Component says how one part of the robot's software is installed and watched.
type Component struct {
	// Driver is "dirslot" (default), "data" for files without a program, such as models and maps,
	// or "exec".
	Driver string `yaml:"driver"`
	// Dir holds the slots; empty is slots/NAME in the node's Dir.
	Dir string `yaml:"dir"`
	// Run is the command of the program, a list of words, relative to the slot; it
	// overrides what the release says.
	Run []string `yaml:"run"`
	// Unit is the systemd unit that runs the program; "starling adopt" enters it.
	Unit string `yaml:"unit"`
	// Script is the driver script of driver "exec".
	Script string `yaml:"script"`
	// Can is what that script offers to a release that requires it, a list: atomic (a switch is whole through a
	// power cut), ab (the release before stays whole), reboot (a switch takes one).
	Can []string `yaml:"can"`
	// Reload is a command, a list of words, that tells who uses the files of driver "data" that
	// others lie in current there.
	Reload []string `yaml:"reload"`
	// Env has variables that are true of this machine, for the program and its probes: "LIDAR: /dev/ttyUSB1".
	// They count more than the release's.
	Env Variables `yaml:"env" legacy:"verbatim"`
	// Limits bound the program.
	Limits Limits `yaml:"limits"`
	// User runs the program, in place of root or of the one that the release names.
	User string `yaml:"user"`
	// Groups are further groups of the program; if the release names some, those that both name.
	Groups []string `yaml:"groups"`
	// Devices are all that the program may open, such as [/dev/ttyUSB0, /dev/video*]; if the release names some,
	// those that both name.
	Devices []string `yaml:"devices"`
	// Service has further properties of the systemd service that the program is, where systemd runs the node:
	// "Nice: -5", "LimitRTPRIO: 99" (systemd.exec(5)).
	Service map[string]string `yaml:"service"`
	// Container is for releases that are container images.
	Container Container `yaml:"container"`
	// RestoreData has $STARLING_DATA copied before another release runs, and put back on the way
	// back. It needs room for the copy.
	RestoreData bool `yaml:"restore_data"`
	// Hooks is a directory with hooks.d layout.
	Hooks string `yaml:"hooks"`
	// Grace is how long the program has to stop before it is killed; zero is 10 s.
	Grace time.Duration `yaml:"grace"`
	// MinHealthy is how long a release must run on trial without a failed probe until
	// it is kept; zero is 1 m, and 1 s for driver "data". It counts where no plan rules: for the first install, and
	// for a robot that catches up.
	MinHealthy time.Duration `yaml:"min_healthy"`
	// HealthyDeadline is how long after its start a release on trial that has not proved
	// itself goes back; zero is 15 m. It must exceed MinHealthy.
	HealthyDeadline time.Duration `yaml:"healthy_deadline"`
	// Probes say whether the program is well, beside those of the release; without any it is as long as it runs.
	Probes []Probe `yaml:"probes"`
	// Gate is the update lock: the application says when the robot may switch.
	Gate Gate `yaml:"gate"`
}

// Container says how releases that are container images run here.
type Container struct {
	// Engine is "podman", "docker" or the path of such a program; empty is the first of them that
	// is here.
	Engine string `yaml:"engine"`
	// Options are added to its command run, a list of words: "--ipc=host".
	Options []string `yaml:"options"`
}

// A Probe asks one question of the program again and again. Just one of Exec,
// HTTP and File is set.
type Probe struct {
	Name string   `yaml:"name"` // what reports and messages call it
	Exec []string `yaml:"exec"` // a command, a list of words; exit code 0 is well
	HTTP string   `yaml:"http"` // a URL; a 2xx answer is well
	File string   `yaml:"file"` // a file that exists, under $STARLING_DATA if relative
	// Contains is text that File must hold.
	Contains string `yaml:"contains"`
	// MaxAge is how long ago File may have been written.
	MaxAge  time.Duration `yaml:"max_age"`
	Every   time.Duration `yaml:"every"`   // time from one question to the next; zero is 2 s
	Timeout time.Duration `yaml:"timeout"` // how long an answer may take; zero is 5 s
	// FailAfter is how many failures in a row are one failure of the program; zero is 3.
	FailAfter int `yaml:"fail_after"`
	// StartAfter is how long the program has to come up; failures before do not count.
	StartAfter time.Duration `yaml:"start_after"`
}

// A Gate is the robot's update lock: see "starling lock".
type Gate struct {
	// Mode is "permit" (the robot switches only while the application permits it), "hold"
	// (it switches unless the application holds it) or empty (it always may).
	Mode string `yaml:"mode"`
}

// Log says what is logged, and how.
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

// Load reads path, applies env (as os.Environ gives it) and checks the result. An empty path is
// an empty file in the current folder. Load accepts the mistakes that earlier releases accepted,
// so that a robot still starts after an update; see [Config.Tolerated].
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
