package component

import "github.com/starling-swarm/starling/node/install"

// Logs returns the locations of the program's output, the current one first. It returns nil if the
// driver does not provide them.
func (r *Runner) Logs() []install.Log {
	if l, ok := r.cfg.Installer.(install.Logging); ok {
		return l.Logs()
	}
	return nil
}
