package component

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/hostpkg"
	"github.com/starling-swarm/starling/node/update"
)

// Packages checks the system packages that a component's releases need.
type Packages struct{ r *Runner }

// Packages may be used from any goroutine.
func (r *Runner) Packages() Packages { return Packages{r} }

// A SlotPackages is the record of the release in a slot.
type SlotPackages struct {
	Release manifest.Ref
	Record  syspkg.Record
}

// InSlots returns the records of the downloaded releases, except for the previous one.
func (p Packages) InSlots() (out []SlotPackages, err error) {
	now := p.r.current.Load()
	for slot, content := range now.record.Slots {
		img := p.r.images.At(update.Slot(slot))
		if img == nil || img.Digest() != content.Manifest || !img.Complete() || content.Good && content.Release != p.r.Status().Committed {
			continue
		}
		record, err := bundle.Packages(img)
		if err != nil {
			return nil, err
		}
		if !record.IsEmpty() {
			out = append(out, SlotPackages{content.Release, record})
		}
	}
	return out, nil
}

// Inspect is like hostpkg.Inspect, but also searches the program's LD_LIBRARY_PATH on this robot. release
// selects the program's settings, and may be zero.
func (p Packages) Inspect(ctx context.Context, record syspkg.Record, release manifest.Digest, asReference bool) (syspkg.System, error) {
	const variable = "LD_LIBRARY_PATH"
	record.Dirs = slices.Clone(record.Dirs)
	if d, ok := p.r.cfg.Installer.(install.Configurable); ok {
		_, own, err := d.Variables(p.r.Status().Slot)
		if err != nil { // the slot is being replaced
			p.r.log.Debug("cannot read the program's variables", "err", err)
		}
		record.Dirs = append(record.Dirs, filepath.SplitList(own[variable])...)
	}
	if p.r.env.Config != nil {
		if c := p.r.env.Config.ConfigFor(p.r.cfg.Name, release); c != nil && !slices.Contains(c.Secrets, variable) {
			record.Dirs = append(record.Dirs, filepath.SplitList(c.Values[variable])...)
		}
	}
	return hostpkg.Inspect(ctx, record, asReference)
}

// shownPackages is the number of packages that a deferral describes. Its command installs all of them.
const shownPackages = 3

// check returns a *Denial if this robot lacks a package that the release in a slot needs. A release that was
// committed from that slot is not checked, because a rollback to it must not wait.
func (p Packages) check(ctx context.Context, slot update.Slot, release manifest.Ref) error {
	img, content := p.r.images.At(slot), p.r.current.Load().record.Slots[slot]
	if img == nil || content.Good && content.Release == release {
		return nil
	}
	record, err := bundle.Packages(img)
	if err != nil || record.IsEmpty() {
		return err
	}
	system, err := p.Inspect(ctx, record, release.Digest, false)
	if err != nil {
		return err
	}
	c := syspkg.Compare(record, system)
	lacking := c.Blocking()
	if len(lacking.Packages) == 0 {
		if differences := c.Differences(); len(differences) > 0 && p.r.differing.Swap(release.Counter) != release.Counter {
			p.r.log.Warn("the system packages differ from the tested ones", "version", release.Version, "differences", strings.Join(differences, "; "))
		}
		return nil
	}
	detail := strings.Join(human.Shorten(lacking.Differences(), shownPackages), "; ")
	if command := c.Command(); command != "" {
		detail = fmt.Sprintf("%s; run: %s", detail, command)
	}
	return &Denial{Cause: cause.Cause{Code: cause.MissingPackages, Detail: detail}}
}
