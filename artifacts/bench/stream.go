package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	streamBitsPerSec  = 2e6
	streamPacketBytes = 1200
	streamInterval    = 8 * streamPacketBytes * time.Second / streamBitsPerSec
	// streamDrain is how long the receiver waits for the last packets.
	streamDrain = time.Second
)

// A packet is one datagram of a udpStream. A lost packet has no arrival time.
type packet struct{ sent, arrived time.Time }

// A udpStream sends datagrams at a constant rate from one member to another, like a camera. Both
// ends read the same clock, so the delay is one-way.
type udpStream struct {
	out, in *net.UDPConn
	stopped chan struct{}
	workers errgroup.Group
	sent    []time.Time          // by sequence number; send owns it
	arrived map[uint64]time.Time // by sequence number; receive owns it
}

func startStream(w *netnsNetwork, from, to int) (*udpStream, error) {
	in, err := w.listenUDP(to)
	if err != nil {
		return nil, err
	}
	out, err := w.listenUDP(from)
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	s := &udpStream{out: out, in: in, stopped: make(chan struct{}), arrived: map[uint64]time.Time{}}
	s.workers.Go(s.send)
	s.workers.Go(s.receive)
	return s, nil
}

func (s *udpStream) send() error {
	data := make([]byte, streamPacketBytes)
	for next := time.Now(); ; next = next.Add(streamInterval) {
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
func (s *udpStream) receive() error {
	data, control := make([]byte, streamPacketBytes), make([]byte, 64)
	for {
		_, n, _, _, err := s.in.ReadMsgUDP(data, control)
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
	err := errors.Join(s.in.SetReadDeadline(time.Now().Add(streamDrain)), s.workers.Wait(), s.in.Close(), s.out.Close())
	packets := make([]packet, len(s.sent))
	for i, at := range s.sent {
		packets[i] = packet{sent: at, arrived: s.arrived[uint64(i)]}
	}
	return packets, err
}

// listenUDP opens a UDP socket in the network namespace of member i, with receive timestamps
// enabled.
func (w *netnsNetwork) listenUDP(i int) (c *net.UDPConn, err error) {
	err = w.inside(i, func() error {
		if c, err = net.ListenUDP("udp4", &net.UDPAddr{IP: net.ParseIP(w.addr(i))}); err != nil {
			return err
		}
		raw, err := c.SyscallConn()
		if err == nil {
			var refused error
			err = raw.Control(func(fd uintptr) { refused = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_TIMESTAMPNS_NEW, 1) })
			err = errors.Join(err, refused)
		}
		if err != nil {
			return errors.Join(err, c.Close())
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("open a UDP socket at member %d: %w", i, err)
	}
	return c, nil
}

// The most delay and packet loss that an image transfer should add to a UDP stream that shares a
// robot's uplink with it.
const (
	maxAddedDelayMillis = 50 // at the 95th percentile
	maxAddedLossPercent = 1
)

// A direction identifies a sender and a receiver by member index. Member 0 is the operator's
// laptop.
type direction struct{ from, to int }

// neighbourCases returns the cases that measure how an image transfer affects a video stream when
// both share an uplink with a long packet queue. Either a robot or the laptop sends the stream. The
// transfer saturates a robot's uplink only at times. It saturates the laptop's uplink continuously,
// because the laptop is the only seed.
func neighbourCases() []linkCase {
	newCase := func(name, sender string, stream direction, delay time.Duration) linkCase {
		c := linkCase{name: name, sizeMiB: 32, uplink: radioUplink(20), link: link{Delay: delay}, neighbour: &stream}
		c.about = fmt.Sprintf("a 2 Mbit/s UDP stream from %s: 20 Mbit/s, 200 ms of queue, %d ms round trip", sender, 2*delay.Milliseconds())
		c.uplink.queue = 200 * ms
		return c
	}
	return []linkCase{
		newCase("neighbour", "a robot", direction{1, 0}, 0),
		newCase("neighbour-delay", "a robot", direction{1, 0}, 30*ms),
		newCase("neighbour-seed", "the laptop", direction{0, 1}, 30*ms),
	}
}

// streamQuality holds the delay and the loss rate of the packets that were sent in a period. Both
// values are NaN if no packets were sent.
type streamQuality struct {
	p95Millis   float64 // 95th percentile of the one-way delay of the packets that arrived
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

func printNeighbour(b *bench, systems []system, runs [][]linkResult) error {
	var t table
	t.add("UDP stream next to", "p95 delay before", "during", fmt.Sprintf("target +%d ms", maxAddedDelayMillis),
		"loss before", "during", fmt.Sprintf("target +%d point", maxAddedLossPercent), "p95 of all rounds")
	for i, s := range systems {
		delayBefore := medianOf(runs[i], func(r linkResult) float64 { return r.before.p95Millis })
		delayDuring := medianOf(runs[i], func(r linkResult) float64 { return r.during.p95Millis })
		lossBefore := medianOf(runs[i], func(r linkResult) float64 { return r.before.lossPercent })
		lossDuring := medianOf(runs[i], func(r linkResult) float64 { return r.during.lossPercent })
		rounds := ""
		for _, r := range runs[i] {
			rounds += number(r.during.p95Millis, 0) + " "
		}
		t.add(s.name,
			number(delayBefore, 1)+" ms", number(delayDuring, 1)+" ms", verdict(delayDuring-delayBefore <= maxAddedDelayMillis),
			number(lossBefore, 2)+" %", number(lossDuring, 2)+" %", verdict(lossDuring-lossBefore <= maxAddedLossPercent), rounds)
	}
	return t.print(b.out)
}
