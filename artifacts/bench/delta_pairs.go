package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A pair is an old and a new version of the same software, each as a directory tree and as a single
// file. The file is a tar archive of the tree without timestamps and owners.
type pair struct {
	name             string
	older, newer     string // directories
	olderOne, newOne string // tar files
	bytes            int64  // size of newOne
}

// pairs returns the pair given on the command line, or else generates the standard pairs.
func (b *bench) pairs(ctx context.Context) ([]*pair, error) {
	if b.older != "" && b.newer != "" {
		return []*pair{{name: "yours", older: b.older, newer: b.newer}}, nil
	}
	var out []*pair
	for _, make := range []func(context.Context) (*pair, error){b.relinked, b.patched, b.toolchains} {
		p, err := make(ctx)
		switch {
		case errors.Is(err, errSkip):
			b.say("a pair is skipped: %v", err)
		case err != nil:
			return nil, err
		default:
			out = append(out, p)
		}
	}
	return out, nil
}

// relinked builds the starling command twice: unchanged, and with three more standard library
// packages, which shift most addresses in the binary.
func (b *bench) relinked(ctx context.Context) (*pair, error) {
	p := &pair{name: "relinked Go binary", older: filepath.Join(b.dir, "binary-old"), newer: filepath.Join(b.dir, "binary-new")}
	overlay, err := b.overlay("cmd/starling/extra.go", "package main\n\nimport (\n\t_ \"archive/zip\"\n\t_ \"encoding/xml\"\n\t_ \"image/png\"\n)\n")
	if err != nil {
		return nil, err
	}
	for dir, flags := range map[string][]string{p.older: nil, p.newer: {overlay}} {
		if err := goBuild(ctx, filepath.Join(dir, "starling"), repository, "./cmd/starling", append(flags, "-trimpath", "-ldflags=-s -w")...); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// patched returns the source of Go's standard library, and a copy with one line added to every
// hundredth file to simulate a patch release.
func (b *bench) patched(ctx context.Context) (*pair, error) {
	source, err := goSource(ctx)
	if err != nil {
		return nil, err
	}
	p := &pair{name: "source tree, 1 % of files changed", older: filepath.Join(b.dir, "tree-old"), newer: filepath.Join(b.dir, "tree-new")}
	for _, dir := range []string{p.older, p.newer} {
		if err := os.CopyFS(dir, os.DirFS(source)); err != nil {
			return nil, err
		}
	}
	n := 0
	return p, filepath.WalkDir(p.newer, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || filepath.Ext(path) != ".go" {
			return err
		}
		if n++; n%100 != 0 {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		middle := len(text) / 2
		changed := append(append(append([]byte{}, text[:middle]...), "\n// a line that is new\n"...), text[middle:]...)
		return os.WriteFile(path, changed, 0o644)
	})
}

// goSource returns the source directory of Go's standard library.
func goSource(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "env", "GOROOT").Output()
	return filepath.Join(strings.TrimSpace(string(out)), "src"), err
}

// toolchainVersions are two consecutive patch releases of Go.
var toolchainVersions = [2]string{"1.26.6", "1.26.7"}

// toolchains downloads two patch releases of Go with the go command.
func (b *bench) toolchains(ctx context.Context) (*pair, error) {
	p := &pair{name: "Go toolchain, " + toolchainVersions[0] + " to " + toolchainVersions[1]}
	for i, dir := range []*string{&p.older, &p.newer} {
		module := "golang.org/toolchain@v0.0.1-go" + toolchainVersions[i] + ".linux-amd64"
		cmd := exec.CommandContext(ctx, "go", "mod", "download", "-json", module)
		cmd.Dir = b.dir // outside any module
		out, err := cmd.Output()
		var told struct{ Dir, Error string }
		if jsonErr := json.Unmarshal(out, &told); jsonErr != nil || told.Error != "" || err != nil {
			return nil, fmt.Errorf("%w: go mod download %s: %s", errSkip, module, errors.Join(err, jsonErr, errors.New(told.Error)))
		}
		*dir = told.Dir
	}
	return p, nil
}
