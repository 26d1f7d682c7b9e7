package follow

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// wholeImage is the progress of a complete download. Robots report progress in per mille.
const wholeImage = 1000

// downloads follows the robots that download a rollout's release. A robot that has finished still
// counts until all have, so that the total does not move backwards.
type downloads struct {
	release *manifest.Release // gives the image sizes; nil if the agent does not have it
	robots  map[member.ID]*estimator
}

// downloadProgress is the combined progress of the robots that download.
type downloadProgress struct {
	robots      []member.ID // reachable, and still downloading
	unreachable int
	permille    int
	done, total int64         // bytes; 0 if the image sizes are unknown
	rate        float64       // bytes per second, of all robots together; 0 is unknown
	left        time.Duration // until the slowest robot has finished; 0 is unknown
	stalled     []member.ID
	stalledFor  time.Duration // the shortest of the stalls
}

// downloading reports whether a robot is downloading the rollout's release, according to the
// robot's last report.
func downloading(n *node.NodeView, r *node.RolloutView) bool {
	rep := reportOn(n, r)
	return rep != nil && rep.PhaseValue() == member.Fetching
}

// update computes the combined download progress from the robots' newest reports. It returns nil if
// no robot is downloading.
func (d *downloads) update(all *node.Nodes, r *node.RolloutView) *downloadProgress {
	if d.robots == nil {
		d.robots = map[member.ID]*estimator{}
	}
	p := &downloadProgress{}
	counted, allKnown := 0, true
	for i := range all.Nodes {
		n := &all.Nodes[i]
		rep, size := reportOn(n, r), d.imageSize(n)
		permille := wholeImage
		switch {
		case downloading(n, r) && !n.Online():
			p.unreachable++
			continue
		case downloading(n, r):
			e := d.estimate(n.ID, rep, all.Time)
			p.add(n.ID, e, size)
			permille, allKnown = int(rep.Progress), allKnown && e.Left > 0
		case rep == nil || d.robots[n.ID] == nil || rep.PhaseValue() == member.Idle: // idle: it gave up
			continue
		}
		counted++
		p.permille += permille
		p.done += size * int64(permille) / wholeImage
		p.total += size
	}
	if len(p.robots)+p.unreachable == 0 {
		clear(d.robots)
		return nil
	}
	p.permille /= max(counted, 1)
	if !allKnown {
		p.left = 0
	}
	return p
}

func (d *downloads) estimate(id member.ID, rep *node.ReportView, now time.Time) estimate {
	e := d.robots[id]
	if e == nil {
		e = &estimator{}
		d.robots[id] = e
	}
	e.Observe(now.Add(-time.Duration(rep.AgeSeconds)*time.Second), int64(rep.Progress))
	return e.Estimate(now, wholeImage)
}

// imageSize returns the size in bytes of a robot's image, or 0 if it is unknown.
func (d *downloads) imageSize(n *node.NodeView) int64 {
	if d.release == nil {
		return 0
	}
	if v := d.release.For(n.Labels); v != nil {
		return int64(v.Bytes)
	}
	return 0
}

func (p *downloadProgress) add(id member.ID, e estimate, size int64) {
	p.robots = append(p.robots, id)
	p.rate += e.Rate * float64(size) / wholeImage
	p.left = max(p.left, e.Left)
	if e.Stalled > 0 {
		if p.stalled = append(p.stalled, id); len(p.stalled) == 1 || e.Stalled < p.stalledFor {
			p.stalledFor = e.Stalled
		}
	}
}

// String returns, for example, "downloading 42%, 410.0 KiB/s, 12s left, 3.4 MiB of 8.0 MiB, r1".
// The most useful figures come first, because a narrow terminal cuts off the end.
func (p *downloadProgress) String() string {
	if len(p.robots) == 0 {
		return fmt.Sprintf("download waiting for %s (unreachable)", human.Count(p.unreachable, "robot"))
	}
	text := fmt.Sprintf("downloading %d%%, ", p.permille/10)
	if p.rate >= 1 {
		text += human.FormatBytes(int64(p.rate)) + "/s, "
	}
	switch {
	case p.left > 0 && len(p.robots) > 1: // the rate is that of all robots together
		text += cli.FormatEstimate(p.left) + " left for the slowest, "
	case p.left > 0:
		text += cli.FormatEstimate(p.left) + " left, "
	}
	if len(p.stalled) > 0 {
		text += fmt.Sprintf("%s stalled for %s, ", nameOrCount(p.stalled), cli.FormatEstimate(p.stalledFor))
	}
	if p.total > 0 {
		text += fmt.Sprintf("%s of %s, ", human.FormatBytes(p.done), human.FormatBytes(p.total))
	}
	text += nameOrCount(p.robots)
	if p.unreachable > 0 {
		text += fmt.Sprintf(", %d unreachable", p.unreachable)
	}
	return text
}

func nameOrCount(robots []member.ID) string {
	if len(robots) == 1 {
		return string(robots[0])
	}
	return human.Count(len(robots), "robot")
}
