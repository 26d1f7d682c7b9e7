package agent

import "github.com/starling-swarm/starling/node/install"

// Logs is the journal of the agent's service; none if that is an application's, whose name is not known.
func (d *Driver) Logs() []install.Log {
	if d.cfg.Application != "" {
		return nil
	}
	return []install.Log{{Unit: "starlingd", Program: "journalctl"}}
}
