package operator

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// BuildOptions customize [Build]. File and Key are required.
type BuildOptions struct {
	File string // the .star file to write
	// Key signs the provenance. It identifies the builder, and authorizes nothing.
	Key ed25519.PrivateKey
	// References names the machines on which the variants were tested; see [Inspection.RecordPackages].
	References map[string]Reference
	// Prepare is called after the inspection, before anything is written. It may complete the spec, or
	// cancel the build by returning an error.
	Prepare func(*Inspection) error
	// Progress receives the number of bytes processed so far, and the total. It may be nil.
	Progress func(done, total int64)
}

// Build inspects the images of spec and writes the release to a .star file. It does not need a
// connection to a swarm. If the images have faults, the error is a [*bundle.FaultsError].
func Build(ctx context.Context, spec *bundle.Spec, o BuildOptions) (*manifest.Release, error) {
	if o.File == "" || o.Key == nil {
		return nil, errors.New("operator: BuildOptions.File and BuildOptions.Key are required")
	}
	if spec.Examined == nil { // read each tree only once
		spec.Examined = &bundle.Examined{}
		defer func() {
			_ = spec.Examined.Close() // open for reading only
			spec.Examined = nil
		}()
	}
	found, err := Inspect(ctx, spec, false)
	if err != nil {
		return nil, err
	}
	if len(found.Faults) > 0 {
		return nil, &bundle.FaultsError{Faults: found.Faults}
	}
	if err := found.RecordPackages(ctx, spec, o.References); err != nil {
		return nil, err
	}
	if o.Prepare != nil {
		if err := o.Prepare(found); err != nil {
			return nil, err
		}
	}
	return bundle.Build(ctx, *spec, o.Key, o.File, o.Progress)
}

// Inspection lists the problems in the images of a release.
type Inspection struct {
	// Faults prevent the build.
	Faults []bundle.Fault
	// Warnings do not prevent the build, but the release may fail on robots.
	Warnings []bundle.Warning
	// SystemNeeds lists the libraries and programs that the robots' operating systems must provide.
	SystemNeeds []bundle.Warning
	// NewFormat lists the images whose manifest format older versions of Starling cannot read.
	NewFormat []string
	// Files is the number of entries in all images.
	Files int
	// Bytes is the total size of all images.
	Bytes int64

	// Platforms maps the variants that are container images to their platforms.
	Platforms map[string]string
	// ProgramPlatforms maps the variants whose command is a Linux binary in the image to its platform.
	ProgramPlatforms map[string]string

	// Images lists the distinct inputs of the variants.
	Images []InspectedImage

	scanned map[string]scannedImage // by variant
}

// An InspectedImage is one input of a release.
type InspectedImage struct {
	Path  string
	Found *bundle.Found
}

// Inspect checks the images of a spec without building them. It fills in a variant's driver and
// command if they are missing. If the parameter all is true, it also determines what the images
// require from the robots' operating systems.
func Inspect(ctx context.Context, s *bundle.Spec, all bool) (*Inspection, error) {
	out := &Inspection{Platforms: map[string]string{}, ProgramPlatforms: map[string]string{}, scanned: map[string]scannedImage{}}
	seen := map[string]*bundle.Found{}
	trees := s.Examined
	if trees == nil {
		trees = &bundle.Examined{}
		defer trees.Close() //nolint:errcheck // open for reading only
	}
	for i := range s.Variants {
		v := &s.Variants[i]
		v.Driver = cmp.Or(v.Driver, bundle.DefaultDriver)
		key, contained := v.Path, v.Driver == bundle.ContainerDriver
		if contained {
			key += "\x00\x00"
		}
		if bundle.IsArchive(v.Path) { // an archive may hold images for several platforms
			key += "\x00" + v.Match[member.PlatformLabel]
		}
		found := seen[key]
		if found == nil {
			var err error
			found, err = trees.ExamineContext(ctx, v.Path, bundle.Reading{Platform: v.Match[member.PlatformLabel], FollowLinks: s.FollowLinks, Container: contained})
			if err != nil {
				return nil, fmt.Errorf("build the release%s: %w", human.VariantSuffix(v.Name), err)
			}
			seen[key], out.Images = found, append(out.Images, InspectedImage{v.Path, found})
			if v.Driver == manifest.ComposeDriver { // the staging directory means nothing to the user
				for i := range found.Odd {
					found.Odd[i].Name = strings.TrimPrefix(found.Odd[i].Name, v.Path+"/")
				}
			}
			out.Faults, out.Warnings = append(out.Faults, found.Faults...), append(out.Warnings, found.Odd...)
			if v.Driver == bundle.DefaultDriver {
				paths, err := found.BuildPaths(ctx, all)
				if err != nil {
					return nil, fmt.Errorf("search %s for its build path: %w", v.Path, err)
				}
				out.Warnings = append(out.Warnings, paths...)
			}
			if manifest.FormatOf(found.Entries) > manifest.Format {
				out.NewFormat = append(out.NewFormat, v.Path)
			}
			out.Files += len(found.Entries)
			for _, e := range found.Entries {
				out.Bytes += int64(e.Bytes)
			}
		}
		unheeded, err := inspectSettings(found, v)
		if err != nil {
			return nil, err
		}
		out.Warnings = append(out.Warnings, unheeded...)
		if contained {
			out.Warnings = append(out.Warnings, inspectProbes(found, v)...)
			out.Platforms[v.Name] = found.Platform
			if here := runtime.GOOS + "/" + runtime.GOARCH; found.Platform != "" && found.Platform != here && v.Match[member.PlatformLabel] == "" {
				out.SystemNeeds = append(out.SystemNeeds, bundle.Warning{Name: v.Path, What: "is built for " + found.Platform + ", and cannot run on other platforms",
					Advice: "if the swarm has other platforms, add a variant for each: --variant NAME=PATH,platform=" + found.Platform})
			}
			continue
		}
		if v.Driver != bundle.DefaultDriver {
			if strings.EqualFold(filepath.Ext(v.Path), ".zip") { // firmware and model installers often expect the zip file itself
				out.Warnings = append(out.Warnings, bundle.Warning{Name: v.Path, What: "is unpacked, so robots receive its contents and not the zip file", Advice: "to ship the zip file itself, specify a directory that contains it"})
			}
			continue
		}
		odd, system := inspectCommand(ctx, found, v, all)
		unloadable, foreign, err := inspectAddons(found, v)
		if err != nil {
			return nil, err
		}
		if len(v.Run) > 0 && strings.HasPrefix(found.Program(v.Run[0]).Platform, "linux/") {
			out.ProgramPlatforms[v.Name] = found.Program(v.Run[0]).Platform
		}
		out.scanned[v.Name] = scanImage(found, v)
		out.Warnings, out.SystemNeeds = slices.Concat(out.Warnings, odd, unloadable), slices.Concat(out.SystemNeeds, system, foreign)
		out.Warnings = append(out.Warnings, inspectProbes(found, v)...)
		v.Run = wrapForWorkspace(found, v.Run)
	}
	return out, nil
}
