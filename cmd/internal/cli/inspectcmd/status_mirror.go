package inspectcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node"
)

// describeMirrored returns one line for each release that a base station keeps. The images of a release
// are adjacent in the list.
func describeMirrored(all []node.MirroredImage) (lines []string) {
	for len(all) > 0 {
		release, n := all[0].Release, len(all)
		if next := slices.IndexFunc(all, func(x node.MirroredImage) bool { return x.Release != release }); next >= 0 {
			n = next
		}
		var variants []string
		var bytes, downloaded int64
		complete, problem := true, ""
		for _, x := range all[:n] {
			if x.Variant != "" && x.Variant != "all" {
				variants = append(variants, x.Variant)
			}
			if x.Problem != "" && problem == "" {
				problem = "; " + x.Problem
			}
			bytes, downloaded, complete = bytes+x.Bytes, downloaded+x.Bytes*int64(x.Progress)/1000, complete && x.Progress == 1000
		}
		line, state := release.Component+" "+release.String(), "complete, "+human.FormatBytes(bytes)
		if len(variants) > 0 {
			line += " (" + strings.Join(variants, ", ") + ")"
		}
		if !complete {
			state = fmt.Sprintf("%d%% downloaded%s", downloaded*100/max(bytes, 1), problem)
		}
		lines, all = append(lines, line+": "+state), all[n:]
	}
	return lines
}
