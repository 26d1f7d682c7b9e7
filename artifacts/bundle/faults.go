package bundle

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// MaxNamed bounds the names that a Fault lists. Further names are only counted.
	MaxNamed = 100
	// shownNames is the number of names in a fault's text.
	shownNames = 4
)

// A Fault is one reason why a tree cannot become an image, with all the names that it affects.
type Fault struct {
	Image string // the input path, as given by the caller
	What  string // the problem: "5 symlinks point outside the image"
	// Names lists at most MaxNamed affected names, formatted for display. Links include their
	// target. More is the number of further names.
	Names  []string
	More   int
	Advice string // the suggested remedy
}

// Text describes the fault and lists the first few affected files. It omits the advice on how to
// fix the fault.
func (f *Fault) Text() string {
	n := min(len(f.Names), shownNames)
	text := f.What + ": " + strings.Join(f.Names[:n], ", ")
	if more := len(f.Names) - n + f.More; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// A FaultsError lists all faults that prevent trees from becoming images. Follow the advice of each
// fault and build again.
type FaultsError struct{ Faults []Fault } // one or more

// Error lists the trees and all their faults with advice.
func (e *FaultsError) Error() string {
	if len(e.Faults) == 1 {
		f := &e.Faults[0]
		return fmt.Sprintf("image %s: %s; %s", f.Image, f.Text(), f.Advice)
	}
	var b strings.Builder
	for i := range e.Faults {
		f := &e.Faults[i]
		if i == 0 || f.Image != e.Faults[i-1].Image {
			fmt.Fprintf(&b, "image %s:\n", f.Image)
		}
		fmt.Fprintf(&b, "  %s; %s\n", f.Text(), f.Advice)
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// A faultKind is a reason why a name cannot be in an image.
type faultKind int

const (
	badName faultKind = iota
	setID
	special
	linkOut
	linkSystem
	linkNowhere
	linkLoop
	linkBad
	unreadable
	escapesArchive
	hardLink
	unsupportedType
	parentNotDir
	beingWritten
	faultKinds
)

// faultMessages holds the singular and plural description of each kind of fault, and the advice.
// packed, if not empty, replaces the advice for a tree in an archive. IMAGE stands for the path of
// the tree.
var faultMessages = [faultKinds]struct{ one, many, advice, packed string }{
	badName: {"path is invalid (the limit is 1024 bytes of UTF-8, and 255 per file name)", "paths are invalid (the limit is 1024 bytes of UTF-8, and 255 per file name)", "rename the files", ""},
	setID: {"file is setuid or setgid, which a release does not support", "files are setuid or setgid, which a release does not support",
		"clear the bit with chmod ug-s, and grant the privilege in a systemd unit (AmbientCapabilities=)", ""},
	special: {"path is not a regular file, directory or symlink", "paths are not regular files, directories or symlinks",
		"remove these special files, and have the program create them at startup", ""},
	linkOut: {"symlink points outside the image", "symlinks point outside the image",
		"add --follow-links to copy the targets into the image", "create the archive with tar --dereference to include the targets"},
	linkSystem: {"symlink points to a system file outside the image", "symlinks point to system files outside the image",
		"if the robots run the same OS as this machine, add --follow-links to copy the targets (such as the python3 of a venv); otherwise remove the symlinks and use absolute paths in the program",
		"unpack the archive and build with --follow-links, or remove the symlinks and use absolute paths in the program"},
	linkNowhere: {"symlink points to a missing file outside the image", "symlinks point to missing files outside the image",
		"remove the symlinks; the program can open files that exist only on robots by absolute path", ""},
	linkLoop: {"symlink forms a loop (it points to a directory above itself)", "symlinks form loops (they point to directories above themselves)", "remove the symlinks, or build from a subdirectory", ""},
	linkBad: {"symlink has an invalid target (not UTF-8, or longer than 1024 bytes)", "symlinks have invalid targets (not UTF-8, or longer than 1024 bytes)",
		"rename the targets", ""},
	unreadable:     {"path is not readable by your user", "paths are not readable by your user", "remove the files, or run: sudo chown -R \"$USER\" IMAGE", ""},
	escapesArchive: {"path points outside the archive", "paths point outside the archive", "create the archive from inside the directory: tar -C DIR .", ""},
	hardLink: {"hard link points to a file that does not appear earlier in the archive", "hard links point to files that do not appear earlier in the archive",
		"create the archive again from the complete directory", ""},
	unsupportedType: {"archive entry has an unsupported type", "archive entries have unsupported types", "create the archive again with GNU tar or zip", ""},
	parentNotDir:    {"path has a parent that is not a directory", "paths have a parent that is not a directory", "create the archive again from a directory", ""},
	beingWritten: {"file is still being written", "files are still being written",
		"wait until the process that writes has finished, or add the path to " + IgnoreFile, ""},
}

// faults collects the faults of one tree.
type faults struct{ found [faultKinds]Fault }

// add records a fault of the given kind for the named file. The parameter more holds optional
// details.
func (f *faults) add(kind faultKind, name, more string) {
	k := &f.found[kind]
	if len(k.Names) == MaxNamed {
		k.More++
		return
	}
	k.Names = append(k.Names, strings.TrimSpace(strconv.Quote(abbreviate(name))+" "+abbreviate(more)))
}

func (f *faults) has(kind faultKind) bool { return len(f.found[kind].Names) > 0 }

// abbreviate shortens text that is longer than any valid path.
func abbreviate(text string) string {
	if len(text) <= manifest.MaxPathBytes {
		return text
	}
	return fmt.Sprintf("%.100s... (%d bytes)", text, len(text))
}

// link records a faulty link with its target.
func (f *faults) link(kind faultKind, name, target string) { f.add(kind, name, "-> "+target) }

// err returns a *FaultsError with all faults of the image at path, or nil if there are none. The
// parameter packed is true if the image's files come from an archive.
func (f *faults) err(path string, packed bool) error {
	var out []Fault
	for kind := range f.found {
		k, words := f.found[kind], faultMessages[kind]
		if len(k.Names) == 0 {
			continue
		}
		slices.Sort(k.Names)
		k.Image, k.Advice = path, words.advice
		if packed && words.packed != "" {
			k.Advice = words.packed
		}
		k.Advice = strings.ReplaceAll(k.Advice, "IMAGE", path)
		if k.What = "1 " + words.one; len(k.Names) > 1 {
			k.What = fmt.Sprintf("%d %s", len(k.Names)+k.More, words.many)
		}
		out = append(out, k)
	}
	if len(out) == 0 {
		return nil
	}
	return &FaultsError{out}
}
