package swarmdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A Named is a swarm that this user operates, with the name that selects it.
type Named struct {
	Name string
	Dir  Dir
}

// List returns the operator's directories in Base.
func List() (all []Named, err error) {
	base, err := Base()
	if err != nil {
		return nil, err
	}
	for _, parent := range []string{base} {
		entries, err := os.ReadDir(parent)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("list the swarms: %w", err)
		}
		for _, e := range entries {
			h := Dir(filepath.Join(parent, e.Name()))
			if !strings.HasPrefix(e.Name(), ".") && !e.Type().IsRegular() && !(safefile.Missing(h.Path(OperatorFile)) && safefile.Missing(h.Path("keys"))) {
				all = append(all, Named{e.Name(), h})
			}
		}
	}
	return all, nil
}

// Find returns the swarm of List that has the given name or ID.
func Find(name string) (Named, error) {
	all, err := List()
	if err != nil {
		return Named{}, err
	}
	var names []string
	var byID []Named
	for _, s := range all {
		if s.Name == name {
			return s, nil
		}
		if id, err := node.SwarmOf(s.Dir.Path("node")); err == nil && id == name {
			byID = append(byID, s)
		}
		names = append(names, s.Name)
	}
	switch {
	case len(byID) == 1:
		return byID[0], nil
	case len(all) == 0:
		return Named{}, problem.New(api.Usage, "create it (starling init NAME), or select its directory with --dir", "unknown swarm %q: this user operates no swarm", name)
	}
	return Named{}, problem.New(api.Usage, "select one of "+strings.Join(names, ", ")+", or a directory with --dir", "unknown swarm %q", name)
}
