// Package compose turns a compose project into the directory that a release is built from: one
// resolved compose file, the files that it mounts, and its images.
//
// The project is loaded with compose-go, Docker's own loader. Variables that select images, files
// or profiles are resolved here. All others stay in the file, for each robot to resolve.
// node/install/DESIGN.md describes the result.
package compose

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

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
	Ignored  []string         // the paths in mounted directories that are omitted, as in bundle.Omitted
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

// write writes the resolved compose file into the release's directory.
func (p *project) write(checked *types.Project, dir string) error {
	fixed := object{}
	for name, value := range p.vars.fixed {
		fixed[name] = value
	}
	delete(fixed, "COMPOSE_PROJECT_NAME") // robots name the project after the component
	delete(p.model, "name")
	p.model["x-starling"] = object{"format": 1, "fixed": fixed}
	text, err := yaml.Marshal(mapStrings(p.model, scalar))
	if err != nil {
		return err
	}
	if len(text) > maxDocumentBytes {
		return fmt.Errorf("the merged project is larger than the limit of %d MiB", maxDocumentBytes>>20)
	}
	// Robots with an older Starling read the services and the grace period from separate files.
	started, err := json.Marshal(slices.DeleteFunc(checked.ServiceNames(), func(name string) bool {
		s, source := checked.Services[name], as[object](as[object](p.model["services"])[name])
		return s.GetScale() == 0 || hasUnknown(source["scale"]) || hasUnknown(as[object](source["deploy"])["replicas"])
	}))
	files := map[string][]byte{manifest.ComposeFiles[0]: text, manifest.ComposeServices: started}
	if grace := longestGrace(checked); grace > 0 {
		files[manifest.ComposeGrace] = fmt.Append(nil, math.Ceil(grace.Seconds()))
	}
	for name, data := range files {
		path := filepath.Join(dir, name) // a mount of the whole project has put the original there
		err = errors.Join(err, os.RemoveAll(path), os.WriteFile(path, data, 0o644))
	}
	return err
}

// scalar prepares a string for YAML encoding, and restores the $ of its variable references. It
// forces quotes in two cases. Multi-line text needs them because the encoder's block style loses
// leading white space. A bare = or << needs them because it has a special meaning in YAML 1.1.
func scalar(text string) any {
	if text = unmark(text); strings.Contains(text, "\n") || text == "=" || text == "<<" {
		return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: text}
	}
	return text
}

// mapStrings returns a copy of a model in which f has replaced each string value.
func mapStrings[T any](v any, f func(string) T) any {
	switch v := v.(type) {
	case string:
		return f(v)
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = mapStrings(v[i], f)
		}
		return out
	case object:
		out := make(object, len(v))
		for key := range v {
			out[key] = mapStrings(v[key], f)
		}
		return out
	}
	return v
}
