package install

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

// read gives the running release one metric source, and returns its output or its error.
func (r robot) read(d *DirSlot, slot update.Slot, s manifest.Source) string {
	s.Name = "source"
	data, err := (&manifest.Measure{Sources: []manifest.Source{s}}).Encode()
	require.NoError(r.t, err)
	require.NoError(r.t, os.WriteFile(filepath.Join(d.SlotDir(slot), manifest.MeasureFile), data, 0o644))
	m, err := d.Measures()
	require.NoError(r.t, err)
	if data, _, err = m.Sources[0].Read(bounded(r.t)); err != nil {
		return err.Error()
	}
	return string(data)
}

func TestMetricSourcesOfAReleaseAreRead(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	p := r.write(update.A, ready)
	r.writeSettings(update.A, manifest.Settings{Env: map[string]string{"GAIN": "7"}})
	require.NoError(t, d.Activate(bounded(t), p, false))
	m, err := d.Measures()
	require.NoError(t, err)
	require.Zero(t, m)

	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		switch q.URL.Path {
		case "/metrics":
			fmt.Fprint(w, strings.Repeat("# more than a probe reads\n", 4000), "the_last 1")
		case "/endless":
			fmt.Fprint(w, strings.Repeat("#", 4<<20+1))
		default:
			http.Redirect(w, q, "/metrics", http.StatusFound)
		}
	}))
	defer web.Close()
	require.NoError(t, os.WriteFile(filepath.Join(d.cfg.Data, "nav.json"), []byte("{}"), 0o644))
	require.NoError(t, syscall.Mkfifo(filepath.Join(d.cfg.Data, "pipe"), 0o644))
	for want, s := range map[string]manifest.Source{
		"gain 7":                     {Exec: []string{"sh", "-c", "echo gain $GAIN"}},
		"exit status 3: no sensor":   {Exec: []string{"sh", "-c", "echo 1; echo no sensor >&2; exit 3"}},
		"less than 64 KiB":           {Exec: []string{"head", "-c", "70000", "/dev/zero"}},
		"the_last 1":                 {HTTP: web.URL + "/metrics"},
		"less than 4096 KiB":         {HTTP: web.URL + "/endless"},
		"302 Found":                  {HTTP: web.URL},
		"{}":                         {File: "nav.json"},
		"pipe is not a regular file": {File: "pipe"},
	} {
		require.Contains(t, r.read(d, update.A, s), want)
	}

	require.NoError(t, os.WriteFile(filepath.Join(d.SlotDir(update.A), manifest.MeasureFile), nil, 0o644))
	_, err = d.Measures()
	require.ErrorIs(t, err, manifest.ErrInvalid, "damaged is not none")
}
