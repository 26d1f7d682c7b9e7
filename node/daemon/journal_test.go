package daemon

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"fmt"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/config"
)

func TestJournalLineFormat(t *testing.T) {
	var out bytes.Buffer
	log := slog.New(newJournal(&out, slog.LevelDebug))
	log.Info("payload started", "slot", "a", "release", "1.0")
	log.Warn("cannot join the swarm yet; retrying", "addresses", []string{"10.0.0.1:7947"}, "err", errors.Join(errors.New("no route"), errors.New("no answer")))
	log.With("component", "app").Error("feature level not raised", "level", 2)
	log.Debug("said")
	require.Equal(t, `<6>payload started  slot=a release=1.0
<4>cannot join the swarm yet; retrying: no route; no answer  addresses=[10.0.0.1:7947]
<3>feature level not raised  component=app level=2
<7>said
`, out.String())
}

func TestJournalIsDetectedByJournalStream(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	require.NoError(t, err)
	defer f.Close()
	info, err := f.Stat()
	require.NoError(t, err)
	st := info.Sys().(*syscall.Stat_t)
	for _, c := range []struct{ stream, want string }{
		{fmt.Sprintf("%d:%d", st.Dev, st.Ino), "<6>here\n"},
		{"1:2", "level=INFO msg=here\n"},
	} {
		t.Setenv("JOURNAL_STREAM", c.stream)
		require.NoError(t, f.Truncate(0))
		log, err := Logger(config.Log{Level: "info", Format: "text"}, f)
		require.NoError(t, err)
		log.Info("here")
		data, err := os.ReadFile(f.Name())
		require.NoError(t, err)
		require.Contains(t, string(data), c.want)
	}
}
