package demo

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/operator"
)

// copyImage copies what a build reads from a directory into the new directory to. Ignored paths may be
// large or unreadable, so it copies none of them.
func copyImage(ctx context.Context, from, to string, how bundle.Reading) error {
	var trees bundle.Examined
	defer trees.Close() //nolint:errcheck // open for reading only
	found, err := trees.ExamineContext(ctx, from, how)
	if err != nil {
		return err
	}
	if len(found.Faults) > 0 {
		return &bundle.FaultsError{Faults: found.Faults}
	}
	err = os.Mkdir(to, 0o755)
	for _, e := range found.Entries {
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		switch target := filepath.Join(to, e.Path); e.Kind {
		case manifest.Dir:
			err = os.Mkdir(target, 0o755)
		case manifest.Link:
			err = os.Symlink(e.Target, target)
		default:
			err = copyFile(found, e.Path, target, fs.FileMode(e.Mode))
		}
	}
	for _, name := range operator.SettingsFiles { // a build reads them even if they are ignored
		if _, missing := os.Stat(filepath.Join(from, name)); missing == nil && found.File(name) == nil {
			err = errors.Join(err, copyFile(os.DirFS(from), name, filepath.Join(to, name), 0o644))
		}
	}
	return err
}

func copyFile(from fs.FS, name, target string, mode fs.FileMode) error {
	in, err := from.Open(name)
	if err != nil {
		return err
	}
	defer in.Close() //nolint:errcheck // open for reading only
	out, err := os.OpenFile(target, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
