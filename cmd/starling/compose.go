package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/compose"
	"github.com/starling-swarm/starling/node/api"
)

// stageComposed has each compose file among the paths stand for a directory with it and the images that it names,
// until done is called. A file that another driver is to have stays as it is.
func (c *cli) stageComposed(ctx context.Context, args []string, o *buildOptions) (done func(), err error) {
	done = func() {
		for _, dir := range o.staged {
			_ = os.RemoveAll(dir) // what is left lies where the system clears up
		}
	}
	variants, wrong := o.variantSpecs(args)
	if wrong != nil { // whoever goes on says it, after what is wrong with the flags
		return done, nil
	}
	o.staged = map[string]string{}
	for _, v := range variants {
		if v.Driver != manifest.ComposeDriver || o.staged[v.Path] != "" {
			continue
		}
		if o.staged[v.Path], err = scratch("starling-compose-"); err != nil {
			return done, fmt.Errorf("make a directory for the images: %w", err)
		}
		warnings, err := compose.Stage(ctx, v.Path, o.staged[v.Path], probeFiles(commandsOf(&v))...)
		if errors.Is(err, compose.ErrNoImages) {
			return done, problem(api.Failed, "pull or build them first: docker compose build, podman pull", "%s: %v", v.Path, err)
		}
		if err != nil {
			return done, problem(api.Failed, "mend it, and try again", "%v", err)
		}
		for _, w := range warnings {
			c.note("warning: %s", w)
		}
	}
	return done, nil
}

// composeOf makes v a variant of driver compose if its path is called so, and finds the file in a directory that is
// to be one.
func composeOf(v *bundle.VariantSpec) {
	if v.Driver == bundle.DefaultDriver && compose.Is(v.Path) {
		v.Driver = manifest.ComposeDriver
	}
	for _, name := range manifest.ComposeFiles {
		if _, err := os.Stat(filepath.Join(v.Path, name)); err == nil && v.Driver == manifest.ComposeDriver {
			v.Path = filepath.Join(v.Path, name)
		}
	}
}

// probeFiles are the words of probes' commands that name something in the release.
func probeFiles(probes []manifest.Probe) (out []string) {
	for _, p := range probes {
		for _, word := range p.Exec {
			if strings.Contains(word, "/") && filepath.IsLocal(word) && !strings.Contains(word, " ") {
				out = append(out, word)
			}
		}
	}
	return out
}
