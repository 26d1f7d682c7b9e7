package shipcmd

import (
	"context"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasecmd"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/api"
)

// An output is the .star file that ship works on.
type output struct {
	c      *cli.Env
	home   swarmdir.Dir
	path   string
	record func() error // nil if the user has named the file
	quiet  bool         // removed files are not listed
}

// newOutput returns the file that the flags name, or the default file.
func newOutput(c *cli.Env, h swarmdir.Dir, o *releasecmd.BuildFlags) output {
	out := output{c: c, home: h, path: o.Out}
	if o.Out == "" {
		out.path, out.record = h.DefaultReleaseFile(o.Component, o.Version)
	}
	return out
}

// written records that ship has written the file.
func (f output) written() {
	if f.record == nil {
		return
	}
	if err := f.record(); err != nil {
		f.c.Note("warning: %s will not be removed automatically when it is obsolete: %v", f.path, err)
	}
}

// sign signs the release, which rewrites the file.
func (f output) sign(ctx context.Context) (*releasecmd.SignResult, error) {
	out, err := releasecmd.Sign(ctx, f.c, f.path)
	if err == nil {
		f.written()
	}
	return out, err
}

// removeObsolete removes the default files of earlier releases that are not needed any more. A
// failure is only a warning, because the rollout has started.
func (f output) removeObsolete(ctx context.Context, cl *api.Client) {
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
