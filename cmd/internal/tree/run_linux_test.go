package tree

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/tree/terminaltest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

var update = flag.Bool("update", false, "write the screens in testdata")

// A rig is a view in a terminal emulator. The test supplies the results of its actions.
type rig struct {
	*terminaltest.Terminal
	t      *testing.T
	scenes chan Scene
	over   chan struct{}
	calls  chan call
	ended  chan Result
}

type call struct {
	line, passphrase string
	answer           chan error
}

func newRig(t *testing.T, style Style, width, height int) *rig {
	r := &rig{terminaltest.New(t, width, height), t, make(chan Scene), make(chan struct{}), make(chan call, 4), make(chan Result, 1)}
	v := &View{In: r.TTY, Out: r.TTY, Env: []string{"TERM=xterm-256color"}, Style: style, Scenes: r.scenes, Done: r.over}
	v.Act = func(ctx context.Context, passphrase []byte, q action.Request) (string, error) {
		c := call{strings.TrimPrefix(q.String(), "starling "), string(passphrase), make(chan error)}
		r.calls <- c
		select {
		case err := <-c.answer:
			return "confirmed by all members", err
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	v.Explain = func(_ context.Context, robot string) (*node.Explanation, error) {
		return &node.Explanation{
			Time: noon, SeenBy: "laptop", Node: member.ID(robot), Text: robot + " has rolled back from 1.4.2 and runs 1.4.1 again",
			Details: []string{"its program ended three times within a minute, the last time with exit status 139, after it had run for 4 s"}, Next: "starling logs " + robot + " --program",
		}, nil
	}
	go func() {
		defer close(r.ended)
		end, err := v.Run(t.Context())
		if err != nil {
			t.Error(err)
		}
		r.ended <- end
	}()
	t.Cleanup(func() {
		for range r.ended {
		}
	})
	return r
}

func receive[T any](t *testing.T, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(time.Minute):
		t.Fatalf("no %T has come", v)
	}
	return v
}

// runs waits for an action, and returns the channel on which to send its result.
func (r *rig) runs(line, passphrase string) chan<- error {
	r.t.Helper()
	c := receive(r.t, r.calls)
	require.Equal(r.t, []string{line, passphrase}, []string{c.line, c.passphrase})
	return c.answer
}

// is waits until the screen matches a golden file.
func (r *rig) is(name string) {
	r.t.Helper()
	path := filepath.Join("testdata", name+".txt")
	if *update {
		time.Sleep(300 * time.Millisecond) // no expected screen to wait for; review the diff
		require.NoError(r.t, os.WriteFile(path, []byte(r.Screen()), 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(r.t, err)
	r.Until(string(want), func(screen string) bool { return screen == string(want) })
}

func TestScreens(t *testing.T) {
	for _, c := range []struct {
		name          string
		scene         Scene
		width, height int
		keys          string
	}{
		{"small", small(), 60, 20, ""},
		{"small", small(), 80, 24, ""},
		{"small", small(), 120, 40, ""},
		{"large", large(), 60, 20, ""},
		{"large", large(), 80, 24, ""},
		{"large", large(), 120, 40, ""},
		{"ascii", large(), 80, 24, "j"},
		{"held", held(), 80, 24, ""},
		{"older", older(), 80, 24, ""},
		{"hostile", hostile(), 80, 24, ""},
		{"unfolded", large(), 80, 24, "jjj\x1b[B\r\x1b[6~\x1b[6~\x1b[6~\x1b[A"},
		{"robot", large(), 80, 24, "jjjjjjke"},
		{"rollout", held(), 80, 24, "e"},
		{"halt", small(), 80, 24, "h"},
	} {
		name := fmt.Sprintf("%s-%dx%d", c.name, c.width, c.height)
		t.Run(name, func(t *testing.T) {
			r := newRig(t, Style{ASCII: c.name == "ascii", Colour: true}, c.width, c.height)
			r.scenes <- c.scene
			r.Shows(`^#18 `)
			r.Type(c.keys)
			r.is(name)
			require.NotContains(t, r.Written(), "\x1b]0;")
		})
	}
}

func TestFinalScreenNamesPendingRobots(t *testing.T) {
	r := &rig{Terminal: terminaltest.New(t, 80, 24), t: t}
	_, err := r.TTY.WriteString(Render(done(), Style{Colour: true}, 80, 24))
	require.NoError(t, err)
	r.is("done-80x24")
}

func TestScreenFollowsResizesAndUpdates(t *testing.T) {
	r := newRig(t, Style{Colour: true}, 80, 24)
	r.scenes <- hostile()
	r.is("hostile-80x24")
	r.scenes <- large()
	r.is("large-80x24")
	for _, size := range [][2]int{{120, 40}, {60, 20}} {
		r.Resize(size[0], size[1])
		require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGWINCH)) // this is not the process's controlling terminal
		r.is(fmt.Sprintf("large-%dx%d", size[0], size[1]))
	}
}

func TestPassphrasePromptDoesNotEcho(t *testing.T) {
	r := newRig(t, Style{}, 80, 24)
	r.scenes <- small()
	r.Shows(`\[p\] pause`)
	r.Type("p")
	r.runs("rollout pause 18", "") <- ErrLocked
	r.Shows(`^Passphrase for starling rollout pause 18`)
	r.Type("zzz\x15q hp ÄÖ\x7f\r")
	r.runs("rollout pause 18", "q hp Ä") <- ErrPassphrase
	r.Shows(`wrong passphrase`)
	r.Type("\x1b[200~zzz pasted\n\x1b[201~\r")
	r.runs("rollout pause 18", "zzz pasted") <- &api.Problem{Reason: "too few voters are online", Next: "switch on r01"}
	r.Shows(`^✘ starling rollout pause 18: too few voters are online\n  hint: switch on r01$`)
	require.NotRegexp(t, "zz|Ä", r.Written())
}

func TestFreezeWaitsForNoOtherAction(t *testing.T) {
	r := newRig(t, Style{}, 80, 24)
	r.Shows(`^\[h\] freeze`)
	r.Type("hy") // before the first scene
	r.runs("freeze", "") <- nil
	r.Shows(`^✔ starling freeze\n  confirmed by all members$`)

	r.scenes <- small()
	r.Shows(`\[p\] pause`)
	r.Type("p")
	pause := r.runs("rollout pause 18", "")
	r.Type("h")
	r.Shows(`^Freeze updates on all`)
	pause <- ErrLocked // its prompt does not replace the freeze prompt
	r.Type("y")
	r.runs("freeze", "") <- ErrLocked
	r.Shows(`^Passphrase for starling freeze`)
	r.Type("secret\r")
	r.runs("freeze", "secret") <- nil
	r.Shows(`^✔ starling freeze\n(.|\n)*^Passphrase for starling rollout pause`)
	r.Type("sec\x1bhy") // a half-typed passphrase does not block it either
	r.runs("freeze", "") <- nil
}

func TestActionsNeedConfirmation(t *testing.T) {
	r := newRig(t, Style{}, 80, 24)
	r.scenes <- held()
	r.Shows(`\[p\] resume`)
	r.Type("\x1b[200~hy\x1b[201~hh\rpp")
	r.Shows(`resume 18: cancelled\n.*freeze: cancelled`)
	r.Type("py")
	r.runs("rollout resume 18", "") <- nil
	require.Empty(t, r.calls)
}

// Ending early would send the rest of a passphrase to the shell, or interrupt a freeze.
func TestExitWaitsForPromptsAndCommands(t *testing.T) {
	r := newRig(t, Style{}, 80, 24)
	r.Shows(`^\[h\] freeze`)
	r.Type("hy")
	r.runs("freeze", "") <- ErrLocked
	r.Shows(`^Passphrase`)
	r.Type("sec")
	close(r.over)
	r.scenes <- small()
	r.Shows(`^#18 `)
	r.Type("ret\r")
	halt := r.runs("freeze", "secret")
	r.Shows(`quit without waiting`)
	halt <- nil
	end := receive(t, r.ended)
	require.False(t, end.Quit || end.Interrupted)
	require.Equal(t, []string{"✔ starling freeze", "  confirmed by all members"}, end.Notes)
	r.Restored()
}

func TestCtrlCReportsInterruptedCommands(t *testing.T) {
	r := newRig(t, Style{}, 120, 40)
	r.Shows(`^\[h\] freeze`)
	r.Type("hy")
	r.runs("freeze", "")
	r.Type("q\x03")
	end := receive(t, r.ended)
	require.True(t, end.Interrupted)
	require.Contains(t, end.Notes[0], "may or may not have taken effect")
	r.Restored()
}
