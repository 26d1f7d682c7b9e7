package releasebuild

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/compose"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A composeSource is a compose file and the platform that it is staged for.
type composeSource struct{ path, platform string }

func composeSourceOf(v *bundle.VariantSpec) composeSource {
	return composeSource{v.Path, v.Match[member.PlatformLabel]}
}

// A stagedProject is the directory that replaces a compose file in a build.
type stagedProject struct {
	dir, source string
	compose.Result
}

type stagedProjects map[composeSource]stagedProject

// in looks up the project that is staged in dir. It returns the zero value if there is no such
// project.
func (all stagedProjects) in(dir string) stagedProject {
	for _, p := range all {
		if p.dir == dir {
			return p
		}
	}
	return stagedProject{}
}

// warnings returns the warnings about the variants' projects, each once.
func (all stagedProjects) warnings(variants []bundle.VariantSpec) (lines []string) {
	for _, v := range variants {
		for _, w := range all.in(v.Path).Warnings {
			lines = lists.AppendNew(lines, w.String())
		}
	}
	return lines
}

// stageComposed replaces each compose file among the variants with a temporary directory that holds
// the resolved project and its images. The directories exist until the returned function is called.
func (o *Flags) stageComposed(ctx context.Context, args []string) (done func(), err error) {
	done = func() {
		for _, p := range o.staged {
			_ = os.RemoveAll(p.dir) // it is in the system's temporary directory
		}
	}
	variants, wrong := o.variantSpecs(args)
	if wrong != nil { // the caller reports it, after any errors in the flags
		return done, nil
	}
	o.staged = stagedProjects{}
	for _, v := range variants {
		key := composeSourceOf(&v)
		if v.Driver != manifest.ComposeDriver || o.staged[key].dir != "" {
			continue
		}
		if o.staged[key], err = stageProject(ctx, &v); err != nil {
			return done, err
		}
	}
	return done, nil
}

func stageProject(ctx context.Context, v *bundle.VariantSpec) (p stagedProject, err error) {
	var settings manifest.Settings
	if v.Settings != nil {
		if settings, err = manifest.ParseSettings(v.Settings); err != nil {
			return p, err
		}
	}
	if p.dir, err = safefile.TempDir("starling-compose-"); err != nil {
		return p, fmt.Errorf("create a directory for the images: %w", err)
	}
	result, err := compose.Stage(ctx, compose.Source{
		Path: v.Path, Env: settings.Env, Platform: v.Match[member.PlatformLabel], ExtraFiles: probeFiles(operator.ProbeCommands(v)),
	}, p.dir)
	if errors.Is(err, compose.ErrNoImages) {
		return p, problem.New(api.Failed, "pull or build the images first: docker compose pull, docker compose build", "%v", err)
	}
	if err != nil {
		return p, problem.New(api.Failed, "correct the project and try again", "%v", err)
	}
	p.source, p.Result = v.Path, *result
	return p, nil
}

// detectCompose selects the compose driver if v.Path is named like a compose file. If the driver is
// compose and v.Path is a directory, it sets v.Path to the compose file in that directory.
func detectCompose(v *bundle.VariantSpec) {
	if v.Driver == bundle.DefaultDriver && compose.IsComposeFile(v.Path) {
		v.Driver = manifest.ComposeDriver
	}
	for _, name := range manifest.ComposeFiles {
		if _, err := os.Stat(filepath.Join(v.Path, name)); err == nil && v.Driver == manifest.ComposeDriver {
			v.Path = filepath.Join(v.Path, name)
		}
	}
}

// probeFiles returns the words of probe commands that look like paths inside the release.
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
