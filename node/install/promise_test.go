package install_test

import (
	"flag"
	"testing"

	"github.com/starling-swarm/starling/.ci/promise"
	"github.com/starling-swarm/starling/node/install"
)

var update = flag.Bool("update", false, "add what is new to the lists in testdata/since")

// Users' hooks and driver scripts read these keys, and write the status keys.
func TestKeysOfScripts(t *testing.T) {
	lines := promise.Keys("json", "hook", install.HookInput{})
	lines = append(lines, promise.Keys("json", "script", install.ScriptInput{})...)
	lines = append(lines, promise.Keys("json", "script status", install.ScriptStatus{})...)
	promise.Check(t, *update, "keys", lines)
}
