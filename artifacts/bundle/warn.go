package bundle

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/executable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// MaxWarnings bounds the warnings of each severity. A longer list would not be read.
const MaxWarnings = 50

// A Warning describes a problem in an image that does not stop the build.
type Warning struct {
	Name   string // display path: "app/.git", "app.tar:.git"
	What   string // the problem: "is a private key that anyone with access to a robot could read"
	Advice string // the suggested remedy
	// Fails is true if the file works on the build machine but will be missing or fail on robots.
	Fails bool
}

// String formats the warning as one line.
func (w *Warning) String() string { return w.Name + ": " + w.What + "; " + w.Advice }

// compressionMagic lists the magic numbers of compressed files.
var compressionMagic = []struct{ name, magic string }{
	{"gzip", "\x1f\x8b"}, {"xz", "\xfd7zXZ\x00"}, {"zstd", "\x28\xb5\x2f\xfd"}, {"bzip2", "BZh"}, {"zip", "PK\x03\x04"},
	{"lz4", "\x04\x22\x4d\x18"}, {"lzip", "LZIP"}, {"lzop", "\x89LZO\x00"}, {"compress", "\x1f\x9d"}, {"7z", "7z\xbc\xaf\x27\x1c"}, {"rar", "Rar!\x1a\x07"},
}

// warnings collects the warnings about a tree. It keeps at most MaxWarnings warnings that have
// Fails set, and at most MaxWarnings that do not.
type warnings struct {
	out              []Warning
	fails            int // number of warnings in out with Fails set
	more             int
	programs         map[string]executable.Program // by path
	linked           map[string]executable.Linked  // ELF files, by path
	dynamic          map[string]executable.Program // as in Found
	hostScripts      map[string][]string           // scripts, by their build-machine interpreter
	withCapabilities map[string][]string           // files, by their capability set
	metadataFiles    []string                      // metadata files of macOS and Windows
	keys             []string                      // as in Found
	venv             virtualEnvs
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

// all returns the warnings for the image at path. If some warnings were omitted, a final warning
// states how many.
func (w *warnings) all(path string) []Warning {
	if w.more > 0 {
		w.out = append(w.out, Warning{Name: path, What: fmt.Sprintf("%d more warnings", w.more), Advice: "fix the warnings above, then check again"})
	}
	return w.out
}

func texts(all []Warning) []string {
	return lists.Map(all, func(w Warning) string { return w.String() })
}

// inspectName adds the warnings that depend only on the name of e, and reports whether it added
// any. The parameter shown is the form of that name that appears in messages.
func (w *warnings) inspectName(shown string, e *manifest.Entry) bool {
	switch base := path.Base(e.Path); {
	case base == ".git":
		w.warn(shown, "the git history would be sent to every robot", "add .git to a "+IgnoreFile+" file, or build from an export (git archive)")
	case base == ".env" && e.Kind != manifest.Dir || strings.HasPrefix(base, ".env."): // such a directory is a Python venv
		w.warn(shown, "may contain secrets, which anyone with access to a robot could read", "add it to a "+IgnoreFile+" file, and enter any secrets with: starling secret set NAME")
	case isLeftover(base):
		w.metadataFiles = append(w.metadataFiles, shown)
	default:
		return false
	}
	return true
}

// isLeftover reports whether base is a metadata file that macOS or Windows creates.
func isLeftover(base string) bool {
	switch base {
	case "__MACOSX", ".DS_Store", ".Spotlight-V100", ".Trashes", ".fseventsd", "Thumbs.db", "desktop.ini":
		return true
	}
	return strings.HasPrefix(base, "._") || strings.HasSuffix(base, ":Zone.Identifier")
}

// warnLeftovers adds a single warning that covers all macOS and Windows metadata files in the tree;
// see isLeftover.
func (w *warnings) warnLeftovers() {
	if len(w.metadataFiles) == 0 {
		return
	}
	w.warn(w.metadataFiles[0], "is a macOS or Windows metadata file that robots do not need"+andMore(w.metadataFiles), "delete such files, or exclude them from the archive (zip -x '__MACOSX/*' '*.DS_Store', COPYFILE_DISABLE=1 tar)")
}

// worthInspecting reports whether the first bytes of a file could cause a warning. If it returns
// false, the file is not opened.
func worthInspecting(shown string, e *manifest.Entry) bool {
	return e.Bytes > 0 && (mayBeKey(shown) || isPythonPathFile(shown) || isLibrary(shown) || isActivate(shown) || mayBeLFSPointer(e) || e.Bytes >= manifest.AverageChunkBytes || e.Mode&0o100 != 0)
}

// inspect examines head, the first bytes of a file.
func (w *warnings) inspect(shown string, e *manifest.Entry, head []byte) {
	if mayBeKey(shown) && bytes.Contains(head, []byte("PRIVATE KEY-----")) {
		w.warn(shown, "is a private key that anyone with access to a robot could read", "give each robot its own key")
		if isOnlyAKey(e.Path, head) {
			w.keys = append(w.keys, e.Path)
		}
	}
	if e.Mode&0o100 != 0 {
		w.program(shown, e.Path, head)
	}
	if isPythonPathFile(e.Path) {
		w.python(shown, e.Path, head)
	}
	w.venv.inspect(shown, e, head)
	w.lfsPointer(shown, head)
	// For a file smaller than a chunk, a delta would save nothing anyway.
	if e.Bytes < manifest.AverageChunkBytes {
		return
	}
	if name := PackedAs(head); name != "" {
		w.warn(shown, fmt.Sprintf("is compressed (%s), so robots download the whole file (%s) after any change", name, human.FormatBytes(int64(e.Bytes))), "ship it uncompressed, because Starling compresses transfers")
	}
}

// Warnings returns messages about files that probably should not be shipped. path is a directory
// tree or a single file. The messages cover .git, .env, private keys, programs that run only on
// this machine, and compressed files. A compressed file has to be downloaded in full after every
// change.
//
// None of these findings stops a build. Warnings skips unreadable files, which BuildImage reports.
// Examine gives more detail and also supports archives.
func Warnings(path string) []string {
	t, err := listOf(context.Background(), path, (*tree).openDirectory)
	if err != nil {
		return nil
	}
	defer t.close() //nolint:errcheck // open for reading only
	w := warnings{}
	_ = w.inspectTree(t) // unreadable files are not reported here
	return texts(w.all(path))
}

// PackedAs returns the compression format of a file that starts with head, or "".
func PackedAs(head []byte) string {
	for _, m := range compressionMagic {
		if bytes.HasPrefix(head, []byte(m.magic)) {
			return m.name
		}
	}
	return ""
}

// mayBeKey reports whether p is named like a private key file. Only such files are searched for
// keys, because searching all files would also find example keys.
func mayBeKey(p string) bool {
	name := strings.ToLower(path.Base(filepath.ToSlash(p)))
	return strings.HasSuffix(name, ".pem") || strings.Contains(name, "key") || strings.HasPrefix(name, "id_")
}
