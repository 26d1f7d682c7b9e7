package component

import (
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// maxKnownGood bounds a knownGood list. The oldest entry is dropped.
const maxKnownGood = 32

// A knownGood list holds the releases that this robot has committed and that have not failed here
// since, oldest first. A rollback to one of them has a short trial, unless it runs an untested pair.
//
// The update record knows only the releases in the two slots, and cannot gain fields, so the list has
// its own file. Losing the file is safe: older releases then get a full trial.
type knownGood []committedImage

// A PairHistory knows which pairs, each a program's release and its values, have passed a trial on this
// robot. A known good release may fail with other values, and known good settings with another release.
type PairHistory interface {
	// Untested reports whether the component's trial runs a pair that has never passed a trial.
	Untested(component string) bool
	// OnPassed reports that the component has passed its trial.
	OnPassed(component string)
}

// runsUntestedPair reports whether a rollback is on trial with a pair that needs the full trial. It is
// evaluated before each event, because the values may change between the target and the switch.
func (r *Runner) runsUntestedPair() bool {
	rec := r.u.Record()
	return r.env.Pairs != nil && rec.Phase == member.Trial && rec.Kind == update.Revert && r.env.Pairs.Untested(r.cfg.Name)
}

// A committedImage includes the image, because a robot whose labels have changed gets another variant.
type committedImage struct {
	Release manifest.Digest `json:"release"`
	Image   manifest.Digest `json:"image"`
}

// after returns the list with the commits and failures that rec shows.
func (k knownGood) after(rec *update.Record) knownGood {
	k = slices.Clone(k)
	for _, slot := range []update.Slot{rec.Committed.Other(), rec.Committed} {
		s := &rec.Slots[slot]
		if c := (committedImage{s.Release.Digest, s.Manifest}); s.Good && !slices.Contains(k, c) {
			k = append(k, c)
		}
	}
	k = slices.DeleteFunc(k, func(c committedImage) bool { return hasFailed(rec, c.Release) })
	return k[max(0, len(k)-maxKnownGood):]
}

func hasFailed(rec *update.Record, release manifest.Digest) bool {
	return slices.ContainsFunc(rec.Failed, func(f update.Failure) bool { return f.Release == release })
}

// HasFailed reports whether the release has failed on this robot, and has not been retried since.
func (s Snapshot) HasFailed(release manifest.Digest) bool { return hasFailed(&s.record, release) }

func (r *Runner) knownGoodPath() string { return filepath.Join(r.env.Dir, "known-good") }

func (r *Runner) loadKnownGood() knownGood {
	k, _, err := statedir.Load[knownGood](r.knownGoodPath())
	if err != nil {
		r.log.Warn("cannot read the list of committed releases; a rollback may need a full trial", "err", err)
		return nil
	}
	return k
}

// refreshKnownGood updates the list from the current record, and saves it if it has changed. It must
// be called before each new target is passed on, because a download overwrites the previous slot.
func (r *Runner) refreshKnownGood(old knownGood) knownGood {
	k := old.after(&r.current.Load().record)
	if !slices.Equal(k, old) {
		if err := statedir.Save(r.knownGoodPath(), k); err != nil {
			r.log.Warn("cannot save the list of committed releases", "err", err)
		}
	}
	return k
}

// markKnownGood requests a short trial if e is a rollback to a release in k. Starling itself and
// drivers that reboot keep the full trial, because their switch restarts the node, and with it a voter.
func (r *Runner) markKnownGood(k knownGood, e update.Event) update.Event {
	w, ok := e.(update.Wanted)
	if !ok || w.Kind != update.Revert || w.Variant == nil || !slices.Contains(k, committedImage{w.Release.Digest, w.Variant.Manifest}) {
		return e
	}
	_, plain := r.cfg.Installer.(*install.DirSlot) // never reboots, and its Capabilities is slow
	w.KnownGood = plain || !r.IsSelf() && !r.cfg.Installer.Capabilities().Reboot
	return w
}
