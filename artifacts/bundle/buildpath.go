package bundle

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	lfsHeader = "version https://git-lfs.github.com/spec/"
	// maxSearchedBytes limits the text files that are searched. Larger ones are data.
	maxSearchedBytes = 1 << 20
)

// mayBeLFSPointer reports whether e has the size of a Git LFS pointer without extensions.
func mayBeLFSPointer(e *manifest.Entry) bool { return e.Bytes >= 120 && e.Bytes <= 150 }

func (w *warnings) lfsPointer(shown string, head []byte) {
	if bytes.HasPrefix(head, []byte(lfsHeader)) && bytes.Contains(head, []byte("\noid sha256:")) {
		w.add(Warning{Name: shown, What: "is a Git LFS pointer, and not the file that it stands for", Advice: "run git lfs pull, then build again", Fails: true})
	}
}

var (
	// buildRecord matches the files that only build tools read.
	buildRecord = regexp.MustCompile(`\.(cmake|pc|la|d|log|ninja|rosinstall|map)$|(^|/)(\.git|conda-meta|CMakeFiles|[^/]*\.dist-info)/|` +
		`(^|/)(Makefile|CMakeCache\.txt|compile_commands\.json|install_manifest\.txt|pyvenv\.cfg|bin/[Aa]ctivate[^/]*)$`)
	// relocatable matches the setup scripts of colcon and catkin, which use their build path only as a default.
	relocatable = regexp.MustCompile(`COLCON_CURRENT_PREFIX|AMENT_CURRENT_PREFIX|_CATKIN_SETUP_DIR`)
)

// BuildPaths warns about text files and ELF files that contain the absolute path of the examined directory,
// which robots do not have. Unless all is set, it searches only scripts, because a build must not read every
// file. It needs the same access to the files as Open, and finds nothing in an archive.
func (f *Found) BuildPaths(ctx context.Context, all bool) ([]Warning, error) {
	dir, err := filepath.Abs(f.displayPath("."))
	if source, ok := f.from.(*directorySource); err != nil || !ok || source.only != "" {
		return nil, err
	}
	resolved, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return nil, err
	}
	pattern, err := regexp.Compile(`(?:^|[^\w.})/-]|//)(` + regexp.QuoteMeta(dir) + `|` + regexp.QuoteMeta(resolved) + `)(?:$|[^\w.-])`)
	if err != nil {
		return nil, nil // the path is not valid UTF-8, so no text contains it
	}
	dirs := slices.Compact([]string{dir, resolved})
	var out []Warning
	var files, environments []string
	spelled := "" // as in the first file
	for i := range f.Entries {
		e := &f.Entries[i]
		wanted := all || e.Mode&0o100 != 0 || strings.HasSuffix(e.Path, "sh")
		if !wanted || e.Kind != manifest.File || e.Bytes == 0 || buildRecord.MatchString(e.Path) || isPythonPathFile(e.Path) {
			continue
		}
		var named string
		if _, isELF := f.linked[e.Path]; !isELF {
			named, err = f.buildPathInText(e, dirs, pattern)
		} else if all {
			named, err = f.buildPathInProgram(e, dirs)
		}
		if err = errors.Join(err, context.Cause(ctx)); err != nil {
			return nil, err
		}
		if named == "" {
			continue
		}
		switch conda := f.condaEnvironmentOf(e.Path); {
		case conda == "":
			files, spelled = append(files, f.displayPath(e.Path)), cmp.Or(spelled, named)
		case !slices.Contains(environments, conda):
			environments = append(environments, conda)
			out = append(out, Warning{Name: f.displayPath(conda), Fails: true,
				What:   fmt.Sprintf("is a conda environment for the path %s (see %s), so on robots it lacks files such as its trusted certificates", path.Join(dir, conda), e.Path),
				Advice: "create it for the robots' path: micromamba create --relocate-prefix " + path.Join("/var/lib/starling/slots/COMPONENT/current", conda)})
		}
	}
	if len(files) > 0 {
		out = append(out, Warning{Name: files[0], What: fmt.Sprintf("contains the build path %s, which robots do not have%s", spelled, andMore(files)),
			Advice: "use a relative path, or $STARLING_SLOT"})
	}
	return out, nil
}

// buildPathInText returns the first of dirs that a text file refers to, or "". pattern captures them.
func (f *Found) buildPathInText(e *manifest.Entry, dirs []string, pattern *regexp.Regexp) (string, error) {
	if e.Bytes > maxSearchedBytes {
		return "", nil
	}
	text, err := f.readText(e)
	if err != nil || !slices.ContainsFunc(dirs, func(dir string) bool { return strings.Contains(text, dir) }) {
		return "", err
	}
	if strings.HasPrefix(text, "#!") && f.condaEnvironmentOf(e.Path) == "" { // interpreters have their own warning
		_, text, _ = strings.Cut(text, "\n")
	}
	if m := pattern.FindStringSubmatch(text); m != nil && !relocatable.MatchString(text) {
		return m[1], nil
	}
	return "", nil
}

// entryOf returns the path in the image of an absolute path of this machine, or "" if it lies outside the
// examined directory.
func (f *Found) entryOf(file string) string {
	dir, err := filepath.Abs(f.displayPath("."))
	if err != nil || f.packed {
		return ""
	}
	resolved, _ := filepath.EvalSymlinks(dir) // empty after an error
	for _, top := range []listedDir{{dir, "."}, {resolved, "."}} {
		if len(top.dir) > 1 && top.contains(path.Clean(file)) {
			return top.entry(file)
		}
	}
	return ""
}

// readText returns the content of a file, or "" if it is binary.
func (f *Found) readText(e *manifest.Entry) (string, error) {
	in, err := f.Open(e.Path)
	if err != nil {
		return "", err
	}
	defer in.Close() //nolint:errcheck // open for reading only
	head, err := io.ReadAll(io.LimitReader(in, headBytes))
	if err != nil || bytes.IndexByte(head, 0) >= 0 {
		return "", err
	}
	rest, err := io.ReadAll(in)
	return string(head) + string(rest), err
}

// condaEnvironmentOf returns the directory of the conda environment that contains p, or "".
func (f *Found) condaEnvironmentOf(p string) string {
	for p != "." {
		if p = path.Dir(p); f.File(path.Join(p, "conda-meta")) != nil {
			return p
		}
	}
	return ""
}
