package bundle

import (
	"context"
	"errors"
	"slices"
)

// Examined keeps examined trees open for a following Build, which then need not list directories or
// decompress archives again. That Build fails if a file has changed since it was examined. The zero
// value is ready for use. It is not safe for concurrent use.
type Examined struct{ trees map[examinedKey]*tree }

type examinedKey struct {
	path string
	how  Reading
}

// Examine is like the function [Examine], but keeps the listed tree open, so that a later Build or
// Check can reuse it.
func (e *Examined) Examine(path string, how Reading) (*Found, error) {
	return e.ExamineContext(context.Background(), path, how)
}

// ExamineContext is like Examine, but stops when ctx is cancelled. If a Build or Check follows, ctx
// must not be cancelled before that call has returned.
func (e *Examined) ExamineContext(ctx context.Context, path string, how Reading) (*Found, error) {
	file, list := how.lister(path)
	t, err := listOf(ctx, file, list)
	if err != nil {
		return nil, err
	}
	f, err := t.examine()
	key := examinedKey{path, how}
	if err != nil || len(f.Faults) > 0 || e.trees[key] != nil {
		_ = t.close() // open for reading only
		return f, err
	}
	if e.trees == nil {
		e.trees = map[examinedKey]*tree{}
	}
	f.from = t.from
	e.trees[key], f.Entries = t, slices.Clone(f.Entries) // a build adds entries to the tree
	return f, nil
}

// take is like openTree, but reuses earlier work. If e holds a tree that was examined with the same
// path and options, take removes that tree from e and returns it. e may be nil.
func (e *Examined) take(ctx context.Context, path string, how Reading) (*tree, error) {
	key := examinedKey{path, how}
	if e == nil || e.trees[key] == nil {
		return openTree(ctx, path, how)
	}
	defer delete(e.trees, key)
	return e.trees[key], nil
}

// Close closes the trees that no build has used.
func (e *Examined) Close() error {
	var errs []error
	for _, t := range e.trees {
		errs = append(errs, t.close())
	}
	e.trees = nil
	return errors.Join(errs...)
}
