package inspectcmd

import (
	"bytes"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node"
)

func TestStatusShowsTheCongestionControl(t *testing.T) {
	status := func(configured, inUse string, reason node.CongestionReason) string {
		var out bytes.Buffer
		s := &node.Status{Joined: true}
		s.Transfer.CongestionControl = node.CongestionControl{Configured: configured, InUse: inUse, Reason: reason}
		printStatus(&cli.Env{Out: &out, Verbose: true}, s, nil, nil)
		require.NotContains(t, out.String(), "!", "a hint, not a warning")
		if rows := regexp.MustCompile(`(?s)\nCongestion +(.*)\nSeen by`).FindStringSubmatch(out.String()); rows != nil {
			return regexp.MustCompile(`\n +`).ReplaceAllString(rows[1], "\n")
		}
		return ""
	}
	require.Empty(t, status("", "", ""), "an older agent")
	require.Equal(t, "unknown until the first connection (transfer.congestion_control: auto)", status("auto", "", ""))
	require.Equal(t, "bbr (transfer.congestion_control: auto)", status("auto", "bbr", ""))
	require.Equal(t, "cubic (transfer.congestion_control: system)", status("system", "cubic", ""))
	require.Equal(t, `cubic; BBR is faster on lossy links, but the kernel does not permit it
to enable it for new connections, until the next boot:
sudo modprobe tcp_bbr
sudo sysctl -w net.ipv4.tcp_allowed_congestion_control="$(cat /proc/sys/net/ipv4/tcp_allowed_congestion_control) bbr"
the Debian package and "starling join --service" do this at every boot (starling-bbr.service)`, status("auto", "cubic", node.CongestionDenied))
	require.Equal(t, `cubic; vegas is configured, but its kernel module is missing or not loaded
to enable it for new connections, until the next boot:
sudo modprobe tcp_vegas
sudo sysctl -w net.ipv4.tcp_allowed_congestion_control="$(cat /proc/sys/net/ipv4/tcp_allowed_congestion_control) vegas"`, status("vegas", "cubic", node.CongestionMissing))
	require.Equal(t, "system; BBR is faster on lossy links, but Starling can select it only on Linux", status("auto", "system", node.CongestionUnsupported))
	require.Equal(t, "cubic; bbr is configured, but selecting it failed", status("bbr", "cubic", node.CongestionFailed))
}
