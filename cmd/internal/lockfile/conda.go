package lockfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// condaMeta is the directory in which a conda environment has a file for each installed package.
const condaMeta = "conda-meta"

var condaRecord = regexp.MustCompile(`^(.+)-([^-]+)-[^-]+\.json$`) // name, version and build

// FindConda returns the package records of the conda environments in dir, down to .pixi/envs/NAME. Read
// accepts them like lock files.
func FindConda(dir string) (out []string) {
	for _, above := range []string{"", "*/", "*/*/", "*/*/*/"} {
		found, _ := fs.Glob(os.DirFS(dir), above+condaMeta) // the pattern is valid
		for _, p := range found {
			out = append(out, filepath.Join(dir, p))
		}
	}
	return out
}

// readConda uses only the names of the files, because their contents have paths of the build machine.
func readConda(f *File, dir string) {
	f.Kind = "conda"
	entries, err := os.ReadDir(dir)
	if err != nil {
		f.Error = "the directory cannot be listed"
		return
	}
	var names []byte
	for _, e := range entries {
		if m := condaRecord.FindStringSubmatch(e.Name()); m != nil {
			f.add(m[1], m[2])
			names = append(names, e.Name()...)
		}
	}
	f.SHA256 = manifest.Sum(names)
}
