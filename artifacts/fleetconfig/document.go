// Package fleetconfig defines the fleet configuration: the settings and secrets that robots give to
// their programs.
//
// The whole fleet shares one [Document]. It is the only file of a release of [Component], so owners
// sign it and robots roll it out like any other release. Each robot resolves its own values.
// The package does no I/O.
package fleetconfig

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// Component is the built-in component whose releases hold the configuration. It is also the name
	// of their driver, and a requirement of their only variant.
	Component = "fleet-config"
	// File is the name of the encoded Document in the release's image.
	File = "config.json"
	// Format is the newest document format that this build reads and writes.
	Format = 1
	// MaxBytes bounds an encoded Document that all versions of Starling read.
	MaxBytes = 16 << 20
	// MaxLargeBytes bounds any encoded Document. It is enough for 1,024 robots, each with 50 settings
	// and a secret of the largest size.
	MaxLargeBytes = 64 << 20
	// LargeRequirement is required by a variant whose document exceeds MaxBytes, so that older robots
	// defer it.
	LargeRequirement = "newer-starling.large-settings"
	// MaxValueBytes bounds one setting or secret. It is enough for a certificate chain.
	MaxValueBytes = 16 << 10
	// MaxProgramBytes bounds the names and values that one program receives, because the kernel
	// limits the size of an environment.
	MaxProgramBytes = 96 << 10

	maxNameBytes = 128
)

// A Scope selects the programs that an entry applies to. The zero value selects all programs.
type Scope struct {
	// Labels selects the robots that have all these labels. Robot selects one robot by name. At most
	// one of them is set.
	Labels map[string]string `json:"labels,omitempty"`
	Robot  string            `json:"robot,omitempty"`
	// Component limits the entry to one component. Empty means all components.
	Component string `json:"component,omitempty"`
}

// String formats s as in "fleet", "label site=north" or "robot r07, component nav".
func (s Scope) String() string {
	text := "fleet"
	switch {
	case s.Robot != "":
		text = "robot " + s.Robot
	case len(s.Labels) > 0:
		text = "label " + human.FormatLabels(s.Labels)
	}
	if s.Component != "" {
		text += ", component " + s.Component
	}
	return text
}

// An Entry gives a variable a value within a scope. If Secret is set, Value is empty.
type Entry struct {
	Name   string  `json:"name"`
	Value  string  `json:"value,omitempty"`
	Secret *Secret `json:"secret,omitempty"`
	Scope
}

// A Robot is a robot as a Document records it. The record decides which entries apply, so a later
// change of the robot's name or labels takes effect only through another rollout.
type Robot struct {
	Name   string            `json:"name"`
	Key    envelope.Key      `json:"key"`
	Labels map[string]string `json:"labels,omitempty"`
}

// RobotOf returns the record of a member. It omits the labels that hold pins.
func RobotOf(m *member.Member) Robot {
	labels := maps.Clone(m.Labels)
	maps.DeleteFunc(labels, func(key, _ string) bool { return strings.HasPrefix(key, member.PinLabel("")) })
	return Robot{Name: string(m.ID), Key: m.Key, Labels: labels}
}

// A Document is one version of the fleet configuration. Create it with [New] or [Decode]. Only
// [Document.OmitUnsealable] and [Document.Seal] may modify it.
// A nil Document is an empty configuration.
type Document struct {
	Format  uint    `json:"format"`
	Entries []Entry `json:"entries"`
	// Robots are the swarm's robots at the time when the document was made.
	Robots []Robot `json:"robots"`

	shared  []int            // indexes of the entries that name no robot
	byRobot map[string][]int // indexes of the other entries
}

// An EntryError is a problem with Entries[Index], so that callers can name its file and line.
type EntryError struct {
	Index int
	Err   error
}

// Error returns the text of Err.
func (e *EntryError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *EntryError) Unwrap() error { return e.Err }

// New returns the document that gives the entries to the robots. The error joins one [*EntryError] for
// each entry that is invalid, repeated, for an unknown robot, or in conflict with another. Call
// [Document.Seal] before the document is released.
func New(entries []Entry, robots []member.Member) (*Document, error) {
	d := &Document{Format: Format, Entries: slices.Clone(entries)}
	known := map[string]bool{"": true}
	for i := range robots {
		d.Robots, known[string(robots[i].ID)] = append(d.Robots, RobotOf(&robots[i])), true
	}
	errs := d.index()
	for i, e := range d.Entries {
		if !known[e.Robot] {
			errs = append(errs, &EntryError{i, fmt.Errorf("%s: the swarm has no robot named %q", e.Name, e.Robot)})
		}
	}
	if len(errs) == 0 {
		errs = d.checkRobots()
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	return d, nil
}

// index validates each entry, and builds the indexes for Resolve.
func (d *Document) index() (errs []error) {
	d.byRobot = map[string][]int{}
	seen := map[[2]string]bool{}
	for i := range d.Entries {
		e := &d.Entries[i]
		id := [2]string{e.Name, e.Scope.String()}
		if err := e.Check(); err != nil {
			errs = append(errs, &EntryError{i, err})
		} else if seen[id] {
			errs = append(errs, &EntryError{i, fmt.Errorf("%s is set twice for %s", e.Name, e.Scope)})
		}
		if seen[id] = true; e.Robot == "" {
			d.shared = append(d.shared, i)
		} else {
			d.byRobot[e.Robot] = append(d.byRobot[e.Robot], i)
		}
	}
	return errs
}

// checkRobots resolves the values of every program. It returns at most one error per entry.
func (d *Document) checkRobots() (errs []error) {
	reported, components := map[int]bool{}, d.components()
	for _, r := range d.Robots {
		for _, component := range components {
			var bad *EntryError
			if _, err := d.Resolve(r, component); errors.As(err, &bad) && !reported[bad.Index] {
				errs, reported[bad.Index] = append(errs, bad), true
			}
		}
	}
	return errs
}

var namePattern = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// Check returns the first problem with the entry's name, value or scope.
func (e *Entry) Check() error {
	switch {
	case !namePattern.MatchString(e.Name) || len(e.Name) > maxNameBytes:
		return fmt.Errorf("%q is not a valid variable name: use up to %d letters, digits and _, and do not start with a digit", human.Clip(e.Name, 2*maxNameBytes), maxNameBytes)
	case strings.HasPrefix(e.Name, "STARLING_"):
		return fmt.Errorf("%s: names that begin with STARLING_ are reserved", e.Name)
	case e.Secret != nil && (e.Value != "" || e.Secret.ID == "" || len(e.Secret.ForOwners) == 0):
		return fmt.Errorf("%s: the encrypted secret is incomplete", e.Name)
	case e.Robot != "" && len(e.Labels) > 0:
		return fmt.Errorf("%s: an entry can select a robot or labels, but not both", e.Name)
	case e.Component != "" && !manifest.ValidName(e.Component):
		return fmt.Errorf("%s: %q is not a valid component name", e.Name, e.Component)
	}
	for _, key := range slices.Sorted(maps.Keys(e.Labels)) {
		if !manifest.ValidName(key) || e.Labels[key] == "" {
			return fmt.Errorf("%s: invalid label %s=%q", e.Name, key, e.Labels[key])
		}
	}
	if err := checkValue(e.Value); err != nil {
		return fmt.Errorf("%s: %w", e.Name, err)
	}
	return nil
}

// checkValue does not quote the value, which may be a secret.
func checkValue(value string) error {
	switch {
	case len(value) > MaxValueBytes:
		return fmt.Errorf("the value has %d bytes, the limit is %d; ship large data as a release", len(value), MaxValueBytes)
	case !utf8.ValidString(value) || strings.Contains(value, "\x00"):
		return errors.New("the value is not UTF-8 text; encode binary data, for example with base64")
	case strings.ContainsFunc(value, func(r rune) bool { return unicode.Is(unicode.Noncharacter_Code_Point, r) }):
		// systemd would log the value, and ignore the program's whole environment file.
		return errors.New("the value contains a Unicode noncharacter such as U+FFFF; encode it, for example with base64")
	}
	return nil
}

// Encode returns the contents of [File]. It fails if the document is too large, or has a secret that
// is not sealed.
func (d *Document) Encode() ([]byte, error) {
	for _, e := range d.Entries {
		if e.Secret != nil && e.Secret.Holders == nil {
			return nil, fmt.Errorf("the secret %s is not sealed", e.Name)
		}
	}
	data, err := json.MarshalIndent(d, "", " ")
	if len(data) > MaxBytes { // without indentation, older robots may still read it
		data, err = json.Marshal(d)
	}
	if err == nil && len(data) > MaxLargeBytes {
		err = fmt.Errorf("the configuration has %d bytes, the limit is %d; set shared values for a label or for the fleet, and ship large data as a release", len(data), MaxLargeBytes)
	}
	return data, err
}

// Requirements returns the requirements of the variant that holds an encoded Document.
func Requirements(encoded []byte) []string {
	if len(encoded) > MaxBytes {
		return []string{Component, LargeRequirement}
	}
	return []string{Component}
}

// Decode parses and checks the contents of [File].
func Decode(data []byte) (*Document, error) {
	if len(data) > MaxLargeBytes {
		return nil, fmt.Errorf("the fleet configuration exceeds %d bytes", MaxLargeBytes)
	}
	var head struct{ Format uint }
	if err := json.Unmarshal(data, &head); err != nil {
		return nil, fmt.Errorf("invalid fleet configuration: %w", err)
	}
	if head.Format != Format {
		return nil, fmt.Errorf("the fleet configuration has format %d, but this build reads format %d: update Starling", head.Format, Format)
	}
	d, in := &Document{}, json.NewDecoder(bytes.NewReader(data))
	in.DisallowUnknownFields()
	if err := errors.Join(in.Decode(d), errors.Join(d.index()...)); err != nil {
		return nil, fmt.Errorf("invalid fleet configuration: %w", err)
	}
	return d, nil
}

// IsRelease reports whether a release holds the fleet configuration. The name of its component does not
// prove that, because robots may have a component of their own with that name.
func IsRelease(rel *manifest.Release) bool {
	return slices.ContainsFunc(rel.Variants, func(v manifest.Variant) bool { return v.Driver == Component })
}

// DescribeVersion names a version of the fleet configuration in a sentence. The version is a small
// number, which needs a noun.
func DescribeVersion(version string) string { return "settings version " + version }
