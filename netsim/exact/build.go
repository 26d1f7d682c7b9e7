package exact

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// Source describes the program to build.
type Source struct {
	// Package is a main package, in any form that the go command accepts.
	Package string
	// Dir is the working directory of the go command, inside the package's module. Empty means the
	// current directory.
	Dir string
	// Flags are additional flags for go build, such as -tags. Build sets -o and -ldflags itself. An
	// -overlay here replaces that of Build, so it must include the files that Overlay lists.
	Flags []string
}

// Built describes a compiled program.
type Built struct {
	Path string
	// Exact is true if the program was built with the patches. Otherwise Why is an UnfitError with
	// the reason, and the program runs in virtual time but is not deterministic.
	Exact bool
	Why   error
	// Patches lists all patches, whether or not they applied.
	Patches []Patch
	Took    time.Duration
}

// Build compiles src with the patches and writes the program to out, or to the user's cache
// directory if out is empty. The first build with a new Go version recompiles the standard library.
// Later builds of the same sources need at most a link step.
//
// An error means that no program was built, because there is no go command or the sources do not
// compile. It is not an error if the patches do not apply to the toolchain. See Built.
func Build(ctx context.Context, src Source, out string) (Built, error) {
	start := time.Now()
	file, applied, err := Overlay(src.Dir)
	b := Built{Patches: applied, Exact: err == nil, Why: err}
	if err != nil && !errors.Is(err, ErrUnfit) {
		return Built{}, err
	}
	if b.Path, err = outPath(src, out); err != nil {
		return Built{}, err
	}
	var broken error
	if b.Exact {
		broken = compile(ctx, src, b.Path, "-overlay", file)
		b.Exact = broken == nil
	}
	if !b.Exact {
		if err := compile(ctx, src, b.Path); err != nil {
			return Built{}, err
		}
	}
	// The patches applied but did not compile. The plain build succeeded, so the program's own
	// sources are not the cause.
	if broken != nil {
		t, err := findToolchain(ctx, src.Dir)
		if err != nil {
			return Built{}, err
		}
		b.Why = &UnfitError{Go: t.version, Patches: applied, Err: broken}
	}
	b.Took = time.Since(start)
	return b, nil
}

// outPath returns the path of the program to build.
func outPath(src Source, out string) (string, error) {
	if out != "" {
		return filepath.Abs(out)
	}
	cache, err := cacheDir()
	if err != nil {
		return "", err
	}
	dir, err := filepath.Abs(src.Dir)
	if err != nil {
		return "", err
	}
	// Two checkouts of one module must not overwrite each other's program.
	name := fmt.Sprintf("%s-%x", filepath.Base(src.Package), hash64(dir, src.Package))
	return filepath.Join(cache, "bin", name), nil
}

// cacheDir returns the directory for built programs and patched sources.
func cacheDir() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find a directory for the exact build: %w", err)
	}
	return filepath.Join(cache, "starling", "netsim"), nil
}

// compile runs go build.
func compile(ctx context.Context, src Source, out string, flags ...string) error {
	if err := os.MkdirAll(filepath.Dir(out), 0o755); err != nil {
		return err
	}
	// Releases record the build that made them, so the build must not depend on the VCS state.
	args := append([]string{"build", "-buildvcs=false", "-o", out, "-ldflags", "-X testing.testBinary=1"}, flags...)
	args = append(append(args, src.Flags...), src.Package)
	cmd, err := GoCommand(ctx, src.Dir, args...)
	if err != nil {
		return err
	}
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("go build %s: %w\n%s", src.Package, err, said.Bytes())
	}
	return nil
}

// hash64 returns a short hash of a list of strings.
func hash64(parts ...string) []byte {
	h := sha256.New()
	for _, p := range parts {
		fmt.Fprintf(h, "%q", p)
	}
	return h.Sum(nil)[:6]
}
