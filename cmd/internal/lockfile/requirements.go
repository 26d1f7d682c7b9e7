package lockfile

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// maxIncluded limits the files that one requirements.txt includes with -r and -c.
const maxIncluded = 64

var (
	separators  = regexp.MustCompile(`[-_.]+`)
	comment     = regexp.MustCompile(`(^|\s)#.*`)
	lineOptions = regexp.MustCompile(`\s--?[a-zA-Z].*`) // options such as --hash
	include     = regexp.MustCompile(`^(?:-([rc])\s*|--(r)equirement[\s=]+|--(c)onstraint[\s=]+)(.+)$`)
	editable    = regexp.MustCompile(`^(?:-e\s*|--editable[\s=]+)`)
	// requirement matches a name, its extras, and the rest of the specifier (PEP 508).
	requirement = regexp.MustCompile(`^([A-Za-z0-9][A-Za-z0-9._-]*)\s*(?:\[[^\]]*\])?\s*(.*)$`)
	clause      = regexp.MustCompile(`^\s*(===|==|~=|!=|<=|>=|<|>)\s*([A-Za-z0-9][A-Za-z0-9.*+!_-]*)\s*$`)
	address     = regexp.MustCompile(`^[a-z][a-z0-9+]+://`)
	egg         = regexp.MustCompile(`[#&]egg=([A-Za-z0-9._-]+)`)
	digest      = regexp.MustCompile(`(?:[#&]sha256=|--hash[\s=]+sha256:)([0-9a-f]{12})`)
	wheel       = regexp.MustCompile(`^([A-Za-z0-9_.]+)-([0-9][^-]*)-.*\.whl$`)

	// absoluteFile excludes file:///${PROJECT_ROOT}/lib, which is relative to the project.
	absoluteFile = regexp.MustCompile(`^(file:)?/+[^/$.]`)
)

// localBuild is the version of a package that is identified only by its build directory. pip freeze
// prints packages installed by conda in this form.
const localBuild = "local build"

// pipName returns the normalised name of a package (PEP 503).
func pipName(name string) string { return strings.ToLower(separators.ReplaceAllString(name, "-")) }

// requirements collects the entries of a requirements file and its includes, by package name.
type requirements struct {
	pinned, loose map[string][]string
	constrained   map[string][]string // pins from -c, which apply only to packages required elsewhere
	seen          map[string]bool     // included files
}

// readRequirements reads pip's requirements file format.
func readRequirements(f *File, file string, text []byte) error {
	r := &requirements{map[string][]string{}, map[string][]string{}, map[string][]string{}, map[string]bool{}}
	if err := r.read(file, string(text), false); err != nil {
		return err
	}
	r.addTo(f)
	return nil
}

// addTo records the entries in f. A pin of a package overrides its ranges.
func (r *requirements) addTo(f *File) {
	for name, ranges := range r.loose {
		switch {
		case r.pinned[name] != nil:
		case r.constrained[name] != nil:
			r.pinned[name] = r.constrained[name]
		default:
			r.pinned[name], f.Unpinned = ranges, insertSorted(f.Unpinned, Sanitize(name))
		}
	}
	for name, versions := range r.pinned {
		for _, v := range versions {
			f.add(name, v)
		}
	}
}

func (r *requirements) read(file, text string, constraints bool) error {
	lines := strings.Split(text, "\n")
	for n := 0; n < len(lines); n++ {
		first := n
		var line strings.Builder
		for ; n < len(lines); n++ {
			part, more := strings.CutSuffix(strings.TrimRight(comment.ReplaceAllString(lines[n], ""), " \t\r"), `\`)
			if line.WriteString(part); !more {
				break
			}
		}
		if err := r.line(file, strings.TrimSpace(line.String()), constraints); err != nil {
			return fmt.Errorf("line %d: %w", first+1, err)
		}
	}
	return nil
}

// errRequirement does not quote the line, which may hold a password.
var errRequirement = errors.New("expected a requirement such as numpy==2.1.0")

func (r *requirements) line(file, line string, constraints bool) error {
	if m := include.FindStringSubmatch(line); m != nil {
		return r.include(file, strings.Trim(m[4], `"'`), constraints || m[1]+m[3] == "c")
	}
	isEditable := editable.MatchString(line)
	if line = editable.ReplaceAllString(line, ""); line == "" || line[0] == '-' { // a global option, such as --index-url
		return nil
	}
	name, version, pinned, err := parseRequirement(line)
	switch {
	case err != nil || name == "":
	case isEditable && version == localBuild: // the project's own source
	case pinned && constraints:
		r.constrained[name] = insertSorted(r.constrained[name], version)
	case pinned:
		r.pinned[name] = insertSorted(r.pinned[name], version)
	case !constraints:
		r.loose[name] = insertSorted(r.loose[name], version)
	}
	return err
}

func (r *requirements) include(from, name string, constraints bool) error {
	if address.MatchString(name) {
		return errors.New("including a file by URL is not supported; include a local copy")
	}
	file := filepath.Clean(name)
	if !filepath.IsAbs(file) {
		file = filepath.Join(filepath.Dir(from), file)
	}
	key := fmt.Sprint(constraints, file)
	if r.seen[key] {
		return nil
	}
	if r.seen[key] = true; len(r.seen) > maxIncluded {
		return fmt.Errorf("more than %d files are included", maxIncluded)
	}
	data, err := readFile(file)
	if err == nil {
		err = r.read(file, string(human.Text(data)), constraints)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// parseRequirement parses one requirement. The name is empty for a directory within the project.
func parseRequirement(line string) (name, version string, pinned bool, err error) {
	what, _, _ := strings.Cut(lineOptions.ReplaceAllString(line, ""), ";") // ignore environment markers; robots may match any
	what = strings.TrimSpace(what)
	m := requirement.FindStringSubmatch(what)
	switch {
	case m != nil && strings.HasPrefix(m[2], "@"):
		return parseDirectReference(m[1], strings.TrimSpace(m[2][1:]), line)
	case strings.ContainsAny(what, `/\`) || strings.HasPrefix(what, ".") || strings.HasSuffix(what, ".whl"):
		return parseDirectReference("", what, line)
	case m == nil:
		return "", "", false, errRequirement
	case m[2] == "":
		return pipName(m[1]), "any", false, nil
	}
	var clauses []string
	for text := range strings.SplitSeq(strings.Trim(m[2], "(), "), ",") {
		c := clause.FindStringSubmatch(text)
		if c == nil {
			return "", "", false, errRequirement
		}
		if clauses = append(clauses, c[1]+c[2]); strings.HasPrefix(c[1], "==") && !strings.Contains(c[2], "*") {
			version = c[2]
		}
	}
	return pipName(m[1]), cmp.Or(version, strings.Join(clauses, ",")), version != "", nil
}

// parseDirectReference parses a requirement given as a URL or a path. The requirement counts as
// pinned if it has a commit, a digest or a wheel file name.
func parseDirectReference(name, where, line string) (_, version string, pinned bool, err error) {
	place, _, _ := strings.Cut(where, "#")
	place, _, _ = strings.Cut(place, "?")
	remote := address.MatchString(place) && !strings.HasPrefix(place, "file:")
	if !remote && strings.ContainsAny(place, " \t=<>") {
		return "", "", false, errRequirement
	}
	if remote { // strip the credentials and the host
		_, place, _ = strings.Cut(address.ReplaceAllString(place, ""), "/")
	}
	if m := egg.FindStringSubmatch(where); m != nil {
		name = cmp.Or(name, m[1])
	}
	if m := wheel.FindStringSubmatch(path.Base(place)); m != nil {
		return pipName(cmp.Or(name, m[1])), m[2], true, nil
	}
	if !remote {
		if name == "" || !absoluteFile.MatchString(place) {
			return "", "", false, nil
		}
		if m := digest.FindStringSubmatch(line); m != nil {
			return pipName(name), "sha256 " + m[1], true, nil
		}
		return pipName(name), localBuild, false, nil
	}
	repository, ref, _ := strings.Cut(place, "@")
	name = pipName(cmp.Or(name, strings.TrimSuffix(path.Base(repository), ".git")))
	if version = atCommit("", place); version != "" {
		return name, version, true, nil
	}
	if m := digest.FindStringSubmatch(line); m != nil {
		return name, "sha256 " + m[1], true, nil
	}
	return name, cmp.Or(ref, path.Base(place)), false, nil
}
