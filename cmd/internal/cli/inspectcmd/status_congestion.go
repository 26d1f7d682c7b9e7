package inspectcmd

import (
	"fmt"

	"github.com/starling-swarm/starling/node"
)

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
