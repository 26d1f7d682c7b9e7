package install_test

import (
	"flag"
	"testing"

	"github.com/starling-swarm/starling/.ci/promise"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
)

var update = flag.Bool("update", false, "add what is new to the lists in testdata/since")

// Users' hooks and driver scripts read these keys, and write the status keys. Programs read the
// settings file.
func TestJSONKeysOfHooksAndScriptsAreStable(t *testing.T) {
	lines := promise.Keys("json", "hook", install.HookInput{})
	lines = append(lines, promise.Keys("json", "script", install.ScriptInput{})...)
	lines = append(lines, promise.Keys("json", "script status", install.ScriptStatus{})...)
	lines = append(lines, promise.Keys("json", "settings file", robotenv.Settings{})...)
	promise.Check(t, *update, "keys", lines)
}
