package operator

import (
	"bytes"
	"io/fs"
	"path"
	"regexp"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// workspaceSetups lists a file that marks the install tree of a ROS workspace, and the script that sets it
// up. The script overrides the prefix, because setup.sh contains the build path. catkin's setup.sh would
// parse the command's arguments.
var workspaceSetups = []struct{ mark, script string }{
	{".colcon_install_layout", `COLCON_CURRENT_PREFIX="$STARLING_SLOT"; . "$STARLING_SLOT/setup.sh" && exec "$@"`},
	{"_setup_util.py", `setup() { _CATKIN_SETUP_DIR="$STARLING_SLOT"; . "$STARLING_SLOT/setup.sh"; }; setup && exec "$@"`},
}

// inspectCatkin warns about a "run" script that would set up a catkin workspace at its build path.
func inspectCatkin(found *bundle.Found, run []string) []bundle.Warning {
	if found.File("_setup_util.py") == nil || len(run) == 0 || found.Program(run[0]).Interpreter == "" {
		return nil
	}
	script, err := fs.ReadFile(found, path.Clean(run[0]))
	if err != nil || !ownSetup.Match(script) || bytes.Contains(script, []byte("_CATKIN_SETUP_DIR")) {
		return nil
	}
	return []bundle.Warning{{Name: found.Name(run[0]), What: "sources catkin's setup.sh, which refers to the build directory", Fails: true,
		Advice: `before that line, set _CATKIN_SETUP_DIR="$STARLING_SLOT"`}}
}

// ownSetup matches a command that sources the release's own setup.sh.
var ownSetup = regexp.MustCompile(`(?m)(^|[;&])\s*(\.|source) +"?((\.|\$\{?(STARLING_SLOT|PWD)\}?|\$\(dirname .*\))"?/)?setup\.sh`)

// wrapForWorkspace wraps run in a shell that first sources setup.sh, if the image is a ROS workspace.
func wrapForWorkspace(found *bundle.Found, run []string) []string {
	has := func(name string) bool {
		e := found.File(name)
		return e != nil && e.Kind == manifest.File
	}
	if !has("setup.sh") || len(run) == 0 || has(run[0]) && run[0] == "run" { // a "run" script sets up its own environment
		return run
	}
	for _, w := range workspaceSetups {
		if has(w.mark) {
			return append([]string{"sh", "-c", w.script, "setup.sh"}, run...)
		}
	}
	return run
}
