package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/.ci/promise"
	"github.com/starling-swarm/starling/cmd/internal/audited"
)

// Scripts say these commands and flags.
func TestCommands(t *testing.T) {
	root := (&cli{}).root()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	promise.Check(t, *update, "commands", promise.Commands(root))
}

// What help and manuals have shown goes on being understood, values of flags too.
func TestReleasedExamplesParse(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("testdata", "released", "examples.txt"))
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		parses(t, strings.TrimSpace(line))
	}
}

// Programs depend on the keys of what is printed with --json. Documents that come from the
// agent are in the list of package api.
func TestKeys(t *testing.T) {
	var lines []string
	for name, of := range map[string]any{
		"starling.adopt/v1": adopted{}, "starling.backup/v1": backedUp{}, "starling.checked/v1": checkedView{}, "starling.restored/v1": restored{}, "starling.renewed/v1": renewed{}, "starling.demo/v1": demoSummary{}, "starling.diff/v1": diffView{}, "starling.driver/v1": driverView{}, "starling.exported/v1": exported{}, "starling.init/v1": initialized{},
		invitesSchema: listedInvites{}, "starling.replaced/v1": replaced{}, "starling.passwd/v1": resealed{}, "starling.unlocked/v1": unlockedKeys{}, "starling.locked/v1": lockedKeys{},
		"starling.amended/v1": amended{}, "starling.cosigned/v1": cosigned{}, "starling.key/v1": madeKey{}, "starling.keys/v1": listedKeys{},
		"starling.operator/v1": joinedOperator{}, "starling.operators/v1": listedOperators{}, "starling.recovery/v1": recovery{},
		"starling.invite/v1": invitation{}, "starling.join/v1": joined{}, "starling.node/v1": nodeDoc{}, "starling.plan/v1": planView{},
		"starling.release/v1": releaseView{}, "starling.rollout/v1": rolloutDoc{}, "starling.signed/v1": signedRelease{}, "starling.step/v1": robotStep{},
		"starling.verified/v1": releaseView{}, "starling.version/v1": versionInfo{}, stickSchema: freezeStick{}, drillSchema: drillRecord{}, "starling.drills/v1": listedDrills{},
		benchSchema:                    benchResult{},
		"starling.page/v1":             pageDoc{},
		"starling.recorded/v1":         recordedDoc{},
		"starling.audit/v1":            audited.Sheet{},
		"starling.preserved/v1":        preservedView{},
		"starling.prometheus-rules/v1": rulesFile{},
	} {
		lines = append(lines, promise.Keys("json", name, of)...)
	}
	promise.Check(t, *update, "keys", lines)
	promise.CheckSchemas(t, ".", lines)
}
