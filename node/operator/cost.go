package operator

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
)

const (
	// stickRate is the assumed read and write speed of a USB stick, in bytes per second. stickVisit
	// is the additional time that a person needs per robot.
	stickRate  = 20e6
	stickVisit = 2 * time.Minute
	// overheadPermille adds a tenth to the transfer time, for forwarding between robots.
	overheadPermille = 1100
	// olderReleasesTimeout limits the search for the manifests of releases other than the active one.
	olderReleasesTimeout = 3 * time.Second
)

// Cost estimates the traffic of a rollout.
type Cost struct {
	Robots int `json:"robots"` // number of robots that must download data
	// Most is the largest download of any robot, and Total the sum of all downloads, in bytes.
	Most  int64 `json:"most_bytes"`
	Total int64 `json:"total_bytes"`
	// Whole is true if the local node does not have the previous release's manifests. The estimate
	// then assumes that robots download the whole image.
	Whole bool `json:"whole_images"`
	// Packed is true if Most and Total allow for compression and delta packs, for the robots on the previous release.
	Packed bool `json:"packed,omitempty"`
	// Rate is the median measured throughput of a link in bytes per second, and Links the number
	// of links that were measured. Both are 0 if none was.
	Rate  int64 `json:"rate"`
	Links int   `json:"measured_links"`
	// Shared is true if all robots share one radio channel.
	Shared bool `json:"shared_radio"`
	// PlanLimit is the lower of the plan's upload and download limits. Limit is the lower of
	// PlanLimit and this machine's upload limit. Both are in bytes per second; 0 is no limit.
	PlanLimit int64 `json:"plan_rate"`
	Limit     int64 `json:"rate_limit"`
	// Seconds is the estimated transfer time, or airtime on a shared radio. It is 0 if no link
	// was measured: a link speed is never assumed.
	Seconds int64 `json:"seconds"`
	// MinSeconds is the time needed to download Most at the rate Limit, however fast the links are.
	// It is 0 if there is no limit.
	MinSeconds int64 `json:"min_seconds"`
	// StickSeconds is the estimated time to carry the release to the robots on a USB stick.
	StickSeconds int64 `json:"stick_seconds"`
}

// estimateCost computes the cost from the bytes that each robot lacks, this machine's measurements and
// limits, and the plan's limits.
func estimateCost(lacks []int64, t *node.Transfer, by rollout.Transfer) Cost {
	c := Cost{Shared: t.Profile == "mesh" || t.Profile == "narrow"}
	for _, n := range lacks {
		if n > 0 {
			c.Robots++
		}
		c.Most, c.Total = max(c.Most, n), c.Total+n
	}
	c.Rate, c.Links = medianRate(t.Measured)
	if c.Total == 0 {
		return c
	}
	c.PlanLimit = lowerRate(by.UpBytesPerSec, by.DownBytesPerSec)
	c.Limit = c.PlanLimit
	if t.Plan == nil || t.Plan.MaxUp != t.MaxUp { // the open plan's limit ends before this plan starts
		c.Limit = lowerRate(c.Limit, t.MaxUp)
	}
	if c.Limit > 0 {
		c.MinSeconds = c.Most / c.Limit
	}
	if c.Links > 0 {
		// Robots upload to each other while they download, so the largest download sets the
		// time (Kumar and Ross 2006). On a shared radio only one machine sends at a time.
		seconds := float64(c.Most) / float64(lowerRate(c.Rate, c.Limit))
		if c.Shared {
			seconds = max(seconds, float64(c.Total)/float64(c.Rate))
		}
		c.Seconds = int64(seconds*overheadPermille/1000) + 1
	}
	copying := time.Duration(float64(c.Most) / stickRate * float64(time.Second))
	c.StickSeconds = int64((copying + time.Duration(c.Robots)*(stickVisit+copying)).Seconds())
	return c
}

// medianRate returns the median upload rate of the measured links, and their number. For an even
// number it returns the lower middle value. Download rates are ignored because links are often
// asymmetric.
func medianRate(measured []node.LinkRate) (rate int64, links int) {
	var rates []int64
	for _, m := range measured {
		if m.Up > 0 {
			rates = append(rates, m.Up)
		}
	}
	if len(rates) == 0 {
		return 0, 0
	}
	slices.Sort(rates)
	return rates[(len(rates)-1)/2], len(rates)
}

// Duration returns the estimated transfer time with the qualifier "about". If no link was measured,
// it returns a lower bound with the qualifier "at least". The duration is 0 if neither is known.
func (c *Cost) Duration() (d time.Duration, qualifier string) {
	if c.Links > 0 {
		return time.Duration(c.Seconds) * time.Second, "about"
	}
	return time.Duration(c.MinSeconds) * time.Second, "at least"
}

// lowerRate returns the lower of two rate limits, where 0 means unlimited.
func lowerRate(a, b int64) int64 {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}

// costOf estimates the network traffic of the rollout. If the local node does not have the
// manifests of a robot's current release, the robot is assumed to download the whole image.
func (p *Draft) costOf(ctx context.Context, v *Operator, all *node.Nodes) (Cost, error) {
	missing, whole, packed, err := p.missingBytes(ctx, v, p.Plan.From)
	if err != nil {
		return Cost{}, err
	}
	soon, cancel := context.WithTimeout(ctx, olderReleasesTimeout)
	defer cancel()
	var lacks []int64
	from := map[manifest.Digest]map[string]int64{p.Plan.From.Digest: missing}
	for _, m := range v.Roster.Robots() {
		w := p.Release.For(m.Labels)
		runs := runningRelease(all, m.Index, p.Plan.Component, p.Plan.From)
		if w == nil || p.Preview.Apart.Has(int(m.Index)) || runs.Digest == p.Plan.Release.Digest {
			continue
		}
		if from[runs.Digest] == nil {
			if from[runs.Digest], _, _, err = p.missingBytes(soon, v, runs); err != nil {
				return Cost{}, err
			}
		}
		lacks = append(lacks, from[runs.Digest][w.Name])
	}
	c := estimateCost(lacks, &v.Status.Transfer, p.Plan.Transfer)
	c.Whole, c.Packed = whole, packed
	return c, nil
}

// missingBytes returns, for each variant, the bytes that a robot on the release runs must
// download. If the manifests for the comparison are unavailable, it returns the full image sizes
// and sets whole to true. It sets packed if the images were available too, and the plan builds a delta pack for them.
func (p *Draft) missingBytes(ctx context.Context, v *Operator, runs manifest.Ref) (bytes map[string]int64, whole, packed bool, err error) {
	bytes = map[string]int64{}
	for _, w := range p.Release.Variants {
		bytes[w.Name] = int64(w.Bytes)
	}
	if runs.IsZero() {
		return bytes, false, false, nil
	}
	var file *bundle.Bundle
	newManifest := v.Manifest
	if p.star != "" {
		if file, err = bundle.Open(p.star); err != nil {
			return nil, false, false, err
		}
		defer file.Close() //nolint:errcheck // open for reading only
		newManifest = func(_ context.Context, d manifest.Digest) (*manifest.Manifest, error) { return file.Manifest(d) }
	}
	if _, listed := v.Trust.ReleaseByDigest(runs.Digest); !listed { // such as an adopted program
		return bytes, true, false, nil
	}
	old, _, err := v.FetchRelease(ctx, runs)
	if err != nil {
		return bytes, true, false, nil //nolint:nilerr // the agent may not have old releases
	}
	missing, packed := maps.Clone(bytes), true
	for _, w := range p.Release.Variants {
		from, before := &manifest.Manifest{}, inventory.VariantBefore(old, &w)
		if before != nil && runs == p.Plan.From {
			if n, err := v.packedBytes(ctx, before.Manifest, w.Manifest, file); err == nil {
				missing[w.Name] = n
				continue
			}
		}
		if before != nil {
			from, err = v.Manifest(ctx, before.Manifest)
		}
		to, newErr := newManifest(ctx, w.Manifest)
		if err != nil || newErr != nil {
			return bytes, true, false, nil //nolint:nilerr // nor their manifests
		}
		missing[w.Name], packed = delta.Compare(from, to).Missing, false
	}
	return missing, false, packed, nil
}

// runningRelease returns the release of a component that a robot last reported as running. If there
// is no such report, it returns the given active release.
func runningRelease(all *node.Nodes, i member.Index, component string, active manifest.Ref) manifest.Ref {
	for _, w := range all.Nodes {
		if w.Index != i {
			continue
		}
		for _, r := range w.Reports {
			if r.Component == component && r.Running != nil {
				return r.Running.Ref()
			}
		}
	}
	return active
}
