package fabric

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// at adds a host at a site.
func (w world) at(site string, r Radio) *Host {
	w.t.Helper()
	h := w.host(r)
	require.NoError(w.t, h.MoveToSite(site))
	return h
}

// receive returns the source of the next packet, or nil if none arrives within a second.
func (w world) receive(p net.PacketConn) net.Addr {
	w.t.Helper()
	require.NoError(w.t, p.SetReadDeadline(time.Now().Add(time.Second)))
	_, from, err := p.ReadFrom(make([]byte, 16))
	if isTimeout(err) {
		return nil
	}
	require.NoError(w.t, err)
	return from
}

// passes sends a byte from one end of a stream to the other.
func (w world) passes(from, to net.Conn) bool {
	w.t.Helper()
	_, err := from.Write([]byte{1})
	require.NoError(w.t, err)
	require.NoError(w.t, to.SetReadDeadline(time.Now().Add(10*time.Second)))
	_, err = io.ReadFull(to, make([]byte, 1))
	return err == nil
}

func TestNATAllowsOnlyOutboundStreams(t *testing.T) {
	bubble(t, Config{}, func(t *testing.T, w world) {
		require.NoError(t, w.AddSite(Site{Name: "home", NAT: true}))
		outside, a, b, alone := w.host(plain), w.at("home", plain), w.at("home", plain), w.host(plain)
		require.NoError(t, alone.MoveBehindNAT())
		require.Equal(t, a.IP(), alone.IP(), "private subnets overlap")

		c, s := w.stream(a, outside)
		require.Equal(t, "192.168.64.2:32768", c.LocalAddr().String())
		require.Equal(t, "198.18.0.1:32768", s.RemoteAddr().String())
		require.True(t, w.passes(s, c))
		_, s = w.stream(b, outside)
		require.Equal(t, "198.18.0.1:32769", s.RemoteAddr().String())
		_, s = w.stream(a, b)
		require.Equal(t, "192.168.64.2", s.RemoteAddr().(*net.TCPAddr).IP.String())

		w.listen(b)
		for _, from := range []*Host{outside, alone} {
			for _, addr := range []string{b.IP() + ":7947", "198.18.0.1:7947"} {
				_, err := from.Dial(context.Background(), addr)
				require.ErrorIs(t, err, errTimedOut, "%s to %s", from.Name(), addr)
			}
		}
	})
}

func TestNATMapsDatagrams(t *testing.T) {
	bubble(t, Config{}, func(t *testing.T, w world) {
		require.NoError(t, w.AddSite(Site{Name: "home", NAT: true}))
		outside, stranger, a, b := w.host(plain), w.host(plain), w.at("home", plain), w.at("home", plain)
		server, other, pa, pb := w.packets(outside), w.packets(stranger), w.packets(a), w.packets(b)
		w.send(server, to(a), 1, 2, 0)
		require.Nil(t, w.receive(pa), "the private address is not routed")

		w.send(pa, to(outside), 1, 2, 0)
		publicA := w.receive(server)
		require.Equal(t, "198.18.0.1:7946", publicA.String())
		w.send(pb, to(outside), 1, 2, 0)
		publicB := w.receive(server)
		require.Equal(t, "198.18.0.1:32768", publicB.String())

		w.send(other, publicA, 1, 2, 0)
		require.Nil(t, w.receive(pa), "only the contacted socket may respond")
		for range 3 { // responses keep the mapping alive
			w.send(server, publicB, 1, 2, natPacketTimeout*2/3)
			require.Equal(t, to(outside).String(), w.receive(pb).String())
		}
		w.send(server, publicA, 1, 2, 0)
		require.Nil(t, w.receive(pa), "the mapping has expired")
	})
}

func TestNATForgetsIdleStreams(t *testing.T) {
	bubble(t, Config{NATTimeout: time.Minute}, func(t *testing.T, w world) {
		outside, inside := w.host(plain), w.host(plain)
		require.NoError(t, inside.MoveBehindNAT())
		c, s := w.stream(inside, outside)
		for range 3 {
			time.Sleep(50 * time.Second)
			require.True(t, w.passes(s, c))
		}
		time.Sleep(time.Minute)
		require.False(t, w.passes(s, c))
		require.False(t, w.passes(c, s))
		_, err := c.Write([]byte{1})
		require.ErrorIs(t, err, errPipe, "the inside end was reset")
	})
}

func TestHostMovesBehindNATAndBack(t *testing.T) {
	bubble(t, Config{}, func(t *testing.T, w world) {
		robot, laptop := w.host(plain), w.host(plain)
		before := laptop.IP()
		c, s := w.stream(robot, laptop)
		require.NoError(t, laptop.MoveBehindNAT())
		require.False(t, w.passes(c, s))
		require.False(t, laptop.SameSite(robot))
		l := w.listen(laptop)
		_, err := robot.Dial(context.Background(), before+":7947")
		require.ErrorIs(t, err, errTimedOut)
		require.NoError(t, l.Close())
		w.stream(laptop, robot)

		require.NoError(t, laptop.Renumber())
		require.Equal(t, "192.168.64.3/19", laptop.Prefix().String())
		require.NoError(t, laptop.MoveToSite(""))
		require.Equal(t, before, laptop.IP())
		w.stream(robot, laptop)
		require.ErrorContains(t, laptop.MoveToSite(laptop.Name()), "unknown site")
	})
}

func TestUplinkIsSharedAndCounted(t *testing.T) {
	const size = 1 << 20
	bubble(t, Config{}, func(t *testing.T, w world) {
		require.NoError(t, w.AddSite(Site{Name: "north"}))
		require.NoError(t, w.AddSite(Site{Name: "south", Rate: 5e6, RoundTrip: 80 * time.Millisecond}))
		require.ErrorContains(t, w.AddSite(Site{Name: "south"}), "must be unique")
		n1, n2, s1, s2 := w.at("north", LAN), w.at("north", LAN), w.at("south", LAN), w.at("south", LAN)
		require.Equal(t, "10.255.0.2/16", n1.Prefix().String())
		require.Equal(t, "10.254.0.3/16", s2.Prefix().String())

		c1, d1 := w.stream(n1, s1)
		c2, d2 := w.stream(n2, s2)
		info, err := c1.(Socket).TCPInfo()
		require.NoError(t, err)
		require.InDelta(t, 80, info.MinRTT.Milliseconds(), 1)
		began, done := time.Now(), make(chan struct{})
		go func() { defer close(done); w.transfer(c2, d2, size) }()
		w.transfer(c1, d1, size)
		<-done
		require.InEpsilon(t, 2*size*8/5e6, time.Since(began).Seconds(), 0.15)

		local, peer := w.stream(s1, s2)
		w.transfer(local, peer, size)
		north, south := w.Traffic().Uplinks[0].Ports[7947], w.Traffic().Uplinks[1].Ports[7947]
		require.EqualValues(t, 2*size, south.StreamPayload())
		require.Greater(t, south.ReceivedBytes, uint64(2*size))
		require.Equal(t, south.ReceivedBytes, north.SentBytes)

		lift := w.apply(UplinkDown{Site: "south"})
		require.False(t, w.Reach(n1.Index(), s1.Index()))
		require.Equal(t, [][]int{{0, 1}, {2, 3}}, w.Islands())
		lift()
		require.True(t, w.Reach(n1.Index(), s1.Index()))
	})
}

func TestAccessPointAirtime(t *testing.T) {
	const size = 8 << 20
	for _, c := range []struct {
		name      string
		from, to  Radio
		crossings float64
	}{{"down", LAN, WiFi, 1}, {"up", WiFi, LAN, 1}, {"between clients", WiFi, WiFi, 2}} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, Config{}, func(t *testing.T, w world) {
				from, to := w.stream(w.host(c.from), w.host(c.to))
				require.NoError(t, from.(Socket).SetCongestionControl(bbr))
				began := time.Now()
				w.transfer(from, to, size)
				want := c.crossings * WiFi.Airtime(size).Seconds()
				require.InEpsilon(t, want, w.Traffic().Airtime[7947].Seconds(), 0.02)
				require.InEpsilon(t, want, time.Since(began).Seconds(), 0.15)
			})
		})
	}
}

func TestEachSiteHasItsOwnChannel(t *testing.T) {
	bubble(t, Config{}, func(t *testing.T, w world) {
		require.NoError(t, w.AddSite(Site{Name: "south"}))
		w.stream(w.host(WiFi), w.at("south", WiFi))
		cells := w.Traffic().Cells
		require.Len(t, cells, 2)
		require.Equal(t, []string{"wifi", "wifi@south"}, []string{cells[0].Radio, cells[1].Radio})
		require.False(t, w.Reach(w.host(channel).Index(), w.at("south", channel).Index()))
	})
}
