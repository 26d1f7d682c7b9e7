package container

import (
	"context"
	"path/filepath"
)

// Check returns the name of the engine that would run a single container or a compose project, and
// an error if it could not. The name is empty if no such engine is installed.
func (r *Runtime) Check(ctx context.Context, compose bool) (name string, err error) {
	e, err := r.engine()
	if compose {
		e, err = r.composeEngine(ctx)
	}
	if err != nil {
		return "", err
	}
	if err = e.ping(ctx); err == nil && compose {
		_, err = selectTool(ctx, e, nil)
	}
	return filepath.Base(e.path), err
}
