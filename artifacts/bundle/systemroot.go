package bundle

import (
	"fmt"
	"io/fs"
	"path"
	"strings"
)

// A container image is a root file system, and so is the output of debootstrap, buildroot and
// docker export. Its absolute links refer to its own root, so they are made relative. Set-id bits
// and devices are left out, because the runtime must provide them. Each of these changes causes a
// warning.

// dropped counts the items of a root file system that an image cannot hold.
type dropped struct{ setID, special int }

// isSystemRoot reports whether a tree is a root file system, judging by its os-release file.
func isSystemRoot(has func(name string) bool) bool {
	return has("etc/os-release") || has("usr/lib/os-release")
}

// warnings returns warnings about the set-id bits and the special files that were dropped from the
// image of a root file system.
func (o *dropped) warnings(image string) (out []Warning) {
	if o.setID > 0 {
		out = append(out, Warning{Name: image, What: fmt.Sprintf("setuid and setgid bits are removed (%d in total), because a release does not support them", o.setID), Advice: "if a program needs privileges, grant them in a systemd unit (AmbientCapabilities=)"})
	}
	if o.special > 0 {
		out = append(out, Warning{Name: image, What: fmt.Sprintf("devices, pipes and sockets are omitted (%d in total)", o.special), Advice: "the program must use the robot's own devices, pipes and sockets"})
	}
	return out
}

// adaptSystemRoot removes the special files of a root file system and makes its links relative. It
// runs before implied directories are added.
func (t *tree) adaptSystemRoot(names map[string]*archiveEntry) {
	t.system = true
	for p, n := range names {
		switch {
		case n.mode&(fs.ModeDevice|fs.ModeNamedPipe|fs.ModeSocket) != 0:
			delete(names, p)
			t.dropped.special++
		case n.mode&fs.ModeSymlink != 0 && reachesRoot(p, n.target):
			c := *n // copied because hard links share the entry
			c.target = confined(p, n.target)
			names[p] = &c
		}
	}
}

// reachesRoot reports whether the link at p is absolute or ascends above the root of its tree.
func reachesRoot(p, target string) bool {
	return path.IsAbs(target) || strings.HasPrefix(path.Join(path.Dir(p), target), "..")
}

// confined converts the target of the link at p to a relative path that stays within the tree. To
// do so, it treats the top of the tree as the root directory. Call confined only if reachesRoot
// returns true for the link.
func confined(p, target string) string {
	return relative(path.Dir(p), resolveInRoot(path.Dir(p), target))
}
