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
// "new". As on a robot, all files get the time of installation. mode is how the bytecode identifies its source.
func (r robot) pythonSlot(python, says, mode string) Payload {
	p := r.write(update.A, `exec `+python+` -v -c 'import old, new; print(old.x + new.x)' > "$STARLING_DATA/out" 2>&1`)
	p.Manifest = manifest.Sum([]byte(says))
	slot := filepath.Join(r.root, "app", "a")
	for _, name := range []string{"old.py", "new.py"} {
		require.NoError(r.t, os.WriteFile(filepath.Join(slot, name), []byte("x = '"+says+"'\n"), 0o644))
	}
	built := time.Now().Add(-48 * time.Hour)
	require.NoError(r.t, os.Chtimes(filepath.Join(slot, "old.py"), built, built))
	out, err := exec.Command(python, "-m", "compileall", "-q", "--invalidation-mode", mode, filepath.Join(slot, "old.py")).CombinedOutput()
	require.NoError(r.t, err, string(out))
	now := time.Now()
	require.NoError(r.t, os.Chtimes(filepath.Join(slot, "old.py"), now, now))
	return p
}

// needsPython returns the interpreter, and clears its variables for bytecode.
func needsPython(t *testing.T) string {
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("needs python3")
	}
	t.Setenv("PYTHONPYCACHEPREFIX", "")
	t.Setenv("PYTHONDONTWRITEBYTECODE", "")
	return python
}

// pythonOutput runs a release of pythonSlot, and returns its output.
func pythonOutput(t *testing.T, d *DirSlot, p Payload) string {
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

// Older builds have shipped bytecode without comparing it with its source.
func TestPythonRunsNoStaleBytecode(t *testing.T) {
	python := needsPython(t)
	for _, mode := range []string{"timestamp", "unchecked-hash", "checked-hash"} {
		t.Run(mode, func(t *testing.T) {
			r := robot{t: t, root: t.TempDir()}
			d := r.driver()
			defer r.run(d)()
			p := r.pythonSlot(python, "1", mode)
			require.NoError(t, os.WriteFile(filepath.Join(d.SlotDir(update.A), "old.py"), []byte("x = '2'\n"), 0o644))
			require.NoError(t, d.Install(bounded(t), p))
			before := files(t, d.SlotDir(update.A))
			require.Contains(t, pythonOutput(t, d, p), "\n21\n")
			out := pythonOutput(t, d, p)
			require.Contains(t, out, "\n21\n")
			require.Regexp(t, `matches .*/old\.py`, out, "the module is compiled only once")
			require.Equal(t, before, files(t, d.SlotDir(update.A)))
		})
	}
}

// An older version has linked to stale bytecode, and has given its source the recorded time.
func TestPythonCacheOfAnOlderVersionIsReplaced(t *testing.T) {
	python := needsPython(t)
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	defer r.run(d)()
	p, slot := r.pythonSlot(python, "1", "unchecked-hash"), d.SlotDir(update.A)
	require.NoError(t, os.WriteFile(filepath.Join(slot, "old.py"), []byte("x = '2'\n"), 0o644))
	stale, err := filepath.Glob(filepath.Join(slot, pycache, "old.*"))
	require.NoError(t, err)
	linked := filepath.Join(d.cfg.Cache, pythonFolder, "a-"+p.Manifest.Short(), slot)
	require.NoError(t, os.MkdirAll(linked, 0o755))
	require.NoError(t, os.Symlink(stale[0], filepath.Join(linked, filepath.Base(stale[0]))))
	require.Contains(t, pythonOutput(t, d, p), "\n21\n")
}

// A unit gets the same cache, also if it names the slot through the link "current".
func TestUnitFindsItsBytecode(t *testing.T) {
	python := needsPython(t)
	r, s := robot{t: t, root: t.TempDir()}, newSystemd(t)
	d := s.driver(r.root)
	p := r.pythonSlot(python, "1", "checked-hash")
	require.NoError(t, d.Install(bounded(t), p))
	require.NoError(t, d.Activate(bounded(t), p, false))
	prefix := d.pythonCache().dir(update.A)
	env, err := os.ReadFile(filepath.Join(r.root, "app", "environment"))
	require.NoError(t, err)
	require.Contains(t, string(env), `PYTHONPYCACHEPREFIX="`+prefix+`"`)

	cmd := exec.Command(python, "-v", "-c", "import old")
	cmd.Env = append(os.Environ(), "PYTHONPYCACHEPREFIX="+prefix, "PYTHONPATH="+filepath.Join(r.root, "app", linkCurrent))
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
	require.Regexp(t, `matches .*/current/old\.py`, string(out))

	require.Nil(t, d.pythonVariable(update.A, "", []string{"PYTHONDONTWRITEBYTECODE="}), "the unit has its own setting")
	if os.Getuid() == 0 {
		require.Nil(t, d.pythonVariable(update.A, "no-such-user", nil), "a dynamic user cannot write the cache")
	}
}

func TestPythonFindsItsBytecode(t *testing.T) {
	python := needsPython(t)
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	defer r.run(d)()
	imported := func(p Payload) string { return pythonOutput(t, d, p) }

	one := r.pythonSlot(python, "1", "checked-hash")
	source, err := os.Stat(filepath.Join(d.SlotDir(update.A), "old.py"))
	require.NoError(t, err)
	require.NoError(t, d.Install(bounded(t), one))
	installed, err := os.Stat(filepath.Join(d.SlotDir(update.A), "old.py"))
	require.NoError(t, err)
	require.Equal(t, source.ModTime(), installed.ModTime(), "another time would make the next update rewrite the file")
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
	three := r.pythonSlot(python, "3", "checked-hash")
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
