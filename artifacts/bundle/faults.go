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
	What  string // the problem: "5 links lead to other files of this machine"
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
	faultKinds
)

// faultMessages holds the singular and plural description of each kind of fault, and the advice.
// packed, if not empty, replaces the advice for a tree in an archive. IMAGE stands for the path of
// the tree.
var faultMessages = [faultKinds]struct{ one, many, advice, packed string }{
	badName: {"name cannot be in an image (at most 1024 bytes of UTF-8, 255 for each part)", "names cannot be in an image (at most 1024 bytes of UTF-8, 255 for each part)", "rename it", ""},
	setID: {"file is set-id, which an image cannot hold", "files are set-id, which an image cannot hold",
		"clear it with chmod ug-s, and give the right by a systemd unit (AmbientCapabilities=)", ""},
	special: {"name is no file, directory or link, which is all that an image can hold", "names are no files, directories or links, which is all that an image can hold",
		"remove it; the program can make it when it starts", ""},
	linkOut: {"link leads to other files of this machine, and leaves the image", "links lead to other files of this machine, and leave the image",
		"--follow-links puts what they lead to into the image", "pack the tree with what they lead to: tar --dereference"},
	linkSystem: {"link leads to the system's own files, and leaves the image", "links lead to the system's own files, and leave the image",
		"--follow-links puts this machine's files in their place, which suits robots of the same system, as for the python3 of a venv; or remove them, and have the program use the robot's own by their full path",
		"unpack the tree and build it with --follow-links; or leave them out, and have the program use the robot's own by their full path"},
	linkNowhere: {"link leaves the image, and leads to nothing on this machine", "links leave the image, and lead to nothing on this machine",
		"remove it; what only the robots have, the program can use by its full path", ""},
	linkLoop: {"link leads to a directory that it lies in", "links lead to a directory that they lie in", "remove it, or name a smaller directory", ""},
	linkBad: {"link cannot be in an image (at most 1024 bytes of UTF-8)", "links cannot be in an image (at most 1024 bytes of UTF-8)",
		"rename what they lead to", ""},
	unreadable:     {"name cannot be read by you", "names cannot be read by you", "sudo chown -R \"$USER\" IMAGE, or remove them", ""},
	escapesArchive: {"name leads out of the archive", "names lead out of the archive", "pack the tree from within its directory: tar -C DIR .", ""},
	hardLink: {"hard link is to a file that does not stand before it in the archive", "hard links are to files that do not stand before them in the archive",
		"pack the tree again, whole", ""},
	unsupportedType: {"name is of a kind that is not read here", "names are of kinds that are not read here", "pack the tree again with GNU tar, or zip", ""},
	parentNotDir:    {"name lies in what is no directory there", "names lie in what is no directory there", "pack the tree again from a directory", ""},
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
