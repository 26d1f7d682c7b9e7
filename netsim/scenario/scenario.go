// Package scenario defines the input of a swarm simulation: the robots and their environment, the
// releases, the operators' actions, the faults, and the expected outcome.
//
// A [Scenario] is plain data. [Parse] reads and validates its YAML form, and [Scenario.Print]
// writes the canonical form, which Parse reads back unchanged. This package runs nothing and does
// not depend on nodes or networks. Package netsim executes scenarios.
//
//	name: canary-with-split
//	about: The swarm splits while canaries soak, and nothing starts in the minority.
//	seed: 42
//	duration: 15m
//	fleet:
//	  - {name: cart, count: 12, model: cart-a, radio: wifi-mesh}
//	releases:
//	  - {version: "1.0", size: 2MiB}
//	  - {version: "1.1", size: 2MiB, shared: 60%}
//	story:
//	  - {after: joined, ship: {version: "1.1", canary: 10%, soak: 20s}}
//	faults:
//	  - {when: canary 1.1, for: 2m, partition: {shares: [60%, 40%]}}
//	  - {at: 6m, pick: leader, crash: {restart: 40s}}
//	expect: {active: "1.1", converge_within: 12m}
//
// Random choices are made from the seed before the run wherever possible. [Scenario.Timeline]
// expands "every 2m ± 30s, 3 of the carts" into concrete times and names. Only picks that depend on
// run-time state (leader, voters, canaries) remain unresolved. Each fault has its own random
// generator, so removing one does not change the others. This lets [Scenario.Smaller] search for
// the smallest scenario that still fails.
package scenario

import (
	"embed"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// ErrScenario is wrapped by every error about an invalid scenario. The individual errors are of
// type [*strict.Problem].
var ErrScenario = errors.New("scenario")

// maxMachines limits the total number of machines in a scenario.
const maxMachines = 5000

// A Scenario describes one simulation of a swarm. All times are relative to its start.
type Scenario struct {
	// Name consists of 1 to 32 characters from a-z 0-9 . - _ and is also the file name in a
	// library.
	Name string `yaml:"name"`
	// About is a one-sentence description.
	About string `yaml:"about"`
	// Seed initialises all random generators of the run.
	Seed uint64 `yaml:"seed" default:"1"`
	// Duration is the maximum length of the run. The run ends earlier if the swarm reaches a stable
	// state.
	Duration time.Duration `yaml:"duration" default:"10m" min:"1s" max:"30d"`
	// ToTheEnd continues the run for the whole Duration, which liveness invariants may need.
	ToTheEnd bool `yaml:"to_the_end"`
	// UntilStable continues the run exactly as long as a liveness invariant is undecided. The run may
	// then end with a held rollout. ToTheEnd takes precedence.
	UntilStable bool  `yaml:"until_stable"`
	World       World `yaml:"world"`
	// Fleet lists the groups of robots.
	Fleet []Group `yaml:"fleet"`
	// Base describes the base stations, which vote, seed and relay but run no program.
	Base Base `yaml:"base"`
	// Operators lists up to four laptops or CI jobs. The first bootstraps the swarm.
	Operators []Operator `yaml:"operators" default:"[{name: operator}]"`
	// Metrics lists the values that robots measure.
	Metrics []Metric `yaml:"metrics"`
	// Releases lists the releases in build order. Robots join with the first release of each
	// component.
	Releases []Release `yaml:"releases"`
	// Story is the sequence of operator actions.
	Story []Step `yaml:"story"`
	// Faults lists the faults to inject, in any order.
	Faults []Fault `yaml:"faults"`
	Expect Expect  `yaml:"expect"`
}

// A World describes the environment and the network of the robots.
type World struct {
	// Area is the far corner, in metres, of the rectangle from [0, 0] that contains the random
	// waypoints. [0, 0] means unset.
	Area Point `yaml:"area"`
	// Routing is "none" (direct neighbours only), "mesh" (multi-hop) or "star" (through Hub).
	Routing string `yaml:"routing" default:"mesh" oneof:"none mesh star"`
	// Hub is the central machine of a star.
	Hub string `yaml:"hub"`
	// Profile sets the nodes' timers: lan, mesh, narrow or local.
	Profile string `yaml:"profile" default:"lan" oneof:"lan mesh narrow local"`
	Voters  Voters `yaml:"voters"`
	// Control limits each node's control traffic, which excludes images and documents, in bytes per
	// second. Zero means no limit. See node.Config.ControlBytesPerSec.
	Control Bytes `yaml:"control"`
	// Links overrides the link properties that follow from radios and positions.
	Links []Link `yaml:"links"`
	// InnerAddresses gives every machine the same three additional addresses, on networks that reach
	// no other machine. One of these networks has the default route.
	InnerAddresses bool `yaml:"inner_addresses"`
	// Sites lists the local networks other than the backbone.
	Sites []Site `yaml:"sites"`
	// NATTimeout is how long a NAT router keeps the mapping of an idle TCP connection. Zero means
	// five minutes.
	NATTimeout time.Duration `yaml:"nat_timeout"`
	// RecordWarnings makes the simulator poll the status of every node for lasting warnings. See
	// Expect.Warnings.
	RecordWarnings bool `yaml:"record_warnings"`
}

// Voters configures which machines replicate the log.
type Voters struct {
	// Count is the number of voters. 4 voters tolerate one faulty or offline voter, and 7 tolerate
	// two.
	Count int `yaml:"count" default:"4" min:"1" max:"7"`
	// Prefer selects the machines that should become voters. They join first, like the founding
	// members of a real swarm.
	Prefer *Pick `yaml:"prefer"`
}

// A Link overrides the properties of the existing links between two sets of machines, in both
// directions unless OneWay is set. A nil field leaves that property unchanged. Rate limits a
// machine's total traffic to the other set, not its traffic to each peer, because a machine sends
// to one peer at a time. If several Links match, the last takes precedence.
type Link struct {
	From    Pick           `yaml:"from"`
	To      Pick           `yaml:"to"`
	Latency *time.Duration `yaml:"latency" max:"1m"`
	Jitter  *time.Duration `yaml:"jitter" max:"1m"`
	Rate    *Rate          `yaml:"rate" min:"1bit/s"`
	Queue   *Bytes         `yaml:"queue"`
	Loss    *Share         `yaml:"loss"`
	MTU     *Bytes         `yaml:"mtu" min:"64B"`
	OneWay  bool           `yaml:"one_way"` // apply only in the direction from From to To
}

// Parse reads and validates a scenario. name identifies the file in errors. The error lists every
// problem with its file, line and column, and wraps ErrScenario. On an error, the scenario is nil.
func Parse(name string, data []byte) (*Scenario, error) {
	s := new(Scenario)
	doc, err := strict.Decode(name, data, s)
	if err != nil {
		return nil, wrap(err)
	}
	s.planDefaults(doc.Has)
	if err := s.validate(doc); err != nil {
		return nil, err
	}
	return s, nil
}

// Print returns the canonical YAML form of s, without default values or comments. If s is valid,
// parsing the output yields a scenario equal to s.
func (s *Scenario) Print() []byte { return strict.Encode(s.withBriefFlags()) }

// Defaults sets the zero fields of a scenario built in Go to their defaults, as Parse does for
// omitted keys.
func (s *Scenario) Defaults() { strict.Fill(s) }

// Validate returns all problems in s, each with the path of its value. The error wraps ErrScenario.
// Scenarios returned by Parse are already validated.
func (s *Scenario) Validate() error { return s.validate(nil) }

// Clone returns a deep copy of s.
func (s *Scenario) Clone() *Scenario { return strict.Clone(s) }

// scenarioError wraps ErrScenario around a scenario's problems. It adds no text, so that each
// message starts with its position.
type scenarioError struct{ err error }

func wrap(err error) error {
	if err == nil {
		return nil
	}
	return scenarioError{err}
}

func (c scenarioError) Error() string   { return c.err.Error() }
func (c scenarioError) Unwrap() []error { return []error{ErrScenario, c.err} }

//go:embed library/*.yaml
var libraryFiles embed.FS

// An Entry is one scenario of the library.
type Entry struct {
	Name, About string
	Source      []byte // the YAML file, including comments
	Scenario    *Scenario
}

// Library returns the built-in scenarios, sorted by file name. There is one for each family of
// faults, plus some realistic deployments.
func Library() []Entry {
	files, err := libraryFiles.ReadDir("library")
	if err != nil {
		panic("scenario: " + err.Error()) // the files are embedded
	}
	var list []Entry
	for _, f := range files {
		source, err := libraryFiles.ReadFile(path.Join("library", f.Name()))
		if err != nil {
			panic("scenario: " + err.Error())
		}
		s, err := Parse(f.Name(), source)
		if err != nil {
			panic("scenario: library: " + err.Error())
		}
		list = append(list, Entry{Name: s.Name, About: s.About, Source: source, Scenario: s})
	}
	return list
}

// Open returns the library scenario with the given name.
func Open(name string) (*Scenario, error) {
	var names []string
	for _, e := range Library() {
		if e.Name == name {
			return e.Scenario, nil
		}
		names = append(names, e.Name)
	}
	return nil, fmt.Errorf("%w: no built-in scenario %q; available: %s", ErrScenario, name, strings.Join(names, ", "))
}
