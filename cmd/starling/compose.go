package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/compose"
	"github.com/starling-swarm/starling/node/api"
)

// composed has a release made of a compose file hold the images that it names: args are the directory with
// both, until done is called. Other args stay as they are, and so does
// a file that another driver is to have.
func composed(ctx context.Context, args []string, o *buildOptions) (in []string, done func(), err error) {
	done = func() {}
	if len(args) != 1 || !compose.Is(args[0]) || o.driver != bundle.DefaultDriver && o.driver != manifest.ComposeDriver {
		return args, done, nil
	}
	if info, err := os.Stat(args[0]); err != nil || !info.Mode().IsRegular() {
		return args, done, nil // the build says it
	}
	dir, err := scratch("starling-compose-")
	if err != nil {
		return args, done, fmt.Errorf("make a directory for the images: %w", err)
	}
	done = func() { _ = os.RemoveAll(dir) } // what is left lies where the system clears up
	if err := compose.Stage(ctx, args[0], dir); err != nil {
		return args, done, problem(api.Failed, "mend it, and try again; images are pulled or built before: docker compose build, podman pull", "%v", err)
	}
	o.driver, o.settings = manifest.ComposeDriver, cmp.Or(o.settings, settingsIn(filepath.Dir(args[0])))
	return []string{dir}, done, nil
}
