package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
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
