package operator

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/node/internal/machine/hostpkg"
)

// linkerHelpers define "lib FILE ARGS…" and "program ARGS…", which link everything in ARGS, and "foreign FILE".
const linkerHelpers = `set -e; mkdir -p build/lib system
lib() { f=$1; shift; echo 'int f(void) { return 0; }' | gcc -xc - -xnone -shared -fPIC -o $f -Wl,-soname,${f##*/},--no-as-needed "$@"; }
program() { echo 'int f(void); int main(void) { return f(); }' | gcc -xc - -xnone -o build/run -Wl,--no-as-needed,-rpath-link,build/lib "$@"; }
foreign() { printf '\26\0' | dd of=$1 bs=1 seek=18 conv=notrunc status=none; }
versioned() { echo "$2 { global: f; };" >map; lib $1 -Wl,--version-script=map; }
nested() { lib build/lib/libinner.so; lib build/lib/libouter.so build/lib/libinner.so; program build/lib/libouter.so -Wl,-rpath,'$ORIGIN/lib' "$@"; }
`

// inspectDirectory returns the findings for a directory, and the packages that its release records.
func inspectDirectory(t *testing.T, dir string, run ...string) (*Inspection, *bundle.VariantSpec) {
	spec := &bundle.Spec{Variants: []bundle.VariantSpec{{Path: dir, Run: run}}}
	in, err := Inspect(t.Context(), spec, true)
	require.NoError(t, err)
	require.NoError(t, in.RecordPackages(t.Context(), spec, nil))
	return in, &spec.Variants[0]
}

func runShell(t *testing.T, dir, script string) {
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestLibrariesAreJudgedAsTheLoaderDoes(t *testing.T) {
	if _, err := exec.LookPath("gcc"); err != nil || runtime.GOOS != "linux" {
		t.Skip("needs gcc on Linux")
	}
	const plain = "lib system/libnav.so.1; program system/libnav.so.1"
	const absolute = "mkdir vendor; lib vendor/libnav.so -Wl,-soname,$PWD/vendor/libnav.so; program vendor/libnav.so"
	const moved = "rm build/lib/*" // a robot has the library only in its slot
	const versioned = "versioned system/libnav.so.1 NAV_2; program system/libnav.so.1"
	for name, c := range map[string]struct {
		build, robot string // robot changes the system after the release was built
		starts       bool
	}{
		"system library":         {build: plain, starts: true},
		"missing library":        {build: plain, robot: "rm system/*"},
		"wrong architecture":     {build: plain, robot: "foreign system/libnav.so.1"},
		"same symbol version":    {build: versioned, starts: true},
		"older symbol version":   {build: versioned, robot: "versioned system/libnav.so.1 NAV_1"},
		"newer GLIBC":            {build: "versioned libm.so.6 GLIBC_2.99; program ./libm.so.6"},
		"newer GLIBCXX":          {build: "versioned libstdc++.so.6 GLIBCXX_3.4.99; program ./libstdc++.so.6"},
		"started from a script":  {build: "versioned libm.so.6 GLIBC_2.99; program ./libm.so.6; mv build/run build/nav; printf '#!/bin/sh\nexec ./nav' >build/run; chmod +x build/run"},
		"RPATH is inherited":     {build: "nested -Wl,--disable-new-dtags", starts: true},
		"RUNPATH is not":         {build: "nested -Wl,--enable-new-dtags"},
		"already loaded":         {build: "nested -Wl,--enable-new-dtags build/lib/libinner.so", starts: true},
		"library named by path":  {build: "lib build/lib/libnav.so -Wl,-soname,lib/libnav.so; program build/lib/libnav.so", starts: true},
		"absolute path":          {build: absolute, starts: true},
		"missing absolute path":  {build: absolute, robot: "rm vendor/*"},
		"build path":             {build: "lib build/lib/libnav.so -Wl,-soname,$PWD/build/lib/libnav.so; program build/lib/libnav.so", robot: moved},
		"build path in RUNPATH":  {build: "lib build/lib/libnav.so; program build/lib/libnav.so -Wl,-rpath,$PWD/build/lib", robot: moved},
		"addon of another CPU":   {build: plain + "; lib system/libx.so; lib build/addon.so system/libx.so; foreign build/addon.so", robot: "rm system/libx.so", starts: true},
		"addon for another libc": {build: plain + "; lib system/libc.so -nostdlib; lib build/addon.so -nostdlib system/libc.so", robot: "rm system/libc.so", starts: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			runShell(t, dir, linkerHelpers+c.build)
			t.Setenv("LD_LIBRARY_PATH", dir+"/system")
			in, v := inspectDirectory(t, dir+"/build")
			runShell(t, dir, linkerHelpers+c.robot)
			record, err := syspkg.Decode(v.Packages)
			require.NoError(t, err)
			system, err := hostpkg.Inspect(t.Context(), record, false)
			require.NoError(t, err)
			blocking := syspkg.Compare(record, system).Blocking().Packages
			refused := len(blocking) > 0 || slices.ContainsFunc(in.Warnings, func(w bundle.Warning) bool { return w.Fails })
			require.Equal(t, c.starts, !refused, "%v %v", blocking, in.Warnings)

			program := exec.CommandContext(t.Context(), "./run")
			program.Dir = dir + "/build"
			out, err := program.CombinedOutput()
			require.Equal(t, c.starts, err == nil, "the real loader: %s", out)
		})
	}
}

func TestFilesThatWorkOnlyOnTheBuildMachineAreFound(t *testing.T) {
	const catkin = `touch _setup_util.py; echo ": \${_CATKIN_SETUP_DIR:=$PWD}" >setup.sh; echo prefix=$PWD >nav.pc; `
	for name, c := range map[string]struct {
		script, file string
		fails        bool
	}{
		"build path":           {script: `echo "maps: $PWD/maps" >nav.yaml`, file: "nav.yaml"},
		"longer path":          {script: `echo "maps: ${PWD}2/maps /srv$PWD" >nav.yaml`},
		"debug information":    {script: `printf '\0%s' $PWD >nav`},
		"conda environment":    {script: `mkdir -p env/conda-meta; echo "#!$PWD/env/bin/python" >env/pip`, file: "env", fails: true},
		"relocated conda":      {script: `mkdir -p env/conda-meta; echo $PWD/env >env/conda-meta/history`},
		"catkin":               {script: catkin + ":"},
		"catkin from a script": {script: catkin + `echo '. ./setup.sh' >>run`, file: "run", fails: true},
		"Git LFS pointer":      {script: `printf 'version https://git-lfs.github.com/spec/v1\noid sha256:%064d\nsize 9\n' 0 >model.onnx`, file: "model.onnx", fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			runShell(t, dir, "echo '#!/bin/sh' >run; chmod +x run; "+c.script)
			in, _ := inspectDirectory(t, dir)
			if c.file == "" {
				require.Empty(t, in.Warnings)
				return
			}
			require.Len(t, in.Warnings, 1)
			require.Equal(t, filepath.Join(dir, c.file), in.Warnings[0].Name)
			require.Equal(t, c.fails, in.Warnings[0].Fails)
		})
	}
}

func TestBuildPathsInCompiledPrograms(t *testing.T) {
	if _, err := exec.LookPath("gcc"); err != nil || runtime.GOOS != "linux" {
		t.Skip("needs gcc on Linux")
	}
	for name, c := range map[string]struct {
		constant string // DIR is the build directory
		warns    bool
	}{
		"file":                {`DIR "/cert.pem"`, true},
		"prefix":              {`DIR`, true},
		"format":              {`DIR "/maps/%s.yaml"`, true},
		"command":             {`"cat " DIR "/cert.pem"`, true},
		"across two blocks":   {`(struct { char a[(1 << 20) - 40], b[999]; }){"", DIR "/cert.pem"}.b`, true},
		"debug information":   {`""`, false},
		"__FILE__":            {`__FILE__`, false},
		"log message":         {`"at " __FILE__ ":12: no fix"`, false},
		"unterminated string": {`DIR "/src/main.rsindex out of range"`, false},
		"compiler flags":      {`"gcc -I" DIR "/include --prefix=" DIR`, false},
		"other directory":     {`DIR "2/cert.pem"`, false},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			source := "const char *p = " + c.constant + "; int main(void) { return *p; }"
			require.NoError(t, os.WriteFile(filepath.Join(dir, "main.c"), []byte(source), 0o644))
			runShell(t, dir, `touch cert.pem; gcc -g -DDIR="\"$PWD\"" -o run "$PWD/main.c"`)
			in, _ := inspectDirectory(t, dir)
			require.Equal(t, c.warns, len(in.Warnings) > 0, "%v", in.Warnings)

			quick, err := Inspect(t.Context(), &bundle.Spec{Variants: []bundle.VariantSpec{{Path: dir}}}, false)
			require.NoError(t, err)
			require.Empty(t, quick.Warnings, "a build does not search programs")
		})
	}
}

func TestACatkinWorkspaceIsSetUpInItsSlot(t *testing.T) {
	dir := t.TempDir()
	runShell(t, dir, `touch _setup_util.py; echo 'export SEEN="$_CATKIN_SETUP_DIR $#"' >setup.sh`)
	_, v := inspectDirectory(t, dir, "printenv", "SEEN")
	cmd := exec.CommandContext(t.Context(), v.Run[0], v.Run[1:]...)
	cmd.Env = append(os.Environ(), "STARLING_SLOT="+dir)
	out, err := cmd.Output()
	require.NoError(t, err)
	require.Equal(t, dir+" 0\n", string(out), "setup.sh gets no arguments")
}
