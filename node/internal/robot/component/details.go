package component

import (
	"cmp"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/selfreport"
	"github.com/starling-swarm/starling/node/update"
)

// Details returns the component's details for the member view. It has no side effects.
//
// The download progress (pieces) in the result refers to a single image. During a download, Details
// prefers the image being downloaded. Otherwise it prefers the image of the release given as
// rolling, which may be zero. If no slot holds the preferred image, it uses the image of the latest
// release.
//
// The function version formats a release for display. If the parameter why is set, the result
// includes the messages of failed probes.
func (r *Runner) Details(rolling manifest.Ref, version func(manifest.Ref) string, why bool) selfreport.Program {
	s := r.current.Load()
	p := selfreport.Program{Component: r.cfg.Name, Running: version(s.Running), Phase: s.Phase}
	if g := r.Lock(); !g.Open {
		p.Lock = cmp.Or(g.Reason, "closed")
	}
	for _, a := range r.probes.Last() {
		probe := selfreport.Probe{Name: a.Name, Result: selfreport.NotRun}
		if !a.At.IsZero() {
			probe.Result, probe.Age = selfreport.Passes, uint32(max(0, time.Since(a.At)/time.Second))
		}
		if a.Failure != "" {
			probe.Result = selfreport.Fails
		}
		if why {
			probe.Text = r.env.Secrets.String(a.Failure)
		}
		p.Probes = append(p.Probes, probe)
	}
	if s.Phase == member.Fetching {
		rolling = s.Release
	}
	for _, release := range []manifest.Ref{rolling, s.Release} {
		if img := r.imageOf(s, release); img != nil {
			h := heldOf(img)
			p.Version, p.Pieces, p.Parts = version(release), uint16(h.Pieces), selfreport.Parts(h, heldOf(r.images.PackFor(img.Digest())))
			break
		}
	}
	return p
}

// imageOf returns the image of a release if a slot holds all or part of that image. Otherwise it
// returns nil.
func (r *Runner) imageOf(s *Snapshot, release manifest.Ref) *store.Image {
	for i := range s.record.Slots {
		slot, img := &s.record.Slots[i], r.images.At(update.Slot(i))
		if img != nil && !release.IsZero() && slot.Release.Digest == release.Digest && slot.Manifest == img.Digest() {
			return img
		}
	}
	return nil
}

func heldOf(img *store.Image) selfreport.Held {
	if img == nil {
		return selfreport.Held{}
	}
	return selfreport.Held{Have: img.Have(), Pieces: len(img.Manifest().Pieces())}
}

// Logs returns the locations of the program's output, the current one first. It returns nil if the
// driver does not provide them.
func (r *Runner) Logs() []install.Log {
	if l, ok := r.cfg.Installer.(install.Logging); ok {
		return l.Logs()
	}
	return nil
}
