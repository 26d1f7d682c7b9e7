package component

import (
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/update"
)

// followLock gives the update lock the mode that the release in a slot declares. The release must be running,
// or about to start. The result restores the previous mode.
func (r *Runner) followLock(slot update.Slot) (undo func()) {
	mode, err := install.LockModeIn(r.cfg.Installer.SlotDir(slot))
	if err != nil {
		mode = install.GateHold // the program may need it, and it blocks nothing otherwise
		r.log.Warn("cannot read the release's update lock mode; assuming hold", "err", err)
	}
	set := func(mode install.GateMode) {
		if err := r.cfg.Gate.Follow(mode); err != nil {
			r.log.Warn("update lock not stored; an old hold may return after a restart", "err", err)
		}
	}
	before := r.cfg.Gate.State().Mode
	set(mode)
	return func() { set(before) }
}

// withLockOf calls a function that starts the program in a slot, with the lock mode of that program. After a
// failure, the previous program may still be running.
func (r *Runner) withLockOf(slot update.Slot, start func() error) error {
	undo := r.followLock(slot)
	err := start()
	if err != nil {
		undo()
	}
	return err
}

// Waiting returns the release to which the component would switch now if its update lock were open, or zero.
func (r *Runner) Waiting() manifest.Ref {
	s, v := r.current.Load(), r.node.Swarm.View()
	switch {
	case !s.Held:
	case s.Phase == member.Reverting:
		return s.Committed
	case s.Phase == member.Staged && v != nil && v.Order != nil && !s.Cause.Code.BlockedByWindow():
		c := r.node.Targets.Course(v, r.cfg.Name)
		rollout := v.Order.Rollout
		deferred := c.Moves() && !c.Frozen && rollout != nil && rollout.Release == s.Release && rollout.Opened.Has(int(v.Self))
		if c.Switches() || deferred {
			return s.Release
		}
	}
	return manifest.Ref{}
}

// RunsRefusedRelease reports whether the swarm has rolled back the running release, or the owners have withdrawn it.
func (r *Runner) RunsRefusedRelease() bool {
	v, runs := r.node.Swarm.View(), r.Runs()
	return v != nil && v.Order != nil && (v.Order.Quarantined(runs) || v.Withdrawn(runs))
}
