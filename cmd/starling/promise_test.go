package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/.ci/promise"
	"github.com/starling-swarm/starling/cmd/internal/auditreport"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/benchcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/configcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/doctorcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/cmd/internal/cli/freezecmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/inspectcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/cli/invitecmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/joincmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
	"github.com/starling-swarm/starling/cmd/internal/cli/keycmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/nodecmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/operatorcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/planning"
	"github.com/starling-swarm/starling/cmd/internal/cli/recovercmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasecmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/robotcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/rootcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/settingsbuild"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipping"
	"github.com/starling-swarm/starling/cmd/internal/cli/swarmcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/uicmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/voterscmd"
	"github.com/starling-swarm/starling/cmd/internal/demo"
	"github.com/starling-swarm/starling/cmd/internal/drill"
)

// Users' scripts depend on these commands and flags.
func TestCommands(t *testing.T) {
	root := rootcmd.New(&cli.Env{})
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	promise.Check(t, *update, "commands", promise.Commands(root))
}

// Command lines that released help texts and manuals have shown still parse, including their flag
// values.
func TestReleasedExamplesParse(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("testdata", "released", "examples.txt"))
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		parses(t, strings.TrimSpace(line))
	}
}

// Programs depend on the keys of the --json output. Package api checks the documents that come from
// the agent.
func TestKeys(t *testing.T) {
	var lines []string
	for name, of := range map[string]any{
		"starling.adopt/v1": joincmd.AdoptResult{}, "starling.agent-service/v1": joincmd.AgentServiceResult{}, "starling.backup/v1": keycmd.BackupResult{}, "starling.checked/v1": releasebuild.CheckResult{}, "starling.restored/v1": recovercmd.RestoreResult{}, "starling.renewed/v1": keychange.RenewResult{}, "starling.demo/v1": demo.Summary{}, "starling.diff/v1": releasecmd.DiffResult{}, "starling.driver/v1": robotcmd.DriverResult{}, "starling.exported/v1": releasecmd.ExportResult{}, "starling.init/v1": swarmcmd.InitResult{},
		invitecmd.ListSchema: invitecmd.InviteList{}, "starling.replaced/v1": nodecmd.ReplaceResult{}, "starling.passwd/v1": keycmd.PasswdResult{}, "starling.unlocked/v1": keycmd.UnlockResult{}, "starling.locked/v1": keycmd.LockResult{},
		settingsbuild.EditSchema: settingsbuild.EditResult{}, settingsbuild.DiffSchema: settingsbuild.DiffResult{}, configcmd.ShowSchema: configcmd.ShowResult{}, configcmd.FleetSchema: configcmd.FleetResult{},
		"starling.amended/v1": keychange.Result{}, "starling.cosigned/v1": keycmd.CosignResult{}, "starling.key/v1": keycmd.NewKeyResult{}, "starling.keys/v1": keycmd.KeyList{},
		"starling.operator/v1": operatorcmd.JoinResult{}, "starling.operators/v1": operatorcmd.OperatorList{}, "starling.recovery/v1": recovercmd.RecoverResult{},
		"starling.voters/v1": voterscmd.Result{}, "starling.sbom/v1": releasecmd.SBOMResult{},
		"starling.invite/v1": enroll.Invitation{}, "starling.join/v1": enroll.JoinResult{}, "starling.node/v1": nodecmd.ShowResult{}, "starling.plan/v1": planning.Result{},
		"starling.release/v1": releasecmd.ReleaseResult{}, "starling.rollout/v1": follow.RolloutResult{}, "starling.signed/v1": shipping.SignResult{}, "starling.step/v1": follow.RobotStep{},
		"starling.verified/v1": releasecmd.ReleaseResult{}, "starling.version/v1": rootcmd.VersionResult{}, freezecmd.StickSchema: freezecmd.Stick{}, drill.Schema: drill.Record{}, "starling.drills/v1": drill.List{},
		"starling.swarms/v1":           swarmcmd.SwarmList{},
		"starling.default-swarm/v1":    swarmcmd.UseResult{},
		benchcmd.Schema:                benchcmd.Result{},
		shipping.JobSchema:             shipping.JobResult{},
		"starling.unchanged/v1":        shipping.UnchangedResult{},
		"starling.retry-results/v1":    intervene.RetryResults{},
		intervene.ProgramResultsSchema: intervene.ProgramResults{},
		doctorcmd.Schema:               doctorcmd.Result{},
		"starling.page/v1":             uicmd.PageResult{},
		"starling.recorded/v1":         uicmd.RecordResult{},
		"starling.audit/v1":            auditreport.Sheet{},
		"starling.store/v1":            robotcmd.StoreList{},
		"starling.collected/v1":        robotcmd.CollectResult{},
		"starling.preserved/v1":        inspectcmd.PreserveResult{},
		"starling.prometheus-rules/v1": inspectcmd.RulesResult{},
	} {
		lines = append(lines, promise.Keys("json", name, of)...)
	}
	promise.Check(t, *update, "keys", lines)
	for _, dir := range commandDirs(t) {
		promise.CheckSchemas(t, dir, lines)
	}
}

// commandDirs returns the directories of the packages that implement the commands.
func commandDirs(t *testing.T) []string {
	groups, err := filepath.Glob("../internal/cli/*/*.go")
	require.NoError(t, err)
	require.NotEmpty(t, groups)
	dirs := []string{".", "../../node/operator"}
	for name := range strings.FieldsSeq("bench cli demo drill keystore problem safefile setup swarmdir") {
		dirs = append(dirs, "../internal/"+name)
	}
	for _, file := range groups {
		dirs = append(dirs, filepath.Dir(file))
	}
	return slices.Compact(dirs)
}
