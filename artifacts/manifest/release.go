package manifest

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/lists"
)

const (
	// ReleaseFormat is the newest release format that this build reads and writes.
	// PlainReleaseFormat is the format of a release without Needs.
	ReleaseFormat, PlainReleaseFormat = 2, 1
	// MaxReleaseBytes bounds an encoded release.
	MaxReleaseBytes = 16 << 10
	// MaxVariants bounds the variants of one release.
	MaxVariants = 32
	// MaxFrom bounds the intermediate releases and the fallbacks of one release.
	MaxFrom = 32
	// DefaultComponent is the component of a robot that configures none.
	DefaultComponent = "app"
)

// namePattern matches the names of components, drivers and labels.
var namePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,31}$`)

// versionPattern matches versions, which must be safe in file names.
var versionPattern = regexp.MustCompile(`^[0-9A-Za-z][0-9A-Za-z.+_-]{0,31}$`)

// ValidName reports whether s is a valid name for a component, driver, label or robot. A name has 1
// to 32 characters of a-z, 0-9, dot, dash and underscore, and starts with a letter or digit.
func ValidName(s string) bool { return namePattern.MatchString(s) }

// ValidVersion reports whether s is a valid version. A version has 1 to 32 letters, digits, dots,
// pluses, dashes and underscores, and starts with a letter or digit.
func ValidVersion(s string) bool { return versionPattern.MatchString(s) }

// A Ref identifies a release. Two releases of one component have different counters.
type Ref struct {
	_       struct{} `cbor:",toarray"`
	Version string   // for display
	Counter uint64   // increases with each release of the component
	Digest  Digest   // of the encoded Release
}

// IsZero reports whether r refers to no release.
func (r Ref) IsZero() bool { return r.Digest.IsZero() }

// String formats r as in "1.4.2 (9f86d081884c)".
func (r Ref) String() string {
	if r.IsZero() {
		return "none"
	}
	return r.Version + " (" + r.Digest.Short() + ")"
}

// A Variant is the form of a release for one kind of robot.
type Variant struct {
	// Name is for display, and unique within the release.
	Name string `cbor:"0,keyasint"`
	// Match holds the labels that a robot must all have. It may include "platform" ("linux/arm64"),
	// which the robot detects itself. An empty map matches every robot.
	Match map[string]string `cbor:"1,keyasint"`
	// Manifest is the digest of the image's manifest. ManifestBytes is the size of the encoded
	// manifest and Bytes the length of the stream, so both are known before a download.
	Manifest      Digest `cbor:"2,keyasint"`
	ManifestBytes uint64 `cbor:"3,keyasint"`
	Bytes         uint64 `cbor:"4,keyasint"`
	// Driver selects how the image is installed: "dirslot", "exec".
	Driver string `cbor:"5,keyasint"`
	// Requires lists the capabilities that the driver must have: "revert", "atomic".
	Requires []string `cbor:"6,keyasint,omitempty"`
	// Run is the command that starts the program, relative to the slot. It is empty if the driver
	// or the robot's configuration supplies the command.
	Run []string `cbor:"7,keyasint,omitempty"`
}

// A Release is one version of one component. Owners sign it through the TUF targets, which list the
// length and hash of the encoded Release.
type Release struct {
	Format    uint      `cbor:"0,keyasint"`
	Component string    `cbor:"1,keyasint"`
	Version   string    `cbor:"2,keyasint"`
	Counter   uint64    `cbor:"3,keyasint"` // 1 or more
	Variants  []Variant `cbor:"4,keyasint"` // 1 to MaxVariants, sorted by name
	// From lists the versions that can be updated directly to this release. Empty means any. A
	// robot on another version goes through intermediate releases.
	From []string `cbor:"5,keyasint,omitempty"`
	// Fallbacks lists the releases that a robot may roll back to from this release.
	Fallbacks []Ref `cbor:"6,keyasint,omitempty"`
	// SecurityFloor is the lowest counter that may run once this release is committed everywhere.
	// It is at most Counter. Zero leaves the floor unchanged.
	SecurityFloor uint64 `cbor:"7,keyasint,omitempty"`
	// Provenance is the Sum of the builder's encoded envelope, if there is one. It pins both the
	// statement and its signer.
	Provenance Digest `cbor:"8,keyasint"`
	// Notes is a one-line description.
	Notes string `cbor:"9,keyasint,omitempty"`
	// Needs lists at most MaxNeeds other components, sorted by name. Only a release of
	// ReleaseFormat has any.
	Needs []Need `cbor:"10,keyasint,omitempty"`
}

// Encode returns the encoded release, whose Sum is its digest. A release without Needs is written
// as PlainReleaseFormat, even if its Format is ReleaseFormat.
func (r *Release) Encode() []byte {
	if r.Format != ReleaseFormat || r.format() == ReleaseFormat {
		return canonical.Encode(r)
	}
	plain := *r
	plain.Format = PlainReleaseFormat
	return canonical.Encode(&plain)
}

// Digest returns the digest that identifies the release.
func (r *Release) Digest() Digest { return Sum(r.Encode()) }

// Ref returns the reference by which orders and plans identify the release.
func (r *Release) Ref() Ref { return Ref{Version: r.Version, Counter: r.Counter, Digest: r.Digest()} }

// Target returns the release's path in the TUF targets: "app/1.4.2".
func (r *Release) Target() string { return r.Component + "/" + r.Version }

// DecodeRelease parses and checks a release.
func DecodeRelease(data []byte) (*Release, error) {
	var r Release
	if err := canonical.DecodeFormat(data, MaxReleaseBytes, "release", ReleaseFormat, &r); err != nil {
		return nil, err
	}
	if err := r.Check(); err != nil {
		return nil, err
	}
	if r.Format != r.format() { // Encode never writes this
		return nil, fmt.Errorf("%w release: format %d requires dependencies, but the release has none", ErrInvalid, r.Format)
	}
	return &r, nil
}

// Check returns all problems in r, each wrapping ErrInvalid. Two variants that could match the same
// robot are a problem, because the variant that a robot selects must not depend on the order of the
// variants.
func (r *Release) Check() error {
	var errs []error
	bad := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("%w release: "+format, append([]any{ErrInvalid}, args...)...))
	}
	if r.Format != ReleaseFormat && r.Format != r.format() {
		bad("format %d; expected %d for a release with dependencies, or %d without", r.Format, ReleaseFormat, PlainReleaseFormat)
	}
	if !ValidName(r.Component) {
		bad("component %q: expected 1 to 32 characters (a-z 0-9 . - _)", r.Component)
	}
	if !ValidVersion(r.Version) {
		bad("version %q: expected 1 to 32 characters (letters, digits and . + - _)", r.Version)
	}
	if r.Counter == 0 {
		bad("the release counter is 0, but must be at least 1")
	}
	if len(r.Variants) == 0 || len(r.Variants) > MaxVariants {
		bad("%d variants, expected 1 to %d", len(r.Variants), MaxVariants)
	}
	if len(r.From) > MaxFrom || len(r.Fallbacks) > MaxFrom {
		bad("more than %d intermediate releases or fallbacks", MaxFrom)
	}
	for _, v := range r.From {
		if !ValidVersion(v) {
			bad("intermediate release %q is not a valid version", v)
		}
	}
	for _, f := range r.Fallbacks {
		if !ValidVersion(f.Version) || f.Counter == 0 || f.IsZero() {
			bad("fallback release %q (release counter %d) has an invalid version, counter or digest", f.Version, f.Counter)
		}
	}
	if r.SecurityFloor > r.Counter {
		bad("the security floor (%d) must not be higher than the release counter (%d)", r.SecurityFloor, r.Counter)
	}
	if len(r.Notes) > 200 {
		bad("the notes have %d bytes, the limit is 200", len(r.Notes))
	}
	if err := r.checkNeeds(); err != nil {
		bad("%v", err)
	}
	for i, v := range r.Variants {
		if i > 0 && v.Name <= r.Variants[i-1].Name {
			bad("variants are not sorted by name, or %q appears twice", v.Name)
		}
		if err := v.check(); err != nil {
			bad("variant %q: %v", v.Name, err)
		}
		for _, w := range r.Variants[:i] {
			if v.overlaps(w) {
				bad("variants %q and %q overlap: one robot could match both; give them different values for the same label", w.Name, v.Name)
			}
		}
	}
	return errors.Join(errs...)
}

func (v *Variant) check() error {
	if !ValidName(v.Name) || !ValidName(v.Driver) {
		return fmt.Errorf("name %q and driver %q must have 1 to 32 characters (a-z 0-9 . - _)", v.Name, v.Driver)
	}
	if v.Manifest.IsZero() || v.ManifestBytes == 0 || v.ManifestBytes > MaxBytes {
		return fmt.Errorf("the manifest is missing or has an invalid size (%d bytes)", v.ManifestBytes)
	}
	switch {
	case len(v.Match) > 8:
		return fmt.Errorf("%d labels, the limit is 8", len(v.Match))
	case len(v.Requires) > 8:
		return fmt.Errorf("%d requirements, the limit is 8", len(v.Requires))
	}
	for k, val := range v.Match {
		if !ValidName(k) || val == "" || len(val) > 64 {
			return fmt.Errorf("label %s=%q: expected a key of 1 to 32 characters (a-z 0-9 . - _) and a value of 1 to 64 bytes", k, val)
		}
	}
	for _, w := range v.Requires {
		if !ValidName(w) {
			return fmt.Errorf("requirement %q: expected 1 to 32 characters (a-z 0-9 . - _)", w)
		}
	}
	return checkCommand(v.Run)
}

// maxRunWords bounds Variant.Run, and maxRunWordBytes each of its words.
const maxRunWords, maxRunWordBytes = 32, 256

func checkCommand(run []string) error {
	const advice = `put it into a script named "run" in the release's directory`
	if len(run) > maxRunWords {
		return fmt.Errorf("the command has %d words, the limit is %d: %s", len(run), maxRunWords, advice)
	}
	for i, w := range run {
		switch {
		case len(w) <= maxRunWordBytes:
		case i >= 2 && run[i-1] == "-c" && (run[i-2] == "sh" || run[i-2] == "bash"):
			return fmt.Errorf("the command needs a shell and has %d bytes, the limit for such a command is %d: %s", len(w), maxRunWordBytes, advice)
		default:
			return fmt.Errorf("a word of the command has %d bytes, the limit is %d: %s", len(w), maxRunWordBytes, advice)
		}
	}
	return nil
}

// overlaps reports whether a robot could match both variants, because no label distinguishes them.
func (v *Variant) overlaps(w Variant) bool {
	for k, a := range v.Match {
		if b, ok := w.Match[k]; ok && a != b {
			return false
		}
	}
	return true
}

// For returns the variant for a robot with these labels, which include "platform". It returns nil
// if no variant matches.
func (r *Release) For(labels map[string]string) *Variant {
	for i := range r.Variants {
		if lists.HasAll(labels, r.Variants[i].Match) {
			return &r.Variants[i]
		}
	}
	return nil
}

// MayReplace reports whether a robot that runs the release given as old may update directly to r.
// The zero Ref stands for a robot that runs no release.
func (r *Release) MayReplace(old Ref) bool {
	return old.IsZero() || len(r.From) == 0 || slices.Contains(r.From, old.Version)
}

// MayFallBackTo reports whether a robot that runs r may roll back to the release given as old.
func (r *Release) MayFallBackTo(old Ref) bool {
	return slices.ContainsFunc(r.Fallbacks, func(f Ref) bool { return f.Digest == old.Digest })
}

// Describe returns a one-line summary: "app 1.4.2", or "app 1.4.2 (variants mk1, mk2)" if there
// are several variants.
func (r *Release) Describe() string {
	if len(r.Variants) < 2 {
		return r.Component + " " + r.Version
	}
	names := lists.Map(r.Variants, func(v Variant) string { return v.Name })
	return fmt.Sprintf("%s %s (variants %s)", r.Component, r.Version, strings.Join(names, ", "))
}

// MaxNeeds bounds the components that one release depends on.
const MaxNeeds = 8

// A Need is a release's dependency on another component. A robot switches to the release only after
// it has committed a release of Component whose counter (the release's sequence number) is at least
// Counter. A rollback never waits for a dependency.
type Need struct {
	_         struct{} `cbor:",toarray"`
	Component string
	Counter   uint64 // 1 or more
}

// format returns the lowest format that can hold r, so that older builds can still read releases
// that use no new feature.
func (r *Release) format() uint {
	if len(r.Needs) > 0 {
		return ReleaseFormat
	}
	return PlainReleaseFormat
}

// checkNeeds returns the first problem in r.Needs.
func (r *Release) checkNeeds() error {
	if len(r.Needs) > MaxNeeds {
		return fmt.Errorf("the release depends on %d components, the limit is %d", len(r.Needs), MaxNeeds)
	}
	for i, n := range r.Needs {
		switch {
		case !ValidName(n.Component) || n.Counter == 0:
			return fmt.Errorf("a dependency has an invalid component name (%q) or release counter (%d)", n.Component, n.Counter)
		case n.Component == r.Component:
			return fmt.Errorf("the release cannot depend on its own component (%s)", n.Component)
		case i > 0 && n.Component <= r.Needs[i-1].Component:
			return fmt.Errorf("dependencies are not sorted by component, or %q appears twice", n.Component)
		}
	}
	return nil
}

// Starling updates itself through releases of AgentComponent. Their variants use AgentDriver and
// list it as a requirement. Their images contain AgentProgram.
const (
	AgentComponent = "agent"
	AgentDriver    = "starlingd"
	AgentProgram   = "starlingd"
)

// Drivers for variants that podman or docker runs. Such a variant lists its driver as a
// requirement, so that a robot that does not support the driver defers the release.
const (
	ContainerDriver = "container" // one image
	ComposeDriver   = "compose"   // a compose file and the images that it uses
)

// ComposeImages is the directory next to a compose file that holds its images, in the format of
// docker load. Its presence distinguishes a compose release from a program that merely contains a
// compose file.
const ComposeImages = "starling-images"

// ComposeGrace is the file with the longest stop_grace_period of the services, as a JSON number of
// seconds. It exists only if a service sets one.
const ComposeGrace = ComposeImages + "/grace.json"

// ComposeServices is the JSON list of the services that compose starts. A release is unhealthy
// while one of them is missing.
const ComposeServices = ComposeImages + "/services.json"

// ComposeFiles lists the file names of compose files.
var ComposeFiles = []string{"compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"}
