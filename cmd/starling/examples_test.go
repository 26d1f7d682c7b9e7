package main_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// rosStub replaces ROS 2, for which Debian has no Python packages.
var rosStub = map[string]string{
	"rclpy/__init__.py": "import time\ndef init(): pass\ndef spin(node):\n    while True:\n        node.timer(); time.sleep(1)\n",
	"rclpy/node.py": "class Node:\n    def __init__(self, name): pass\n    def create_publisher(self, *_): return self\n    def create_timer(self, _, callback): self.timer = callback\n" +
		"    def get_logger(self): return self\n    def info(self, text): print(text, flush=True)\n    def publish(self, message): assert message.data\n",
	"std_msgs/__init__.py": "", "std_msgs/msg.py": "class String:\n    def __init__(self, data): self.data = data\n",
}

// TestExamples builds the example programs as their documentation describes, and runs them as
// robots would. The example of a whole system image is tested in testdata/script/rauc.txtar.
func TestExamples(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("short: starts whole swarms")
	}
	work := t.TempDir()
	require.NoError(t, os.CopyFS(work, os.DirFS("examples")))
	starling := filepath.Join(string(buildToday(t)), "starling")
	output := func(dir string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir = filepath.Join(work, dir)
		cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(work, "ros"), "MODEL="+filepath.Join(work, "yolo.bin"))
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s\n%s", args, out)
		return string(out)
	}
	for name, text := range rosStub {
		path := filepath.Join(work, "ros", name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	}
	require.NoError(t, os.WriteFile(filepath.Join(work, "yolo.bin"), []byte("weights"), 0o644))

	for _, x := range []struct {
		dir, tool string
		build     []string
		try       string
	}{
		{"python", "python3", nil, "."},
		{"cpp", "g++", []string{"sh", "-c", "mkdir build && g++ -O2 -o build/nav main.cpp"}, "build --run nav"},
		{"ros2", "colcon", []string{"colcon", "build", "--merge-install"}, "install --run lib/patrol/patrol"},
	} {
		t.Run(x.dir, func(t *testing.T) {
			if _, err := exec.LookPath(x.tool); err != nil {
				t.Skipf("needs %s", x.tool)
			}
			if x.build != nil {
				output(x.dir, x.build...)
			}
			require.Contains(t, output(x.dir, append([]string{starling, "release", "check"}, strings.Fields(x.try)...)...), "ready to build")
			require.Contains(t, output(x.dir, append([]string{starling, "try", "--robots", "1", "--soak", "2s"}, strings.Fields(x.try)...)...), "Passed: the program ran on r01 before and after the update")
		})
	}
}
