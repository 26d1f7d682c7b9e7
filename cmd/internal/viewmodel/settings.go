package viewmodel

import (
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/update"
)

// noSettings is the version that a robot reports before its first fleet configuration.
var noSettings = version(&node.ReleaseName{Component: fleetconfig.Component, Digest: update.Packaged.Digest})

// isSettings reports whether p is the fleet configuration. Robots report it like a program.
func (p *Program) isSettings() bool { return p.Component == fleetconfig.Component }

// settled reports whether p has no update in progress and no problem.
func (p *Program) settled() bool { return p.Mark == Done || p.Mark == Idle }

// describeSettings replaces the wording for a program with that for the fleet configuration.
func (p *Program) describeSettings() {
	if p.Runs == noSettings {
		p.Runs = ""
	}
	switch {
	case !p.settled() || p.PhaseValue() != member.Committed:
	case p.Runs == "":
		p.Text = "has no settings"
	default:
		p.Text = "has " + fleetconfig.DescribeVersion(p.Runs)
	}
}
