package exact

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/durable"
)

// A toolchain identifies an installed Go release.
type toolchain struct {
	root    string // GOROOT
	version string // such as go1.27.5
	linked  bool   // root is a symlink to the toolchain that the go command has selected
}

// findToolchain returns the Go toolchain that the go command uses in dir. A go.mod file may select
// a toolchain other than the first one in PATH.
func findToolchain(ctx context.Context, dir string) (toolchain, error) {
	cmd := exec.CommandContext(ctx, "go", "env", "GOROOT", "GOVERSION", "GOMODCACHE")
	cmd.Dir = dir
	out, err := cmd.Output()
	if err != nil {
		return toolchain{}, fmt.Errorf("determine GOROOT: %w", err)
	}
	root, rest, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	version, modules, _ := strings.Cut(rest, "\n")
	t := toolchain{root: root, version: version}
	if modules == "" || !strings.HasPrefix(root, filepath.Clean(modules)+string(filepath.Separator)) {
		return t, nil
	}
	// The go command refuses an overlay for paths in its module cache, where it keeps downloaded toolchains.
	cache, err := cacheDir()
	if err != nil {
		return toolchain{}, err
	}
	t.root, t.linked = filepath.Join(cache, fmt.Sprintf("goroot-%x", hash64(root))), true
	if err := errors.Join(os.MkdirAll(cache, 0o755), os.Symlink(root, t.root)); err != nil && !errors.Is(err, os.ErrExist) {
		return toolchain{}, fmt.Errorf("link the downloaded toolchain: %w", err)
	}
	return t, nil
}

// GoCommand returns a go command for dir, whose toolchain has the paths that Overlay replaces. It disables
// cgo, because the runtime does not control C threads and the C resolver would bypass the simulation.
func GoCommand(ctx context.Context, dir string, args ...string) (*exec.Cmd, error) {
	t, err := findToolchain(ctx, dir)
	if err != nil {
		return nil, err
	}
	program, env := "go", []string{"CGO_ENABLED=0"}
	if t.linked {
		program, env = filepath.Join(t.root, "bin", "go"), append(env, "GOROOT="+t.root, "GOTOOLCHAIN=local")
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	return cmd, nil
}

// key returns the directory name of an overlay. It is a hash of the Go version, GOROOT and all
// patches.
func (t toolchain) key(ps []Patch) string {
	h := sha256.New()
	fmt.Fprintf(h, "%s\n%s\n%s\n", t.version, t.root, added)
	for _, p := range ps {
		fmt.Fprintf(h, "%q %q %q\n", p.File, p.find, p.with)
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// Overlay writes patched copies of Go's sources for the toolchain that the go command uses in dir.
// An empty dir means the current directory. Overlay returns the path of the file for "go build
// -overlay". The copies are cached in the user's cache directory.
//
// The result applied lists every patch. If a patch does not apply, its Err is set, the returned
// path is empty, and err is an UnfitError.
func Overlay(dir string) (file string, applied []Patch, err error) {
	// "go env" returns at once, so there is no need to cancel it.
	t, err := findToolchain(context.Background(), dir)
	if err != nil {
		return "", nil, err
	}
	cache, err := cacheDir()
	if err != nil {
		return "", nil, err
	}
	return t.overlay(cache, patches)
}

// overlay implements Overlay for a given cache directory and list of patches.
func (t toolchain) overlay(cache string, ps []Patch) (string, []Patch, error) {
	src := filepath.Join(t.root, "src")
	edited, applied, err := edit(os.DirFS(src), ps)
	if err != nil {
		return "", applied, &UnfitError{Go: t.version, Patches: applied}
	}
	edited[addedFile] = added
	out := filepath.Join(cache, t.key(ps))
	replace := make(map[string]string, len(edited))
	for name, data := range edited {
		copied := filepath.Join(out, strings.ReplaceAll(name, "/", "_"))
		if err := writeOnce(copied, data); err != nil {
			return "", applied, err
		}
		replace[filepath.Join(src, filepath.FromSlash(name))] = copied
	}
	list, err := json.MarshalIndent(map[string]any{"Replace": replace}, "", "\t")
	if err != nil {
		return "", applied, err
	}
	file := filepath.Join(out, "overlay.json")
	return file, applied, writeOnce(file, list)
}

// edit applies ps to the files in src and returns the edited files by name. It tries all patches,
// so that every failure is reported at once.
func edit(src fs.FS, ps []Patch) (map[string][]byte, []Patch, error) {
	edited := map[string][]byte{}
	applied := make([]Patch, len(ps))
	var unfit error
	for i, p := range ps {
		data, ok := edited[p.File]
		if !ok {
			data, p.Err = fs.ReadFile(src, p.File)
		}
		if p.Err == nil {
			var next []byte
			if next, p.Err = p.apply(data); p.Err == nil {
				edited[p.File] = next
			}
		}
		if p.Err != nil {
			unfit = ErrUnfit
		}
		applied[i] = p
	}
	return edited, applied, unfit
}

// writeOnce writes data to the named file, unless the file already contains that data. Concurrent
// processes may call writeOnce, because each renames a complete file with the same contents into
// place.
func writeOnce(name string, data []byte) error {
	if old, err := os.ReadFile(name); err == nil && string(old) == string(data) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return durable.WriteFile(name, data, 0o600)
}

// A Patch is one edit of one file of the Go distribution. Its description appears in error messages
// and helps to port it to the next Go version.
type Patch struct {
	Name string // short and unique
	File string // slash-separated path relative to GOROOT/src
	Why  string // the problem that the patch solves

	// Err is why the patch did not apply, or nil.
	Err error

	find string // must occur in File exactly once
	with string // the replacement for find
}

// String returns the name and file of the patch, and its error if it has one.
func (p Patch) String() string {
	if p.Err != nil {
		return fmt.Sprintf("%s (%s): %v", p.Name, p.File, p.Err)
	}
	return fmt.Sprintf("%s (%s)", p.Name, p.File)
}

// apply returns the patched src. The pattern must occur exactly once, because guessing among
// several matches could silently patch the wrong place.
func (p Patch) apply(src []byte) ([]byte, error) {
	switch n := bytes.Count(src, []byte(p.find)); n {
	case 1:
		return bytes.Replace(src, []byte(p.find), []byte(p.with), 1), nil
	case 0:
		return nil, fmt.Errorf("pattern not found: %q", firstLine(p.find))
	default:
		return nil, fmt.Errorf("pattern found %d times: %q", n, firstLine(p.find))
	}
}

// firstLine returns the first non-trivial line of a pattern.
func firstLine(s string) string {
	for line := range bytes.Lines([]byte(s)) {
		if t := bytes.TrimSpace(line); len(t) > 1 {
			return string(t)
		}
	}
	return s
}
