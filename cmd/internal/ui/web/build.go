// Web builds the page from src/ into ../dist, which is committed, or into the directory given as
// its argument. Run "npm ci" first to install its libraries.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/evanw/esbuild/pkg/api"
)

// bundled lists the libraries that are included in the page, together with their licences.
var bundled = []string{"preact", "uplot", "d3-force", "d3-dispatch", "d3-quadtree", "d3-timer"}

func main() {
	dist := "../dist"
	if len(os.Args) > 1 {
		dist = os.Args[1]
	}
	if err := build(dist); err != nil {
		log.Fatal(err)
	}
}

func build(dist string) error {
	var licences bytes.Buffer
	for _, name := range bundled {
		text, err := os.ReadFile(filepath.Join("node_modules", name, "LICENSE"))
		if err != nil {
			return fmt.Errorf("%w; run npm ci", err)
		}
		fmt.Fprintf(&licences, "== %s\n\n%s\n\n", name, bytes.TrimSpace(text))
	}
	built := api.Build(api.BuildOptions{
		EntryPoints: []string{"src/page.tsx", "src/index.html", "src/icon.svg"}, Outdir: dist, Write: true, Bundle: true,
		Loader: map[string]api.Loader{".html": api.LoaderCopy, ".svg": api.LoaderCopy}, Format: api.FormatESModule, Target: api.ES2020,
		MinifyWhitespace: true, MinifyIdentifiers: true, MinifySyntax: true, LegalComments: api.LegalCommentsNone, LogLevel: api.LogLevelWarning,
	})
	if len(built.Errors)+len(built.Warnings) > 0 {
		return errors.New("the page is not built")
	}
	return os.WriteFile(filepath.Join(dist, "licences.txt"), licences.Bytes(), 0o644)
}
