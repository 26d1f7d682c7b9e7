package verified

import "github.com/starling-swarm/starling/consensus/order"

// NextGenesis returns the genesis that starts the next generation. It increments the rollout count,
// so that operator commands for earlier rollouts cannot be replayed.
func (v *View) NextGenesis(voters []order.Voter, reason string) *order.Genesis {
	o := v.Order
	return &order.Genesis{
		Format: order.GenesisFormat, Reason: reason, Roles: v.Trust.Roles(), After: v.Pointer(),
		Order: order.Order{
			Format: order.Format, Swarm: v.Swarm, Generation: o.Generation + 1, Level: o.Level, Time: v.genesisTime().Unix(),
			Electorate: order.Electorate{Version: 1, Voters: voters}, Roster: v.RosterRef, Trust: v.Trust.Ref(),
			Components: o.Components, Quarantine: o.Quarantine, Halt: max(v.HaltCounter, o.Halt), Rollouts: o.Rollouts + 1,
		},
	}
}
