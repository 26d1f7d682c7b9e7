package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/operator"
)

const (
	stickSchema = "starling.freezes/v1"
	stickDays   = 366
	// maxStickBytes is several times what one has.
	maxStickBytes = 2 << 20
)

// A freezeStick holds halts that are signed ahead. Their counters are times, a day apart: the end of a halt has the
// time of its signing, and so uses up those before.
type freezeStick struct {
	Schema  string    `json:"schema"`
	About   string    `json:"about"`
	Swarm   string    `json:"swarm"`
	Until   time.Time `json:"until"`
	Freezes [][]byte  `json:"freezes,omitempty"` // sealed, the lowest counter first
}

func (c *cli) prepareFreezes(path, reason string) error {
	if info, err := os.Stat(path); path == "" || err == nil && info.IsDir() {
		return usageError("--prepare wants the name of a file, such as " + filepath.Join(path, "freeze.json"))
	}
	if _, err := readStick(path); err != nil && !missing(path) {
		return problem(api.Refused, "name another file, or remove it", "%s is there, and holds something else", path)
	}
	cfg, swarm, err := c.ownNode()
	if err != nil {
		return err
	}
	h, err := c.home()
	if err != nil {
		return err
	}
	key, err := c.openKey(h, "operator")
	if err != nil {
		return err
	}
	s := freezeStick{Schema: stickSchema, Swarm: swarm,
		About: "On any robot: sudo starling freeze --from FILE. It freezes updates. It is no safety function, and replaces no emergency stop button."}
	t := halt.Token{Format: halt.Format, Swarm: swarm, Halted: true, Reason: cmp.Or(reason, "by a stick"), Counter: above(halt.Load(filepath.Join(cfg.Dir, "halt")).Counter())}
	for range stickDays {
		t.Counter += uint64(24 * time.Hour)
		s.Freezes = append(s.Freezes, t.Seal().Sign(key).Encode())
	}
	s.Until = time.Unix(int64(t.Counter/uint64(time.Second)), 0).UTC()
	data, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	if err := writeFile(path, append(data, '\n'), 0o600); err != nil {
		return err
	}
	s.Freezes = nil
	return c.answer(s, func() {
		c.say("%s freezes updates of %s, without a key; make a new one before %s. Nothing is frozen now.", path, swarm, s.Until.Format(time.DateOnly))
		c.next("when it is needed, on any robot: sudo starling freeze --from %s", human.ShellQuote(path))
	})
}

const newStick = "on the operator's laptop: starling freeze; for a new file: starling freeze --prepare FILE"

func readStick(path string) (*freezeStick, error) {
	var s freezeStick
	data, err := bounded.ReadFile(path, "a freeze file", maxStickBytes)
	if err != nil {
		return nil, problem(api.Usage, "check that the path names a freeze file", "%v", err)
	}
	if err := json.Unmarshal(human.Text(data), &s); err != nil || s.Schema != stickSchema {
		return nil, problem(api.Usage, newStick, "%s is not what starling freeze --prepare writes, or is damaged", path)
	}
	return &s, nil
}

// usedSuffix names the file beside a stick's with the counter that was used last.
const usedSuffix = ".used"

// missed is how far the swarm may have counted while this robot was out of reach: to now, or to the stick's last use.
// What would leave no halt at all is not believed.
func (s *freezeStick) missed(path string, now time.Time) (counter uint64) {
	text, _ := bounded.ReadFile(path+usedSuffix, "a timestamp", maxStickBytes) // a hint, as the clock is
	used, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	for _, t := range []time.Time{now, time.Unix(0, used)} {
		if t.Before(s.Until) {
			counter = max(counter, uint64(max(t.UnixNano(), 0)))
		}
	}
	return counter
}

// freezeFrom gives out the lowest halt of a stick that is above all that the swarm knows. One that is damaged is
// passed over.
func (c *cli) freezeFrom(ctx context.Context, path, reason string) error {
	s, err := readStick(path)
	if err != nil {
		return err
	}
	if reason != "" { // no reason not to freeze
		c.note("--reason is left out: the file has its own, which is signed")
	}
	var known uint64
	if cfg, swarm, err := c.ownNode(); err == nil && c.addr == "" { // else the agent says both
		if swarm != s.Swarm {
			return problem(api.Refused, newStick, "nothing is frozen: %s is for swarm %s, and this is %s", path, s.Swarm, swarm)
		}
		known = halt.Load(filepath.Join(cfg.Dir, "halt")).Counter()
	}
	known = max(known, s.missed(path, time.Now()))
	why := "is used up"
	for _, sealed := range s.Freezes {
		var t halt.Token
		if e, err := envelope.Decode(sealed, envelope.Halt); err != nil || e.Open(halt.Format, &t) != nil || !t.Halted || t.Counter <= known {
			continue
		}
		out, err := c.giveOut(ctx, sealed)
		switch higher, old := operator.StaleCounter(err, t.Counter); {
		case err == nil:
			if err := writeFile(path+usedSuffix, fmt.Appendln(nil, t.Counter), 0o644); err != nil {
				c.note("warning: the stick does not remember this use: %v", err)
			}
			if len(out.Unheard) > 0 {
				c.note("warning: a --clear that only those out of reach know of may end this freeze: look again when they are back")
			}
			return c.answer(out, func() { c.sayFreeze(out) })
		case old:
			known = higher
		case strings.Contains(err.Error(), envelope.ErrUnsigned.Error()):
			why = "is not signed by a key that counts today"
		default:
			return err
		}
	}
	return problem(api.Refused, newStick, "nothing is frozen: %s %s", path, why)
}
