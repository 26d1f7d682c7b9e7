package shipping

import (
	"context"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/api"
)

// An Output is the .star file that ship works on.
type Output struct {
	c      *cli.Env
	home   swarmdir.Dir
	Path   string
	record func() error // nil if the user has named the file
	quiet  bool         // removed files are not listed
}

// newOutput returns the file that the flags name, or the default file.
func newOutput(c *cli.Env, h swarmdir.Dir, o *releasebuild.Flags) Output {
	if o.Out == "" {
		return DefaultOutput(c, h, o.Component, o.Version)
	}
	return Output{c: c, home: h, Path: o.Out}
}

// DefaultOutput returns the file of a release in the swarm's directory. It is removed when it is obsolete.
func DefaultOutput(c *cli.Env, h swarmdir.Dir, component, version string) Output {
	out := Output{c: c, home: h}
	out.Path, out.record = h.DefaultReleaseFile(component, version)
	return out
}

// Written records that ship has written the file.
func (f Output) Written() {
	if f.record == nil {
		return
	}
	if err := f.record(); err != nil {
		f.c.Note("warning: %s will not be removed automatically when it is obsolete: %v", f.Path, err)
	}
}

// sign signs the release, which rewrites the file.
func (f Output) sign(ctx context.Context) (*SignResult, error) {
	out, err := Sign(ctx, f.c, f.Path)
	if err == nil {
		f.Written()
	}
	return out, err
}

// removeObsolete removes the default files of earlier releases that are not needed any more. A
// failure is only a warning, because the rollout has started.
func (f Output) removeObsolete(ctx context.Context, cl *api.Client) {
	var files []swarmdir.ReleaseFile
	signed, err := cl.Releases(ctx)
	if err == nil {
		files, err = f.home.ReleaseFiles(signed.Releases)
	}
	if err == nil {
		files, err = f.home.RemoveReleaseFiles(files, false)
		for _, r := range files {
			if !f.quiet {
				f.c.Note("Removed obsolete release file %s (%s)", filepath.Base(r.Path), human.FormatBytes(r.Bytes))
			}
		}
	}
	if err != nil {
		f.c.Note("warning: cannot remove obsolete release files: %v; try again with starling store gc", err)
	}
}
