package bundle

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// A listedDir maps a directory on this machine to its location in the image.
type listedDir struct {
	dir string // absolute path, with links resolved
	at  string // path in the image; "." for the tree itself
}

// contains reports whether file is the directory l itself or lies below l. file must be an absolute
// path without links.
func (l listedDir) contains(file string) bool {
	return file == l.dir || strings.HasPrefix(file, strings.TrimSuffix(l.dir, "/")+"/")
}

// file converts a path in the image to a path on this machine.
func (l listedDir) file(entry string) string {
	if l.at != "." {
		entry = strings.TrimPrefix(strings.TrimPrefix(entry, l.at), "/")
	}
	return filepath.Join(l.dir, filepath.FromSlash(entry))
}

// entry converts a path on this machine to a path in the image.
func (l listedDir) entry(file string) string {
	rel, err := filepath.Rel(l.dir, file)
	if err != nil {
		return l.at // unreachable: both paths are absolute
	}
	return path.Join(l.at, filepath.ToSlash(rel))
}

// realPath returns the absolute path of dir, with links resolved.
func realPath(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(dir)
}

// systemDirs lists the top-level directories that belong to a robot's operating system.
var systemDirs = []string{"bin", "boot", "dev", "etc", "lib", "lib32", "lib64", "libx32", "opt", "proc", "run", "sbin", "snap", "sys", "usr", "var"}

func isSystem(file string) bool { return slices.Contains(systemDirs, topDir(file)) }

// topDir returns the first component of an absolute path.
func topDir(file string) string {
	top, _, _ := strings.Cut(strings.TrimPrefix(filepath.ToSlash(file), "/"), "/")
	return top
}

// link adds the link at p to the tree. raw is the link's target. If the target appears to leave the
// tree but resolves to a path inside the tree, it is rewritten as a relative path. This is needed
// because the tree has a different location on a robot.
func (f *directorySource) link(t *tree, p, raw string) error {
	here := f.dirStack[len(f.dirStack)-1]
	if t.system && here.at == "." && reachesRoot(p, raw) {
		return t.add(p, fs.ModeSymlink, 0, confined(p, raw))
	}
	if here.at == "." || !path.IsAbs(raw) && !escapes(strings.TrimPrefix(p, here.at+"/"), raw) {
		if _, why := cleanTarget(p, raw); why != linkOut && why != linkSystem {
			return t.add(p, fs.ModeSymlink, 0, raw)
		}
	}
	to, err := resolveLink(filepath.Dir(here.file(p)), raw)
	for _, l := range slices.Backward(f.dirStack) {
		if err == nil && l.contains(to) {
			return t.add(p, fs.ModeSymlink, 0, relative(path.Dir(p), l.entry(to)))
		}
	}
	if own := resolveInRoot("", raw); here.at == "." && path.IsAbs(raw) && own != "" && own != p {
		if _, err := f.root.Lstat(own); err == nil { // DESTDIR=tree make install
			t.relativized++
			return t.add(p, fs.ModeSymlink, 0, relative(path.Dir(p), own))
		}
	}
	if err != nil {
		t.faults.link(linkNowhere, p, raw)
		return nil
	}
	return f.follow(t, p, raw, to)
}

// escapes reports whether the link at path p in a tree may point outside that tree. raw is the
// link's target, which must be relative.
func escapes(p, raw string) bool {
	to := path.Join(path.Dir(p), raw)
	return hasInnerDotDot(raw) || to == ".." || strings.HasPrefix(to, "../")
}

// resolveLink returns the absolute path that a link in dir points to. It follows links in the
// directory part, as the kernel does, but not a link in the last component.
func resolveLink(dir, raw string) (string, error) {
	if !path.IsAbs(raw) {
		dir += "/" + raw // not cleaned, because the name before a ".." may be a link
	} else {
		dir = raw
	}
	dir = strings.TrimRight(dir, "/")
	i := strings.LastIndexByte(dir, '/')
	if base := dir[i+1:]; i > 0 && base != "." && base != ".." {
		above, err := filepath.EvalSymlinks(dir[:i])
		return filepath.Join(above, base), err
	}
	return filepath.EvalSymlinks(dir + "/")
}

// follow replaces the link at p with a copy of its destination. The parameter to is the absolute
// path of the destination, which is outside the tree. If the options do not allow following links,
// follow records a fault instead.
func (f *directorySource) follow(t *tree, p, raw, to string) error {
	to, err := filepath.EvalSymlinks(to)
	if err != nil {
		t.faults.link(linkNowhere, p, raw)
		return nil
	}
	if !t.follow {
		kind := linkOut
		if isSystem(to) && topDir(to) != topDir(f.dirStack[0].dir) { // otherwise the source is checked out under that directory
			kind = linkSystem
		}
		t.faults.link(kind, p, raw)
		return nil
	}
	info, err := os.Lstat(to)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		f.external[p] = to
		return f.add(t, p, info)
	}
	if t.omits(p, true) { // the link did not match a pattern for directories
		return nil
	}
	next := listedDir{to, p}
	if slices.ContainsFunc(f.dirStack, func(l listedDir) bool { return next.contains(l.dir) }) {
		t.faults.link(linkLoop, p, raw)
		return nil
	}
	r, err := os.OpenRoot(to)
	if errors.Is(err, fs.ErrPermission) {
		t.faults.link(unreadable, p, raw)
		return nil
	}
	if err != nil {
		return err
	}
	if err := f.add(t, p, info); err != nil {
		return errors.Join(err, r.Close())
	}
	f.dirStack = append(f.dirStack, next)
	err = f.list(t, r, p)
	f.dirStack = f.dirStack[:len(f.dirStack)-1]
	return errors.Join(err, r.Close())
}
