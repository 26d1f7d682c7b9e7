package component

import "github.com/starling-swarm/starling/node/install"

// Logs are where the program's output is kept, the place of today first; none if the driver does not say.
func (r *Runner) Logs() []install.Log {
	if l, ok := r.cfg.Installer.(install.Logging); ok {
		return l.Logs()
	}
	return nil
}
