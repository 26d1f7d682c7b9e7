package history

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// A damaged history file is still loaded, and numbering continues after the last valid event.
func TestDamagedHistoryContinuesItsNumbering(t *testing.T) {
	line := func(n uint64, text string) string {
		data, err := json.Marshal(model.Event{Number: n, Kind: "order", Text: text})
		require.NoError(t, err)
		return string(data) + "\n"
	}
	for name, c := range map[string]struct {
		file string
		last uint64 // number of the newest event that is loaded
	}{
		"a long line":       {line(1, "one") + line(2, strings.Repeat("<", 60_000)) + line(3, "three"), 3},
		"a torn line":       {line(1, "one") + line(2, "two")[:20], 1},
		"rot in the middle": {line(1, "one") + "\x00\x17rotten\n" + line(3, "three"), 3},
		"a hole":            {line(1, "one") + line(2, "two")[:20] + strings.Repeat("\x00", 4096) + line(3, "three"), 3},
		"rot in a number":   {line(1, "one") + line(1<<63, "two"), 1},
		"nothing":           {"", 0},
		"nothing but rot":   {strings.Repeat("\xa7", 5000), 0},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "history")
			require.NoError(t, os.WriteFile(path, []byte(c.file), 0o600))
			e, err := openEvents(path)
			require.NoError(t, err)
			require.Equal(t, c.last, e.LastNumber())
			require.NoError(t, e.Add(model.Event{Kind: "joined", Text: "goes on"}))
			require.NoError(t, e.Close())
			e, err = openEvents(path)
			require.NoError(t, err)
			require.Equal(t, c.last+1, e.LastNumber())
			require.Equal(t, "goes on", e.Since(c.last)[0].Text)
			require.NoError(t, e.Close())
		})
	}
}

// If the file cannot be opened, events are kept in memory, and writing resumes when it can be.
func TestAHistoryThatCannotBeOpened(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history")
	require.NoError(t, os.Mkdir(path, 0o700))
	e := New(slog.New(slog.DiscardHandler))
	require.NoError(t, e.Add(model.Event{Text: "before it was opened"}))
	require.Error(t, e.Open(path, "r01"))
	require.Error(t, e.Add(model.Event{Text: "unwritten"}))
	require.Len(t, e.Since(0), 2)
	require.Equal(t, "r01", e.Since(0)[0].Member)
	require.Error(t, e.RetryWrite())
	require.NoError(t, os.Remove(path))
	require.NoError(t, e.RetryWrite())
	require.NoError(t, e.WriteError())
	require.NoError(t, e.Add(model.Event{Text: "written"}))
	require.NoError(t, e.Close())
	e, err := openEvents(path)
	require.NoError(t, err)
	require.Equal(t, uint64(3), e.LastNumber())
	require.NoError(t, e.Close())
}

// The history never uses more than two files, and numbering continues across rotations.
func TestTheHistoryIsBounded(t *testing.T) {
	slowtest.Skip(t)
	path := filepath.Join(t.TempDir(), "history")
	e, err := openEvents(path)
	require.NoError(t, err)
	const all = 30_000
	for range all {
		require.NoError(t, e.Add(model.Event{Kind: "order", Text: strings.Repeat("x", 5000)}))
	}
	require.NoError(t, e.Close())
	for _, name := range []string{path, path + ".1"} {
		info, err := os.Stat(name)
		require.NoError(t, err)
		require.LessOrEqual(t, info.Size(), int64(maxFileBytes+2*maxEventText))
	}
	require.NoError(t, os.Truncate(path, 0))
	e, err = openEvents(path)
	require.NoError(t, err)
	require.Greater(t, e.LastNumber(), uint64(all/2), "the file before tells the number")
	require.NoError(t, e.Close())
}

// Event texts are sanitised, so that no escape sequence reaches a terminal.
func TestEventTextsAreSanitized(t *testing.T) {
	e, err := openEvents(filepath.Join(t.TempDir(), "history"))
	require.NoError(t, err)
	require.NoError(t, e.Add(model.Event{Text: "a\x1b[2Jb\nc\td\u009b31m\xff", Reason: "\x07é"}))
	require.Equal(t, `a\x1b[2Jb c d\u009b31m\xff`, e.Since(0)[0].Text)
	require.Equal(t, `\x07é`, e.Since(0)[0].Reason)
	require.NoError(t, e.Close())
}

func openEvents(path string) (*Log, error) {
	e := New(slog.New(slog.DiscardHandler))
	return e, e.Open(path, "")
}

// Watchers are notified of every new view.
func TestWatchersAreNotifiedOfEachView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, k := New(nil), &verified.Keeper{}
		k.SetView(verified.View{})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- n.NotifyViews(ctx, k) }()
		synctest.Wait()
		for range 3 {
			changed := n.Changed()
			synctest.Wait()
			require.False(t, isClosed(changed))
			k.SetView(verified.View{})
			synctest.Wait()
			require.True(t, isClosed(changed))
		}
		cancel()
		require.NoError(t, <-ended)
	})
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
