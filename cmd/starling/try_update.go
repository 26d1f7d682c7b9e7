package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/node/api"
)

// trialMark is what the update adds to the program's directory: robots restart nothing for an image
// that they have.
const trialMark = ".starling-try"

// update ships a copy of the program with one more file in it.
func (t *trial) update(ctx context.Context, path string) error {
	changed := filepath.Join(t.dir, "changed")
	options := []string{"-R"}
	if t.o.follow { // from another place they would lead elsewhere
		options = []string{"-RL"}
	}
	if out, err := exec.CommandContext(ctx, "cp", append(options, path, changed)...).CombinedOutput(); err != nil {
		return fmt.Errorf("copy %s: %w: %s", path, err, out)
	}
	if err := os.WriteFile(filepath.Join(changed, trialMark), []byte("2\n"), 0o644); err != nil {
		return err
	}
	if err := t.ship(ctx, changed, "2"); err != nil {
		return err
	}
	t.say("an update goes out: the same program once more")
	if _, err := t.run(ctx, "rollout", "start", "2", "--yes", "--canary", "5%", "--canary-min", "1", "--waves", "100%", "--batch", "50%",
		"--watch", "1s", "--robot-hours", "1s", "--wave-watch", "0s", "--final-watch", "0s", "--min-healthy", t.o.watch.String(),
		"--healthy-deadline", (t.o.watch + time.Minute).String(), "--silence-deadline", "3m", "--install-deadline", "5m", "--prefetch", "next"); err != nil {
		return err
	}
	if err := t.runs(ctx, "2"); err != nil {
		return err
	}
	t.say("good: %s ran it before and after an update", strings.Join(t.order, " "))
	return nil
}

func (t *trial) joined() (n int) {
	for _, r := range t.robots {
		if s := r.now(); s != nil && s.Joined {
			n++
		}
	}
	return n
}

// runs waits until all robots run and keep a version, or the program of one has ended.
func (t *trial) runs(ctx context.Context, version string) error {
	ended := ""
	err := t.until(ctx, "all robots run release "+version, func() bool {
		for _, name := range t.order {
			switch a := t.robots[name].app(); {
			case a.LastExit != "":
				ended = name + "'s program ended: " + a.LastExit
			case a.Phase == "reverted" && a.Release != nil && a.Release.Version == version:
				ended = name + " did not keep it: " + a.Reason
			}
		}
		t.sayPhases(version)
		return ended != "" || t.count(version) == t.o.robots
	})
	if err != nil {
		return err
	}
	if ended != "" {
		return problem(api.Failed, "what the programs said last stands above", "%s", ended)
	}
	return nil
}

// sayPhases tells how far the robots are with a version, when that changes.
func (t *trial) sayPhases(version string) {
	var words []string
	for _, name := range t.order {
		a := t.robots[name].app()
		if a.Release != nil && a.Release.Version == version {
			words = append(words, name+" "+a.Phase)
		}
	}
	if len(words) > 0 {
		t.say("release %s: %s", version, strings.Join(words, ", "))
	}
}

// lastWords prints the ends of the programs' logs, which are removed with the robots.
func (t *trial) lastWords(w io.Writer) {
	for _, name := range t.order {
		data, err := os.ReadFile(filepath.Join(t.dir, name, "state", "slots", "app", "log"))
		if errors.Is(err, fs.ErrNotExist) || err == nil && len(data) == 0 {
			continue
		}
		if err != nil {
			fmt.Fprintf(w, "--- %s: %v\n", name, err)
			continue
		}
		lines := strings.Split(strings.TrimSpace(string(data)), "\n")
		fmt.Fprintf(w, "--- %s\n%s\n", name, plain.Lines(strings.Join(lines[max(0, len(lines)-10):], "\n")))
	}
}
