package inspectcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/update"
)

// describeSettings returns a line about the swarm's fleet configuration, and one about this robot's.
// There are none in a swarm that does not use settings.
func describeSettings(s *node.Status) (lines []string) {
	for _, comp := range s.Components {
		if comp.Name == fleetconfig.Component {
			lines = append(lines, describeActiveSettings(comp, s.Others))
		}
	}
	for _, here := range s.Here {
		if here.Name != fleetconfig.Component {
			continue
		}
		text := "this robot " + here.Describe()
		switch {
		case here.ResultValue() == member.Failed:
			text += fmt.Sprintf("; version %s has failed: %s", here.Release, here.Why())
		case here.PhaseValue() != member.Committed && here.Reason != "":
			text += fmt.Sprintf(" (phase %s): %s", here.Phase, here.Why())
		case here.PhaseValue() != member.Committed:
			text += fmt.Sprintf(" (phase %s)", here.Phase)
		}
		lines = append(lines, text)
	}
	return lines
}

func describeActiveSettings(comp node.SwarmComponent, others []node.RunsOn) string {
	text := fmt.Sprintf("version %s is active", comp.Active)
	if comp.Active == nil {
		text = "no version is active yet"
	} else if comp.Previous != nil {
		text += fmt.Sprintf(" (previous: %s)", comp.Previous)
	}
	for _, o := range others {
		switch robots := human.Count(o.Robots, "robot"); {
		case o.Component != comp.Name:
		case o.Release.Digest != update.Packaged.Digest:
			text += fmt.Sprintf("; %s on version %s", robots, &o.Release)
		case comp.Active != nil:
			text += "; " + robots + " without settings"
		}
	}
	return text
}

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

// congestionRows returns the rows about the TCP congestion control algorithm in use. If the kernel
// has refused the configured algorithm, the rows explain how to enable it. This is not a warning,
// because the node works with either algorithm.
func congestionRows(c node.CongestionControl) [][]string {
	const label = "Congestion"
	switch {
	case c.Configured == "": // an older agent
		return nil
	case c.InUse == "":
		return [][]string{{label, "unknown until the first connection (transfer.congestion_control: " + c.Configured + ")"}}
	case c.Reason == "":
		return [][]string{{label, fmt.Sprintf("%s (transfer.congestion_control: %s)", c.InUse, c.Configured)}}
	}
	want, text := c.Configured, fmt.Sprintf("%s; %s is configured, but ", c.InUse, c.Configured)
	if want == "auto" {
		want, text = "bbr", c.InUse+"; BBR is faster on lossy links, but "
	}
	switch c.Reason {
	case node.CongestionDenied:
		text += "the kernel does not permit it"
	case node.CongestionMissing:
		text += "its kernel module is missing or not loaded"
	case node.CongestionUnsupported:
		return [][]string{{label, text + "Starling can select it only on Linux"}}
	default:
		return [][]string{{label, text + "selecting it failed"}}
	}
	rows := [][]string{
		{label, text},
		{"", "to enable it for new connections, until the next boot:"},
		{"", "  sudo modprobe tcp_" + want},
		{"", `  sudo sysctl -w net.ipv4.tcp_allowed_congestion_control="$(cat /proc/sys/net/ipv4/tcp_allowed_congestion_control) ` + want + `"`},
	}
	if want == "bbr" {
		rows = append(rows, []string{"", `the Debian package and "starling join --service" do this at every boot (starling-bbr.service)`})
	}
	return rows
}
