package swarmdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// defaultFile in Base holds the name of the default swarm. Released builds ignore it.
const defaultFile = ".default"

// A Named is a swarm that this user operates, with the name that selects it.
type Named struct {
	Name string
	Dir  Dir
}

// List returns the operator's directories in Base, which may be symbolic links.
func List() (all []Named, err error) {
	base, err := Base()
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(base)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the swarms: %w", err)
	}
	for _, e := range entries {
		h := Dir(filepath.Join(base, e.Name()))
		if !strings.HasPrefix(e.Name(), ".") && !e.Type().IsRegular() && (!safefile.Missing(h.Path(OperatorFile)) || !safefile.Missing(h.Path("keys"))) {
			all = append(all, Named{e.Name(), h})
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
	return Named{}, problem.New(api.Usage, "select one of "+strings.Join(names, ", ")+" with --swarm, or set the default: starling swarm use NAME", "unknown swarm %q", name)
}

// Default returns the name of the default swarm, or "" if there is none.
func Default() string {
	base, err := Base()
	if err != nil {
		return ""
	}
	name, _ := os.ReadFile(filepath.Join(base, defaultFile)) // without it, a command fails if there are several swarms
	return strings.TrimSpace(string(name))
}

// SetDefault saves the name of the default swarm, which may be empty.
func SetDefault(name string) error {
	base, err := Base()
	if err != nil || name == Default() {
		return err
	}
	return safefile.Write(filepath.Join(base, defaultFile), []byte(name+"\n"), 0o600)
}

// Same reports whether two paths lead to the same directory.
func (h Dir) Same(other Dir) bool {
	a, errA := os.Stat(string(h))
	b, errB := os.Stat(string(other))
	return errA == nil && errB == nil && os.SameFile(a, b)
}

// CheckOwner returns an error if root is about to run the node of another user's directory.
func (h Dir) CheckOwner() error {
	if info, err := os.Stat(h.Path()); err == nil && os.Getuid() == 0 && info.Sys().(*syscall.Stat_t).Uid != 0 {
		return problem.New(api.Refused, "run the command as that user, without sudo", "%s belongs to another user, who could not read the files that root writes there", h)
	}
	return nil
}
