package bundle

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/git-pkgs/gitignore"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// IgnoreFile lists the paths below its directory that a build omits. It has the syntax of .gitignore.
// The file itself is omitted too, so that editing it restarts no program.
const IgnoreFile = ".starlingignore"

// IgnoreRules holds the patterns of a tree's ignore files. The zero value has no patterns.
type IgnoreRules struct{ patterns *gitignore.Matcher }

// Load adds the patterns of the IgnoreFile in dir, if it has one. The parameter at is the
// slash-separated path of dir in the tree. Load a directory before the directories below it.
//
// A file that cannot be read completely is an error, because the build would include what it excludes.
func (r *IgnoreRules) Load(dir, at string) error {
	file := filepath.Join(dir, IgnoreFile)
	if _, err := os.Lstat(file); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file or a link to one; replace it with a text file", file)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	text := human.ExactText(data)
	if line, message := human.Conflict(text); line > 0 {
		return fmt.Errorf("%s:%d: %s", file, line, message)
	}
	if strings.Contains(text, "\x00") { // ">>" in PowerShell appends UTF-16 to any file
		return fmt.Errorf("%s is not text, or mixes two encodings; save it as UTF-8", file)
	}
	return r.add(text, at, file)
}

func (r *IgnoreRules) add(text, at, source string) error {
	if r.patterns == nil {
		r.patterns = gitignore.New("") // without git's own files and settings
	}
	if at == "." {
		at = ""
	}
	r.patterns.AddPatternsWithSource([]byte(text), at, source)
	if invalid := r.patterns.Errors(); len(invalid) > 0 {
		return fmt.Errorf("%w; correct the line, which must have the syntax of .gitignore", invalid[0])
	}
	return nil
}

// Match reports whether the rules omit the slash-separated path p, or a directory above it.
func (r *IgnoreRules) Match(p string, isDir bool) bool {
	return r.patterns != nil && r.patterns.MatchPath(p, isDir)
}

// Omitted lists the paths of the input that an image does not contain.
type Omitted struct {
	// Ignored holds the paths that an IgnoreFile matches. A directory ends in a slash, and its
	// contents are not listed.
	Ignored []string
	// Bytecode holds the Python bytecode that does not match its source.
	Bytecode []string
}

// omits reports whether the tree's ignore files exclude p, and records it if so.
func (t *tree) omits(p string, isDir bool) bool {
	switch {
	case t.ignore == nil:
		return false
	case path.Base(p) == IgnoreFile:
		return true
	case !t.ignore.Match(p, isDir):
		return false
	case isDir:
		p += "/"
	}
	t.omitted.Ignored = append(t.omitted.Ignored, p)
	return true
}

// warnIgnoredTargets warns about links that work in the directory, but not in the image.
func (w *warnings) warnIgnoredTargets(t *tree) {
	if len(t.omitted.Ignored) == 0 {
		return
	}
	var broken []string
	for _, e := range t.entries {
		if e.Kind != manifest.Link || fileAt(t.entries, e.Path) != nil || path.Join(path.Dir(e.Path), e.Target) == "." {
			continue
		}
		if _, err := os.Stat(t.displayPath(e.Path)); err == nil {
			broken = append(broken, t.displayPath(e.Path))
		}
	}
	if len(broken) > 0 {
		w.add(Warning{Name: broken[0], What: "is a symlink to a path that " + IgnoreFile + " excludes" + andMore(broken),
			Advice: "exclude the symlink too, or include its target", Fails: true})
	}
}
