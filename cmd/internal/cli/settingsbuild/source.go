package settingsbuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A Source is one command's access to the swarm and to the source file.
type Source struct {
	c    *cli.Env
	v    *operator.Operator
	home swarmdir.Dir
	Path string // the source file
	// named is set if the user has selected the file.
	named bool
	// draft replaces the file if it is not nil; see Detach.
	draft *configfile.File
}

// Open returns the source with the given file. An empty name selects the default file. The file need
// not exist.
func Open(c *cli.Env, v *operator.Operator, file string) (*Source, error) {
	h, err := c.Home()
	if err != nil {
		return nil, err
	}
	s := &Source{c: c, v: v, home: h, Path: cmp.Or(file, h.FleetConfig())}
	s.named = s.Path != h.Path(swarmdir.FleetConfigFile)
	return s, nil
}

// Command returns a command line for a hint that refers to the same source file.
func (s *Source) Command(words string) string {
	if s.Path != s.home.FleetConfig() {
		words += " -f " + human.ShellQuote(s.Path)
	}
	return "starling " + words
}

// latest returns the version that is being rolled out, or else the active version. It is zero if the
// swarm has no configuration.
func (s *Source) latest() manifest.Ref {
	if r := s.v.Swarm().SettingsRollout(); r != nil && r.StatusValue() != order.RollingOff {
		return r.Release.Ref()
	}
	return s.v.Swarm().Active(fleetconfig.Component)
}

// Fetch returns a version of the swarm's configuration, or nil for the zero version.
func (s *Source) Fetch(ctx context.Context, version manifest.Ref) (*fleetconfig.Document, error) {
	doc, err := s.v.FetchConfig(ctx, version)
	if err != nil {
		p := problem.Of(err)
		return nil, problem.New(p.Code, p.Next, "cannot read version %s of the swarm's configuration: %s", version.Version, p.Reason)
	}
	return doc, nil
}

// Read returns the source file. If the file does not exist, the result has the swarm's values, so
// that the first change on another laptop does not remove them.
func (s *Source) Read(ctx context.Context) (*configfile.File, error) {
	if s.draft != nil {
		return s.draft, nil
	}
	data, err := bounded.ReadFile(s.Path, "a YAML file", yamlfile.MaxLargeBytes)
	if errors.Is(err, fs.ErrNotExist) {
		doc, err := s.Fetch(ctx, s.latest())
		if err != nil {
			return nil, err
		}
		return configfile.New(s.Path, doc, s.latest().Counter)
	}
	if err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	f, err := configfile.Parse(s.Path, data)
	if err != nil {
		return nil, problem.New(api.Usage, "correct the file", "%v", err)
	}
	return f, nil
}

// lockPoll is the interval between attempts to lock the source file.
const lockPoll = 20 * time.Millisecond

// update replaces the source file with the result of edit, and returns both versions. It holds a
// lock, so that concurrent commands do not lose each other's changes.
func (s *Source) update(ctx context.Context, edit func(*configfile.File) (*configfile.File, error)) (before, after *configfile.File, err error) {
	if safefile.Missing(s.home.Path(swarmdir.OperatorFile)) && !s.named {
		return nil, nil, problem.New(api.Refused, "on the operator's laptop, run: "+s.c.CommandLine, "the fleet configuration cannot be changed on a robot")
	}
	if before = s.draft; before != nil {
		if after, err = edit(before); err == nil {
			s.draft = after
		}
		return before, after, err
	}
	lock := flock.New(s.home.Path("fleet-config.lock")) // not next to the file, which may be in a repository
	defer lock.Close()                                  //nolint:errcheck // nothing is written to it
	if _, err := lock.TryLockContext(ctx, lockPoll); err != nil {
		return nil, nil, fmt.Errorf("wait for another command that edits %s: %w", s.Path, err)
	}
	if before, err = s.Read(ctx); err != nil {
		return nil, nil, err
	}
	if after, err = edit(before); err != nil {
		return nil, nil, err
	}
	path, mode := safefile.Resolve(s.Path), fs.FileMode(0o644)
	info, err := os.Stat(path)
	if err == nil {
		if mode = info.Mode().Perm(); slices.Equal(before.Data, after.Data) {
			return before, after, nil
		}
	}
	if err := safefile.Write(path, after.Data, mode); err != nil {
		return nil, nil, fmt.Errorf("write %s: %w", s.Path, err)
	}
	if info == nil && before.BasedOn > 0 {
		s.storeBase(s.latest(), before.Values(), "")
		s.c.Note("Created %s from version %d of the swarm's configuration", s.Path, before.BasedOn)
	}
	return before, after, nil
}

// Refusal turns the problems of a file or a change into an error with a hint.
func (s *Source) Refusal(err error) error {
	all, ok := errors.AsType[configfile.Problems](err)
	if !ok {
		return err
	}
	if s.draft != nil { // it has no lines that the user could edit
		return problem.Usage(strings.Join(lists.Map(all, func(p configfile.Problem) string { return p.Text }), "\n"))
	}
	next := "nothing was changed; correct the input and run the command again"
	if i := slices.IndexFunc(all, func(p configfile.Problem) bool { return p.UnknownRobot != "" }); i >= 0 {
		if next = "to list the robots, run: starling node ls"; all[i].Source != "" {
			next = s.cleanUpHint(all[i].UnknownRobot)
		}
	}
	return problem.New(api.Usage, next, "%v", all)
}

func (s *Source) cleanUpHint(robot string) string {
	return fmt.Sprintf("if %s is being replaced, wait until the new computer has joined; if it has a new name, change the name in %s; to remove its values, run: %s",
		robot, filepath.Base(s.Path), s.Command("config unset --all --only "+human.ShellQuote(robot)))
}

// Warn prints warnings.
func (s *Source) Warn(warnings []string) {
	for _, w := range warnings {
		s.c.Warn("%s", w)
	}
}
