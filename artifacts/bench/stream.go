package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// streamDrain is how long the receiver waits for the last packets.
const streamDrain = 2 * time.Second

// A flow describes other traffic between two members, and how much a transfer may disturb it.
type flow struct {
	from, to    int // member 0 is the operator's laptop
	packetBytes int
	interval    time.Duration
	// echo makes the receiver return each packet, so that the delay is that of a round trip.
	echo bool
	// The most delay, at the 95th percentile, and the most loss that a transfer should add. A loss
	// of zero means no target.
	maxAddedMillis, maxAddedLossPercent float64
}

// video returns a flow of 2 Mbit/s, like that of a camera.
func video(from, to int) *flow {
	const bitsPerSec, packetBytes = 2e6, 1200
	return &flow{
		from: from, to: to, packetBytes: packetBytes, interval: 8 * packetBytes * time.Second / bitsPerSec,
		maxAddedMillis: 50, maxAddedLossPercent: 1,
	}
}

// ping returns a flow with the packet size and rate of "ping -i 0.1".
func ping(from, to int) *flow {
	return &flow{from: from, to: to, packetBytes: 56, interval: 100 * ms, echo: true, maxAddedMillis: 100}
}

// A packet is one datagram of a udpStream. A lost packet has no arrival time.
type packet struct{ sent, arrived time.Time }

// A udpStream sends the datagrams of a flow. Both ends read the same clock, so it can measure a
// one-way delay.
type udpStream struct {
	flow
	out, in *net.UDPConn
	stopped chan struct{}
	workers errgroup.Group
	sent    []time.Time          // by sequence number; send owns it
	arrived map[uint64]time.Time // by sequence number; receive owns it
}

func startStream(w *netnsNetwork, f flow) (*udpStream, error) {
	in, err := w.listenUDP(f.to)
	if err != nil {
		return nil, err
	}
	out, err := w.listenUDP(f.from)
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	s := &udpStream{flow: f, out: out, in: in, stopped: make(chan struct{}), arrived: map[uint64]time.Time{}}
	s.workers.Go(s.send)
	last := in
	if f.echo {
		last = out
		s.workers.Go(s.reply)
	}
	s.workers.Go(func() error { return s.receive(last) })
	return s, nil
}

// reply returns each datagram to its sender.
func (s *udpStream) reply() error {
	data := make([]byte, s.packetBytes)
	for {
		n, from, err := s.in.ReadFrom(data)
		if err == nil {
			_, err = s.in.WriteTo(data[:n], from)
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		} else if err != nil {
			return fmt.Errorf("echo the UDP stream: %w", err)
		}
	}
}

func (s *udpStream) send() error {
	data := make([]byte, s.packetBytes)
	for next := time.Now(); ; next = next.Add(s.interval) {
		select {
		case <-s.stopped:
			return nil
		case <-time.After(time.Until(next)):
		}
		binary.BigEndian.PutUint64(data, uint64(len(s.sent)))
		s.sent = append(s.sent, time.Now())
		if _, err := s.out.WriteTo(data, s.in.LocalAddr()); err != nil {
			return fmt.Errorf("send the UDP stream: %w", err)
		}
	}
}

// receive records the arrival time of each packet. It uses the kernel's receive timestamps, so that
// the scheduling latency of this goroutine does not count as network delay.
func (s *udpStream) receive(c *net.UDPConn) error {
	data, control := make([]byte, s.packetBytes), make([]byte, 64)
	for {
		_, n, _, _, err := c.ReadMsgUDP(data, control)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		} else if err != nil {
			return fmt.Errorf("receive the UDP stream: %w", err)
		}
		var at struct{ Sec, Nsec int64 }
		if _, err := binary.Decode(control[min(n, unix.CmsgLen(0)):n], binary.NativeEndian, &at); err != nil {
			return fmt.Errorf("read the timestamp of a datagram: %w", err)
		}
		s.arrived[binary.BigEndian.Uint64(data)] = time.Unix(at.Sec, at.Nsec)
	}
}

// stop ends the stream and returns all its packets.
func (s *udpStream) stop() ([]packet, error) {
	close(s.stopped)
	end := time.Now().Add(streamDrain)
	err := errors.Join(s.in.SetReadDeadline(end), s.out.SetReadDeadline(end), s.workers.Wait(), s.in.Close(), s.out.Close())
	packets := make([]packet, len(s.sent))
	for i, at := range s.sent {
		packets[i] = packet{sent: at, arrived: s.arrived[uint64(i)]}
	}
	return packets, err
}

// listenUDP opens a UDP socket in the network namespace of member i, with receive timestamps
// enabled.
func (w *netnsNetwork) listenUDP(i int) (c *net.UDPConn, err error) {
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) (refused error) {
		err := raw.Control(func(fd uintptr) { refused = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_TIMESTAMPNS_NEW, 1) })
		return errors.Join(err, refused)
	}}
	err = w.inside(i, func() error {
		opened, err := config.ListenPacket(context.Background(), "udp4", w.addr(i)+":0")
		c, _ = opened.(*net.UDPConn)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("open a UDP socket at member %d: %w", i, err)
	}
	return c, nil
}

// neighbourCases returns the cases that measure how an image transfer affects a video stream when
// both share an uplink with a long packet queue. Either a robot or the laptop sends the stream. The
// transfer saturates a robot's uplink only at times. It saturates the laptop's uplink continuously,
// because the laptop is the only seed.
func neighbourCases() []linkCase {
	newCase := func(name, sender string, stream *flow, delay time.Duration) linkCase {
		c := linkCase{name: name, sizeMiB: 32, uplink: radioUplink(20), link: link{Delay: delay}, neighbour: stream}
		c.about = fmt.Sprintf("a 2 Mbit/s UDP stream from %s: 20 Mbit/s, 200 ms of queue, %d ms round trip", sender, 2*delay.Milliseconds())
		c.uplink.queue = 200 * ms
		return c
	}
	return []linkCase{
		newCase("neighbour", "a robot", video(1, 0), 0),
		newCase("neighbour-delay", "a robot", video(1, 0), 30*ms),
		newCase("neighbour-seed", "the laptop", video(0, 1), 30*ms),
	}
}

// streamQuality holds the delay and the loss rate of the packets that were sent in a period. Both
// values are NaN if no packets were sent.
type streamQuality struct {
	p95Millis   float64 // 95th percentile of the delay of the packets that arrived
	lossPercent float64
}

func quality(packets []packet, from, until time.Time) streamQuality {
	var sent float64
	var delays []time.Duration
	for _, p := range packets {
		if p.sent.Before(from) || !p.sent.Before(until) {
			continue
		}
		sent++
		if !p.arrived.IsZero() {
			delays = append(delays, p.arrived.Sub(p.sent))
		}
	}
	q := streamQuality{p95Millis: math.NaN(), lossPercent: 100 * (1 - float64(len(delays))/sent)}
	if len(delays) > 0 {
		slices.Sort(delays)
		q.p95Millis = 1000 * delays[(95*len(delays)+99)/100-1].Seconds() // nearest rank
	}
	return q
}

// print prints the flow's delay and loss before and during the transfers of each system.
func (f *flow) print(b *bench, systems []system, runs [][]linkResult) error {
	delay, lossTarget := "delay", "target"
	if f.echo {
		delay = "round trip"
	}
	if f.maxAddedLossPercent > 0 {
		lossTarget = fmt.Sprintf("target +%g point", f.maxAddedLossPercent)
	}
	var t table
	t.add("UDP stream next to", "p95 "+delay+" before", "during", fmt.Sprintf("target +%g ms", f.maxAddedMillis),
		"loss before", "during", lossTarget, "p95 of all rounds")
	for i, s := range systems {
		delayBefore := medianOf(runs[i], func(r linkResult) float64 { return r.before.p95Millis })
		delayDuring := medianOf(runs[i], func(r linkResult) float64 { return r.during.p95Millis })
		lossBefore := medianOf(runs[i], func(r linkResult) float64 { return r.before.lossPercent })
		lossDuring := medianOf(runs[i], func(r linkResult) float64 { return r.during.lossPercent })
		rounds, lossVerdict := "", "-"
		if f.maxAddedLossPercent > 0 {
			lossVerdict = verdict(lossDuring-lossBefore <= f.maxAddedLossPercent)
		}
		for _, r := range runs[i] {
			rounds += number(r.during.p95Millis, 0) + " "
		}
		t.add(s.name,
			number(delayBefore, 1)+" ms", number(delayDuring, 1)+" ms", verdict(delayDuring-delayBefore <= f.maxAddedMillis),
			number(lossBefore, 2)+" %", number(lossDuring, 2)+" %", lossVerdict, rounds)
	}
	return t.print(b.out)
}
