package swarmdir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// Create creates the directory atomically. The function fill writes the content into a hidden
// sibling directory, which is then renamed. Leftovers of an interrupted attempt are removed first.
// This is safe because the keys among them were never used.
func (h Dir) Create(fill func(half Dir) error) (err error) {
	half := Dir(filepath.Join(filepath.Dir(string(h)), "."+filepath.Base(string(h))+".unfinished"))
	if err := os.MkdirAll(string(half), 0o700); err != nil {
		return fmt.Errorf("create the swarm directory: %w", err)
	}
	lock := flock.New(half.Path("lock"))
	free, err := lock.TryLock()
	if err != nil {
		return fmt.Errorf("create the swarm directory: %w", err)
	}
	if !free {
		return problem.New(api.Locked, "wait for the other command to finish, or stop it", "another command is creating %s", h)
	}
	defer lock.Unlock() //nolint:errcheck // the process ends with it
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(string(half)))
		}
	}()
	left, err := os.ReadDir(string(half))
	if err != nil {
		return fmt.Errorf("create the swarm directory: %w", err)
	}
	for _, e := range left {
		if e.Name() == "lock" {
			continue
		}
		if err := os.RemoveAll(half.Path(e.Name())); err != nil {
			return fmt.Errorf("remove the files of an interrupted command: %w", err)
		}
	}
	if err := fill(half); err != nil {
		return err
	}
	if err := errors.Join(os.Remove(half.Path("lock")), durable.SyncDir(string(half)), os.Rename(string(half), string(h))); err != nil {
		return fmt.Errorf("create the swarm directory: %w", err)
	}
	return durable.SyncDir(filepath.Dir(string(h)))
}
