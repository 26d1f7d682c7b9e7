package main_test

import (
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// exactProgram writes what it finds in its release: the values of its modules, and a copy of zones.txt
// that it renews as make would.
const exactProgram = `import importlib, os, shutil, sys, time

cache, data = os.environ["STARLING_CACHE"] + "/zones", os.environ["STARLING_DATA"]
if not os.path.exists(cache) or os.stat("zones.txt").st_mtime_ns >= os.stat(cache).st_mtime_ns:
    shutil.copyfile("zones.txt", cache)
lines = [open("serial").read(), open(cache).readline().strip()]
for name in sorted(n[:-3] for n in os.listdir("lib") if n.endswith(".py")):
    lines.append("%s %s" % (name, importlib.import_module("lib." + name).VALUE))
with open(data + "/out.new", "w") as out:
    out.write("\n".join(lines))
os.rename(data + "/out.new", data + "/out")
if os.path.exists("crash"):
    sys.exit(1)
while os.path.isdir(os.environ["STARLING_SLOT"]):
    time.sleep(0.2)
`

// A workingTree is a developer's directory with a Python program, which changes at random.
type workingTree struct {
	t       *testing.T
	r       *rand.Rand
	dir     string
	serial  int
	modules map[string]int // the value of each module in lib
}

// A snapshot is what a robot must have and print after a ship.
type snapshot struct {
	serial string
	files  map[string]string
	output string
}

func newWorkingTree(t *testing.T, r *rand.Rand, dir string) *workingTree {
	w := &workingTree{t: t, r: r, dir: dir, modules: map[string]int{}}
	w.write("run", "#!/bin/sh\nexec python3 main.py\n")
	require.NoError(t, os.Chmod(w.path("run"), 0o755))
	w.write("main.py", exactProgram)
	w.write(".starlingignore", "*.log\n")
	w.write("model", string(w.noise(1500<<10)))
	w.writeZones("day.txt", 0)
	w.writeZones("night.txt", 1)
	require.NoError(t, os.Symlink("day.txt", w.path("zones.txt")))
	for n := range 4 {
		w.writeModule(fmt.Sprint("m", n))
	}
	return w
}

func (w *workingTree) path(name string) string { return filepath.Join(w.dir, name) }

func (w *workingTree) write(name, content string) {
	require.NoError(w.t, os.MkdirAll(filepath.Dir(w.path(name)), 0o755))
	require.NoError(w.t, os.WriteFile(w.path(name), []byte(content), 0o644))
}

func (w *workingTree) noise(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(w.r.Uint32())
	}
	return b
}

// writeModule gives a module another value of the same length. There are few values, so that old ones return.
func (w *workingTree) writeModule(name string) {
	w.modules[name] = (w.modules[name] + 1 + w.r.IntN(2)) % 3
	w.write("lib/"+name+".py", fmt.Sprintf("VALUE = %d\n", w.modules[name]))
}

// writeZones writes a file of several chunks, so that an update in place can keep it.
func (w *workingTree) writeZones(name string, value int) {
	w.write(name, fmt.Sprintf("%s %d\n%s", name, value, strings.Repeat("outline\n", 60<<10)))
}

// edit makes one random change, and returns its name.
func (w *workingTree) edit() string {
	names := slices.Sorted(maps.Keys(w.modules))
	module := names[w.r.IntN(len(names))]
	edits := map[string]func(){
		"edit a module": func() { w.compile(); w.writeModule(module) },
		"edit a module and keep its time": func() {
			w.compile()
			keepingTime(w.t, w.path("lib/"+module+".py"), func() { w.writeModule(module) })
		},
		"add a module": func() { w.writeModule(fmt.Sprint("m", w.r.IntN(8))) },
		"rename a module": func() {
			if to := fmt.Sprint("m", w.r.IntN(8)); to != module {
				require.NoError(w.t, os.Rename(w.path("lib/"+module+".py"), w.path("lib/"+to+".py")))
				w.modules[to] = w.modules[module]
				delete(w.modules, module)
			}
		},
		"run the program": w.compile,
		"edit the zones":  func() { w.writeZones("day.txt", w.r.IntN(2)); w.writeZones("night.txt", w.r.IntN(2)) },
		"move a link": func() {
			require.NoError(w.t, os.Remove(w.path("zones.txt")))
			require.NoError(w.t, os.Symlink([]string{"day.txt", "night.txt"}[w.r.IntN(2)], w.path("zones.txt")))
		},
		"edit the model and keep its time": func() { flipByte(w.t, w.r, w.path("model")) },
		"change a mode":                    func() { require.NoError(w.t, os.Chmod(w.path("model"), 0o644|0o111*fs.FileMode(w.r.IntN(2)))) },
		"change a type": func() {
			require.NoError(w.t, os.RemoveAll(w.path("extra")))
			w.write([]string{"extra", "extra/below"}[w.r.IntN(2)], string(w.noise(w.r.IntN(200<<10))))
		},
		"write an ignored file": func() { w.write("lib/debug.log", "x") },
	}
	name := slices.Sorted(maps.Keys(edits))[w.r.IntN(len(edits))]
	edits[name]()
	return name
}

// compile leaves the bytecode that a run on the laptop would leave.
func (w *workingTree) compile() {
	cmd := exec.Command("python3", "-E", "-m", "compileall", "-q", "-f", "lib")
	cmd.Dir = w.dir
	out, err := cmd.CombinedOutput()
	require.NoError(w.t, err, string(out))
}

// snapshot numbers the tree's present state, and returns it.
func (w *workingTree) snapshot() snapshot {
	w.serial++
	s := snapshot{serial: fmt.Sprint(w.serial)}
	w.write("serial", s.serial)
	zones, err := os.ReadFile(w.path("zones.txt"))
	require.NoError(w.t, err)
	first, _, _ := strings.Cut(string(zones), "\n")
	s.output = s.serial + "\n" + first
	for _, name := range slices.Sorted(maps.Keys(w.modules)) {
		s.output += fmt.Sprintf("\n%s %d", name, w.modules[name])
	}
	s.files = describeTree(w.t, w.dir)
	delete(s.files, "lib/debug.log")
	return s
}

// describeTree returns the type, the execute bit and the hash of each path, except for bytecode and Starling's files.
func describeTree(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(p string, e fs.DirEntry, err error) error {
		if err != nil || strings.Contains(p, "__pycache__") || strings.HasPrefix(p, ".starling") {
			return err
		}
		info, err := e.Info()
		require.NoError(t, err)
		switch {
		case e.IsDir():
			files[p] = "directory"
		case e.Type() == fs.ModeSymlink:
			files[p], err = os.Readlink(filepath.Join(dir, p))
		default:
			var data []byte
			data, err = os.ReadFile(filepath.Join(dir, p))
			files[p] = fmt.Sprint(info.Mode()&0o100, " ", manifest.Sum(data).Short())
		}
		return err
	}))
	return files
}

func keepingTime(t *testing.T, path string, change func()) {
	info, err := os.Stat(path)
	require.NoError(t, err)
	change()
	require.NoError(t, os.Chtimes(path, time.Time{}, info.ModTime()))
}

// flipByte changes one byte of a file, and keeps its inode, size, mode and modification time.
func flipByte(t *testing.T, r *rand.Rand, path string) {
	keepingTime(t, path, func() {
		info, err := os.Stat(path)
		require.NoError(t, err)
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		data[r.IntN(len(data))] ^= 1
		require.NoError(t, os.Chmod(path, 0o600))
		require.NoError(t, os.WriteFile(path, data, 0))
		require.NoError(t, os.Chmod(path, info.Mode()))
	})
}
