package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

const (
	// stickRate is what a USB stick reads and writes, in bytes per second; stickVisit is
	// what a person needs for each robot besides.
	stickRate  = 20e6
	stickVisit = 2 * time.Minute
	// overheadPermille adds a tenth to the transfer time, for forwarding between robots.
	overheadPermille = 1100
)

// A cost is what a rollout puts on the links, before anything is compressed or packed.
type cost struct {
	Robots int `json:"robots"` // that lack something
	// Most is what one robot lacks at most, Total what all lack together.
	Most  int64 `json:"most_bytes"`
	Total int64 `json:"total_bytes"`
	// Whole says that the older images are not known here, and count as nothing.
	Whole bool `json:"whole_images"`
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
	// MinSeconds is the time that Most takes at Limit, however fast the links are; 0 without a limit.
	MinSeconds int64 `json:"min_seconds"`
	// StickSeconds is how long a person with a USB stick takes.
	StickSeconds int64 `json:"stick_seconds"`
}

// estimate computes the cost from the bytes that each robot lacks, this machine's measurements and
// limits, and the plan's limits.
func estimate(lacks []int64, t *node.Transfer, by rollout.Transfer) cost {
	c := cost{Shared: t.Profile == "mesh" || t.Profile == "narrow"}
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

// medianRate returns the median upload rate of the measured links, the lower one if there are two,
// and their number. Download rates do not count: links are often asymmetric.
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

// duration returns the estimated transfer time, or else its lower bound, with the words that
// distinguish the two. It returns 0 if neither is known.
func (c *cost) duration() (d time.Duration, qualifier string) {
	if c.Links > 0 {
		return time.Duration(c.Seconds) * time.Second, "about"
	}
	return time.Duration(c.MinSeconds) * time.Second, "at least"
}

// lowerRate is the lower of two rates, of which 0 is none.
func lowerRate(a, b int64) int64 {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}

// cost is what this rollout puts on the links. What the agent does not know of older
// images counts as if robots had nothing.
func (p *draftPlan) costOf(ctx context.Context, v *view, all *node.Nodes) (cost, error) {
	missing, whole, err := p.missing(ctx, v)
	if err != nil {
		return cost{}, err
	}
	var lacks []int64
	for _, m := range v.roster.Robots() {
		w := p.release.For(m.Labels)
		if w == nil || p.preview.Apart.Has(int(m.Index)) {
			continue
		}
		switch runs := running(all, m.Index, p.plan.Component, p.plan.From.Digest); {
		case runs == p.plan.Release.Digest:
		case runs == p.plan.From.Digest && !runs.IsZero():
			lacks = append(lacks, missing[w.Name])
		default:
			lacks = append(lacks, int64(w.Bytes))
		}
	}
	c := estimate(lacks, &v.status.Transfer, p.plan.Transfer)
	c.Whole = whole
	return c, nil
}

// missing is what a robot on the older release lacks, by variant.
func (p *draftPlan) missing(ctx context.Context, v *view) (bytes map[string]int64, whole bool, err error) {
	bytes = map[string]int64{}
	for _, w := range p.release.Variants {
		bytes[w.Name] = int64(w.Bytes)
	}
	if p.plan.From.IsZero() {
		return bytes, false, nil
	}
	fresh := &comparedRelease{rel: p.release, agent: v}
	if p.star != "" {
		b, err := bundle.Open(p.star)
		if err != nil {
			return nil, false, err
		}
		defer b.Close() //nolint:errcheck // open for reading only
		fresh = &comparedRelease{rel: p.release, file: b}
	}
	rel, _, err := v.document(ctx, p.plan.From)
	if err != nil {
		return bytes, true, nil //nolint:nilerr // an agent need not have what is old
	}
	d, err := diff(ctx, &comparedRelease{rel: rel, agent: v}, fresh, nil)
	if err != nil {
		return bytes, true, nil //nolint:nilerr // nor its manifests
	}
	for _, w := range d.Variants {
		bytes[w.Variant] = w.Missing
	}
	return bytes, false, nil
}

// running is what a robot last said it runs of a component, or else the release that
// the swarm runs.
func running(all *node.Nodes, i member.Index, component string, active manifest.Digest) manifest.Digest {
	for _, w := range all.Nodes {
		if w.Index != i {
			continue
		}
		for _, r := range w.Reports {
			if r.Component == component && r.Running != nil {
				return r.Running.Digest
			}
		}
	}
	return active
}

// sayCost says what is to be sent, how long that takes, and whether there is a quicker
// way.
func (c *cli) sayCost(x *cost, star string) {
	if x.Robots == 0 {
		c.say("nothing is to be sent: the robots have it")
		return
	}
	c.say("to send: %s, before it is compressed and packed: %d robots lack up to %s each%s", bytesWords(x.Total), x.Robots, bytesWords(x.Most), wholeWords(x))
	c.say("transfer time: %s", transferTimeWords(x))
	if d, _ := x.duration(); time.Duration(x.StickSeconds)*time.Second < d {
		c.say("%s a USB stick is faster: about %s for a person who goes to %d robots with %s", c.paint(yellow, "!"),
			span(time.Duration(x.StickSeconds)*time.Second), x.Robots, star)
		c.next("on each robot: starling release import %s; then it copies from there what it would fetch", human.ShellQuote(star))
	}
}

func wholeWords(x *cost) string {
	if x.Whole {
		return " (what they run is not known here, so all of it counts)"
	}
	return ""
}

func transferTimeWords(x *cost) string {
	d, qualifier := x.duration()
	if x.Links == 0 {
		text := "unknown, no link speed has been measured yet"
		if d > 0 {
			text += fmt.Sprintf("; %s %s for this size at the rate limit of %s/s", qualifier, roughly(d), bytesWords(x.Limit))
		}
		return text
	}
	how := "if all robots download at once"
	if x.Shared {
		how = "of airtime on one shared radio"
	}
	text := fmt.Sprintf("%s %s %s, at %s/s (measured earlier on %s)", qualifier, roughly(d), how, bytesWords(x.Rate), count(x.Links, "link"))
	if x.Limit > 0 && x.Limit < x.Rate {
		text += fmt.Sprintf(", limited to %s/s per machine", bytesWords(x.Limit))
	}
	return text
}
