package bundle_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

func filesIn(t *testing.T, dir string, how bundle.Reading) (found *bundle.Found, files []string) {
	t.Helper()
	found, err := bundle.Examine(dir, how)
	require.NoError(t, err)
	for _, e := range found.Entries {
		if e.Kind != manifest.Dir {
			files = append(files, e.Path)
		}
	}
	return found, files
}

func TestIgnoredPathsAreNotShipped(t *testing.T) {
	dir := writeTree(t, map[string]string{
		bundle.IgnoreFile: ".git\n*.log\n!keep.log\n/top\nvenv/\n", ".gitignore": "run\n", "*run": "x", ".git/HEAD": "x",
		"a.log": "x", "keep.log": "x", "top": "x", "src/top": "x", "venv/python": "->/usr/bin/python3",
		"src/" + bundle.IgnoreFile: "!b.log\n*.c\n", "src/b.log": "x", "src/m.c": "x", "m.c": "x",
	})
	require.NoError(t, unix.Mkfifo(filepath.Join(dir, ".git", "pipe"), 0o600))
	found, files := filesIn(t, dir, bundle.Reading{})
	require.Equal(t, []string{".gitignore", "keep.log", "m.c", "run", "src/b.log", "src/top"}, files)
	require.Equal(t, []string{".git/", "a.log", "src/m.c", "top", "venv/"}, found.Omitted.Ignored)
	require.Empty(t, found.Faults)
	require.Empty(t, found.Warnings)

	before := shippedFiles(t, spec(dir))
	require.NoError(t, os.WriteFile(filepath.Join(dir, ".git", "HEAD"), []byte("y"), 0o644))
	require.Equal(t, before, shippedFiles(t, spec(dir)))
}

func TestIgnoreFilesApplyToFollowedLinks(t *testing.T) {
	outside := writeTree(t, map[string]string{bundle.IgnoreFile: "/own\n", "own": "x", "a.log": "x", "kept": "x"})
	dir := writeTree(t, map[string]string{bundle.IgnoreFile: "*.log\ncache/\n", "lib": "->" + outside, "cache": "->" + outside})
	_, files := filesIn(t, dir, bundle.Reading{FollowLinks: true})
	require.Equal(t, []string{"lib/kept"}, files)
}

func TestLinkToAnIgnoredPathIsReported(t *testing.T) {
	dir := writeTree(t, map[string]string{bundle.IgnoreFile: "build/\n", "build/nav": "x", "nav": "->build/nav", "self": "->.", "gone": "->nothing"})
	found, _ := filesIn(t, dir, bundle.Reading{})
	require.Len(t, found.Odd, 1)
	require.Equal(t, filepath.Join(dir, "nav"), found.Odd[0].Name)
	require.NotContains(t, found.Odd[0].What, "more")
	require.True(t, found.Odd[0].Fails)
}

func TestIgnoreFileAsEditorsSaveIt(t *testing.T) {
	for name, text := range map[string]string{
		"CRLF": "# a\r\n.env\r\n", "BOM": "\ufeff.env", "CR": "# a\r.env\r", "UTF-16": "\xff\xfe.\x00e\x00n\x00v\x00\r\x00\n\x00", "spaces": ".env  \n",
	} {
		_, files := filesIn(t, writeTree(t, map[string]string{bundle.IgnoreFile: text, ".env": "x", "run": "x"}), bundle.Reading{})
		require.Equal(t, []string{"run"}, files, name)
	}
}

func TestUnusableIgnoreFileStopsTheBuild(t *testing.T) {
	for text, want := range map[string]string{
		"a\n[[:word:]]\n":            ":2: invalid pattern",
		"<<<<<<< HEAD\na\n=======\n": ":1: unresolved git merge conflict",
		"a.log\n.\x00e\x00":          "save it as UTF-8",
		"->missing":                  "not a regular file",
		"*\n":                        "excludes all files",
	} {
		_, err := bundle.Examine(writeTree(t, map[string]string{bundle.IgnoreFile: text, "run": "x"}), bundle.Reading{})
		require.ErrorContains(t, err, want)
	}
}

func TestIgnoreFilesMatchLikeGit(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	r := rand.New(rand.NewPCG(1, 2))
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	part := func() string { return pick("a", "b", "a.c", "*", "*.c", "**", "?", "[ab]", "[!a]*") }
	for range 60 {
		tree := map[string]string{"zz": "x"}
		for _, dir := range []string{"", "a/", "b/", "a/a/", "a/b/", "b/a/b/"} {
			tree[dir+"a.c"], tree[dir+"c"] = "x", "x"
		}
		for _, dir := range []string{"", "a/"} {
			for range 1 + r.IntN(4) {
				tree[dir+bundle.IgnoreFile] += pick("", "", "!") + pick("", "/") + part() + pick("", "/"+part()) + pick("", "", "/") + "\n"
			}
		}
		tree[bundle.IgnoreFile] += "!/zz\n"
		dir, repository := writeTree(t, tree), t.TempDir()
		tool(t, repository, "git", "init", "-q", "--bare")
		out, err := exec.Command("git", "-C", dir, "--git-dir", repository, "--work-tree", ".", "ls-files", "--others", "--exclude-per-directory", bundle.IgnoreFile).Output()
		require.NoError(t, err)
		want := slices.DeleteFunc(strings.Fields(string(out)), func(p string) bool { return filepath.Base(p) == bundle.IgnoreFile })
		_, files := filesIn(t, dir, bundle.Reading{})
		require.ElementsMatch(t, want, files, "%q and %q", tree[bundle.IgnoreFile], tree["a/"+bundle.IgnoreFile])
	}
}

func TestIgnoreDraft(t *testing.T) {
	const key = "-----BEGIN PRIVATE KEY-----\n"
	kept := map[string]string{"run": "x", "py/.env/lib": "x", "rsa/key.py": fmt.Sprintf("MARK = %q", key), ".gitignore": "run"}
	found, want := filesIn(t, writeTree(t, kept), bundle.Reading{})
	draft, err := found.IgnoreDraft()
	require.NoError(t, err)
	require.Nil(t, draft)

	for _, name := range []string{".git/HEAD", ".env", "src/.m.py.swp", ".vscode/settings.json", "my [1] key.pem", "src/m.py~"} {
		kept[name] = key
	}
	dir := writeTree(t, kept)
	found, _ = filesIn(t, dir, bundle.Reading{})
	draft, err = found.IgnoreDraft()
	require.NoError(t, err)
	require.Equal(t, []string{".env", ".git/", ".vscode/", "my [1] key.pem", "src/.m.py.swp", "src/m.py~"}, draft.Omits)
	require.NoError(t, os.WriteFile(draft.File, []byte(draft.Text), 0o644))
	found, files := filesIn(t, dir, bundle.Reading{})
	require.Equal(t, want, files)
	require.Equal(t, draft.Omits, found.Omitted.Ignored)

	require.NoError(t, os.WriteFile(draft.File, nil, 0o644))
	found, _ = filesIn(t, dir, bundle.Reading{})
	draft, err = found.IgnoreDraft()
	require.NoError(t, err)
	require.Nil(t, draft, "the user has decided")
}

// bundleImage is the image of a bundle's first variant.
type bundleImage struct {
	*bundle.Bundle
	m *manifest.Manifest
}

func (b bundleImage) Manifest() *manifest.Manifest { return b.m }
func (b bundleImage) ReadChunk(n int, _ []byte) ([]byte, error) {
	return b.Bundle.ReadChunk(b.m.Chunks[n])
}

func TestBuiltImageHasTheWarningsOfItsDirectory(t *testing.T) {
	dir := writeTree(t, map[string]string{
		".env": "x", ".git/HEAD": "x", "a": string(noise(1, 300<<10)), "map.gz": "\x1f\x8b" + string(noise(2, 300<<10)), "z.pem": "-----BEGIN PRIVATE KEY-----\n",
	})
	found, _ := filesIn(t, dir, bundle.Reading{})
	require.Len(t, found.Odd, 4)
	path, r := build(t, spec(dir))
	b := open(t, path)
	m, err := b.Manifest(r.Variants[0].Manifest)
	require.NoError(t, err)
	again, err := bundle.ExamineImage(t.Context(), "nav", bundleImage{b, m})
	require.NoError(t, err)
	for i := range found.Odd {
		found.Odd[i].Name = strings.Replace(found.Odd[i].Name, dir+"/", "nav:", 1)
	}
	require.Equal(t, found.Odd, again)
}
