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

// A Point is a moment at which hooks run.
type Point string

// The points, in the order of an update, then those of going back and stopping.
const (
	PreCheck    Point = "precheck"     // before a fetch: may refuse
	Quiesce     Point = "quiesce"      // bring the robot into a state in which it can switch
	PreActivate Point = "pre-activate" // the last word before the payload stops
	Healthy     Point = "health"       // again and again during a trial
	Committed   Point = "commit"       // after the commit
	PreRevert   Point = "pre-revert"   // before going back
	PostRevert  Point = "post-revert"  // after; also ends a quiesce
	Halted      Point = "halt"         // the swarm was halted
)

// hookName is what a hook is called: two digits that order it, a dash, a name.
var hookName = regexp.MustCompile(`^[0-9]{2}-[A-Za-z0-9._-]{1,64}$`)

// A HookInput is the JSON object on a hook's stdin.
type HookInput struct {
	API       int             `json:"api"`
	Point     Point           `json:"point"`
	Component string          `json:"component"`
	Version   string          `json:"version,omitempty"`
	Release   manifest.Digest `json:"release"`
	// Plan is the digest of the rollout's plan; zero if no rollout brings the release.
	Plan manifest.Digest `json:"plan"`
	// To is the slot that the release is in or goes to, From the other one if it holds
	// anything.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
	// Attempts is how often control may still be given to the release before it
	// commits; 0 after the commit.
	Attempts int `json:"attempts"`
	// Data and Cache are the payload's $STARLING_DATA and $STARLING_CACHE, if the
	// driver makes any.
	Data    string `json:"data,omitempty"`
	Cache   string `json:"cache,omitempty"`
	SlotDir string `json:"slot_dir,omitempty"`
	// Reason is that of a halt, which is about no release.
	Reason string `json:"reason,omitempty"`
}

// Hooks runs the user's scripts in <Dir>/<point>/NN-name, in order. Exit 0 goes on,
// 21 is ErrLater, 22 ErrUnsafe, anything else fails; the first that does not go on
// ends the run. They must not mind being run twice.
type Hooks struct {
	// Dir is the hooks.d directory; empty, or without the point, means no hooks.
	Dir string
	// Timeout is for each script; zero means DefaultScriptTimeout.
	Timeout time.Duration
	// Launcher starts them.
	Launcher Launcher
}

// Run runs the hooks of in.Point. A *ScriptError names the one that did not go on.
// A directory that cannot be read is an error: a robot that cannot ask must not
// assume consent.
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
		return fmt.Errorf("hooks of %s: %w", in.Point, err)
	}
	in.API = Protocol
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return e.IsDir() || !hookName.MatchString(e.Name()) })
	for _, e := range entries {
		c := command.Script{
			Name: string(in.Point) + "/" + e.Name(), Argv: []string{filepath.Join(dir, e.Name())},
			Dir: h.Dir, Input: in, Timeout: h.Timeout, Launcher: h.Launcher, Quiet: in.Point == Healthy,
			Env: []string{
				"STARLING_POINT=" + string(in.Point), "STARLING_COMPONENT=" + in.Component,
				"STARLING_VERSION=" + in.Version, "STARLING_SLOT=" + in.SlotDir,
			},
		}
		if _, err := c.Run(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Check names what looks like a hook and would never run, or always fail.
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
				faults = append(faults, fmt.Sprintf("%s never runs: its folder is none of %s", path, points))
			case named && unfit != nil:
				faults = append(faults, path+" always fails: chmod +x it")
			case !named && known && unfit == nil:
				faults = append(faults, path+" never runs: call it like 10-name")
			}
		}
	}
	return faults
}

// HealthWatches has the hooks of point Healthy count as a probe, if there is their folder. run runs them; "later"
// and "unsafe now" are neither well nor failed.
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
