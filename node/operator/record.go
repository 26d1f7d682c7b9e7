package operator

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/images/packagescan"
	"github.com/starling-swarm/starling/node/internal/machine/hostpkg"
)

// A Reference is the machine on which a variant was tested. The release records its versions of the system
// packages. Set at most one field. The zero value is this machine.
type Reference struct {
	// Versions lists the machine's packages; see [syspkg.ParseList].
	Versions map[string]string
	// Inspect returns all packages of another machine, and its libraries of the given record.
	Inspect func(context.Context, syspkg.Record) (syspkg.System, error)
	// None records only the packages that the release's settings list.
	None bool
	// Sources may accompany Versions; see [syspkg.ParseSources].
	Sources map[string]string
}

// A scannedImage holds what a variant's image needs from the system.
type scannedImage struct {
	uses    packagescan.Uses
	own     []bundle.Library // of its command
	foreign bool             // its programs are for another platform than this machine's
}

func scanImage(found *bundle.Found, v *bundle.VariantSpec) scannedImage {
	command := ""
	if len(v.Run) > 0 {
		command = v.Run[0]
	}
	l := found.Linkage(command, v.Robots()[member.PlatformLabel])
	return scannedImage{packagescan.Scan(found, v, l), l.Program, !found.LinksOn(runtime.GOOS + "/" + runtime.GOARCH)}
}

// RecordPackages completes [bundle.VariantSpec.Packages] in the spec that was inspected, and adds its
// findings to the inspection. references is keyed by variant name; the key "" applies to all others.
func (in *Inspection) RecordPackages(ctx context.Context, spec *bundle.Spec, references map[string]Reference) error {
	for i := range spec.Variants {
		v := &spec.Variants[i]
		reference, ok := references[v.Name]
		if !ok {
			reference = references[""]
		}
		if err := in.recordVariant(ctx, v, reference); err != nil {
			return fmt.Errorf("record the system packages%s: %w", human.VariantSuffix(v.Name), err)
		}
	}
	return nil
}

func (in *Inspection) recordVariant(ctx context.Context, v *bundle.VariantSpec, reference Reference) error {
	image := in.scanned[v.Name]
	listed, err := syspkg.Decode(v.Packages)
	if reference.None {
		image = scannedImage{}
	}
	if err != nil || image.uses.IsZero() && len(listed.Packages) == 0 {
		v.Packages = nil
		return err
	}
	platform := v.Robots()[member.PlatformLabel]
	system, source := syspkg.System{}, packagescan.Local
	switch {
	case reference.Versions != nil:
		system, source = syspkg.System{Dpkg: true, Versions: reference.Versions, Sources: reference.Sources}, packagescan.List
		system.Distribution, system.Release = syspkg.DistributionOf(system.Versions)
	case reference.Inspect != nil:
		source = packagescan.Robot
		system, err = reference.Inspect(ctx, image.uses.Query())
	case !reference.None && !image.foreign && (platform == "" || platform == runtime.GOOS+"/"+runtime.GOARCH):
		system, err = hostpkg.Inspect(ctx, image.uses.Query(), true)
	}
	if err != nil {
		return err
	}
	if !system.Dpkg && !reference.None && (image.uses.NeedsPackages() || len(listed.Packages) > 0) {
		in.Warnings = append(in.Warnings, bundle.Warning{Name: v.Path, What: "needs system packages, but their versions are not recorded, because the reference machine has another platform or no dpkg",
			Advice: "name the machine on which the release was tested: --packages-from ROBOT, or a file with its output of \"dpkg -l\""})
	}
	if source != packagescan.Local { // this machine need not have the libraries
		in.Warnings = slices.DeleteFunc(in.Warnings, func(w bundle.Warning) bool {
			return slices.ContainsFunc(image.own, func(l bundle.Library) bool { return w == absentLibrary(l) })
		})
	}
	result := image.uses.Resolve(v.Path, listed, system, source)
	in.Warnings, in.SystemNeeds = append(in.Warnings, result.Warnings...), append(in.SystemNeeds, result.Notes...)
	if v.Packages = nil; result.Record.IsEmpty() {
		return nil
	}
	var versions []string
	for _, p := range result.Record.Packages {
		if p.Version != "" {
			versions = append(versions, p.Name+" "+p.Version)
		}
	}
	if len(versions) > 0 {
		in.SystemNeeds = append(in.SystemNeeds, bundle.Warning{Name: v.Path, What: "is recorded as tested with " + strings.Join(human.Shorten(versions, shownLibraries), ", "),
			Advice: "if it was tested on another machine, name that machine with --packages-from"})
	}
	if v.Packages, err = result.Record.Encode(); err != nil {
		return fmt.Errorf("%w; to record only the packages that the settings list, add --packages-from none", err)
	}
	return nil
}
