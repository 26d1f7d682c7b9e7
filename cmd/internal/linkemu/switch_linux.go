package linkemu

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// tick is the shortest time between two passes over the devices. Handling frames in batches
	// saves most wake-ups. It delays a frame by up to one tick when it is read, and again when it
	// is written.
	tick = 400 * time.Microsecond
	// idlePoll bounds how long a call or a cancellation waits while there is no traffic.
	idlePoll = 20 * time.Millisecond
	// maxBatch bounds the frames read from one device in a pass, so that a flood cannot block
	// the other devices. The rest stays in the kernel's queue.
	maxBatch = 256

	macBytes      = 6
	ethernetBytes = 14
	maxFrameBytes = 1<<16 + ethernetBytes
)

// ErrStopped is returned by the methods of a Switch after Run has returned.
var ErrStopped = errors.New("the emulated switch has stopped")

// A Switch forwards Ethernet frames between tap devices through a Model. Its methods may be called
// from any goroutine, and wait for Run to carry them out.
type Switch struct {
	calls   chan func()
	stopped chan struct{}

	// The remaining fields are owned by Run.
	epoch time.Time
	model *Model
	taps  []unix.PollFd    // by port; the descriptor is -1 without a device
	macs  [][macBytes]byte // by port: the source address of its last frame
}

// NewSwitch returns a switch without devices and with a perfect link.
func NewSwitch(seed uint64) *Switch {
	return &Switch{calls: make(chan func()), stopped: make(chan struct{}), epoch: time.Now(), model: NewModel(seed)}
}

// Attach creates a tap device in the caller's network namespace and connects it to a port,
// replacing the port's previous device. The caller may then move the device to another namespace.
// The device exists until it is deleted or until Run returns. Attach needs CAP_NET_ADMIN.
func (s *Switch) Attach(port int, device string) error {
	if port < 0 || port >= MaxPorts {
		return fmt.Errorf("attach %s to port %d: ports are 0 to %d", device, port, MaxPorts-1)
	}
	fd, err := openTap(device)
	if err != nil {
		return fmt.Errorf("create tap device %s: %w", device, err)
	}
	var closing error
	err = s.call(func() {
		for len(s.taps) <= port {
			s.taps = append(s.taps, unix.PollFd{Fd: -1, Events: unix.POLLIN})
			s.macs = append(s.macs, [macBytes]byte{})
		}
		s.model.Grow(s.now(), len(s.taps))
		closing = s.detach(port)
		s.taps[port].Fd = int32(fd)
	})
	if err != nil {
		closing = unix.Close(fd)
	}
	return errors.Join(err, closing)
}

// SetLink changes the link between all ports.
func (s *Switch) SetLink(l Link) error {
	if err := l.Validate(); err != nil {
		return err
	}
	return s.call(func() { s.model.SetLink(s.now(), l) })
}

// SetFilter replaces the model's filter. Run calls f for every frame.
func (s *Switch) SetFilter(f Filter) error {
	return s.call(func() { s.model.Filter = f })
}

func (s *Switch) call(f func()) error {
	done := make(chan struct{})
	select {
	case s.calls <- func() { f(); close(done) }:
		<-done
		return nil
	case <-s.stopped:
		return ErrStopped
	}
}

// Run forwards frames until ctx ends, and then removes all devices.
func (s *Switch) Run(ctx context.Context) (err error) {
	defer close(s.stopped)
	defer func() {
		for port := range s.taps {
			err = errors.Join(err, s.detach(port))
		}
	}()
	buffer := make([]byte, maxFrameBytes)
	for ctx.Err() == nil {
		select {
		case f := <-s.calls:
			f()
		default:
		}
		began := s.now()
		for port := range s.taps {
			if err := s.read(port, buffer); err != nil {
				return fmt.Errorf("read from port %d: %w", port, err)
			}
		}
		next := s.model.Deliver(s.now(), s.write)
		if err := poll(nil, began+tick-s.now()); err != nil {
			return err
		}
		if err := poll(s.taps, min(next-s.now(), idlePoll)); err != nil {
			return err
		}
	}
	return nil
}

func (s *Switch) now() time.Duration { return time.Since(s.epoch) }

// read passes the frames that wait at a port to the model.
func (s *Switch) read(port int, buffer []byte) error {
	tap := s.taps[port]
	if tap.Fd < 0 || tap.Revents == 0 {
		return nil
	}
	now := s.now()
	for range maxBatch {
		n, err := unix.Read(int(tap.Fd), buffer)
		switch {
		case err == unix.EAGAIN || err == unix.EINTR:
			return nil
		case err == unix.EBADFD || err == unix.EFAULT: // the device was deleted, or is being deleted
			return s.detach(port)
		case err != nil:
			return err
		case n >= ethernetBytes:
			s.macs[port] = [macBytes]byte(buffer[macBytes:])
			s.model.Send(now, port, s.portOf([macBytes]byte(buffer)), bytes.Clone(buffer[:n]))
		}
	}
	return nil
}

// portOf returns the port that has the given MAC address. For a multicast address or an unknown
// address, it returns Broadcast.
func (s *Switch) portOf(mac [macBytes]byte) int {
	for port := range s.macs {
		if s.macs[port] == mac {
			return port
		}
	}
	return Broadcast
}

func (s *Switch) write(port int, frame []byte) {
	if fd := s.taps[port].Fd; fd >= 0 {
		_, _ = unix.Write(int(fd), frame) // a device that is down loses the frame, as on a real link
	}
}

func (s *Switch) detach(port int) error {
	fd := s.taps[port].Fd
	if fd < 0 {
		return nil
	}
	s.taps[port].Fd, s.macs[port] = -1, [macBytes]byte{}
	return unix.Close(int(fd))
}

// poll waits until one of the devices has a frame or the timeout expires. It does not use Go's
// timers, because they round waits up to a millisecond, which is too coarse.
func poll(taps []unix.PollFd, timeout time.Duration) error {
	limit := unix.NsecToTimespec(max(0, timeout).Nanoseconds())
	if _, err := unix.Ppoll(taps, &limit, nil); err != nil && err != unix.EINTR {
		return fmt.Errorf("poll tap devices: %w", err)
	}
	return nil
}

func openTap(name string) (int, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return -1, err
	}
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return -1, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return -1, errors.Join(err, unix.Close(fd))
	}
	return fd, nil
}
