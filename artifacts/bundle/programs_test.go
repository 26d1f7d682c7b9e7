package bundle_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
)

// elfFor returns an ELF header for the given machine (e_machine).
func elfFor(machine byte) string {
	head := make([]byte, 64)
	copy(head, "\x7fELF\x02\x01\x01")
	head[18] = machine
	return string(head)
}

// TestUnrunnableProgramCausesAWarning checks the warnings about a command that robots cannot run.
func TestUnrunnableProgramCausesAWarning(t *testing.T) {
	for name, c := range map[string]struct{ body, platform, want string }{
		"script":               {"#!/bin/sh\n", "", ""},
		"by env":               {"#!/usr/bin/env python3\n", "", ""},
		"from Windows":         {"#!/bin/sh\r\nexit\r\n", "", "has a Windows line ending"},
		"by this machine's":    {"#!/home/me/ws/venv/bin/python3\n", "", "an interpreter that robots do not have"},
		"for any":              {elfFor(62), "", ""},
		"for this processor":   {elfFor(183), "linux/arm64", ""},
		"for another":          {elfFor(62), "aarch64", "is built for linux/amd64"},
		"for an older one":     {elfFor(40), "linux/arm64", ""},
		"for a Mac":            {"\xcf\xfa\xed\xfe", "", "is built for darwin"},
		"for a Mac, by a name": {"\xcf\xfa\xed\xfe", "linux/amd64", "is built for darwin"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := writeTree(t, map[string]string{"bin/nav": c.body})
			require.NoError(t, os.Chmod(filepath.Join(dir, "bin/nav"), 0o755))
			link(t, "bin/nav", dir, "run")
			f, err := bundle.Examine(dir, bundle.Reading{})
			require.NoError(t, err)
			got := f.Runs("run", c.platform)
			if c.want == "" {
				require.Empty(t, got)
				return
			}
			require.Len(t, got, 1)
			require.Contains(t, got[0].What, c.want)
			require.True(t, got[0].Fails)
		})
	}
}

func TestRunCommandMustExistAndBeExecutable(t *testing.T) {
	dir := writeTree(t, map[string]string{"nav": "#!/bin/sh\n"})
	link(t, "gone", dir, "dangling")
	link(t, "round", dir, "round")
	f, err := bundle.Examine(dir, bundle.Reading{})
	require.NoError(t, err)
	for run, want := range map[string]string{"nav": "is not executable", "bin/nav": "is not in the image", "dangling": "is not in the image", "round": "is not in the image"} {
		require.Len(t, f.Runs(run, ""), 1, run)
		require.Contains(t, f.Runs(run, "")[0].What, want)
	}
}

// A Python path that refers to the build machine fails only on robots.
func TestPythonPathsOfTheBuildMachineCauseAWarning(t *testing.T) {
	for name, body := range map[string]string{
		"site-packages/nav.egg-link": "/home/me/ws/build/nav\n.", "site-packages/__editable__.nav.pth": "import x\n/home/me/ws/src\n", "venv/pyvenv.cfg": "version = 3.11.7\nhome = /home/me/.pyenv/versions/3.11.7/bin\n",
	} {
		f, err := bundle.Examine(writeTree(t, map[string]string{name: body}), bundle.Reading{})
		require.NoError(t, err)
		require.Len(t, f.Odd, 1, name)
		require.True(t, f.Odd[0].Fails)
		require.Contains(t, f.Odd[0].What, "/home/me/")
	}
	f, err := bundle.Examine(writeTree(t, map[string]string{"venv/pyvenv.cfg": "home = /usr/bin\n", "a.pth": "import x\n../lib\n"}), bundle.Reading{})
	require.NoError(t, err)
	require.Empty(t, f.Odd)
}

// Warnings about failures on robots are reported, however many other warnings there are.
func TestManyWarnings(t *testing.T) {
	files := map[string]string{"z/nav.egg-link": "/home/me/ws/build/nav"}
	for i := range bundle.MaxWarnings + 7 {
		files[fmt.Sprintf("a/%03d/.env", i)] = "x"
	}
	f, err := bundle.Examine(writeTree(t, files), bundle.Reading{})
	require.NoError(t, err)
	require.Len(t, f.Odd, bundle.MaxWarnings+2)
	require.Contains(t, f.Odd[bundle.MaxWarnings].What, "points Python")
	require.Contains(t, f.Odd[bundle.MaxWarnings+1].What, "7 more warnings")
}

func TestManyLFSPointersHideNoOtherWarning(t *testing.T) {
	files := map[string]string{"z/.env": "x"}
	for i := range bundle.MaxWarnings + 7 {
		files[fmt.Sprintf("a/%03d.onnx", i)] = "version https://git-lfs.github.com/spec/v1\noid sha256:" + strings.Repeat("0", 64) + "\nsize 12345\n"
	}
	f, err := bundle.Examine(writeTree(t, files), bundle.Reading{})
	require.NoError(t, err)
	require.Len(t, f.Odd, bundle.MaxWarnings+2)
	require.True(t, f.Odd[0].Fails)
	require.Contains(t, f.Odd[0].What, "Git LFS pointer")
	require.Contains(t, f.Odd[bundle.MaxWarnings].Name, ".env")
	require.Contains(t, f.Odd[bundle.MaxWarnings+1].What, "7 more warnings")
}

// DIR stands for the directory that is examined.
func TestBuildPathsInTextFiles(t *testing.T) {
	for name, c := range map[string]struct {
		file, text string
		all, warns bool
	}{
		"shell script":          {file: "env.sh", text: "cd DIR/share", warns: true},
		"executable":            {file: "*run", text: "cd DIR", warns: true},
		"other file":            {file: "nav.yaml", text: "map: DIR/map"},
		"other file, all":       {file: "nav.yaml", text: "map: DIR/map", all: true, warns: true},
		"no path":               {file: "env.sh", text: "cd share"},
		"longer name":           {file: "env.sh", text: "cd DIR-data"},
		"below another path":    {file: "env.sh", text: "cd /mntDIR"},
		"interpreter":           {file: "env.sh", text: "#!DIR/bin/sh\ntrue"},
		"default of colcon":     {file: "setup.sh", text: ": ${COLCON_CURRENT_PREFIX:=DIR}"},
		"file of a build tool":  {file: "nav.cmake", text: "set(P DIR)", all: true},
		"file of a Python path": {file: "nav.pth", text: "DIR/lib", all: true},
	} {
		dir, mode := t.TempDir(), os.FileMode(0o644)
		file, executable := strings.CutPrefix(c.file, "*")
		if executable {
			mode = 0o755
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(strings.ReplaceAll(c.text, "DIR", dir)), mode))
		var e bundle.Examined
		f, err := e.Examine(dir, bundle.Reading{})
		require.NoError(t, err)
		found, err := f.BuildPaths(t.Context(), c.all)
		require.NoError(t, err)
		require.Equal(t, c.warns, len(found) > 0, name)
		require.NoError(t, e.Close())
	}
}
