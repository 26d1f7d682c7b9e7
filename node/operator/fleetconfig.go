package operator

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	mrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// ConfigVariant writes a sealed fleet configuration into the empty directory dir. It returns the only
// variant of the release, whose component must be [fleetconfig.Component].
func ConfigVariant(doc *fleetconfig.Document, dir string) (bundle.VariantSpec, error) {
	data, err := doc.Encode()
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, fleetconfig.File), data, 0o600)
	}
	if err != nil {
		return bundle.VariantSpec{}, fmt.Errorf("build the fleet configuration: %w", err)
	}
	return bundle.VariantSpec{Name: "all", Path: dir, Driver: fleetconfig.Component, Requires: fleetconfig.Requirements(data)}, nil
}

// focus adapts a plan to a release that changes only the robots in Selection.Affected. The other robots
// install it too, but show nothing about its health. They go last, so the canaries are drawn among the
// affected robots, and the waves are shares of them.
func (p *Planner) focus(plan *rollout.Plan) error {
	all := p.Swarm.Roster.Robots()
	affected := slices.DeleteFunc(slices.Clone(all), func(m member.Member) bool { return !p.Selection.Affected.Has(int(m.Index)) })
	if len(affected) == 0 || len(affected) == len(all) {
		return nil
	}
	var waves []uint16
	for _, share := range plan.Waves {
		if share < 1000 {
			share = uint16((int(share)*len(affected) + len(all) - 1) / len(all))
		}
		waves = append(waves, share)
	}
	plan.Waves = slices.Compact(waves)
	if !p.Selection.Canaries.IsZero() || plan.CanaryMin == 0 && plan.CanaryPermille == 0 {
		return nil
	}
	count := max(int(plan.CanaryMin), (len(affected)*int(plan.CanaryPermille)+999)/1000)
	names, err := p.drawCanaries(plan.Component, affected, count)
	if len(names) > 0 {
		p.Selection.Canaries, plan.CanaryMin, plan.CanaryPermille = Selector{Names: names}, uint16(len(names)), 0
	}
	return err
}

// drawCanaries selects up to count robots at random. It takes only available robots that are not voters,
// or one other robot if there are none.
func (p *Planner) drawCanaries(component string, robots []member.Member, count int) (names []string, err error) {
	var seed [32]byte
	if _, err := io.ReadFull(cmp.Or(p.Random, rand.Reader), seed[:]); err != nil {
		return nil, fmt.Errorf("select the canaries: %w", err)
	}
	only, err := p.Swarm.Select("--only", p.Selection.Only)
	if err != nil {
		return nil, err
	}
	together, err := p.Swarm.Select("--together", p.Selection.Together)
	if err != nil {
		return nil, err
	}
	robots = slices.DeleteFunc(robots, func(m member.Member) bool {
		return len(only) > 0 && !only.Has(int(m.Index)) || together.Has(int(m.Index)) || m.Labels["role"] == "hil"
	})
	mrand.New(mrand.NewChaCha8(seed)).Shuffle(len(robots), func(i, j int) { robots[i], robots[j] = robots[j], robots[i] })
	unavailable, voters := p.unavailable(component), p.Swarm.Voters()
	drawback := func(m member.Member) (n int) {
		if unavailable.Has(int(m.Index)) {
			n += 2
		}
		if voters.Has(m.Index) {
			n++
		}
		return n
	}
	slices.SortStableFunc(robots, func(a, b member.Member) int { return cmp.Compare(drawback(a), drawback(b)) })
	for i, m := range robots {
		if i == 0 || i < count && drawback(m) == 0 {
			names = append(names, string(m.ID))
		}
	}
	return slices.Sorted(slices.Values(names)), nil
}

// unaffected returns the robots that the release does not change.
func (p *Planner) unaffected() (set member.Set) {
	for _, m := range p.Swarm.Roster.Robots() {
		if p.Selection.Affected.Count() > 0 && !p.Selection.Affected.Has(int(m.Index)) {
			set = set.With(int(m.Index))
		}
	}
	return set
}

// FetchConfig returns the document of a published release of the fleet configuration, verified
// against the trust metadata. For the zero release it returns nil, which is the empty configuration.
func (v *Operator) FetchConfig(ctx context.Context, release manifest.Ref) (*fleetconfig.Document, error) {
	if release.IsZero() {
		return nil, nil
	}
	data, err := v.Client.FleetConfig(ctx, release.Version)
	if err != nil {
		return nil, err
	}
	rel, _, err := v.FetchRelease(ctx, release)
	if err != nil {
		return nil, err
	}
	m, err := v.Manifest(ctx, rel.Variants[0].Manifest)
	if err != nil {
		return nil, err
	}
	if !isWholeImage(data, m) {
		return nil, fmt.Errorf("%s from the agent: %w", rel.Describe(), manifest.ErrDigest)
	}
	return fleetconfig.Decode(data)
}

// isWholeImage reports whether data is the content of an image that has only one file.
func isWholeImage(data []byte, m *manifest.Manifest) bool {
	for _, c := range m.Chunks {
		if len(data) < int(c.Bytes) || manifest.Sum(data[:c.Bytes]) != c.Digest {
			return false
		}
		data = data[c.Bytes:]
	}
	return len(data) == 0
}

// secretsCheckTimeout bounds the delay that the check for restored secrets adds to a rollback.
const secretsCheckTimeout = 5 * time.Second

// warnRestoredSecrets warns if a rollback of the settings restores secrets that were rotated or removed.
// It never prevents the rollback.
func (v *Operator) warnRestoredSecrets(ctx context.Context, from, to manifest.Ref) {
	ctx, cancel := context.WithTimeout(ctx, secretsCheckTimeout)
	defer cancel()
	restored, err := v.FetchConfig(ctx, to)
	var current *fleetconfig.Document
	if err == nil && len(fleetconfig.Retired(restored, nil)) > 0 {
		current, err = v.FetchConfig(ctx, from)
	}
	if err != nil {
		v.notify("warning: cannot check whether this rollback restores a secret that was rotated: %s", api.ProblemOf(err).Reason)
	} else if names := fleetconfig.Retired(restored, current); len(names) > 0 {
		v.notify("warning: this rollback restores the earlier value of %s, rotated or removed since %s: %s. That value may be revoked or leaked. "+
			"To keep the current secrets, correct the settings instead, and run: starling config apply",
			human.Count(len(names), "secret"), fleetconfig.DescribeVersion(to.Version), human.JoinFirst(names, 8, ", "))
	}
}
