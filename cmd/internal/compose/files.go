package compose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// outsideDir is the directory of a release that holds files from outside the project directory. Its
// subdirectories are named after the number of ".." elements: ../../maps is stored as
// outsideDir/2/maps.
const outsideDir = "starling-outside"

// slotDir is the release's directory on a robot.
var slotDir = reference{"STARLING_SLOT", ":-", "."}.String()

// A localFile is a file or folder of this machine that goes into the release.
type localFile struct {
	path     string // as the loader returns it; relative to the project once it is in a fileSet
	optional bool   // skip it if it is missing
	create   bool   // create an empty directory if it is missing
	writable bool   // a service mounts it writable
}

// A fileSet collects the local files that a project refers to.
type fileSet struct {
	root   string // the project's directory
	vars   *variables
	report *report
	files  []localFile
	err    error
}

// collect adds the files that a compose model refers to. It replaces their paths in the model with
// the paths that they will have on a robot.
func (set *fileSet) collect(model object) error {
	for _, kind := range []string{"configs", "secrets"} {
		for name, c := range objects(model[kind]) {
			path := as[string](c["file"])
			if path == "" {
				continue
			}
			if c["file"] = set.add(localFile{path: path}); kind == "secrets" && !strings.HasPrefix(path, onRobot) {
				set.report.warn("secret "+name, "is included in the release, which every member can read",
					"to keep the secret private, give the absolute path of a file on the robot")
			}
		}
	}
	for _, s := range objects(model["services"]) {
		mapItems(s["volumes"], set.mount)
		mapItems(s["env_file"], set.envFile)
		if files, ok := s["env_file"].([]any); ok {
			s["env_file"] = slices.DeleteFunc(files, func(v any) bool { return v == nil })
		}
		labels := as[[]any](s["label_file"])
		for i := range labels {
			labels[i] = set.add(localFile{path: as[string](labels[i])})
		}
		options := as[[]any](s["security_opt"])
		for i := range options {
			options[i] = set.securityOption(as[string](options[i]))
		}
	}
	return set.err
}

func (set *fileSet) mount(m object) any {
	if source := as[string](m["source"]); m["type"] == "bind" {
		create := as[object](m["bind"])["create_host_path"]
		m["source"] = set.add(localFile{
			path: source, writable: m["read_only"] != true,
			create: m[afterSource] != nil || m["bind"] != nil && create != false,
		})
		if text := as[string](m[writtenSource]); set.selectsNothing(text, source) {
			m["source"] = text
		} else {
			set.vars.fix(text) // records the variables
		}
	} else if source != "" {
		m["source"] = strings.TrimPrefix(source, onRobot)
		if m["type"] == "volume" && m[written] == nil && strings.Contains(set.vars.preview(as[string](m["source"])), "/") {
			set.err = errors.Join(set.err, fmt.Errorf("the mount of %s has type \"volume\", but its source is a path: "+
				"use type \"bind\"", display(as[string](m["source"]))))
		}
	}
	switch {
	case m[written] != nil:
		return m[written]
	case m[afterSource] != nil:
		return fmt.Sprintf("%s:%s", m["source"], m[afterSource])
	}
	return m
}

// selectsNothing reports whether a mount's source contains variables and resolves to a nonexistent
// path inside the project. This is common for ${DATA:-./data}. Such a mount has nothing to copy
// into the release, so its variables can be left for robots to resolve. The parameter path is the
// resolved source.
func (set *fileSet) selectsNothing(source, path string) bool {
	preview := set.vars.preview(source)
	_, err := os.Lstat(path)
	return preview != source && errors.Is(err, fs.ErrNotExist) && filepath.IsLocal(preview) &&
		path == filepath.Join(set.root, preview) // otherwise it is relative to an included file
}

// envFile adds the file of an env_file entry, and returns the rewritten entry. If the file is local
// and optional and does not exist, envFile returns nil.
func (set *fileSet) envFile(f object) any {
	path := as[string](f["path"])
	optional, local := f["required"] == false, !strings.HasPrefix(path, onRobot)
	f["path"] = set.add(localFile{path: path, optional: optional})
	_, unusable := os.Stat(path)
	if optional && local && errors.Is(unusable, fs.ErrNotExist) {
		return nil
	}
	if local && unusable == nil && f["format"] == nil { // copyTo reports a missing file
		values, err := readEnvFile(path, maxDocumentBytes, set.vars.values)
		set.vars.envFiles, set.err = append(set.vars.envFiles, values), errors.Join(set.err, err)
	}
	if f["format"] == nil && (local || !optional) {
		return f["path"]
	}
	return f
}

// securityOption adds the profile file of a seccomp=FILE option, and returns the rewritten option.
func (set *fileSet) securityOption(option string) string {
	for _, prefix := range []string{"seccomp=", "seccomp:"} {
		file, ok := strings.CutPrefix(option, prefix)
		if preview := set.vars.preview(file); ok && isLocal(preview) && preview != "unconfined" && preview != "builtin" {
			return "seccomp=" + set.add(localFile{path: absolute(set.root, fromProject(set.vars.fix(file), "."))})
		}
	}
	return option
}

// add records a file and returns its path on a robot.
func (set *fileSet) add(f localFile) string {
	if path, ok := strings.CutPrefix(f.path, onRobot); ok {
		if !f.optional {
			set.report.needPath(set.vars.preview(path))
		}
		return path
	}
	rel, err := filepath.Rel(set.root, f.path)
	if err == nil {
		rel, err = set.vars.resolve(rel)
	}
	if err != nil {
		set.err = errors.Join(set.err, err)
		return f.path
	}
	f.path = rel
	set.files = lists.AppendNew(set.files, f)
	return strings.TrimSuffix(slotDir+"/"+inRelease(rel), "/.")
}

// inRelease converts rel, a clean path relative to the project directory, to the file's path inside
// the release.
func inRelease(rel string) string {
	levels := 0
	for rel += "/"; strings.HasPrefix(rel, "../"); levels++ {
		rel = rel[len("../"):]
	}
	if levels == 0 {
		return filepath.Clean(rel)
	}
	return filepath.Join(outsideDir, fmt.Sprint(levels), rel)
}

const keepData = "to keep data, mount a named volume or a directory in ${STARLING_DATA}"

// copyTo copies the files into the release's directory.
func (set *fileSet) copyTo(ctx context.Context, dir string) error {
	c, err := newCopier(dir, set.root)
	if err != nil {
		return err
	}
	for _, f := range set.files {
		source, name := filepath.Join(set.root, f.path), inRelease(f.path)
		info, err := os.Stat(source)
		switch missing := errors.Is(err, fs.ErrNotExist); {
		case f.optional && (missing || err == nil && info.IsDir() && f.path == ".env"):
			continue
		case missing && f.create:
			set.report.warn(f.path, "does not exist, so the release has an empty directory at this path", keepData)
			err = os.MkdirAll(filepath.Join(dir, name), 0o755)
		case missing:
			err = fmt.Errorf("%s does not exist: create it, or give the absolute path of a file on the robot", f.path)
		default:
			var size int64
			var links []outsideLink
			size, links, err = c.add(ctx, source, name)
			set.describe(f, size, links)
		}
		set.err = errors.Join(set.err, err)
	}
	if _, taken := c.entries[manifest.ComposeImages]; taken {
		return fmt.Errorf("the name %s is reserved for the release's images: rename that directory", manifest.ComposeImages)
	}
	if set.err != nil {
		return set.err
	}
	set.report.Ignored = slices.DeleteFunc(c.ignored, func(p string) bool { // the compose file may name it
		_, included := c.entries[filepath.Clean(p)]
		return included
	})
	return c.copy(ctx)
}

func (set *fileSet) describe(f localFile, size int64, links []outsideLink) {
	if len(links) > 0 {
		linked := lists.Sum(links, func(link outsideLink) int64 { return link.size })
		what := "is a link to " + links[0].target + ", outside the project directory"
		if len(links) > 1 {
			what += fmt.Sprintf(" (and %d more in %s)", len(links)-1, f.path)
		}
		set.report.warn(links[0].name, what+": the linked files are included in the release ("+human.FormatBytes(linked)+")",
			"to use the robot's own files, remove the link and mount their absolute path")
	}
	if !filepath.IsLocal(f.path) {
		set.report.warn(f.path, "is outside the project directory and is included in the release ("+human.FormatBytes(size)+")",
			"to use the robot's own copy, give its absolute path")
	}
	if f.writable {
		set.report.warn(f.path, "is mounted writable, but the next release replaces it", "add :ro; "+keepData)
	}
}

const maxReleaseBytes int64 = manifest.MaxPieces * manifest.MaxPieceBytes

// A copier copies trees into the release's directory, following symbolic links. It lists
// everything first, so that a mount that is too large is refused before it fills the disk.
type copier struct {
	dir     string
	dirInfo fs.FileInfo
	entries map[string]entry // by path in the release
	bytes   int64

	project, realProject string        // the project's folder, as given and without links
	expected             []string      // directories that the current mount may use without a warning
	links                []outsideLink // found in the current mount

	ignore  bundle.IgnoreRules // by path in the release
	ignored []string
}

type entry struct {
	source string
	mode   fs.FileMode
}

// An outsideLink is a symbolic link that leaves both the project and the mounted tree.
type outsideLink struct {
	name, target string
	size         int64
}

func newCopier(dir, project string) (*copier, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return nil, err
	}
	real, err := filepath.EvalSymlinks(project)
	c := &copier{dir: dir, dirInfo: info, project: project, realProject: real, entries: map[string]entry{}}
	return c, errors.Join(err, c.ignore.Load(project, "."))
}

// add adds the tree at source to the list of files to copy. name is the tree's path in the release.
// add returns the tree's size, and the tree's symbolic links whose targets are outside both the
// project and the tree.
func (c *copier) add(ctx context.Context, source, name string) (int64, []outsideLink, error) {
	rel, err := filepath.Rel(c.project, source)
	if err != nil {
		return 0, nil, err
	}
	c.links, c.expected = nil, []string{c.realProject, filepath.Join(c.realProject, rel)}
	size, err := c.plan(ctx, source, name, nil)
	return size, c.links, err
}

// plan is like the method list, but also detects external links. If source is a symbolic link whose
// target is outside the directories in c.expected, plan records it in c.links.
func (c *copier) plan(ctx context.Context, source, name string, parents []fs.FileInfo) (int64, error) {
	real, unresolved := filepath.EvalSymlinks(source)
	if unresolved != nil || slices.ContainsFunc(c.expected, func(dir string) bool { return isWithin(real, dir) }) {
		return c.list(ctx, source, name, parents)
	}
	c.expected = append(c.expected, real)
	size, err := c.list(ctx, source, name, parents)
	c.expected, c.links = c.expected[:len(c.expected)-1], append(c.links, outsideLink{name, real, size})
	return size, err
}

func isWithin(path, dir string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// list records the entries of the tree at source, and returns its size.
func (c *copier) list(ctx context.Context, source, name string, parents []fs.FileInfo) (size int64, err error) {
	info, err := os.Stat(source)
	if err != nil || slices.ContainsFunc(parents, func(p fs.FileInfo) bool { return os.SameFile(p, info) }) {
		info, err = os.Lstat(source) // a dangling or circular link stays a link
	}
	if err != nil || os.SameFile(info, c.dirInfo) {
		return 0, err
	}
	if info.Mode().IsRegular() {
		size = info.Size()
	}
	if _, listed := c.entries[name]; !listed {
		c.entries[name] = entry{source, info.Mode()}
		c.bytes += size
	}
	switch {
	case c.bytes > maxReleaseBytes || len(c.entries) > manifest.MaxEntries:
		return 0, fmt.Errorf("cannot add %s: the mounts exceed the limit of %s or %d files: mount smaller directories",
			source, human.FormatBytes(maxReleaseBytes), manifest.MaxEntries)
	case info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) != 0:
		return 0, fmt.Errorf("%s is a socket, pipe or device, which a release cannot contain: remove it", source)
	case !info.IsDir():
		return size, ctx.Err()
	}
	children, err := c.children(source, name)
	for _, child := range children {
		n, err := c.plan(ctx, filepath.Join(source, child.Name()), filepath.Join(name, child.Name()), append(parents, info))
		if err != nil {
			return 0, err
		}
		size += n
	}
	return size, err
}

// children lists a directory, except for the paths that ignore files exclude. They do not apply to a directory
// that the compose file mounts although they exclude it.
func (c *copier) children(source, name string) ([]fs.DirEntry, error) {
	all, err := os.ReadDir(source)
	if err == nil && name != "." {
		err = c.ignore.Load(source, name)
	}
	forced := name != "." && c.ignore.Match(name, true)
	return slices.DeleteFunc(all, func(child fs.DirEntry) bool {
		if child.Name() == bundle.IgnoreFile {
			return true
		}
		p := filepath.Join(name, child.Name())
		target, _ := os.Stat(filepath.Join(source, child.Name())) // list reports the error
		isDir := target != nil && target.IsDir()
		if forced || !c.ignore.Match(p, isDir) {
			return false
		}
		if isDir {
			p += "/"
		}
		c.ignored = lists.AppendNew(c.ignored, p)
		return true
	}), err
}

// copy copies the entries that copier.add has listed.
func (c *copier) copy(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(c.entries)) {
		if err := errors.Join(ctx.Err(), c.entries[name].copyTo(filepath.Join(c.dir, name))); err != nil {
			return fmt.Errorf("copy %s: %w", name, err)
		}
	}
	return nil
}

func (e entry) copyTo(target string) error {
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	if e.mode.IsDir() {
		return os.MkdirAll(target, e.mode.Perm()|0o700)
	}
	if e.mode&fs.ModeSymlink != 0 {
		link, err := os.Readlink(e.source)
		if err != nil {
			return err
		}
		return os.Symlink(link, target)
	}
	in, err := os.Open(e.source)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(target, os.O_WRONLY|os.O_CREATE|os.O_EXCL, e.mode.Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
