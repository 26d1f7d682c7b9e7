package main

import (
	"testing"

	"github.com/starling-swarm/starling/.ci/promise"
	"github.com/starling-swarm/starling/netsim"
)

// Scripts depend on these commands and flags.
func TestCommands(t *testing.T) {
	promise.Check(t, *update, "commands", promise.Commands(rootCommand()))
}

// Programs depend on the keys of the --json output.
func TestKeys(t *testing.T) {
	var lines []string
	for name, of := range map[string]any{
		netsim.ReportSchema: netsim.Report{}, "netsim run --runs": netsim.Series{}, "netsim sweep": sweepSummary{},
		"netsim replay": replayResult{}, "netsim beside": comparison{}, "netsim beside --scenario": calibration{}, measuredSchema: measured{}, "netsim ls": []scenarioInfo{},
	} {
		lines = append(lines, promise.Keys("json", name, of)...)
	}
	promise.Check(t, *update, "keys", lines)
}
