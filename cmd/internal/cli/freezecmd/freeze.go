package freezecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/operator"
)

// NewFreeze returns "starling freeze".
func NewFreeze(c *cli.Env) *cobra.Command {
	var reason, prepare, from string
	var clear bool
	cmd := &cobra.Command{
		Use:     "freeze",
		Aliases: []string{"halt"},
		Short:   "Freeze all updates immediately (does not stop motors)",
		Long: `Freeze all updates until you run "starling freeze --clear". A robot that
receives the freeze does not download or activate new releases.

A freeze needs no quorum. Robots forward it to every member that they can reach,
even if their node or your node is not running.

A freeze is NOT a safety function and does not replace an emergency stop button.
Motors and programs keep running. To roll back a release, use "starling
rollback", which also works during a freeze.

--prepare writes a freeze file for a USB drive, and does not freeze updates. The
file holds freeze commands that are signed in advance, and is valid for a year.
Anyone who has the file can freeze updates from any robot with --from, without a
key or passphrase. The file allows nothing else.`,
		Example: `  starling freeze --reason "smoke in hall 2"
  starling freeze --clear
  sudo starling freeze --from /media/stick/freeze.json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			prepares, uses := cmd.Flags().Changed("prepare"), cmd.Flags().Changed("from")
			switch err := intervene.CheckFreezeReason(reason); {
			case err != nil:
				return err
			case clear && (prepares || uses) || prepares && uses:
				return problem.Usage("--clear, --prepare and --from cannot be combined")
			case prepares:
				return prepareFreezes(c, prepare, reason)
			case uses:
				return freezeFrom(cmd.Context(), c, from, reason)
			}
			if clear {
				return intervene.Unfreeze(cmd.Context(), c, reason)
			}
			return intervene.Freeze(cmd.Context(), c, reason)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason to show with the freeze, at most 100 bytes")
	cmd.Flags().BoolVar(&clear, "clear", false, "clear the freeze, so that updates resume")
	cmd.Flags().StringVar(&prepare, "prepare", "", "write a freeze `file` that is valid for a year, without freezing now")
	cmd.Flags().StringVar(&from, "from", "", "freeze using a `file` from --prepare instead of a key")
	return cmd
}

const (
	// StickSchema identifies a Stick in JSON.
	StickSchema = "starling.freezes/v1"
	stickDays   = 366
	// maxStickBytes is several times the size of a real file.
	maxStickBytes = 2 << 20
)

// Stick is a file of freeze commands that are signed in advance, to be kept on a USB stick. Among
// freezes and unfreezes, the highest counter wins. The counters of the stick's freezes are future
// timestamps, one day apart. The counter of an unfreeze is its signing time, so it invalidates only
// the freezes with earlier timestamps.
type Stick struct {
	Schema  string    `json:"schema"`
	About   string    `json:"about"`
	Swarm   string    `json:"swarm"`
	Until   time.Time `json:"until"`
	Freezes [][]byte  `json:"freezes,omitempty"` // signed tokens, in ascending order of counter
}

func prepareFreezes(c *cli.Env, path, reason string) error {
	if info, err := os.Stat(path); path == "" || err == nil && info.IsDir() {
		return problem.Usage("--prepare requires a file name, such as " + filepath.Join(path, "freeze.json"))
	}
	if _, err := readStick(path); err != nil && !safefile.Missing(path) {
		return problem.New(api.Refused, "choose a different file name, or remove the file", "%s already exists and is not a freeze file", path)
	}
	cfg, swarm, err := c.OwnNode()
	if err != nil {
		return err
	}
	key, err := cli.OperatorKey(c)
	if err != nil {
		return err
	}
	s := Stick{Schema: StickSchema, Swarm: swarm,
		About: "To freeze updates, run on any robot: sudo starling freeze --from FILE. A freeze is not a safety function and does not replace an emergency stop button."}
	t := halt.Token{Format: halt.Format, Swarm: swarm, Halted: true, Reason: cmp.Or(reason, "triggered with a freeze file"), Counter: swarmdir.CounterAbove(halt.Load(filepath.Join(cfg.Dir, "halt")).Counter())}
	for range stickDays {
		t.Counter += uint64(24 * time.Hour)
		s.Freezes = append(s.Freezes, t.Seal().Sign(key).Encode())
	}
	s.Until = time.Unix(int64(t.Counter/uint64(time.Second)), 0).UTC()
	data, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	if err := safefile.Write(path, append(data, '\n'), 0o600); err != nil {
		return err
	}
	h, err := c.Home()
	if err == nil {
		err = safefile.Write(h.Path(swarmdir.FreezeExpiryFile), []byte(s.Until.Format(time.DateOnly)+"\n"), 0o600)
	}
	if err != nil {
		c.Warn("\"starling status\" cannot remind you to replace the freeze file: %v", err)
	}
	s.Freezes = nil
	return c.Result(s, func() {
		c.Print("Saved freeze file %s for swarm %s. Replace it before %s.\nUpdates are NOT frozen by this command. Anyone who has the file can freeze them without a key.", path, swarm, s.Until.Format(time.DateOnly))
		c.Hint("to freeze updates, run on any robot: sudo starling freeze --from %s", human.ShellQuote(path))
	})
}

const newStick = "run \"starling freeze\" on the operator's laptop. To create a new freeze file, run: starling freeze --prepare FILE"

func readStick(path string) (*Stick, error) {
	var s Stick
	data, err := bounded.ReadFile(path, "a freeze file", maxStickBytes)
	if err != nil {
		return nil, problem.New(api.Usage, "check that the path names a freeze file", "%v", err)
	}
	if err := json.Unmarshal(human.Text(data), &s); err != nil || s.Schema != StickSchema {
		return nil, problem.New(api.Usage, newStick, "%s is not a freeze file, or is damaged", path)
	}
	return &s, nil
}

// usedSuffix is appended to a Stick's path to name the file that holds the last used counter.
const usedSuffix = ".used"

// missedCounter estimates the highest freeze counter that the swarm may have used while this robot
// was unreachable. Counters are timestamps, so the estimate is the later of two values: the current
// time, and the counter that was last used from this file of pre-signed freezes. A value is ignored
// if it is so high that no freeze in the file would exceed it.
func (s *Stick) missedCounter(path string, now time.Time) (counter uint64) {
	text, _ := bounded.ReadFile(path+usedSuffix, "a timestamp", maxStickBytes) // only a hint, like the clock
	used, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	for _, t := range []time.Time{now, time.Unix(0, used)} {
		if t.Before(s.Until) {
			counter = max(counter, uint64(max(t.UnixNano(), 0)))
		}
	}
	return counter
}

// freezeFrom reads the file of pre-signed freezes at path; see Stick. It sends the first freeze
// whose counter is above all counters that the swarm knows. It skips damaged entries.
func freezeFrom(ctx context.Context, c *cli.Env, path, reason string) error {
	s, err := readStick(path)
	if err != nil {
		return err
	}
	if reason != "" { // warn, but still freeze
		c.Warn("--reason is ignored, because the freeze file contains a signed reason")
	}
	var known uint64
	if cfg, swarm, err := c.OwnNode(); err == nil && c.Addr == "" { // otherwise the agent checks the swarm and the counter
		if swarm != s.Swarm {
			return problem.New(api.Refused, newStick, "FREEZE FAILED: %s is for swarm %s, but this machine belongs to swarm %s", path, s.Swarm, swarm)
		}
		known = halt.Load(filepath.Join(cfg.Dir, "halt")).Counter()
	}
	known = max(known, s.missedCounter(path, time.Now()))
	why := "has expired or has no unused freezes left"
	for _, sealed := range s.Freezes {
		var t halt.Token
		if e, err := envelope.Decode(sealed, envelope.Halt); err != nil || e.Open(halt.Format, &t) != nil || !t.Halted || t.Counter <= known {
			continue
		}
		out, err := c.SendFreeze(ctx, sealed)
		switch higher, old := operator.StaleCounter(err, t.Counter); {
		case err == nil:
			if err := safefile.Write(path+usedSuffix, fmt.Appendln(nil, t.Counter), 0o644); err != nil {
				c.Warn("cannot record this use next to the freeze file: %v", err)
			}
			if len(out.Unheard) > 0 {
				c.Warn("an unreachable member may hold a newer \"freeze --clear\" that cancels this freeze. Check the status again when those members reconnect")
			}
			return c.Result(out, func() { intervene.PrintFreeze(c, out) })
		case old:
			known = higher
		case errors.Is(err, envelope.ErrUnsigned):
			why = "is not signed by a currently valid key"
		default:
			return err
		}
	}
	return problem.New(api.Refused, newStick, "FREEZE FAILED: %s %s", path, why)
}
