package releasebuild

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli/buildverify"
	"github.com/starling-swarm/starling/cmd/internal/lockfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/api"
)

// noRevision starts the warning about a repository whose commit cannot be read. Every build in such
// a repository has this warning, so it is printed only with -v.
const noRevision = "no source revision is recorded"

// programDrivers are the drivers whose images get lock file records by default. Data such as maps
// does not depend on the go.mod of its repository.
var programDrivers = []string{bundle.DefaultDriver, manifest.ContainerDriver, manifest.ComposeDriver}

// addBuildInfo adds the source revision and the pinned dependencies to spec. A problem with a lock
// file that --lockfile names is an error. A problem with information that was detected automatically is
// only a warning.
func (o *Flags) addBuildInfo(ctx context.Context, spec *bundle.Spec) (warnings []string, err error) {
	paths := lists.Map(spec.Variants, func(v bundle.VariantSpec) string { return o.origin(v.Path) })
	if o.previousSource != nil {
		spec.Source = *o.previousSource
	} else if spec.Source, err = revisionOf(ctx, paths, o.source); err != nil && o.source == "" {
		warnings = append(warnings, fmt.Sprintf("%s: %v; to specify a revision, add --source REVISION", noRevision, err))
	}
	if slices.Equal(o.locks, []string{"none"}) {
		return warnings, nil
	}
	files, err := o.lockFiles(spec, paths)
	if err != nil || len(files) == 0 {
		return warnings, err
	}
	for _, f := range files {
		if f.Error != "" {
			warnings = append(warnings, fmt.Sprintf("%s: %s; the dependencies in this lockfile are not recorded", f.Path, f.Error))
		}
	}
	record, err := lockfile.Encode(files)
	if err != nil {
		return nil, err
	}
	if len(record) > bundle.MaxLocksBytes {
		why := fmt.Sprintf("the lockfiles list too many dependencies: their record has %s, and the limit is %s", human.FormatBytes(int64(len(record))), human.FormatBytes(bundle.MaxLocksBytes))
		if len(o.locks) > 0 {
			return nil, problem.New(api.Usage, "select fewer files with --lockfile", "%s", why)
		}
		return append(warnings, why+"; none are recorded, so select fewer files with --lockfile"), nil
	}
	for i := range spec.Variants {
		if v := &spec.Variants[i]; len(o.locks) > 0 || slices.Contains(programDrivers, v.Driver) {
			v.Locks = record
		}
	}
	return warnings, nil
}

// origin returns the resolved path of the source that a variant is built from.
func (o *Flags) origin(path string) string {
	if p := o.staged.in(path); p.source != "" {
		path = p.source
	}
	if file, _, tagged := strings.Cut(path, ":"); tagged && safefile.Missing(path) {
		path = file
	}
	return resolvePath(path)
}

// resolvePath makes path absolute and resolves its symbolic links, as far as possible.
func resolvePath(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	return safefile.Resolve(path)
}

// repositoryOf returns the root of the git repository that contains path, or "" if there is none.
func repositoryOf(path string) string {
	for dir := path; ; dir = filepath.Dir(dir) {
		if _, err := os.Lstat(filepath.Join(dir, ".git")); err == nil {
			return dir
		}
		if dir == filepath.Dir(dir) {
			return ""
		}
	}
}

// under reports whether path is dir, or lies below it.
func under(dir, path string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// lockFiles reads the lock files that --lockfile names. By default, it searches for lock files
// in each path and in its parent directories, up to the project root. The project root is the root
// of the repository, or else the working directory.
func (o *Flags) lockFiles(spec *bundle.Spec, paths []string) (out []lockfile.File, err error) {
	here, seen := resolvePath("."), map[string]bool{}
	for _, name := range o.locks {
		if filepath.Base(name) == "go.sum" { // go.mod lists the versions that are actually built
			name = filepath.Join(filepath.Dir(name), "go.mod")
		}
		path := filepath.Join(resolvePath(filepath.Dir(name)), filepath.Base(name))
		if seen[path] {
			continue
		}
		f := lockfile.Read(path, relativeName(cmp.Or(repositoryOf(path), here), path))
		if f.Error != "" {
			return nil, problem.New(api.Usage, "specify a valid lockfile of a supported type, or omit this flag; to record no lockfiles, replace all --lockfile flags with --lockfile none", "--lockfile %s: %s", name, f.Error)
		}
		out, seen[path] = append(out, f), true
	}
	for i, path := range paths {
		if len(o.locks) > 0 || !slices.Contains(programDrivers, spec.Variants[i].Driver) {
			continue
		}
		top := repositoryOf(path)
		if top == "" {
			if top = path; under(here, path) {
				top = here
			}
		}
		for _, records := range lockfile.FindConda(path) {
			if !seen[records] {
				out, seen[records] = append(out, lockfile.Read(records, relativeName(top, records))), true
			}
		}
		for dir := path; !seen[dir]; dir = filepath.Dir(dir) {
			for _, file := range lockfile.Find(dir) {
				out = append(out, lockfile.Read(file, relativeName(top, file)))
			}
			if seen[dir] = true; dir == top {
				break
			}
		}
	}
	return out, nil
}

// relativeName returns a file's path relative to the project root, which is the same on every
// machine.
func relativeName(top, path string) string {
	if rel, err := filepath.Rel(top, path); err == nil && filepath.IsLocal(rel) {
		return rel
	}
	return filepath.Base(path)
}

// revisionOf returns the source revision to record in a release. The parameter said holds the
// revision that the user gave. If it is empty, revisionOf uses the current commits of the
// repositories that contain paths. If there are uncommitted changes, it appends DirtyMark. On error
// it returns the user's revision unchanged.
func revisionOf(ctx context.Context, paths []string, said string) (string, error) {
	var tops, commits []string
	dirty := false
	for _, path := range paths {
		top := repositoryOf(path)
		if top == "" || slices.Contains(tops, top) {
			continue
		}
		commit, err := git(ctx, top, "rev-parse", "--verify", "HEAD")
		if err != nil {
			return said, err
		}
		changes, err := git(ctx, top, "status", "--porcelain", "-z", "--untracked-files=normal")
		if err != nil {
			return said, err
		}
		tops, commits = append(tops, top), append(commits, strings.TrimSpace(commit))
		for change := range strings.SplitSeq(changes, "\x00") {
			dirty = dirty || change != "" && !isOutput(top, change, paths)
		}
	}
	revision := said
	if room := bundle.MaxSourceBytes - len(buildverify.DirtyMark); len(said) <= bundle.MaxSourceBytes && (said == "" || dirty && !buildverify.IsDirty(said)) {
		revision = cmp.Or(said, strings.Join(commits, ","))
		if revision = strings.ToValidUTF8(revision[:min(len(revision), room)], ""); dirty {
			revision += buildverify.DirtyMark
		}
	}
	return revision, nil
}

// Revision returns the commit of the git repository that contains a source file, or "" if there is
// none. Unlike a build output, the file counts as an uncommitted change if git does not track it.
func Revision(ctx context.Context, file string) (string, error) {
	if top := repositoryOf(resolvePath(file)); top != "" {
		return revisionOf(ctx, []string{top}, "")
	}
	return "", nil
}

// isOutput reports whether a line of "git status" names an untracked build output. Build outputs
// are the paths being shipped, .star files and signed plans.
func isOutput(top, change string, paths []string) bool {
	name, untracked := strings.CutPrefix(change, "?? ")
	shipped := slices.ContainsFunc(paths, func(path string) bool { return under(filepath.Join(top, name), path) })
	return untracked && (shipped || strings.HasSuffix(name, ".star") || strings.HasSuffix(name, ".plan"))
}

// git runs a read-only git command in the repository at top.
func git(ctx context.Context, top string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", append([]string{"--no-optional-locks", "-c", "core.fsmonitor=false", "-C", top}, args...)...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(e string) bool { // inside a git hook these may name another repository
		return strings.HasPrefix(e, "GIT_DIR=") || strings.HasPrefix(e, "GIT_WORK_TREE=") || strings.HasPrefix(e, "GIT_INDEX_FILE=")
	})
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		first, _, _ := bytes.Cut(exit.Stderr, []byte("\n"))
		return "", fmt.Errorf("git %s: %s", args[0], lockfile.Sanitize(string(first)))
	}
	return string(out), err
}

// sourceIn returns the revision recorded in the file at path, or nil if the file does not hold this
// release.
func sourceIn(path string, release manifest.Ref) *string {
	b, err := bundle.Open(path)
	if err != nil {
		return nil // the revision is then detected again
	}
	defer b.Close()
	if p, _ := b.Provenance(); b.Release().Ref() == release {
		return &p.Source
	}
	return nil
}
