package bundle_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
)

// followed builds the tree at dir with FollowLinks, and returns the image's contents.
func followed(t *testing.T, dir string) (map[string]string, error) {
	out := filepath.Join(t.TempDir(), "x.star")
	s := spec(dir)
	s.FollowLinks = true
	r, err := bundle.Build(t.Context(), s, builder, out, nil)
	if err != nil {
		return nil, err
	}
	b := open(t, out)
	require.NoError(t, b.Verify(t.Context()))
	return unpack(t, b, r.Variants[0].Manifest), nil
}

func link(t *testing.T, target string, name ...string) {
	require.NoError(t, os.Symlink(target, filepath.Join(name...)))
}

// TestAllFaultsAtOnce builds a tree with several kinds of faults, and many faults of one kind.
func TestAllFaultsAtOnce(t *testing.T) {
	ws := writeTree(t, map[string]string{"install/run": "x", "install/su": "x", "src/a.py": "a"})
	for i := range bundle.MaxNamed + 5 {
		link(t, filepath.Join(ws, "src/a.py"), ws, "install", fmt.Sprintf("n%03d.py", i))
	}
	require.NoError(t, os.Chmod(filepath.Join(ws, "install/su"), 0o755|os.ModeSetuid))
	link(t, "/usr/bin/env", ws, "install/python3")
	link(t, "../gone", ws, "install/gone")
	_, err := bundle.BuildImage(t.Context(), filepath.Join(ws, "install"), nil)
	var all *bundle.FaultsError
	require.ErrorAs(t, err, &all)
	var what []string
	for _, f := range all.Faults {
		what = append(what, fmt.Sprintf("%.6s %d %d", f.What, len(f.Names), f.More))
		require.NotEmpty(t, f.Advice)
	}
	require.Equal(t, []string{"1 file 1 0", "105 sy 100 5", "1 syml 1 0", "1 syml 1 0"}, what)
	for _, want := range []string{`"su"`, `"n000.py" -> ` + ws, " and 101 more", `"python3" -> /usr/bin/env`, `"gone" -> ../gone`} {
		require.ErrorContains(t, err, want)
	}
	require.NotContains(t, err.Error(), "ln -sr")
}

// An absolute link into the tree gives the same image as a relative link.
func TestLinksBackIntoTheTree(t *testing.T) {
	dir := writeTree(t, map[string]string{"lib/x.so.1": "code", "share/doc/a": "a"})
	link(t, filepath.Join(dir, "lib/x.so.1"), dir, "lib/x.so")
	link(t, filepath.Join(dir, "lib"), dir, "share/lib")
	link(t, dir, dir, "share/all")
	link(t, "share/doc/../../lib", dir, "lib64")
	link(t, "share/lib/../share", dir, "deep") // through the link, then up from its target
	out, r := build(t, spec(dir))
	got := unpack(t, open(t, out), r.Variants[0].Manifest)
	for name, want := range map[string]string{"lib/x.so": "->x.so.1", "share/lib": "->../lib", "share/all": "->..", "lib64": "->lib", "deep": "->share"} {
		require.Equal(t, want, got[name+" 0"], name)
	}
}

// A relative link keeps its target, even if that is another link or does not exist yet.
func TestRelativeLinksAreKept(t *testing.T) {
	links := map[string]string{"x.so": "->x.so.1", "x.so.1": "->x.so.1.2", "log": "->var/log"}
	files := maps.Clone(links)
	files["x.so.1.2"] = "code"
	out, r := build(t, spec(writeTree(t, files)))
	got := unpack(t, open(t, out), r.Variants[0].Manifest)
	for name, want := range links {
		require.Equal(t, want, got[name+" 0"], name)
	}
}

// In a tree installed with DESTDIR, absolute links refer to the tree itself. If the tree has only
// the link itself at the target path, the link refers to the system.
func TestLinksFromTheRoot(t *testing.T) {
	dir := writeTree(t, map[string]string{"usr/lib/x.so.1": "code", "run": "x"})
	link(t, "/usr/lib/x.so.1", dir, "usr/lib/x.so")
	names := []named{{"usr/lib/x.so.1", "code", 0}, {"run", "x", 0}, {"usr/lib/x.so", "->/usr/lib/x.so.1", 0}}
	for _, path := range []string{dir, writeFile(t, "a.tar", packTar(t, names...))} {
		f, err := bundle.Examine(path, bundle.Reading{})
		require.NoError(t, err)
		require.Empty(t, f.Faults)
		require.Equal(t, "x.so.1", f.Entries[3].Target)
		require.Contains(t, f.Warnings[0], "were made relative (1 in total)")
	}
	link(t, "/etc", dir, "etc")
	link(t, "/etc/hostname", dir, "hostname")
	link(t, "/", dir, "all")
	names = append(names, named{"etc", "->/etc", 0}, named{"hostname", "->/etc/hostname", 0}, named{"all", "->/", 0})
	for _, path := range []string{dir, writeFile(t, "a.tar", packTar(t, names...))} {
		f, err := bundle.Examine(path, bundle.Reading{})
		require.NoError(t, err)
		var out []string
		for _, fault := range f.Faults {
			out = append(out, fault.Names...)
		}
		require.ElementsMatch(t, []string{`"all" -> /`, `"etc" -> /etc`, `"hostname" -> /etc/hostname`}, out)
	}
}

// TestFollowLinks builds the output of colcon build --symlink-install, which links to the sources
// through links in the build directory.
func TestFollowLinks(t *testing.T) {
	ws := writeTree(t, map[string]string{
		"src/nav/a.py": "a", "src/nav/sub/b.py": "b", "src/other/c": "c", "install/run": "x", "install/lib/d": "d",
	})
	require.NoError(t, os.MkdirAll(filepath.Join(ws, "build"), 0o755))
	link(t, filepath.Join(ws, "src/nav"), ws, "build/nav")
	link(t, "sub/b.py", ws, "src/nav/b.py")                       // inside a followed directory
	link(t, "../other", ws, "src/nav/other")                      // out of a followed directory
	link(t, "../other/c", ws, "src/nav/c")                        // likewise, to a file
	link(t, filepath.Join(ws, "install/lib/d"), ws, "src/nav/d")  // back into the tree
	link(t, filepath.Join(ws, "build/nav"), ws, "install/python") // to a directory, through a link
	link(t, "../src/nav/a.py", ws, "install/a.py")
	install := filepath.Join(ws, "install")
	got, err := followed(t, install)
	require.NoError(t, err)
	require.Equal(t, map[string]string{
		"run 644": "x", "lib 755": "/", "lib/d 644": "d", "a.py 644": "a",
		"python 755": "/", "python/a.py 644": "a", "python/sub 755": "/", "python/sub/b.py 644": "b", "python/b.py 0": "->sub/b.py",
		"python/other 755": "/", "python/other/c 644": "c", "python/c 644": "c", "python/d 0": "->../lib/d",
	}, got)

	link(t, ws, install, "up")
	link(t, filepath.Join(ws, "src"), ws, "src/other/again") // a loop outside the tree
	link(t, os.DevNull, install, "null")
	_, err = followed(t, install)
	for _, want := range []string{`"up" -> ` + ws, `"python/other/again"`, `"null" (device)`} {
		require.ErrorContains(t, err, want)
	}
}

// TestVenv creates a Python virtual environment and runs it from an image in another directory.
func TestVenv(t *testing.T) {
	python, err := exec.LookPath("/usr/bin/python3")
	if err != nil {
		t.Skip("no /usr/bin/python3 here")
	}
	dir := t.TempDir()
	if out, err := exec.Command(python, "-m", "venv", "--without-pip", filepath.Join(dir, "venv")).CombinedOutput(); err != nil {
		t.Skipf("python3 makes no environments here: %s", out)
	}
	site, err := filepath.Glob(filepath.Join(dir, "venv/lib/python3*/site-packages"))
	require.NoError(t, err)
	require.Len(t, site, 1)
	require.NoError(t, os.WriteFile(filepath.Join(site[0], "nav.py"), []byte("print('navigates')"), 0o644))

	_, err = bundle.BuildImage(t.Context(), dir, nil)
	var all *bundle.FaultsError
	require.ErrorAs(t, err, &all)
	require.Contains(t, all.Faults[0].Advice, "--follow-links")

	got, err := followed(t, dir)
	require.NoError(t, err)
	robot := writeImage(t, got)
	require.NoError(t, os.RemoveAll(dir))
	out, err := exec.Command(filepath.Join(robot, "venv/bin/python3"), "-m", "nav").CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, "navigates\n", string(out))
}

// writeImage writes the files that unpack returned.
func writeImage(t *testing.T, image map[string]string) string {
	dir := t.TempDir()
	for name, body := range image {
		var file string
		var mode os.FileMode
		_, err := fmt.Sscanf(name, "%s %o", &file, &mode)
		require.NoError(t, err)
		file = filepath.Join(dir, file)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		switch {
		case mode == 0:
			require.NoError(t, os.Symlink(body[len("->"):], file))
		case body == "/":
			err := os.Mkdir(file, 0o755)
			require.True(t, err == nil || errors.Is(err, os.ErrExist), "%v", err)
		default:
			require.NoError(t, os.WriteFile(file, []byte(body), mode))
		}
	}
	return dir
}
