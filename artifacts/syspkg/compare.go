package syspkg

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

// A System holds what one machine has of the packages and libraries of a Record.
type System struct {
	// Dpkg is false if the machine has no package database. Only its libraries are then known.
	Dpkg         bool   `json:"dpkg" cbor:"0,keyasint"`
	Distribution string `json:"distribution,omitempty" cbor:"1,keyasint,omitempty"`
	// Versions maps installed packages to their versions. That of a virtual package may be empty.
	Versions map[string]string `json:"versions,omitempty" cbor:"2,keyasint,omitempty"`
	// Libraries maps the libraries that were found to their directories.
	Libraries map[string]string `json:"libraries,omitempty" cbor:"3,keyasint,omitempty"`
	// Owners maps libraries to their packages. Only a reference machine reports them.
	Owners map[string]string `json:"owners,omitempty" cbor:"4,keyasint,omitempty"`

	// Older robots do not report the fields below.

	// Release is the VERSION_ID of Distribution.
	Release string `json:"release,omitempty" cbor:"5,keyasint,omitempty"`
	// Sources maps the packages of a reference machine to their source packages, such as "openssl", or
	// "zlib@1:1.3-1" if the version differs. It omits packages that have the name and version of their source.
	Sources map[string]string `json:"sources,omitempty" cbor:"6,keyasint,omitempty"`
	// Undefined lists the Record.Symbols that this machine's libraries lack.
	Undefined []SymbolVersion `json:"undefined,omitempty" cbor:"7,keyasint,omitempty"`
	// Offers maps packages to the versions that apt can install, newest first. It is empty if no package is
	// lacking, or if apt has no package lists.
	Offers map[string][]string `json:"offers,omitempty" cbor:"8,keyasint,omitempty"`
}

// Check validates a System that another machine has reported.
func (s *System) Check() error {
	valid := (s.Distribution == "" || ValidName(s.Distribution)) && releasePattern.MatchString(s.Release) && allValid(s.Undefined)
	for _, source := range s.Sources {
		valid = valid && validSource(source)
	}
	for _, versions := range s.Offers {
		valid = valid && !slices.ContainsFunc(versions, func(v string) bool { return CheckVersion(v) != nil })
	}
	for name, v := range s.Versions {
		valid = valid && ValidName(name) && (v == "" || CheckVersion(v) == nil)
	}
	for library, dir := range s.Libraries {
		valid = valid && ValidLibrary(library) && path.IsAbs(dir) && !strings.ContainsAny(dir, `*?[\`) // robots expand Record.Dirs
	}
	for library, name := range s.Owners {
		valid = valid && ValidLibrary(library) && ValidName(name)
	}
	if !valid {
		return errors.New("invalid name, version or directory in the list of installed packages")
	}
	return nil
}

// A State is the result of comparing one package.
type State string

// The states. A robot defers a release while a package is Missing, Unsuitable or Outdated.
const (
	Installed  State = "installed"  // in the tested version, if that is known
	Different  State = "different"  // installed in another version
	Unpackaged State = "unpackaged" // its libraries exist, but dpkg does not list the package
	Found      State = "found"      // its libraries exist, and there is no version to compare
	Unchecked  State = "unchecked"  // it has no libraries, and the machine has no dpkg
	Absent     State = "absent"     // optional, and not installed
	Missing    State = "missing"
	Unsuitable State = "unsuitable" // its version violates a constraint
	Outdated   State = "outdated"   // a library that lacks a symbol version
)

// A Status compares one package of a release with a machine.
type Status struct {
	Name      string `json:"name"` // of the package, or else of the library
	State     State  `json:"state"`
	Installed string `json:"installed,omitempty"`
	Tested    string `json:"tested,omitempty"`
	// Needs is the missing library or symbol version, or the violated constraint.
	Needs string `json:"needs,omitempty"`
	// Install holds the arguments with which "apt install" removes the problem. It is empty if the package is
	// unknown, or the machine has no dpkg.
	Install []string `json:"install,omitempty"`
	// Unavailable means that the machine's package lists have no suitable version.
	Unavailable bool `json:"unavailable,omitempty"`
}

// A Comparison compares all packages of a release with a machine.
type Comparison struct {
	Dpkg     bool     `json:"dpkg"`
	Packages []Status `json:"packages"`
}

// Compare returns the status of each package of r on the machine s, followed by its outdated libraries.
func Compare(r Record, s System) Comparison {
	c := Comparison{Dpkg: s.Dpkg, Packages: []Status{}}
	for i := range r.Packages {
		c.Packages = append(c.Packages, r.Packages[i].compare(&s))
	}
	c.Packages = append(c.Packages, compareSymbols(&r, &s)...)
	return c
}

func (p *Package) compare(s *System) Status {
	version, installed := s.Versions[p.Name]
	out := Status{Name: p.Label(), Installed: version, Tested: p.Version}
	lacking := slices.IndexFunc(p.Libraries, func(l string) bool { return s.Libraries[l] == "" })
	violated := slices.IndexFunc(p.Constraints, func(c Constraint) bool { return !c.Allows(version) })
	switch {
	case installed && violated >= 0:
		out.State, out.Needs, out.Install = Unsuitable, p.Constraints[violated].String(), p.remedy(s)
	case lacking >= 0 || s.Dpkg && !installed && (p.declared() || len(p.Libraries) == 0):
		if out.State = Absent; p.Optional {
			break
		}
		if out.State = Missing; lacking >= 0 && p.Name != "" {
			out.Needs = p.Libraries[lacking]
		}
		if installed {
			out.Install = []string{"--reinstall", p.Name}
		} else if s.Dpkg {
			out.Install = p.remedy(s)
		}
	case installed && version != "" && p.Version != "" && !(Constraint{"=", p.Version}).Allows(version):
		out.State = Different
	case installed:
		out.State = Installed
	case len(p.Libraries) == 0:
		out.State = Unchecked
	case s.Dpkg && p.Name != "":
		out.State = Unpackaged
	default:
		out.State = Found
	}
	out.Unavailable = out.Blocks() && out.Install == nil && p.Name != "" && len(s.Offers) > 0
	return out
}

// Blocks reports whether a robot defers the release because of this package.
func (s Status) Blocks() bool {
	return s.State == Missing || s.State == Unsuitable || s.State == Outdated
}

// String describes a difference, as in "libproj25 9.1.1, tested with 9.3.0". It returns "" if there is none.
func (s Status) String() string {
	if s.Unavailable {
		s.Unavailable = false
		return s.String() + " (not in apt's package lists)"
	}
	switch s.State {
	case Outdated:
		return fmt.Sprintf("%s lacks %s (the release was built on a newer system)", s.Name, s.Needs)
	case Different:
		return fmt.Sprintf("%s %s, tested with %s", s.Name, s.Installed, s.Tested)
	case Unpackaged:
		return s.Name + " is not installed, but its libraries are"
	case Unsuitable:
		return fmt.Sprintf("%s %s, but the release needs %s", s.Name, cmp.Or(s.Installed, "without a version"), s.Needs)
	case Missing:
		if s.Needs != "" {
			return fmt.Sprintf("%s (%s) is missing", s.Name, s.Needs)
		}
		return s.Name + " is missing"
	default:
		return ""
	}
}

// NoDpkg describes the comparison with a machine that has no package database.
const NoDpkg = "no dpkg, so libraries are checked only by name, and versions are not checked"

// Differences describes how the machine differs from the reference machine.
func (c Comparison) Differences() (out []string) {
	for _, s := range c.Packages {
		if text := s.String(); text != "" {
			out = append(out, text)
		}
	}
	if !c.Dpkg && len(c.Packages) > 0 {
		out = append(out, NoDpkg)
	}
	return out
}

// Blocking returns the comparison of only those packages that keep a robot from installing the release.
func (c Comparison) Blocking() Comparison {
	return Comparison{c.Dpkg, slices.DeleteFunc(slices.Clone(c.Packages), func(s Status) bool { return !s.Blocks() })}
}

// Command returns the shell command that installs the blocking packages, or "" if none is known.
func (c Comparison) Command() string {
	var words []string
	for _, s := range c.Packages {
		words = append(words, s.Install...)
	}
	if len(words) == 0 {
		return ""
	}
	slices.Sort(words) // options come first
	return "sudo apt install " + strings.Join(slices.Compact(words), " ")
}

// Names returns the names under which a distribution may have the package. Debian 13 and Ubuntu 24.04 have
// added the suffix t64 to many libraries.
func (p *Package) Names() []string {
	if p.Name == "" {
		return nil
	}
	if len(p.Libraries) == 0 || p.declared() {
		return []string{p.Name}
	}
	if older, renamed := strings.CutSuffix(p.Name, "t64"); renamed {
		return []string{p.Name, older}
	}
	return []string{p.Name, p.Name + "t64"}
}

func (p *Package) allows(version string) bool {
	return !slices.ContainsFunc(p.Constraints, func(c Constraint) bool { return !c.Allows(version) })
}

// remedy returns the arguments of "apt install" that give s a suitable version, or nil if none is known.
func (p *Package) remedy(s *System) []string {
	// The newest version suits only lower bounds.
	newest := !slices.ContainsFunc(p.Constraints, func(c Constraint) bool { return c.Relation[0] != '>' })
	for _, name := range p.Names() {
		versions := s.Offers[name]
		if len(s.Offers) == 0 {
			if newest {
				return []string{name}
			}
			versions = []string{p.Version}
			for _, c := range p.Constraints {
				if strings.HasSuffix(c.Relation, "=") {
					versions = append(versions, c.Version)
				}
			}
		}
		if i := slices.IndexFunc(versions, p.allows); i >= 0 && newest {
			return []string{name}
		} else if i >= 0 {
			return []string{"--allow-downgrades", name + "=" + versions[i]}
		}
	}
	return nil
}
