package configcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/gofrs/flock"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/flagrules"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A session is one command's access to the swarm and to the source file.
type session struct {
	c    *cli.Env
	v    *operator.Operator
	home swarmdir.Dir
	path string // the source file
	// named is set if the user has selected the file.
	named bool
}

// withSession defines --file on cmd, and makes cmd call run with a connection to the agent.
func withSession(c *cli.Env, cmd *cobra.Command, run func(ctx context.Context, s *session, args []string) error) *cobra.Command {
	var file string
	cmd.Flags().StringVarP(&file, "file", "f", "", "the configuration's source `file` (default $"+swarmdir.FleetConfigVariable+", or "+swarmdir.FleetConfigFile+" in the swarm's directory)")
	flagrules.RequireValue(cmd.Flags().Lookup("file"))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		h, err := c.Home()
		if err != nil {
			return err
		}
		s := &session{c: c, home: h, path: cmp.Or(file, h.FleetConfig())}
		s.named = s.path != h.Path(swarmdir.FleetConfigFile)
		if s.v, err = c.Connect(cmd.Context()); err != nil {
			return err
		}
		return run(cmd.Context(), s, args)
	}
	return cmd
}

// command returns a command line for a hint that refers to the same source file.
func (s *session) command(words string) string {
	if s.path != s.home.FleetConfig() {
		words += " -f " + human.ShellQuote(s.path)
	}
	return "starling " + words
}

// latest returns the version that is being rolled out, or else the active version. It is zero if the
// swarm has no configuration.
func (s *session) latest() manifest.Ref {
	if r := s.v.Swarm().OpenRollout(fleetconfig.Component); r != nil && r.StatusValue() != order.RollingOff {
		return r.Release.Ref()
	}
	return s.v.Swarm().Active(fleetconfig.Component)
}

// fetch returns a version of the swarm's configuration, or nil for the zero version.
func (s *session) fetch(ctx context.Context, version manifest.Ref) (*fleetconfig.Document, error) {
	doc, err := s.v.FetchConfig(ctx, version)
	if err != nil {
		p := problem.Of(err)
		return nil, problem.New(p.Code, p.Next, "cannot read version %s of the swarm's configuration: %s", version.Version, p.Reason)
	}
	return doc, nil
}

// read returns the source file. If the file does not exist, the result has the swarm's values, so
// that the first change on another laptop does not remove them.
func (s *session) read(ctx context.Context) (*configfile.File, error) {
	data, err := bounded.ReadFile(s.path, "a YAML file", yamlfile.MaxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		doc, err := s.fetch(ctx, s.latest())
		if err != nil {
			return nil, err
		}
		return configfile.New(s.path, doc, s.latest().Counter)
	}
	if err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	f, err := configfile.Parse(s.path, data)
	if err != nil {
		return nil, problem.New(api.Usage, "correct the file", "%v", err)
	}
	return f, nil
}

// lockPoll is the interval between attempts to lock the source file.
const lockPoll = 20 * time.Millisecond

// update replaces the source file with the result of edit, and returns both versions. It holds a
// lock, so that concurrent commands do not lose each other's changes.
func (s *session) update(ctx context.Context, edit func(*configfile.File) (*configfile.File, error)) (before, after *configfile.File, err error) {
	if safefile.Missing(s.home.Path(swarmdir.OperatorFile)) && !s.named {
		return nil, nil, problem.New(api.Refused, "on the operator's laptop, run: "+s.c.CommandLine, "the fleet configuration cannot be changed on a robot")
	}
	lock := flock.New(s.home.Path("fleet-config.lock")) // not next to the file, which may be in a repository
	defer lock.Close()                                  //nolint:errcheck // nothing is written to it
	if _, err := lock.TryLockContext(ctx, lockPoll); err != nil {
		return nil, nil, fmt.Errorf("wait for another command that edits %s: %w", s.path, err)
	}
	if before, err = s.read(ctx); err != nil {
		return nil, nil, err
	}
	if after, err = edit(before); err != nil {
		return nil, nil, err
	}
	path, mode := safefile.Resolve(s.path), fs.FileMode(0o644)
	info, err := os.Stat(path)
	if err == nil {
		if mode = info.Mode().Perm(); slices.Equal(before.Data, after.Data) {
			return before, after, nil
		}
	}
	if err := safefile.Write(path, after.Data, mode); err != nil {
		return nil, nil, fmt.Errorf("write %s: %w", s.path, err)
	}
	if info == nil && before.BasedOn > 0 {
		s.c.Note("Created %s from version %d of the swarm's configuration", s.path, before.BasedOn)
	}
	return before, after, nil
}

// refusal turns the problems of a file or a change into an error with a hint.
func (s *session) refusal(err error) error {
	all, ok := errors.AsType[configfile.Problems](err)
	if !ok {
		return err
	}
	next := "nothing was changed; correct the input and run the command again"
	if i := slices.IndexFunc(all, func(p configfile.Problem) bool { return p.UnknownRobot != "" }); i >= 0 {
		if next = "to list the robots, run: starling node ls"; all[i].Source != "" {
			next = s.cleanUpHint(all[i].UnknownRobot)
		}
	}
	return problem.New(api.Usage, next, "%v", all)
}

func (s *session) cleanUpHint(robot string) string {
	return fmt.Sprintf("if %s has a new name, change the name in %s; to remove its values, run: %s",
		robot, filepath.Base(s.path), s.command("config unset --all --only "+human.ShellQuote(robot)))
}

// NewConfig returns "starling config".
func NewConfig(c *cli.Env) *cobra.Command {
	return cli.Group("config", "Give settings to the robots' programs",
		configSet(c), configImport(c), configShow(c), configApply(c), configUnset(c), configDiff(c))
}

// NewSecret returns "starling secret".
func NewSecret(c *cli.Env) *cobra.Command {
	return cli.Group("secret", "Give encrypted passwords and tokens to the robots' programs",
		secretSet(c), secretRm(c), secretSeal(c))
}
