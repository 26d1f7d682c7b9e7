// Package compose turns a compose project into the directory that a release is built from: one
// resolved compose file, the files that it mounts, and its images.
//
// The project is loaded with compose-go, Docker's own loader. Variables that select images, files
// or profiles are resolved here. All others stay in the file, for each robot to resolve.
// node/install/DESIGN.md describes the result.
package compose

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// names matches compose.yaml, docker-compose.prod.yml, robot.compose.yaml and the like.
var names = regexp.MustCompile(`(?i)^(.*[._-])?compose([._-].*)?\.ya?ml$`)

// IsComposeFile reports whether path is named like a compose file.
func IsComposeFile(path string) bool { return names.MatchString(filepath.Base(path)) }

// A Source is a compose project on this machine.
type Source struct {
	Path       string            // the compose file
	Env        map[string]string // the release's env, which overrides .env
	Platform   string            // the robots' platform, such as "linux/arm64"; empty if unknown
	ExtraFiles []string          // further files to include if they exist, relative to Path
}

// A Result describes a staged project.
type Result struct {
	Platform string           // the platform of the images
	Warnings []bundle.Warning // differences from running the project on this machine
	Notes    []bundle.Warning // decisions that were made for all robots
	Needs    []bundle.Warning // what each robot must provide
}

// Stage writes everything that robots need to run src into the empty directory dir.
func Stage(ctx context.Context, src Source, dir string) (*Result, error) {
	r := new(report)
	if err := stage(ctx, src, dir, r); err != nil {
		return nil, fmt.Errorf("%s: %w", src.Path, err)
	}
	return &r.Result, nil
}

func stage(ctx context.Context, src Source, dir string, r *report) error {
	p, err := load(ctx, src, r)
	if err != nil {
		return err
	}
	files := &fileSet{root: p.dir, vars: p.vars, report: r}
	images, err := p.images()
	if err := errors.Join(err, p.simplify(), files.collect(p.model)); err != nil {
		return err
	}
	checked, err := p.validate(ctx)
	if err != nil {
		return err
	}
	for _, name := range append([]string{".env"}, src.ExtraFiles...) {
		files.add(localFile{path: filepath.Join(p.dir, name), optional: true})
	}
	if err := files.copyTo(ctx, dir); err != nil {
		return err
	}
	if err := saveImages(ctx, images, src.Platform, filepath.Join(dir, manifest.ComposeImages), r); err != nil {
		return err
	}
	p.reportVariables()
	p.reportResources()
	return p.write(checked, dir)
}
