// Package syspkg describes the system packages that a release needs, and compares them with those of a
// machine. It does no I/O.
//
// A Record lists the packages with the versions of the reference machine, on which the release was
// tested. A System holds what one machine has. Compare finds the differences.
package syspkg

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	// File is the file in an image that holds its Record. Older robots ignore it.
	File = ".starling-packages.json"
	// Format is the newest format of File.
	Format = 1
	// Requirement is required by a variant whose Record has declared packages. Older robots, which would
	// not check them, defer it.
	Requirement = "newer-starling.packages"
	// MaxPackages limits the packages of a Record, and MaxBytes its encoding.
	MaxPackages, MaxBytes = 1000, 256 << 10
)

// A Record lists the system packages that the programs of one image link or declare.
type Record struct {
	Format int `json:"format"`
	// Distribution is the reference machine's ID in os-release, such as "debian". It may be empty.
	Distribution string    `json:"distribution,omitempty"`
	Packages     []Package `json:"packages"`
	// Dirs are patterns of the directories in which the programs find libraries, besides the loader's own.
	Dirs []string `json:"dirs,omitempty"`
	// OptionalNames are the patterns from the release's settings that have made packages optional.
	OptionalNames []string `json:"optional_names,omitempty"`
	// Release is the VERSION_ID of Distribution, such as "12". It may be empty.
	Release string `json:"release,omitempty"`
	// Platform is that of the image's ELF files, such as "linux/arm64". A robot of another platform looks for
	// libraries only by name, and ignores Symbols.
	Platform string `json:"platform,omitempty"`
	// Symbols are sorted, and include those of the C and C++ runtime, which Packages omits.
	Symbols []SymbolVersion `json:"symbols,omitempty"`
}

// IsEmpty reports whether a robot has nothing to check.
func (r *Record) IsEmpty() bool { return len(r.Packages)+len(r.Symbols) == 0 }

// A Package is a Debian package, or a single library whose package is unknown.
type Package struct {
	// Name is empty if the package is unknown. Libraries then has one entry.
	Name string `json:"name,omitempty"`
	// Version is the version on the reference machine. It is empty if that is unknown.
	Version string `json:"version,omitempty"`
	// Libraries are the package's shared libraries that the image links, such as "libproj.so.25".
	Libraries []string `json:"libraries,omitempty"`
	// Constraints must all hold on a robot.
	Constraints []Constraint `json:"constraints,omitempty"`
	// Listed means that the release's settings name the package, so its libraries cannot replace it.
	Listed bool `json:"listed,omitempty"`
	// Optional means that a robot need not have the package.
	Optional bool `json:"optional,omitempty"`
	// Source is the source package, as in System.Sources. It is empty if that is unknown.
	Source string `json:"source,omitempty"`
}

// Label returns the name of the package, or else that of its library.
func (p *Package) Label() string {
	if p.Name == "" {
		return p.Libraries[0]
	}
	return p.Name
}

// Constrains reports whether a variant with this record needs Requirement.
func (r *Record) Constrains() bool {
	return slices.ContainsFunc(r.Packages, func(p Package) bool { return p.declared() })
}

func (p *Package) declared() bool { return p.Listed || len(p.Constraints) > 0 }

// Names appear in shell commands that users copy, and in patterns for dpkg-query.
var (
	namePattern    = regexp.MustCompile(`^[a-z0-9][a-z0-9+.-]{1,127}$`)
	libraryPattern = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_+.@~-]{0,127}$`)
)

// ValidName reports whether s can be the name of a Debian package.
func ValidName(s string) bool { return namePattern.MatchString(s) }

// ValidLibrary reports whether s can be recorded as the name of a library.
func ValidLibrary(s string) bool { return libraryPattern.MatchString(s) }

// Encode returns the content of File. Errors are those of Decode.
func (r Record) Encode() ([]byte, error) {
	r.Format = Format
	data, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	_, err = Decode(data)
	return data, err
}

// Decode reads a File. Nil data is an empty record. It ignores unknown keys, so a key that robots must
// understand needs a new format.
func Decode(data []byte) (r Record, err error) {
	if data == nil {
		return r, nil
	}
	if len(data) > MaxBytes {
		return r, fmt.Errorf("the list of system packages has %d bytes, the limit is %d", len(data), MaxBytes)
	}
	if err = json.Unmarshal(data, &r); err == nil {
		err = r.Check()
	}
	if err != nil {
		return Record{}, fmt.Errorf("invalid list of system packages: %w", err)
	}
	return r, nil
}

// Check returns the first problem in r.
func (r *Record) Check() error {
	if r.Format != Format {
		return fmt.Errorf("format %d is unknown; update Starling on this machine", r.Format)
	}
	if len(r.Packages) > MaxPackages {
		return fmt.Errorf("%d packages, the limit is %d", len(r.Packages), MaxPackages)
	}
	if !allValid(r.Symbols) {
		return errors.New("invalid symbol version")
	}
	for i := range r.Packages {
		if err := r.Packages[i].check(); err != nil {
			return fmt.Errorf("package %q: %w", r.Packages[i].Name, err)
		}
	}
	return nil
}

func (p *Package) check() (err error) {
	switch {
	case p.Name == "" && (len(p.Libraries) != 1 || p.declared()), p.Name != "" && !ValidName(p.Name), p.Source != "" && !validSource(p.Source):
		return errors.New("invalid name")
	case slices.ContainsFunc(p.Libraries, func(l string) bool { return !ValidLibrary(l) }):
		return errors.New("invalid name of a library")
	case p.Version != "":
		err = CheckVersion(p.Version)
	}
	for _, c := range p.Constraints {
		err = errors.Join(err, c.check())
	}
	return err
}

// ParseSources returns the source packages in dpkg's status file, as in System.Sources. It returns nil for
// the other lists that ParseList reads, which do not name them.
func ParseSources(text string) (sources map[string]string) {
	for field := range installedStanzas(normalize(text)) {
		if sources == nil {
			sources = map[string]string{}
		}
		if source := strings.NewReplacer(" (", "@", ")", "").Replace(field["Source"]); validSource(source) {
			sources[field["Package"]] = source
		}
	}
	return sources
}

func validSource(s string) bool {
	name, version, versioned := strings.Cut(s, "@")
	return ValidName(name) && (!versioned || CheckVersion(version) == nil)
}

var (
	releasePattern  = regexp.MustCompile(`^[a-z0-9._-]{0,32}$`)
	debianBaseFiles = regexp.MustCompile(`\+deb(\d{1,2})u\d+$`)
	// ubuntuReleases maps the versions of base-files, without their updates, to the LTS releases.
	ubuntuReleases = map[string]string{"10.1ubuntu2": "18.04", "11ubuntu5": "20.04", "12ubuntu4": "22.04", "13ubuntu10": "24.04"}
)

// DistributionOf infers a machine's distribution and its release from the version of the package base-files.
// A result is empty if it is unknown.
func DistributionOf(versions map[string]string) (distribution, release string) {
	version := versions["base-files"]
	if debian, ubuntu, found := strings.Cut(version, "ubuntu"); found {
		ubuntu, _, _ = strings.Cut(ubuntu, ".")
		return "ubuntu", ubuntuReleases[debian+"ubuntu"+ubuntu]
	}
	if m := debianBaseFiles.FindStringSubmatch(version); m != nil {
		return "debian", m[1]
	}
	return "", ""
}

// A SymbolVersion is a version that a shared library must define, or the dynamic loader refuses a program.
type SymbolVersion struct {
	Library string `json:"library" cbor:"0,keyasint"` // "libc.so.6"
	Version string `json:"version" cbor:"1,keyasint"` // "GLIBC_2.38"
}

// Valid reports whether v can be recorded.
func (v SymbolVersion) Valid() bool { return ValidLibrary(v.Library) && ValidLibrary(v.Version) }

// Compare orders by library, and then by version, so that GLIBC_2.4 precedes GLIBC_2.38.
func (v SymbolVersion) Compare(w SymbolVersion) int {
	byLength := func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }
	return cmp.Or(cmp.Compare(v.Library, w.Library), slices.CompareFunc(strings.Split(v.Version, "."), strings.Split(w.Version, "."), byLength))
}

func allValid(all []SymbolVersion) bool {
	return !slices.ContainsFunc(all, func(v SymbolVersion) bool { return !v.Valid() })
}

// compareSymbols returns a status for each library of s that is too old, with the last version that it lacks.
func compareSymbols(r *Record, s *System) (out []Status) {
	for _, v := range r.Symbols {
		if slices.Contains(s.Undefined, v) {
			out = slices.DeleteFunc(out, func(x Status) bool { return x.Name == v.Library })
			out = append(out, Status{Name: v.Library, State: Outdated, Needs: v.Version})
		}
	}
	return out
}
