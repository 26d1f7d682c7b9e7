package releasebuild

import (
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/cmd/internal/compose"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// checkProcessor returns an error if a variant matches a robot that cannot run the variant's
// container images. The parameter source names the images in the error. platform is the images'
// platform, and may be empty.
func checkProcessor(v *bundle.VariantSpec, source, platform string, robots []member.Member) error {
	parts := strings.Split(platform, "/")
	if len(parts) < 2 || parts[1] == "" {
		return nil
	}
	platform = parts[0] + "/" + parts[1] // robots do not report a variant such as v7
	for _, robot := range robots {
		has := robot.Labels[member.PlatformLabel]
		// The label describes the node's build, which may be 32-bit on a 64-bit system.
		if has == "" || !matchesLabels(v.Robots(), robot.Labels) || compose.CanRun(has, platform) || compose.CanRun(platform, has) {
			continue
		}
		return problem.New(api.Failed, "pull or build the images with --platform "+has+
			"; for a mixed fleet, use one --variant NAME=PATH,platform=OS/ARCH for each platform",
			"the images of %s are for %s, but %s is %s", source, platform, robot.ID, has)
	}
	return nil
}
