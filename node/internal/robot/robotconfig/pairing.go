package robotconfig

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/robot/pair"
)

// Describe adds the state of the settings to the facts from which package assign decides.
func (sv *Service) Describe(f *assign.Facts) {
	if f.Configurable = sv.Programs.RunConfig != nil; f.Settings == nil {
		return
	}
	s, own := f.Settings, sv.Programs.Config.Load().Status()
	s.Linked, s.Ahead, s.Inconclusive = sv.linkedDocument(), sv.ahead(), own.Cause.Code == cause.Inconclusive
	s.Restarts = len(sv.affectedBySwitch()) > 0
	versions := map[manifest.Ref]*version{}
	for release, slot := range own.Staged() {
		s.Staged, versions[release] = append(s.Staged, release), sv.slots[slot].Load()
	}
	versions[manifest.Ref{}] = &version{}
	for _, c := range f.Programs {
		r := sv.Programs.Named(c.Name)
		c.Pairing = assign.Pairing{
			Pairs: sv.pairs.get(c.Name), Values: map[manifest.Ref]assign.Values{},
			Restartable: canRestart(r), Testing: sv.Testing(c.Name), Cleared: sv.started.get(c.Name).Cleared,
		}
		for release, v := range versions {
			if v == nil {
				continue
			}
			x := assign.Values{Settings: pair.Settings{Release: release, Document: v.document, Values: v.of(c.Name).digest}}
			if !c.Installed {
				x.MissingSecrets = missingSecrets(r, v.of(c.Name))
			}
			c.Values[release] = x
		}
	}
}

// Store replaces a program's pairs, and returns when they are on disk. Calls must not overlap.
func (sv *Service) Store(p *assign.Preparation) error {
	if err := sv.pairs.set(p.Program, p.Pairs, append(sv.knownValues(p.Program), &values{})...); err != nil {
		return err
	}
	if p.Restart {
		sv.unmasked.Store(true)
	}
	if p.Unmasks {
		sv.OnChange()
	}
	return nil
}

// ahead returns the settings that committed releases run with in place of the committed settings.
func (sv *Service) ahead() (all []manifest.Ref) {
	if linked := sv.slots[sv.Programs.Config.Load().Status().CommittedSlot()].Load(); linked != nil {
		for _, r := range sv.Programs.Components() {
			if s, ok := sv.pairs.get(r.Name()).Overrides.Lookup(r.Status().Committed.Digest, linked.document); ok {
				all = append(all, s.Release)
			}
		}
	}
	return all
}

// follows reports whether a program has already passed its trial with the given settings.
func (sv *Service) follows(settings manifest.Ref) bool { return slices.Contains(sv.ahead(), settings) }
