package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	_ "github.com/starling-swarm/starling/cmd/internal/archives" // that bundle reads them
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// examined is what is wrong with what a release is to be made of, or odd.
type examined struct {
	faults []bundle.Fault // no image can be built
	odd    []bundle.Warning
	system []bundle.Warning // what robots must have of their own, as most do
	newer  []string         // images that older robots cannot read
	names  int              // that the images hold
	bytes  int64            // of their files

	platforms map[string]string // of container images, by variant
}

// examine looks at all images of a spec. A run that is not told is looked for in them, and added
// to the spec. What robots must have of their own is looked up if all is to be known.
func examine(ctx context.Context, s *bundle.Spec, all bool) (*examined, error) {
	out := &examined{platforms: map[string]string{}}
	seen := map[string]*bundle.Found{}
	trees := s.Examined
	if trees == nil {
		trees = &bundle.Examined{}
		defer trees.Close() //nolint:errcheck // open for reading only
	}
	for i := range s.Variants {
		v := &s.Variants[i]
		key, contained := v.Path, v.Driver == bundle.ContainerDriver
		if contained {
			key += "\x00\x00"
		}
		if bundle.IsArchive(v.Path) { // one may hold several images
			key += "\x00" + v.Match[member.PlatformLabel]
		}
		found := seen[key]
		if found == nil {
			var err error
			found, err = trees.ExamineContext(ctx, v.Path, bundle.Reading{Platform: v.Match[member.PlatformLabel], FollowLinks: s.FollowLinks, Container: contained})
			if err != nil {
				return nil, fmt.Errorf("variant %s: %w", v.Name, err)
			}
			seen[key] = found
			if v.Driver == manifest.ComposeDriver { // nobody knows the folder in which it is staged
				for i := range found.Odd {
					found.Odd[i].Name = strings.TrimPrefix(found.Odd[i].Name, v.Path+"/")
				}
			}
			out.faults, out.odd = append(out.faults, found.Faults...), append(out.odd, found.Odd...)
			if manifest.FormatOf(found.Entries) > manifest.Format {
				out.newer = append(out.newer, v.Path)
			}
			out.names += len(found.Entries)
			for _, e := range found.Entries {
				out.bytes += int64(e.Bytes)
			}
		}
		unheeded, err := unsettled(found, v)
		if err != nil {
			return nil, err
		}
		out.odd = append(out.odd, unheeded...)
		if contained {
			out.platforms[v.Name] = found.Platform
			if here := runtime.GOOS + "/" + runtime.GOARCH; found.Platform != "" && found.Platform != here && v.Match[member.PlatformLabel] == "" {
				out.system = append(out.system, bundle.Warning{Name: v.Path, What: "is for " + found.Platform + ", and other robots cannot start it",
					Advice: "if there are others, give each kind its own: --variant NAME=PATH,platform=" + found.Platform})
			}
			continue
		}
		if v.Driver != bundle.DefaultDriver {
			if strings.EqualFold(filepath.Ext(v.Path), ".zip") { // what installs firmware or models often takes them whole
				out.odd = append(out.odd, bundle.Warning{Name: v.Path, What: "the image is what is in it, and not the file itself", Advice: "to ship the file, name a directory that holds it"})
			}
			continue
		}
		odd, system := command(found, v, all)
		out.odd, out.system = append(out.odd, odd...), append(out.system, system...)
		v.Run = inWorkspace(found, v.Run)
	}
	return out, nil
}

// texts are the warnings as lines.
func (e *examined) texts() []string {
	out := []string{}
	for i := range e.odd {
		out = append(out, e.odd[i].String())
	}
	return out
}

// shippable refuses directories that cannot become a release, or not one that robots start: the swarm
// may have to be waited for before the build says so. Archives take as long as the build.
func shippable(ctx context.Context, s *bundle.Spec) error {
	dirs := *s
	dirs.Variants = nil
	for _, v := range s.Variants {
		if err := startable(v); err != nil {
			return err
		}
		if !bundle.IsArchive(v.Path) {
			dirs.Variants = append(dirs.Variants, v)
		}
	}
	found, err := examine(ctx, &dirs, false)
	if err == nil && len(found.faults) > 0 {
		err = &bundle.FaultsError{Faults: found.faults}
	}
	return err
}

// startable refuses a directory whose program is there and could not be started on any robot.
func startable(v bundle.VariantSpec) error {
	run := "run"
	if len(v.Run) > 0 {
		run = v.Run[0]
	}
	if v.Driver != bundle.DefaultDriver || filepath.IsAbs(run) {
		return nil
	}
	path := filepath.Join(v.Path, run)
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 == 0 {
		return problem(api.Usage, "chmod +x "+human.ShellQuote(path), "%s is what robots are to run, and is not executable", path)
	}
	return nil
}

// refuseRelease refuses a .star file in place of a program. Other drivers may ship one as data.
func refuseRelease(v bundle.VariantSpec) error {
	info, err := os.Stat(v.Path)
	if err != nil || !info.Mode().IsRegular() || v.Driver != bundle.DefaultDriver {
		return nil
	}
	if _, err := releaseIn(v.Path); err != nil {
		return nil // an ordinary file
	}
	path := human.ShellQuote(v.Path)
	return problem(api.Usage, "to roll it out: starling ship "+path+"; to check it: starling release verify "+path,
		"%s is a release already", v.Path)
}
