package main

import (
	"bytes"
	"math"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/scenario"
)

func TestBestPossible(t *testing.T) {
	for _, c := range []struct {
		linkCase
		seconds float64
	}{
		{delayCase, 14.0}, {lossCase, 14.3}, {burstsCase, 15.6}, {canaryCase, 33.0}, {fadesCase, 37.4}, {sharedCase, 28.6},
		{farCase, 35.1}, {slowCase, 54.3}, {weakUplinksCase, 27.7}, {oneChannelCase, 43.0},
	} {
		require.InDelta(t, c.seconds, c.best(int64(c.sizeMiB)*mib), 0.05, c.name)
	}
}

// TestScenariosMatchCases keeps the simulated links equal to the emulated ones.
func TestScenariosMatchCases(t *testing.T) {
	for _, c := range forecastLinkCases {
		t.Run(c.name, func(t *testing.T) {
			text, err := os.ReadFile("swarms/" + c.name + ".yaml")
			require.NoError(t, err)
			s, err := scenario.Parse(c.name, text)
			require.NoError(t, err)
			l := s.World.Links[0]
			simulated := link{Delay: *l.Latency}
			if l.Jitter != nil {
				simulated.Jitter = *l.Jitter
			}
			for _, f := range s.Faults {
				simulated.Loss = f.Loss.Rate.Float()
				if f.Loss.Burst > 1 {
					simulated.Burst = float64(f.Loss.Burst)
				}
			}
			if radio, _ := fabric.Preset(s.Fleet[0].Radio); radio.Shared {
				// The emulator's channel carries the segments, and one acknowledgement for every two.
				radio.Rate, radio.Loss = float64(*l.Rate), l.Loss.Float()
				require.InEpsilon(t, 8*mib*(segment+1.5*headers)/segment/c.link.ChannelRate, radio.Airtime(mib).Seconds(), 0.01)
				simulated.ChannelRate = c.link.ChannelRate
			} else {
				// The first entry describes the robots, and the last the laptop.
				for member, l := range []scenario.Link{s.World.Links[len(s.World.Links)-1], l} {
					u := c.uplink.of(member)
					require.EqualValues(t, u.bitsPerSec, *l.Rate)
					require.InDelta(t, float64(u.bitsPerSec)/8*u.queue.Seconds()+float64(u.bucketBytes), float64(*l.Queue), 1024)
				}
			}
			require.Equal(t, c.link, simulated)
			require.EqualValues(t, c.sizeMiB*mib, s.Releases[1].Size)
			require.Equal(t, c.fleetSize(), s.Fleet[0].Count)
			require.Equal(t, c.canary, s.Story[1].Ship.Prefetch == "stage")
		})
	}
}

func TestStreamQuality(t *testing.T) {
	start := time.Unix(1000, 0)
	packets := make([]packet, 300)
	for i := range packets {
		packets[i].sent = start.Add(time.Duration(i) * time.Second)
		if i < 200 {
			packets[i].arrived = packets[i].sent.Add(time.Duration(200-i) * ms)
		}
	}
	q := quality(packets, packets[100].sent, packets[225].sent)
	require.InDelta(t, 95, q.p95Millis, 1e-9)
	require.InDelta(t, 20, q.lossPercent, 1e-9)
	require.True(t, math.IsNaN(quality(packets, start, start).p95Millis))
}

// TestCongestionControl checks that sockets start with cubic whatever the host's default is, and
// that the kernel refuses a change in the cases without BBR. Every kernel has reno.
func TestCongestionControl(t *testing.T) {
	if err := canUseNetns(); err != nil {
		t.Skip(err)
	}
	b := &bench{bin: t.TempDir()}
	for _, c := range []linkCase{delayCase, delayCase.withoutBBR(0)} {
		t.Run(c.name, func(t *testing.T) {
			w, err := c.calmNetwork(t.Context(), b, 1, 0)
			require.NoError(t, err)
			defer func() { require.NoError(t, w.close()) }()
			var listener net.Listener
			var conn net.Conn
			require.NoError(t, w.inside(0, func() (err error) { listener, err = net.Listen("tcp", w.addr(0)+":0"); return err }))
			defer listener.Close()
			began := time.Now()
			require.NoError(t, w.inside(1, func() (err error) { conn, err = net.Dial("tcp", listener.Addr().String()); return err }))
			defer conn.Close()
			require.GreaterOrEqual(t, time.Since(began), 2*c.link.Delay)
			socket, err := conn.(*net.TCPConn).File()
			require.NoError(t, err)
			defer socket.Close()
			name, err := unix.GetsockoptString(int(socket.Fd()), unix.IPPROTO_TCP, unix.TCP_CONGESTION)
			require.NoError(t, err)
			require.Equal(t, "cubic", strings.TrimRight(name, "\x00"))
			err = unix.SetsockoptString(int(socket.Fd()), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "reno")
			if c.uplink.refuseBBR {
				require.ErrorIs(t, err, unix.EPERM)
			} else {
				require.NoError(t, err)
			}
		})
	}
}

// TestPlainServersRunFromTheCommandLine runs both plain servers from the command line to the table,
// with the laptop's own uplink and with echoed traffic on a shared channel.
func TestPlainServersRunFromTheCommandLine(t *testing.T) {
	if err := canUseNetns(); err != nil {
		t.Skip(err)
	}
	bin := t.TempDir()
	output := func(system, name string) string {
		var out bytes.Buffer
		// The limit ends a transfer from a laptop with a robot's uplink, which would need 50 s.
		args := []string{"-n", "1", "-scale", "24", "-limit", "40s", "-bin", bin, "-dir", t.TempDir(), "-systems", system, name}
		require.NoError(t, command(t.Context(), args, &out), out.String())
		require.Regexp(t, system+` +\d+\.\d s +[1-9]`, out.String())
		return out.String()
	}
	output(serverCubic, "weak-uplinks")
	out := output(serverBBR, "one-channel")
	stream := regexp.MustCompile(`round trip before.*\+100 ms.*\n +server-bbr +(\d+\.\d) ms`).FindStringSubmatch(out)
	require.NotNil(t, stream, out)
	before, err := strconv.ParseFloat(stream[1], 64)
	require.NoError(t, err)
	require.GreaterOrEqual(t, before, 4.0, "the packets cross the link twice: %s", out)
}

// TestBadLinks runs small versions of the cases from the command line to the table.
func TestBadLinks(t *testing.T) {
	if err := canUseNetns(); err != nil {
		t.Skip(err)
	}
	common := []string{"-n", "1", "-bin", t.TempDir(), "-dir", t.TempDir()}
	output := func(args ...string) string {
		var out bytes.Buffer
		require.NoError(t, command(t.Context(), append(common, args...), &out), out.String())
		return out.String()
	}
	out := output("-scale", "16", "neighbour-delay", "shared-channel")
	stream := regexp.MustCompile(`nodes +(\d+\.\d) ms +\d+\.\d ms +\w+ +0\.00 % `).FindStringSubmatch(out)
	require.NotNil(t, stream, out)
	before, err := strconv.ParseFloat(stream[1], 64)
	require.NoError(t, err)
	require.GreaterOrEqual(t, before, 30.0, "the stream crosses the emulated link: %s", out)
	require.Regexp(t, `leader changes.*\n +nodes +[1-9]\d* +\d+ +\d+ +(met|MISSED)`, out)

	out = output("-limit", "8s", "-systems", "nodes,aria2", "link-loss", "link-first-start")
	require.Regexp(t, `nodes +> 8 s +> 0\.56 +1\.25: MISSED +- +[1-9]\d? % after 8 s`, out)
	require.Regexp(t, `60 s: (met|MISSED)`, out)
	if _, err := exec.LookPath("aria2c"); err != nil {
		t.Skip("the rest needs aria2")
	}
	require.Regexp(t, `aria2 +> 8 s .* \d\d? % after 8 s`, out)
}
