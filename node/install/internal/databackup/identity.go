package databackup

import (
	"crypto/rand"

	"golang.org/x/sys/unix"
)

// labelAttribute is the extended attribute that identifies a data directory. Unlike a file, it survives
// the deletion of the directory's contents. Unlike device and inode numbers, it survives a reboot.
const labelAttribute = "user.starling.data"

// An identity distinguishes the directories that can appear at the path of the data.
type identity struct {
	Label string `json:"label,omitempty"` // empty if the directory has none
	Plain bool   `json:"plain,omitempty"` // the path is neither a symlink nor a mount point
}

// is reports whether i is the directory that had the identity was.
func (i identity) is(was identity) bool {
	switch {
	case i.Label != "":
		return i.Label == was.Label
	case i.Plain: // a program may delete its directory, and create it again
		return was.Plain
	}
	return i == was
}

// isRecognizable reports whether an exchange of the directory's disk would change its identity.
func (i identity) isRecognizable() bool { return i.Plain || i.Label != "" }

func readLabel(dir string) string {
	var label [64]byte
	n, err := unix.Getxattr(dir, labelAttribute, label[:])
	if err != nil {
		return ""
	}
	return string(label[:n])
}

// addLabel labels the directory, unless it has a label or its file system cannot store one.
func (l *layout) addLabel() {
	if label := rand.Text(); l.Label == "" && unix.Setxattr(l.root, labelAttribute, []byte(label), 0) == nil {
		l.Label = label
	}
}
