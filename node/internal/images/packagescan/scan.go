// Package packagescan determines which system packages an image uses, and records them with the versions
// of a reference machine.
package packagescan

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/node/internal/machine/hostpkg"
)

// Uses holds what the files of an image need from the system. The zero value needs nothing.
type Uses struct {
	// libraries has the value true for a library without which the variant's command cannot start.
	libraries map[string]bool
	dirs      []string
	ros       workspace
	linkage   bundle.Linkage
}

// Scan reads the ROS packages of a variant's image.
func Scan(found *bundle.Found, v *bundle.VariantSpec, linkage bundle.Linkage) Uses {
	u := Uses{libraries: map[string]bool{}, ros: readWorkspace(found), linkage: linkage}
	var named []string // the directories of the libraries that are linked by their absolute paths
	for i, l := range slices.Concat(linkage.Program, linkage.Others) {
		name := l.Name
		if path.IsAbs(name) && l.At == "" {
			name, named = path.Base(name), lists.AppendNew(named, path.Dir(name))
		}
		if l.At == "" && syspkg.ValidLibrary(name) {
			u.libraries[name] = u.libraries[name] || i < len(linkage.Program)
		}
	}
	settings, _ := manifest.ParseSettings(v.Settings) // empty, or checked by the caller
	dirs := slices.Concat(named, strings.Split(settings.Env["LD_LIBRARY_PATH"], ":"), found.LibraryDirs(), u.ros.libraryDirs())
	u.dirs = slices.DeleteFunc(dirs, func(d string) bool { return !path.IsAbs(d) })
	return u
}

// IsZero reports whether the image needs nothing.
func (u *Uses) IsZero() bool { return !u.NeedsPackages() && len(u.linkage.Symbols) == 0 }

// NeedsPackages reports whether the image needs more than the C and C++ runtime.
func (u *Uses) NeedsPackages() bool {
	return len(u.libraries)+len(u.ros.dependencies)+len(u.ros.unread) > 0
}

// requiredSymbols omits the versions of optional libraries.
func (u *Uses) requiredSymbols(r *syspkg.Record) []syspkg.SymbolVersion {
	return slices.DeleteFunc(slices.Clone(u.linkage.Symbols), func(v syspkg.SymbolVersion) bool {
		return matchesAny(r.OptionalNames, v.Library) ||
			slices.ContainsFunc(r.Packages, func(p syspkg.Package) bool { return p.Optional && slices.Contains(p.Libraries, v.Library) })
	})
}

// Query returns the record with which a reference machine is inspected.
func (u *Uses) Query() syspkg.Record {
	r := syspkg.Record{Format: syspkg.Format, Dirs: u.dirs, Platform: u.linkage.Platform, Symbols: u.linkage.Symbols}
	for _, name := range slices.Sorted(maps.Keys(u.libraries)) {
		r.Packages = append(r.Packages, syspkg.Package{Libraries: []string{name}})
	}
	return r
}

// A Result is the record of an image, and what it does not cover.
type Result struct {
	Record syspkg.Record
	// Warnings concern every build. Notes are shown only by a check.
	Warnings, Notes []bundle.Warning
}

// A Source is the kind of a reference machine.
type Source int

// The sources. A List has only names and versions, and no libraries.
const (
	Local Source = iota
	Robot
	List
)

// Resolve adds the packages of the image to those that the release's settings list.
func (u *Uses) Resolve(image string, listed syspkg.Record, reference syspkg.System, source Source) Result {
	out := Result{Record: syspkg.Record{OptionalNames: listed.OptionalNames}, Warnings: u.ros.unread}
	all := packageSet{}
	for _, p := range listed.Packages {
		if p.Listed {
			all.add(syspkg.Package{Name: p.Name, Listed: true, Constraints: p.Constraints})
		}
	}
	var unmatched, unpackaged []string
	dirs := slices.Clone(u.dirs)
	for _, name := range slices.Sorted(maps.Keys(u.libraries)) {
		owner, dir := reference.Owners[name], reference.Libraries[name]
		if source == List {
			if owner = u.guessOwner(name, reference.Versions); owner == "" {
				unmatched = append(unmatched, name)
			}
		}
		if dir != "" && owner == "" && reference.Dpkg {
			unpackaged = append(unpackaged, name)
		}
		if dir != "" && !matchesAny(slices.Concat(hostpkg.DefaultDirs, dirs), dir) {
			dirs = append(dirs, dir)
		}
		// If the reference machine lacks the library of another file, the tested program has not loaded that file.
		all.add(syspkg.Package{Name: owner, Libraries: []string{name}, Optional: !u.libraries[name] && owner == "" && dir == ""})
	}
	if len(u.libraries)+len(u.linkage.Symbols) > 0 {
		out.Record.Dirs, out.Record.Platform = dirs, u.linkage.Platform
	}
	if len(unmatched) > 0 {
		out.Warnings = append(out.Warnings, bundle.Warning{Name: image, What: "links libraries whose packages the list does not reveal: " + human.JoinFirst(unmatched, 12, " "),
			Advice: "list their packages under \"packages\" in the release's settings, or name a robot with --packages-from"})
	}
	if len(unpackaged) > 0 {
		out.Notes = append(out.Notes, bundle.Warning{Name: image, What: "links libraries that belong to no package on the reference machine: " + human.JoinFirst(unpackaged, 12, " "),
			Advice: "robots check only that they exist; to control their versions, add them to the image"})
	}
	if reference.Dpkg {
		u.ros.resolve(all, reference.Versions, &out)
	}
	for _, label := range slices.Sorted(maps.Keys(all)) {
		p := all[label]
		if p.Version = reference.Versions[p.Name]; p.Version != "" && reference.Sources != nil {
			p.Source = cmp.Or(reference.Sources[p.Name], p.Name)
		}
		p.Optional = p.Optional || matchesAny(listed.OptionalNames, append([]string{p.Name}, p.Libraries...)...)
		out.Record.Packages = append(out.Record.Packages, p)
	}
	if len(all) > 0 {
		out.Record.Distribution, out.Record.Release = reference.Distribution, reference.Release
	}
	out.Record.Symbols = u.requiredSymbols(&out.Record)
	out.Warnings = append(out.Warnings, u.mistakes(image, out.Record, reference, source)...)
	return out
}

// mistakes returns warnings about declarations that probably do not mean what their author intends.
func (u *Uses) mistakes(image string, r syspkg.Record, reference syspkg.System, source Source) (out []bundle.Warning) {
	names := lists.Map(u.linkage.Symbols, func(v syspkg.SymbolVersion) string { return v.Library })
	for i, s := range syspkg.Compare(r, reference).Packages {
		if s.State == syspkg.Outdated {
			out = append(out, bundle.Warning{Name: image, What: fmt.Sprintf("would be deferred by the reference machine: %s", s),
				Advice: "build it on the robots' distribution; if the program never loads the file that needs this, list " + s.Name + " in optional_packages"})
			continue
		}
		p := r.Packages[i]
		names = slices.Concat(names, []string{p.Name}, p.Libraries)
		if s.State == syspkg.Unsuitable || s.State == syspkg.Missing && (source == Robot || p.Listed && p.Version == "") {
			out = append(out, bundle.Warning{Name: image, What: fmt.Sprintf("would be deferred by the reference machine: %s", s),
				Advice: "check the declaration, or name the machine on which the release was tested with --packages-from"})
		}
		for _, c := range p.Constraints {
			if epoch, _, ok := strings.Cut(p.Version, ":"); ok && !strings.Contains(c.Version, ":") {
				out = append(out, bundle.Warning{Name: image, What: fmt.Sprintf("requires %s %s, which is below every version with an epoch, such as %s", p.Name, c, p.Version),
					Advice: fmt.Sprintf("write %s %s %s:%s", p.Name, c.Relation, epoch, c.Version)})
			}
		}
	}
	for _, pattern := range r.OptionalNames {
		if !matchesAny([]string{pattern}, names...) {
			out = append(out, bundle.Warning{Name: image, What: fmt.Sprintf("needs nothing that matches %q in optional_packages", pattern), Advice: "use the whole name of a package or library, or end it with *"})
		}
	}
	return out
}

// A packageSet holds packages by their labels.
type packageSet map[string]syspkg.Package

// add merges p with an earlier entry for the same package.
func (all packageSet) add(p syspkg.Package) {
	if earlier, ok := all[p.Label()]; ok {
		p.Listed, p.Optional = p.Listed || earlier.Listed, p.Optional && earlier.Optional
		p.Libraries, p.Constraints = slices.Concat(earlier.Libraries, p.Libraries), slices.Concat(earlier.Constraints, p.Constraints)
		slices.SortFunc(p.Constraints, func(a, b syspkg.Constraint) int { return cmp.Compare(a.String(), b.String()) })
		p.Constraints = slices.Compact(p.Constraints)
	}
	all[p.Label()] = p
}

func matchesAny(patterns []string, names ...string) bool {
	for _, pattern := range patterns {
		for _, name := range names {
			if ok, err := path.Match(pattern, name); ok && err == nil && name != "" {
				return true
			}
		}
	}
	return false
}

// guessOwner returns the installed package that Debian's or ROS's naming rules give a library, or "".
func (u *Uses) guessOwner(library string, installed map[string]string) string {
	base, number, _ := strings.Cut(strings.ToLower(library), ".so")
	if base == "libz" {
		base = "zlib"
	}
	// A suffix such as t64 or v5 marks a change of the ABI without a new soname.
	debian := regexp.MustCompile("^" + regexp.QuoteMeta(strings.ReplaceAll(base, "_", "-")) + "-?" + regexp.QuoteMeta(strings.TrimPrefix(number, ".")) + "([a-z]|t64|v5)?$")
	key, _, _ := strings.Cut(strings.TrimPrefix(base, "lib"), "__") // libstd_msgs__rosidl_typesupport_cpp.so
	return cmp.Or(firstMatch(debian, installed), u.ros.packageOf(key, installed))
}

// firstMatch returns the first installed package in alphabetical order that matches and has a version, or "".
func firstMatch(pattern *regexp.Regexp, installed map[string]string) (first string) {
	for name, version := range installed {
		if version != "" && (first == "" || name < first) && pattern.MatchString(name) {
			first = name
		}
	}
	return first
}
