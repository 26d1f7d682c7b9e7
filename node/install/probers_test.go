package install

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install/installtypes"
)

func TestProbers(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/ok":
			fmt.Fprint(w, strings.Repeat("x", 1<<20))
		case "/moved":
			http.Redirect(w, r, "/ok", http.StatusFound)
		default:
			http.Error(w, "motor 3 is hot\nmore", http.StatusServiceUnavailable)
		}
	}))
	defer srv.Close()
	file := filepath.Join(t.TempDir(), "state")
	require.NoError(t, os.WriteFile(file, []byte("mode=flying\n"), 0o644))
	old := filepath.Join(t.TempDir(), "old")
	require.NoError(t, os.WriteFile(old, nil, 0o644))
	require.NoError(t, os.Chtimes(old, time.Time{}, time.Now().Add(-time.Hour)))
	ahead := filepath.Join(t.TempDir(), "ahead")
	require.NoError(t, os.WriteFile(ahead, nil, 0o644))
	require.NoError(t, os.Chtimes(ahead, time.Time{}, time.Now().Add(time.Hour)))
	for name, c := range map[string]struct {
		p    installtypes.Prober
		want string // part of the error; empty means healthy
	}{
		"exec":         {ExecProbe{Argv: []string{"true"}}, ""},
		"exec fails":   {ExecProbe{Argv: []string{"sh", "-c", "echo no fix >&2; exit 1"}}, "no fix"},
		"exec empty":   {ExecProbe{}, "no command to run"},
		"http":         {HTTPProbe{URL: srv.URL + "/ok"}, ""},
		"http fails":   {HTTPProbe{URL: srv.URL + "/bad"}, "503 Service Unavailable: motor 3 is hot"},
		"http moved":   {HTTPProbe{URL: srv.URL + "/moved"}, "302"},
		"file":         {FileProbe{Path: file, Contains: "mode=flying", MaxAge: time.Hour}, ""},
		"file differs": {FileProbe{Path: file, Contains: "mode=idle"}, "not \"mode=idle\""},
		"file old":     {FileProbe{Path: old, MaxAge: time.Minute}, "old (max_age is 1m0s)"},
		"file ahead":   {FileProbe{Path: ahead, MaxAge: time.Minute}, "in the future"},
		"file missing": {FileProbe{Path: file + "x"}, "does not exist"},
	} {
		err := c.p.Probe(t.Context())
		if c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
	}
}

// The seconds of a file's time overflow a signed 32-bit number in January 2038. Only a 32-bit build
// can fail this test.
func TestFileProbeAfter2038(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC)))
		p := FileProbe{Path: filepath.Join(t.TempDir(), "heartbeat"), MaxAge: time.Minute}
		require.NoError(t, os.WriteFile(p.Path, nil, 0o644))
		require.NoError(t, os.Chtimes(p.Path, time.Now(), time.Now()))
		require.NoError(t, p.Probe(t.Context()))
		info, err := os.Stat(p.Path)
		require.NoError(t, err)
		require.True(t, writtenSince(info, time.Now()))

		time.Sleep(time.Hour)
		require.ErrorContains(t, p.Probe(t.Context()), "is 1h0m0s old")
	})
}

// A payload cannot make the node reveal a file that only the node may read.
func TestFileProbeDoesNotRevealPrivateFiles(t *testing.T) {
	dir := t.TempDir()
	key, link := filepath.Join(dir, "key"), filepath.Join(dir, "health")
	require.NoError(t, os.WriteFile(key, []byte("secret 1"), 0o600))
	require.NoError(t, os.Symlink(key, link))
	p := FileProbe{Path: link, Contains: "ok"}
	require.EqualError(t, p.Probe(t.Context()), `health does not contain "ok"`)
	data, _, err := p.read(t.Context())
	require.ErrorContains(t, err, "is a symlink to a file that is not world-readable")
	require.Empty(t, data)

	data, _, err = FileProbe{Path: key}.read(t.Context())
	require.NoError(t, err, "a program's own file may be private")
	require.Equal(t, "secret 1", string(data))
	require.NoError(t, os.Chmod(key, 0o644))
	require.EqualError(t, p.Probe(t.Context()), `health contains "secret 1", not "ok"`)
}
