package component

import (
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/update"
)

// Drivers, probes and hooks quote the output of programs, which may contain secrets. The Runner removes
// them on arrival, because reasons are later truncated, stored, signed and sent to other members.

// redactEvent returns e without secrets in its cause. For exits, see redactExit.
func (r *Runner) redactEvent(e update.Event) update.Event {
	secrets := r.env.Secrets
	switch e := e.(type) {
	case update.FetchFailed:
		e.Err = secrets.String(e.Err)
		return e
	case update.StageFailed:
		e.Err = secrets.String(e.Err)
		return e
	case update.ActivateFailed:
		e.Err = secrets.String(e.Err)
		return e
	case update.CommitFailed:
		e.Err = secrets.String(e.Err)
		return e
	}
	return e
}

func (r *Runner) redactExit(x install.Exit) install.Exit {
	for _, text := range []*string{&x.Reason, &x.Why, &x.Said, &x.Left} {
		*text = r.env.Secrets.String(*text)
	}
	return x
}
