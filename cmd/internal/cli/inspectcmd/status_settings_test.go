package inspectcmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/update"
)

func TestStatusShowsSettingsApartFromPrograms(t *testing.T) {
	const name = fleetconfig.Component
	s := healthySwarm()
	s.Components = append(s.Components, node.SwarmComponent{Name: name, Active: release("3"), Previous: release("2")})
	s.Others = []node.RunsOn{{Component: name, Release: node.ReleaseName{Digest: update.Packaged.Digest}, Robots: 1}, {Component: name, Release: *release("2"), Robots: 1}}
	s.nodes[1].Reports = append(s.nodes[1].Reports, node.ReportView{Component: name, Program: member.ProgramNone})
	s.Here = []node.ComponentView{{Name: name, Program: member.ProgramNone, Running: release("2"), Release: release("3"), Phase: "reverted", Result: "failed", Reason: "app: no such map"}}
	require.Equal(t, `Swarm orchard is healthy: 3 of 3 robots online

Robots     3 of 3 online
Voters     3 of 3 online
Release    app 1.1 is active (previous: 1.0)
Settings   version 3 is active (previous: 2); 1 robot without settings; 1 robot on version 2
           this robot has settings version 2; version 3 has failed: app: no such map
Seen by    op (10.0.0.1)
`, s.output(&cli.Env{}))
}
