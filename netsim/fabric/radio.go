package fabric

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
)

// A Point is a position in metres.
type Point struct{ X, Y, Z float64 }

func (p Point) validate() error {
	for _, v := range []float64{p.X, p.Y, p.Z} {
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return fmt.Errorf("fabric: invalid position %v", p)
		}
	}
	return nil
}

func (p Point) distance(q Point) float64 {
	return math.Sqrt((p.X-q.X)*(p.X-q.X) + (p.Y-q.Y)*(p.Y-q.Y) + (p.Z-q.Z)*(p.Z-q.Z))
}

// A Burst models correlated losses (Gilbert 1960, Elliott 1963). A link alternates between a good
// and a bad state, and loses packets in the bad state.
type Burst struct {
	Begin float64 // probability per packet of changing from the good to the bad state
	End   float64 // probability per packet of changing back; 1/End is the mean burst length
	Share float64 // loss rate in the bad state
}

// mean returns the long-run loss rate.
func (b Burst) mean() float64 {
	if b.Begin == 0 {
		return 0
	}
	return b.Begin / (b.Begin + b.End) * b.Share
}

func (b Burst) validate() error {
	if !isShare(b.Begin) || !isShare(b.End) || !isShare(b.Share) || b.Begin > 0 && b.End == 0 {
		return fmt.Errorf("fabric: invalid burst %+v: expected three probabilities from 0 to 1, and a burst must be able to end", b)
	}
	return nil
}

func isShare(v float64) bool { return v >= 0 && v <= 1 } // false for NaN

// A Radio describes a host's network interface, and the properties of one hop between two hosts
// with that interface. Start from a copy of a preset.
type Radio struct {
	// Name identifies the radio type. Hosts with a limited range can reach only hosts of the same
	// type.
	Name string
	// Range is the transmission range in metres. Zero means unlimited, as through a switch or a
	// provider. From 80 % of the range, the loss rate rises smoothly to 1.
	Range float64
	// Shared means that nearby hosts share one channel, and therefore Rate. Otherwise, each host
	// has an uplink of Rate and a downlink of Down.
	Shared bool
	// AccessPoint means that the host is a client of its site's access point. A packet then crosses
	// the shared channel once on its way from the sender, and once on its way to the receiver. It
	// requires Shared and an unlimited Range.
	AccessPoint bool
	// Classes means that urgent packets have priority on the shared channel, as with WMM, the
	// access categories of IEEE 802.11e. See Host.Urgent.
	Classes bool
	// Rate and Down are in bits per second. If Down is zero, Rate is used.
	Rate, Down float64
	// Overhead is the fixed transmission time of each packet: preamble, channel contention and
	// link-layer acknowledgement.
	Overhead time.Duration
	// Latency is the delay of one hop. Between different radio types, the mean of both ends is
	// used.
	Latency time.Duration
	// Jitter is the mean of an exponentially distributed delay that is added to Latency.
	Jitter time.Duration
	// Loss is the loss rate at close range. Between different radio types, the mean of both ends is
	// used. The sender's Burst, if set, causes additional losses.
	Loss  float64
	Burst Burst
	// MTU is the maximum size of an IP packet in bytes. Larger datagrams are dropped. Streams size
	// their packets to fit.
	MTU int
	// Queue is the size in bytes of the send queue, and of the queue in front of the host's
	// downlink. Packets that do not fit are dropped.
	Queue int
	// Duty is the duty cycle: the maximum fraction of time that a host may transmit. Zero means no
	// limit.
	Duty float64
}

// The presets use typical datasheet values. Tune them to match the actual radio.
var (
	// LAN is a gigabit switch.
	LAN = Radio{Name: "lan", Rate: 1e9, Latency: 200 * time.Microsecond, Jitter: 20 * time.Microsecond, MTU: 1500, Queue: 512 << 10}
	// WiFiMesh is 802.11s/n between robots: 20 Mbit/s over one hop, and 1/h of that over h hops.
	WiFiMesh = Radio{Name: "wifi-mesh", Range: 150, Shared: true, Classes: true, Rate: 20e6, Overhead: 100 * time.Microsecond,
		Latency: 3 * time.Millisecond, Jitter: time.Millisecond, Loss: 0.02, MTU: 1500, Queue: 128 << 10}
	// WiFi is a client of an 802.11n access point that is wired to the LAN. Its latency and loss are
	// those between two clients; between a client and a wired host they are about half.
	WiFi = Radio{Name: "wifi", Shared: true, AccessPoint: true, Classes: true, Rate: 50e6, Overhead: 100 * time.Microsecond,
		Latency: 3 * time.Millisecond, Jitter: time.Millisecond, Loss: 0.002, MTU: 1500, Queue: 256 << 10}
	// Tactical is a military or industrial MANET radio.
	Tactical = Radio{Name: "tactical", Range: 3000, Shared: true, Rate: 10e6, Overhead: 300 * time.Microsecond,
		Latency: 10 * time.Millisecond, Jitter: 2 * time.Millisecond, Loss: 0.02, MTU: 1500, Queue: 128 << 10}
	// XBee is 802.15.4 with 6LoWPAN: 250 kbit/s raw, of which 80 are usable.
	XBee = Radio{Name: "xbee-802.15.4", Range: 500, Shared: true, Rate: 80e3, Overhead: 2 * time.Millisecond,
		Latency: 20 * time.Millisecond, Jitter: 5 * time.Millisecond, Loss: 0.05, MTU: 1280, Queue: 16 << 10}
	// XBee900 is a 900 MHz modem at its higher rate, IP adapted to its frames.
	XBee900 = Radio{Name: "xbee-900", Range: 10000, Shared: true, Rate: 200e3, Overhead: 5 * time.Millisecond,
		Latency: 100 * time.Millisecond, Jitter: 20 * time.Millisecond, Loss: 0.05, MTU: 1280, Queue: 16 << 10}
	// Crazyradio is the 2.4 GHz dongle of small drones. All hosts share 2 Mbit/s.
	Crazyradio = Radio{Name: "crazyradio", Range: 50, Shared: true, Rate: 2e6, Overhead: 200 * time.Microsecond,
		Latency: 1500 * time.Microsecond, Jitter: 200 * time.Microsecond, Loss: 0.02, MTU: 1280, Queue: 32 << 10}
	// LoRa is fast enough only for signed beacons. Europe allows a duty cycle of 1 %.
	LoRa = Radio{Name: "lora", Range: 8000, Shared: true, Rate: 5e3, Overhead: 50 * time.Millisecond,
		Latency: 300 * time.Millisecond, Jitter: 100 * time.Millisecond, Loss: 0.1, MTU: 1280, Queue: 4 << 10, Duty: 0.01}
	// LTE is a cellular network, routed through the provider.
	LTE = Radio{Name: "lte", Rate: 10e6, Latency: 50 * time.Millisecond, Jitter: 10 * time.Millisecond, Loss: 0.01, MTU: 1500, Queue: 256 << 10}
	// Satellite is a link over a geostationary satellite.
	Satellite = Radio{Name: "satellite", Rate: 1e6, Latency: 600 * time.Millisecond, Jitter: 20 * time.Millisecond, Loss: 0.01, MTU: 1500, Queue: 128 << 10}
)

// Presets returns all preset radios.
func Presets() []Radio {
	return []Radio{LAN, WiFiMesh, Tactical, XBee, XBee900, Crazyradio, LoRa, LTE, Satellite, WiFi}
}

// Preset returns the preset with the given name, and reports whether it exists.
func Preset(name string) (r Radio, ok bool) {
	all := Presets()
	return lists.Find(all, func(r Radio) bool { return r.Name == name })
}

func (r Radio) validate() error {
	var errs []error
	check := func(ok bool, what string, v any) {
		if !ok {
			errs = append(errs, fmt.Errorf("fabric: radio %q: %s cannot be %v", r.Name, what, v))
		}
	}
	check(r.Name != "", "the name", "empty")
	check(r.Range >= 0 && !math.IsInf(r.Range, 0), "the range", r.Range)
	check(r.Rate > 0 && !math.IsInf(r.Rate, 0), "the rate", r.Rate)
	check(r.Down >= 0 && !math.IsInf(r.Down, 0), "the downlink's rate", r.Down)
	check(!r.Shared || r.Down == 0, "the downlink's rate of a shared channel", r.Down)
	check(!r.AccessPoint || r.Shared && r.Range == 0, "the client of an access point", "unshared or limited in range")
	check(r.Overhead >= 0, "the overhead", r.Overhead)
	check(r.Latency >= 0, "the latency", r.Latency)
	check(r.Jitter >= 0, "the jitter", r.Jitter)
	check(isShare(r.Loss), "the packet loss", r.Loss)
	check(r.MTU >= minMTU, "the MTU", r.MTU)
	check(r.Queue > 0, "the queue size", r.Queue)
	check(isShare(r.Duty), "the duty cycle", r.Duty)
	return errors.Join(append(errs, r.Burst.validate())...)
}

// Airtime returns how long a stream of the given size occupies a shared channel if it crosses the
// channel once, at close range. It includes headers, acknowledgements and retransmissions. It is
// zero unless r is shared.
func (r Radio) Airtime(bytes int64) time.Duration {
	if !r.Shared {
		return 0
	}
	loss := r.Loss
	if r.AccessPoint {
		loss /= 2
	}
	c, mss := costOf(r.Rate, r.Overhead), int64(min(r.MTU-tcpHeader, maxMSS))
	packets := int((bytes + mss - 1) / mss)
	acks := (packets + 1) / 2
	return time.Duration(float64(c.work(packets, int(bytes)+packets*tcpHeader))/(1-loss)) + c.work(acks, acks*tcpHeader)
}

// fullRange is the fraction of a radio's range within which distance causes no loss.
const fullRange = 0.8

// distanceLoss returns the loss rate due to distance. It rises smoothly from 0 at fullRange*reach
// to 1 at reach.
func distanceLoss(distance, reach float64) float64 {
	x := (distance/reach - fullRange) / (1 - fullRange)
	x = min(max(x, 0), 1)
	return x * x * (3 - 2*x)
}
