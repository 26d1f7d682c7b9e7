package status

import (
	"slices"

	"github.com/starling-swarm/starling/node/internal/model"
)

// warnMirror warns on a base station about the most urgent image that it cannot download. An image that
// no robot needs may well be lost, so it causes a warning only if the disk is full.
func warnMirror(c *localCheck) {
	i := slices.IndexFunc(c.machine.Mirrored, func(x model.MirroredImage) bool { return x.Needed && x.Problem != "" || x.DiskFull })
	if i < 0 {
		return
	}
	x, next := c.machine.Mirrored[i], "switch on the laptop that shipped the release, or run: starling release import FILE.star"
	if x.DiskFull {
		next = "free space on the disk that holds " + c.machine.Dir + ", or " + reduceReserveHint
	}
	c.warn(true, "base_incomplete", next, "this base station cannot download %s: %s", model.DescribeImage(&x.Release, x.Variant), x.Problem)
}
