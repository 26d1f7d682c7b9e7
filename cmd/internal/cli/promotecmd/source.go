package promotecmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/buildverify"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A source is a signed release of the swarm that it is promoted from.
type source struct {
	swarm    string // the name that selects the swarm on this laptop
	v        *operator.Operator
	release  *manifest.Release
	build    *buildverify.Build // verified
	images   []*store.Image     // by variant
	reserved *store.Reservation // nil before openImages
}

// openSource finds a release in the swarm of c. An empty version selects the active release.
func openSource(ctx context.Context, c *cli.Env, component, version, target string) (*source, error) {
	v, err := cli.CatchUp(ctx, c)
	if err != nil {
		return nil, err
	}
	if v.Status.Swarm == target {
		return nil, problem.New(api.Usage, "select the target with --swarm NAME", "swarm %s is both the source and the target", c.Swarm)
	}
	s, list := &source{swarm: c.Swarm, v: v}, "starling release ls --swarm "+c.Swarm
	if version == "" {
		active := v.Swarm().Active(component)
		if version = active.Version; active.IsZero() {
			return nil, problem.New(api.Refused, "select a release with --component or --release; to list them, run: "+list, "swarm %s has no active release of %s", s.swarm, component)
		}
		if v.Trust.Counter(component) > active.Counter {
			c.Warn("%s %s is active in swarm %s, but is not the newest release there; to promote another one, add --release VERSION", component, version, s.swarm)
		}
	}
	l, err := v.FindRelease(component, version)
	if err != nil {
		p := problem.Of(err)
		return nil, problem.New(p.Code, list, "cannot promote from swarm %s: %s", s.swarm, p.Reason)
	}
	if s.release, _, err = v.FetchRelease(ctx, l.Ref); err != nil {
		return nil, s.notStored(component, version, problem.Of(err).Reason)
	}
	if s.build = buildverify.Fetch(ctx, v, s.release); s.build.Unverified != "" {
		return nil, s.notStored(component, version, s.build.Unverified)
	}
	return s, nil
}

func (s *source) notStored(component, version, why string) error {
	return problem.New(api.Refused, fmt.Sprintf("on a robot or base station that has it, run: sudo starling release export %s/%s -o FILE.star; then run here: starling release import FILE.star --swarm %s", component, version, s.swarm),
		"cannot read %s %s of swarm %s: %s", component, version, s.swarm, why)
}

// openImages opens the release's images, which stay open until close.
func (s *source) openImages(ctx context.Context) (err error) {
	if s.v.Images != "" {
		if s.reserved, err = store.PoolIn(s.v.Images).Reserve(); err != nil {
			return err
		}
		s.reserved.Release(lists.Map(s.release.Variants, func(v manifest.Variant) manifest.Digest { return v.Manifest })...)
	}
	for _, v := range s.release.Variants {
		img, err := s.v.OpenImage(ctx, v.Manifest)
		if err != nil {
			return s.notStored(s.release.Component, s.release.Version, problem.Of(err).Reason)
		}
		s.images = append(s.images, img)
	}
	return nil
}

func (s *source) close() {
	if s.reserved != nil {
		s.reserved.Release()
	}
	for _, i := range s.images {
		i.Close() //nolint:errcheck // open for reading only
	}
}

// copyTo adds the images and their provenance to a build.
func (s *source) copyTo(spec *bundle.Spec) {
	rel := s.release
	// In a chain of promotions, the limit cuts off the later steps, and not the original builder.
	origin := fmt.Sprintf("%s, promoted from %s %s of builder %.16s", s.build.Tool, s.swarm, rel.Ref(), s.build.Builder)
	spec.Tool, spec.Source, spec.Notes = human.Clip(origin, bundle.MaxSourceBytes), s.build.Revision, cmp.Or(spec.Notes, rel.Notes)
	for i, v := range rel.Variants {
		spec.Variants = append(spec.Variants, bundle.VariantSpec{Name: v.Name, Match: v.Match, Path: rel.Target(), Image: s.images[i], Driver: v.Driver, Requires: v.Requires, Run: v.Run})
	}
}
