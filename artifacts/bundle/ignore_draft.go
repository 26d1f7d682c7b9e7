package bundle

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// usualPatterns match the files of a working directory that robots should not receive. A draft has all of
// them, because editors' files come and go.
const usualPatterns = `# Paths that releases do not contain. The syntax is that of .gitignore.

# Version control
.git
.hg/
.svn/

# Editors and file managers
.idea/
.vscode/
.*.sw[a-p]
*~
\#*#
.#*
.DS_Store

# Secrets. A directory named .env is a Python environment.
.env
!.env/
.env.*
.envrc
.netrc
.pypirc
.git-credentials
.aws/
.ssh/
`

// An IgnoreDraft is a proposal for a directory's IgnoreFile.
type IgnoreDraft struct {
	File  string   // the path of the file to create
	Text  string   // its content
	Omits []string // the paths that it would omit now, as in Omitted.Ignored
}

// IgnoreDraft proposes an IgnoreFile for a directory that has none, but contains version control data,
// editors' files or likely secrets. Otherwise it returns nil.
func (f *Found) IgnoreDraft() (*IgnoreDraft, error) {
	if f.dir == "" {
		return nil, nil
	}
	d := &IgnoreDraft{File: filepath.Join(f.dir, IgnoreFile), Text: usualPatterns}
	if _, err := os.Lstat(d.File); !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var rules IgnoreRules
	if err := rules.add(usualPatterns, ".", d.File); err != nil {
		return nil, err
	}
	for _, e := range f.Entries {
		switch isDir := e.Kind == manifest.Dir; {
		case !rules.Match(e.Path, isDir):
			if slices.Contains(f.keys, e.Path) && !strings.ContainsAny(e.Path, "\r\n") {
				d.Text, d.Omits = d.Text+"/"+patternEscaper.Replace(e.Path)+"\n", append(d.Omits, e.Path)
			}
		case strings.Contains(e.Path, "/") && rules.Match(path.Dir(e.Path), true): // its directory is listed
		case isDir:
			d.Omits = append(d.Omits, e.Path+"/")
		default:
			d.Omits = append(d.Omits, e.Path)
		}
	}
	if len(d.Omits) == 0 {
		return nil, nil
	}
	return d, nil
}

var patternEscaper = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`, " ", `\ `)

// isOnlyAKey reports whether a file that contains a private key is no source file, which a program may need.
func isOnlyAKey(p string, head []byte) bool {
	return bytes.HasPrefix(head, []byte("-----BEGIN ")) || slices.Contains([]string{".pem", ".key", ".json"}, path.Ext(p))
}
