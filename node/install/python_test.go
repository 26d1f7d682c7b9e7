package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

// pythonSlot writes a release into slot A with a precompiled module "old" and an uncompiled module
// "new". As on a robot, all files get the time of installation.
func (r robot) pythonSlot(python, says string) Payload {
	p := r.write(update.A, `exec `+python+` -v -c 'import old, new; print(old.x + new.x)' > "$STARLING_DATA/out" 2>&1`)
	p.Manifest = manifest.Sum([]byte(says))
	slot := filepath.Join(r.root, "app", "a")
	for _, name := range []string{"old.py", "new.py"} {
		require.NoError(r.t, os.WriteFile(filepath.Join(slot, name), []byte("x = '"+says+"'\n"), 0o644))
	}
	built := time.Now().Add(-48 * time.Hour)
	require.NoError(r.t, os.Chtimes(filepath.Join(slot, "old.py"), built, built))
	out, err := exec.Command(python, "-m", "compileall", "-q", filepath.Join(slot, "old.py")).CombinedOutput()
	require.NoError(r.t, err, string(out))
	now := time.Now()
	require.NoError(r.t, os.Chtimes(filepath.Join(slot, "old.py"), now, now))
	return p
}

func TestPythonFindsItsBytecode(t *testing.T) {
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("needs python3")
	}
	t.Setenv("PYTHONPYCACHEPREFIX", "")
	t.Setenv("PYTHONDONTWRITEBYTECODE", "")
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	defer r.run(d)()
	imported := func(p Payload) string {
		require.NoError(t, d.Start(bounded(t), p))
		select {
		case <-d.Exited():
		case <-bounded(t).Done():
			t.Fatal("it does not end")
		}
		out, err := os.ReadFile(filepath.Join(d.cfg.Data, "out"))
		require.NoError(t, err)
		return string(out)
	}

	one := r.pythonSlot(python, "1")
	require.NoError(t, d.Install(bounded(t), one))
	before := files(t, d.SlotDir(update.A))
	out := imported(one)
	require.Contains(t, out, "\n11\n")
	require.NotContains(t, out, "stale")
	require.Regexp(t, `matches .*/old\.py`, out, "what came with the release counts")
	require.Regexp(t, `created .*/new\.`, out)
	require.Equal(t, before, files(t, d.SlotDir(update.A)), "nothing is written into the slot")
	require.Regexp(t, `matches .*/new\.py`, imported(one), "at the next start too")

	// The release after next uses the same slot. Its modules have the same size and time.
	require.NoError(t, os.RemoveAll(d.SlotDir(update.A)))
	three := r.pythonSlot(python, "3")
	st, err := os.Stat(filepath.Join(d.SlotDir(update.A), "new.py"))
	require.NoError(t, err)
	require.NoError(t, d.Install(bounded(t), three))
	require.NoError(t, os.Chtimes(filepath.Join(d.SlotDir(update.A), "new.py"), st.ModTime(), st.ModTime()))
	out = imported(three)
	require.Contains(t, out, "\n33\n")
	require.NotRegexp(t, `matches .*/new\.py`, out)
	all, err := os.ReadDir(filepath.Join(d.cfg.Cache, pythonFolder))
	require.NoError(t, err)
	require.Len(t, all, 2, "its own folder, and the shared one")
}

// files returns the contents of all files in a tree, by path.
func files(t *testing.T, dir string) map[string]string {
	out := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(p string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(p)
		out[strings.TrimPrefix(p, dir)] = string(data)
		return err
	}))
	return out
}

func TestServicesHaveAnEnvironment(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	value := func(name string) string {
		out := ""
		for _, kv := range d.environ(&launch{dir: "/slot", Payload: Payload{}}) {
			if n, v, _ := strings.Cut(kv, "="); n == name {
				out = v // the last assignment wins
			}
		}
		return out
	}
	for _, name := range []string{"HOME", "PATH", "LANG", "LC_ALL", "LC_CTYPE"} {
		t.Setenv(name, "")
	}
	require.Equal(t, d.cfg.Data, value("HOME"))
	require.Equal(t, "C.UTF-8", value("LANG"))
	require.Contains(t, value("PATH"), "/usr/bin")
	require.Equal(t, "/slot", value("PWD"))
	t.Setenv("STARLING_PASSPHRASE", "of the owner's key")
	require.Empty(t, value("STARLING_PASSPHRASE"), "a program needs no operator's keys")
	t.Setenv("HOME", "/home/robot")
	t.Setenv("LC_ALL", "de_DE.UTF-8")
	require.Equal(t, "/home/robot", value("HOME"))
	require.Empty(t, value("LANG"))
}
