package bundle

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/executable"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// MaxWarnings bounds the warnings of each weight: beyond it, the list is of no use.
const MaxWarnings = 50

// A Warning is about something in an image that no build stops at.
type Warning struct {
	Name   string // as people know it: "app/.git", "app.tar:.git"
	What   string // is odd there: "is a private key, readable by whoever holds a robot"
	Advice string // what to do about it
	// Fails says that robots will miss it, or cannot run it: it works here, and not there.
	Fails bool
}

// String is one line.
func (w *Warning) String() string { return w.Name + ": " + w.What + "; " + w.Advice }

// packedMagic is how compressed files start.
var packedMagic = []struct{ name, magic string }{
	{"gzip", "\x1f\x8b"}, {"xz", "\xfd7zXZ\x00"}, {"zstd", "\x28\xb5\x2f\xfd"}, {"bzip2", "BZh"}, {"zip", "PK\x03\x04"},
	{"lz4", "\x04\x22\x4d\x18"}, {"lzip", "LZIP"}, {"lzop", "\x89LZO\x00"}, {"compress", "\x1f\x9d"}, {"7z", "7z\xbc\xaf\x27\x1c"}, {"rar", "Rar!\x1a\x07"},
}

// warnings gathers warnings, at most MaxWarnings of those that fail and as many of others.
type warnings struct {
	out      []Warning
	fails    int // of out
	more     int
	programs map[string]executable.Program // by path
	linked   map[string]executable.Linked  // machine code, by path
	foreign  map[string][]string           // scripts, by what starts them and only this machine has
	able     map[string][]string           // files with capabilities, by these
	left     []string                      // what other systems put beside files
	venv     environments
}

func (w *warnings) add(found Warning) {
	same := len(w.out) - w.fails
	if found.Fails {
		same = w.fails
	}
	if same == MaxWarnings {
		w.more++
		return
	}
	if found.Fails {
		w.fails++
	}
	w.out = append(w.out, found)
}

func (w *warnings) warn(name, what, advice string) {
	w.add(Warning{Name: name, What: what, Advice: advice})
}

// all are the warnings about the image at path, and how many were left out.
func (w *warnings) all(path string) []Warning {
	if w.more > 0 {
		w.out = append(w.out, Warning{Name: path, What: fmt.Sprintf("%d more warnings", w.more), Advice: "mend these, and look again"})
	}
	return w.out
}

func texts(all []Warning) []string {
	var out []string
	for i := range all {
		out = append(out, all[i].String())
	}
	return out
}

// name warns of what shows in the name alone, and reports whether it did. shown is how
// people know p.
func (w *warnings) name(shown, p string) bool {
	switch base := path.Base(filepath.ToSlash(p)); {
	case base == ".git":
		w.warn(shown, "the history of the source would go to every robot", "build from an export, or leave it out")
	case base == ".env" || strings.HasPrefix(base, ".env."):
		w.warn(shown, "looks like settings with secrets, readable by whoever holds a robot", "if it has any, move them to env in robot.yaml")
	case isLeftover(base):
		w.left = append(w.left, shown)
	default:
		return false
	}
	return true
}

// isLeftover reports whether a name is one that macOS or Windows put beside files, for themselves.
func isLeftover(base string) bool {
	switch base {
	case "__MACOSX", ".DS_Store", ".Spotlight-V100", ".Trashes", ".fseventsd", "Thumbs.db", "desktop.ini":
		return true
	}
	return strings.HasPrefix(base, "._") || strings.HasSuffix(base, ":Zone.Identifier")
}

// leftovers warns of all of them at once.
func (w *warnings) leftovers() {
	if len(w.left) == 0 {
		return
	}
	w.warn(w.left[0], "is a leftover of macOS or Windows, of no use to robots"+andMore(w.left, ", as are"), "delete it, and pack again without (zip -x '__MACOSX/*' '*.DS_Store', COPYFILE_DISABLE=1 tar)")
}

// telling reports whether the start of a file may say anything: it need not be opened
// otherwise.
func telling(shown string, e *manifest.Entry) bool {
	return e.Bytes > 0 && (mayBeKey(shown) || leadsPython(shown) || isLibrary(shown) || isActivate(shown) || e.Bytes >= manifest.AverageChunkBytes || e.Mode&0o100 != 0)
}

// file looks at the start of a file.
func (w *warnings) file(shown string, e *manifest.Entry, head []byte) {
	if mayBeKey(shown) && bytes.Contains(head, []byte("PRIVATE KEY-----")) {
		w.warn(shown, "is a private key, readable by whoever holds a robot", "give each robot its own")
	}
	if e.Mode&0o100 != 0 {
		w.program(shown, e.Path, head)
	}
	if leadsPython(e.Path) {
		w.python(shown, e.Path, head)
	}
	w.venv.file(shown, e, head)
	// Below the size of a chunk a delta could not save anything anyway.
	if e.Bytes < manifest.AverageChunkBytes {
		return
	}
	if name := PackedAs(head); name != "" {
		w.warn(shown, fmt.Sprintf("is compressed (%s), so each change sends all of its %d bytes", name, e.Bytes), "ship it unpacked, chunks are compressed on the way")
	}
}

// Warnings returns sentences about what is in the tree or file at path and
// probably should not be: .git, .env, private keys, compressed files, which
// make every update a full download, and programs that only this machine can start.
// None of it stops a build. What cannot be read is passed over: BuildImage says why.
// Examine says more, and does the same for archives.
func Warnings(path string) []string {
	t, err := listOf(context.Background(), path, (*tree).openFolder)
	if err != nil {
		return nil
	}
	defer t.close() //nolint:errcheck // open for reading only
	w := warnings{}
	_ = w.tree(t) // what cannot be read
	return texts(w.all(path))
}

// PackedAs names the compression of a file that starts with head, or is empty.
func PackedAs(head []byte) string {
	for _, m := range packedMagic {
		if bytes.HasPrefix(head, []byte(m.magic)) {
			return m.name
		}
	}
	return ""
}

// mayBeKey goes by the name: looking for keys in every file would find examples.
func mayBeKey(p string) bool {
	name := strings.ToLower(path.Base(filepath.ToSlash(p)))
	return strings.HasSuffix(name, ".pem") || strings.Contains(name, "key") || strings.HasPrefix(name, "id_")
}
