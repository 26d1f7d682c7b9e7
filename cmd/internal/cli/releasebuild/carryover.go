package releasebuild

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/operator"
)

// CarryOver handles the robots that no variant in spec matches: it copies their variants from the
// active release into spec. Those robots then keep their image, and a robot of the same kind that
// joins later gets that image too. The caller must call done to close the images.
func CarryOver(ctx context.Context, c *cli.Env, v *operator.Operator, spec *bundle.Spec) (done func(), err error) {
	var open []*store.Image
	done = func() {
		for _, i := range open {
			i.Close() //nolint:errcheck // open for reading only
		}
	}
	from := v.Swarm().Active(spec.Component)
	if from.IsZero() {
		return done, nil
	}
	active, _, err := v.FetchRelease(ctx, from)
	if err != nil {
		return done, err
	}
	for _, k := range leftOut(spec.Variants, active, v.Roster.Robots()) {
		img, err := v.OpenImage(ctx, k.variant.Manifest)
		if k.variant.Name == "" || err != nil {
			c.Warn("no variant matches %s: these robots stay on %s, and similar robots that join later get no release%s", k.robotNames(), from.Version, k.reason(err))
			continue
		}
		open = append(open, img)
		spec.Variants = append(spec.Variants, bundle.VariantSpec{
			Name: k.variant.Name, Match: k.variant.Match, Path: img.Dir(), Image: img, Driver: k.variant.Driver, Run: k.variant.Run,
			Requires: slices.Compact(slices.Sorted(slices.Values(slices.Concat(k.variant.Requires, spec.Variants[0].Requires)))),
		})
		c.Note("no variant matches %s: the release reuses their image from %s, so their program keeps running", k.robotNames(), from.Version)
	}
	return done, nil
}

// A robotGroup is a set of robots that match one variant of the active release and no variant of
// the new one. variant.Name is empty if no labels select exactly these robots.
type robotGroup struct {
	variant manifest.Variant
	robots  []string
}

func (k *robotGroup) robotNames() string { return strings.Join(human.Shorten(k.robots, 4), ", ") }

func (k *robotGroup) reason(err error) string {
	if err != nil {
		return fmt.Sprintf(" (%v)", err)
	}
	return "; to give them a label that a variant can match, run: starling node label"
}

// leftOut returns the robots that match no variant of the next release, grouped by the variant that
// they currently run.
func leftOut(next []bundle.VariantSpec, active *manifest.Release, robots []member.Member) []robotGroup {
	var out []robotGroup
	names := lists.SetOf(next, func(v bundle.VariantSpec) string { return v.Name })
	for _, m := range robots {
		old := active.For(m.Labels)
		if old == nil || slices.ContainsFunc(next, func(v bundle.VariantSpec) bool { return lists.HasAll(m.Labels, v.Robots()) }) {
			continue
		}
		v := *old
		v.Match = disjointMatch(old.Match, m.Labels, next)
		if i := slices.IndexFunc(out, func(k robotGroup) bool {
			return k.variant.Manifest == v.Manifest && maps.Equal(k.variant.Match, v.Match)
		}); i >= 0 {
			out[i].robots = append(out[i].robots, string(m.ID))
			continue
		}
		if names[v.Name] {
			v.Name = fmt.Sprintf("kept-%d", len(out)+1)
		}
		if v.Match == nil {
			v.Name = ""
		}
		names[v.Name] = true
		out = append(out, robotGroup{v, []string{string(m.ID)}})
	}
	return out
}

// disjointMatch returns a label selector that overlaps with none of the next release's variants. It
// copies the selector match, and adds the robot's value for every label that those variants use. If
// the robot lacks one of those labels, it returns nil.
func disjointMatch(match, robot map[string]string, next []bundle.VariantSpec) map[string]string {
	out := map[string]string{}
	maps.Copy(out, match)
	for _, v := range next {
		for label := range v.Match {
			if out[label] = robot[label]; out[label] == "" {
				return nil
			}
		}
	}
	return out
}
