package releasecmd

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
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/locks"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/api"
)

// dirtyMark ends the revision of a tree with changes that no commit has, as with git describe.
const dirtyMark = "-dirty"

// programDrivers run what lock files are about. Maps that lie in a repository do not depend on its go.mod.
var programDrivers = []string{bundle.DefaultDriver, manifest.ContainerDriver, manifest.ComposeDriver}

// gather puts into spec what can be found out about the build: its revision, and what its lock files
// pin. Only what was asked for by name can stop the build; the rest are warnings.
func (o *BuildFlags) gather(ctx context.Context, spec *bundle.Spec) (warnings []string, err error) {
	var paths []string
	for _, v := range spec.Variants {
		paths = append(paths, o.origin(v.Path))
	}
	if o.saidBefore != nil {
		spec.Source = *o.saidBefore
	} else if spec.Source, err = revisionOf(ctx, paths, o.source); err != nil && o.source == "" {
		warnings = append(warnings, fmt.Sprintf("the release does not say its revision: %v; to name it: --source REVISION", err))
	}
	if slices.Equal(o.locks, []string{"none"}) {
		return warnings, nil
	}
	files, err := o.lockFiles(spec, paths)
	if err != nil || len(files) == 0 {
		return warnings, err
	}
	for _, f := range files {
		if f.Fault != "" {
			warnings = append(warnings, fmt.Sprintf("%s: %s; the release does not say what it pins", f.Path, f.Fault))
		}
	}
	record, err := locks.Encode(files)
	if err != nil {
		return nil, err
	}
	if len(record) > bundle.MaxLocksBytes {
		if len(o.locks) > 0 {
			return nil, problem.New(api.Usage, "name fewer with --lock", "the lock files pin more than a release can say")
		}
		return append(warnings, "the lock files pin more than a release can say, and are left out; name fewer with --lock"), nil
	}
	for i := range spec.Variants {
		if v := &spec.Variants[i]; len(o.locks) > 0 || slices.Contains(programDrivers, v.Driver) {
			v.Locks = record
		}
	}
	return warnings, nil
}

// origin is where what a variant is made of lies, without links.
func (o *BuildFlags) origin(path string) string {
	if p := o.staged.in(path); p.source != "" {
		path = p.source
	}
	if file, _, tagged := strings.Cut(path, ":"); tagged && safefile.Missing(path) {
		path = file
	}
	return truePath(path)
}

// truePath is path from the root and without links, as far as that can be told.
func truePath(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	return path
}

// repositoryOf is the top of the git repository that path lies in; empty if there is none.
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

// lockFiles reads those that are named, or else those from each path up to the top of its project:
// its repository, or without one the directory in which the command is typed.
func (o *BuildFlags) lockFiles(spec *bundle.Spec, paths []string) (out []locks.File, err error) {
	here, seen := truePath("."), map[string]bool{}
	for _, name := range o.locks {
		if filepath.Base(name) == "go.sum" { // which of its versions are built, go.mod says
			name = filepath.Join(filepath.Dir(name), "go.mod")
		}
		path := filepath.Join(truePath(filepath.Dir(name)), filepath.Base(name))
		if seen[path] {
			continue
		}
		f := locks.Read(path, nameFrom(cmp.Or(repositoryOf(path), here), path))
		if f.Fault != "" {
			return nil, problem.New(api.Usage, "correct it, or leave it out; --lock none alone leaves all out", "--lock %s: %s", name, f.Fault)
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
		for dir := path; !seen[dir]; dir = filepath.Dir(dir) {
			for _, file := range locks.In(dir) {
				out = append(out, locks.Read(file, nameFrom(top, file)))
			}
			if seen[dir] = true; dir == top {
				break
			}
		}
	}
	return out, nil
}

// nameFrom is what a file is called from the top of its project: the same on every machine.
func nameFrom(top, path string) string {
	if rel, err := filepath.Rel(top, path); err == nil && filepath.IsLocal(rel) {
		return rel
	}
	return filepath.Base(path)
}

// revisionOf is the commit of the repository that paths lie in, or what somebody has said instead,
// marked if the tree is dirty. With an error it is what was said.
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
	if room := bundle.MaxSourceBytes - len(dirtyMark); len(said) <= bundle.MaxSourceBytes && (said == "" || dirty && !isDirty(said)) {
		revision = cmp.Or(said, strings.Join(commits, ","))
		if revision = strings.ToValidUTF8(revision[:min(len(revision), room)], ""); dirty {
			revision += dirtyMark
		}
	}
	return revision, nil
}

// isOutput reports whether a line of git status is about what builds leave behind and nobody has
// committed: what is shipped, releases and signed plans.
func isOutput(top, change string, paths []string) bool {
	name, untracked := strings.CutPrefix(change, "?? ")
	shipped := slices.ContainsFunc(paths, func(path string) bool { return under(filepath.Join(top, name), path) })
	return untracked && (shipped || strings.HasSuffix(name, ".star") || strings.HasSuffix(name, ".plan"))
}

// isDirty reports whether a revision says so, as git or Go does.
func isDirty(revision string) bool {
	return strings.HasSuffix(revision, dirtyMark) || strings.HasSuffix(revision, "+dirty")
}

// git asks the repository at top, and changes nothing there.
func git(ctx context.Context, top string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", append([]string{"--no-optional-locks", "-c", "core.fsmonitor=false", "-C", top}, args...)...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(e string) bool { // in a hook of git these name another repository
		return strings.HasPrefix(e, "GIT_DIR=") || strings.HasPrefix(e, "GIT_WORK_TREE=") || strings.HasPrefix(e, "GIT_INDEX_FILE=")
	})
	out, err := cmd.Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		first, _, _ := bytes.Cut(exit.Stderr, []byte("\n"))
		return "", fmt.Errorf("git %s says: %s", args[0], locks.Plain(string(first)))
	}
	return string(out), err
}

// sourceIn is what the file at path says of its revision, if it holds this release; else nil.
func sourceIn(path string, release manifest.Ref) *string {
	b, err := bundle.Open(path)
	if err != nil {
		return nil // then it is found out anew
	}
	defer b.Close()
	if p, _ := b.Provenance(); b.Release().Ref() == release {
		return &p.Source
	}
	return nil
}
