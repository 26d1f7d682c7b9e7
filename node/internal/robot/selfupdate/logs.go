package selfupdate

import "github.com/starling-swarm/starling/node/install"

// Logs returns the journal of the starlingd service. It returns nil for an application, whose
// service name is unknown.
func (d *Driver) Logs() []install.Log {
	if d.cfg.Application != "" {
		return nil
	}
	return []install.Log{{Unit: "starlingd", Program: "journalctl"}}
}
