package main

import (
	"context"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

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
	found, err := operator.Inspect(ctx, &dirs, false)
	if err == nil && len(found.Faults) > 0 {
		err = &bundle.FaultsError{Faults: found.Faults}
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
