package model

import "github.com/starling-swarm/starling/gossip/member"

// ProgramState is the state of a component's program. Package member defines the values, because
// health reports carry them.
type ProgramState = member.ProgramState
