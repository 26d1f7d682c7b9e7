package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/probe"
)

// A Point is a step of an update at which hooks run.
type Point string

// The hook points, in the order of an update, followed by those for rollback and freeze.
const (
	PreCheck    Point = "precheck"     // before the download; may refuse it
	Quiesce     Point = "quiesce"      // brings the robot into a state in which it can switch
	PreActivate Point = "pre-activate" // the last check before the payload is stopped
	Healthy     Point = "health"       // repeatedly during a trial
	Committed   Point = "commit"       // after the commit
	PreRevert   Point = "pre-revert"   // before a rollback
	PostRevert  Point = "post-revert"  // after a rollback; also ends a quiesce
	Halted      Point = "halt"         // updates were frozen
)

// hookName matches the file name of a hook: two digits for ordering, a dash and a name.
var hookName = regexp.MustCompile(`^[0-9]{2}-[A-Za-z0-9._-]{1,64}$`)

// A HookInput is the JSON object on a hook's stdin.
type HookInput struct {
	API       int             `json:"api"`
	Point     Point           `json:"point"`
	Component string          `json:"component"`
	Version   string          `json:"version,omitempty"`
	Release   manifest.Digest `json:"release"`
	// Plan is the digest of the rollout's plan; zero outside a rollout.
	Plan manifest.Digest `json:"plan"`
	// To is the release's slot. From is the other slot, unless that is empty.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
	// Attempts is how many more times the release may be started before it is committed; 0 after
	// the commit.
	Attempts int `json:"attempts"`
	// Data and Cache are the payload's $STARLING_DATA and $STARLING_CACHE, if the driver provides
	// them.
	Data    string `json:"data,omitempty"`
	Cache   string `json:"cache,omitempty"`
	SlotDir string `json:"slot_dir,omitempty"`
	// Reason is the reason for a freeze, which concerns no particular release.
	Reason string `json:"reason,omitempty"`
}

// Hooks runs the user's scripts <Dir>/<point>/NN-name in order, and stops at the first that does
// not exit with 0. Exit code 21 means ErrLater, 22 ErrUnsafe, and any other a failure. Hooks must
// be idempotent.
type Hooks struct {
	// Dir is the hooks.d directory. If it is empty or has no directory for a point, no hooks run.
	Dir string
	// Timeout applies to each script; zero means DefaultScriptTimeout.
	Timeout time.Duration
	// Launcher starts the scripts.
	Launcher Launcher
}

// Run runs the hooks of in.Point. A *ScriptError names the hook that stopped the run. An unreadable
// directory is an error, because a hook in it might have refused the update.
func (h Hooks) Run(ctx context.Context, in HookInput) error {
	if h.Dir == "" {
		return nil
	}
	dir := filepath.Join(h.Dir, string(in.Point))
	entries, err := os.ReadDir(dir) // sorted by name
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the %s hooks: %w", in.Point, err)
	}
	in.API = Protocol
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return e.IsDir() || !hookName.MatchString(e.Name()) })
	for _, e := range entries {
		c := command.Script{
			Name: string(in.Point) + "/" + e.Name(), Argv: []string{filepath.Join(dir, e.Name())},
			Dir: h.Dir, Input: in, Timeout: h.Timeout, Launcher: h.Launcher.impl, Quiet: in.Point == Healthy,
			Env: []string{
				"STARLING_POINT=" + string(in.Point), "STARLING_COMPONENT=" + in.Component,
				"STARLING_VERSION=" + in.Version, "STARLING_SLOT=" + in.SlotDir,
			},
		}
		if in.Point == Healthy {
			c.Env = append(c.Env, probe.NoProxy...)
		}
		if _, err := c.Run(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Check describes the files that look like hooks but would never run or would always fail.
func (h Hooks) Check() (faults []string) {
	if h.Dir == "" {
		return nil
	}
	points := []Point{PreCheck, Quiesce, PreActivate, Healthy, Committed, PreRevert, PostRevert, Halted}
	folders, err := os.ReadDir(h.Dir)
	if err != nil {
		return []string{err.Error()}
	}
	for _, folder := range folders {
		dir, known := filepath.Join(h.Dir, folder.Name()), slices.Contains(points, Point(folder.Name()))
		entries, err := os.ReadDir(dir)
		if err != nil && known {
			faults = append(faults, err.Error())
		}
		for _, e := range entries {
			path, named := filepath.Join(dir, e.Name()), hookName.MatchString(e.Name())
			_, unfit := exec.LookPath(path)
			switch {
			case e.IsDir():
			case named && !known:
				faults = append(faults, fmt.Sprintf("%s never runs: its directory must be one of %s", path, points))
			case named && unfit != nil:
				faults = append(faults, path+" always fails: make it executable with chmod +x")
			case !named && known && unfit == nil:
				faults = append(faults, path+" never runs: its name must start with two digits and a dash, as in 10-name")
			}
		}
	}
	return faults
}

// HealthWatches returns a health probe that runs the hooks of the hook point Healthy. If the
// directory of those hooks does not exist, it returns nil. The probe executes the hooks through the
// callback run. The errors ErrLater and ErrUnsafe count as neither success nor failure.
func (h Hooks) HealthWatches(run func(context.Context) error) []Watch {
	if h.Dir == "" || fsutil.Missing(filepath.Join(h.Dir, string(Healthy))) {
		return nil
	}
	return []Watch{{Name: "of hooks", Timeout: cmp.Or(h.Timeout, DefaultScriptTimeout), Prober: probe.Func(func(ctx context.Context) error {
		err := run(ctx)
		if errors.Is(err, ErrLater) || errors.Is(err, ErrUnsafe) {
			return ErrNotYet
		}
		return err
	})}}
}
