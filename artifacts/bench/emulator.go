package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

// A link mirrors linkemu.Link, which this module cannot import; see cmd/internal/linkemu.
type link struct {
	Delay, Jitter      time.Duration // one way
	Loss, Burst        float64       // fraction of packets lost; mean length of a loss burst
	FadeEvery, FadeFor time.Duration
	ChannelRate        float64 // bits per second
}

// calm returns a copy of l without packet loss and without fades, which are recurring outages of
// the link.
func (l link) calm() link {
	return link{Delay: l.Delay, Jitter: l.Jitter, ChannelRate: l.ChannelRate}
}

// delivered returns the long-run fraction of packets that arrive.
func (l link) delivered() float64 {
	share := 1 - l.Loss
	if l.FadeEvery > 0 {
		share *= 1 - float64(l.FadeFor)/float64(l.FadeEvery)
	}
	return share
}

// radioUplink returns an uplink with the given rate in Mbit/s that allows only short bursts above
// that rate.
func radioUplink(mbits int) uplink {
	return uplink{bitsPerSec: int64(mbits) * 1e6, bucketBytes: 16 << 10, queue: defaultQueue}
}

// newEmulatedNetwork connects n members through the link emulator. The link has no delay or loss
// until emulator.set configures it. round is the number of the current repetition of the benchmark.
// The emulator's random seed depends on round and not on the system under test, so all systems
// experience the same link outages in one repetition.
func (b *bench) newEmulatedNetwork(ctx context.Context, n int, u uplink, round int) (*netnsNetwork, error) {
	program, err := b.program(ctx, "linkemud", repository, "./cmd/internal/linkemu/linkemud")
	if err != nil {
		return nil, err
	}
	w, err := newNamespaces(n)
	if err != nil {
		return nil, err
	}
	w.emulator, err = startEmulator(program, w.bridge, n, b.seed+uint64(round))
	for i := 0; i < n && err == nil; i++ {
		err = run(fmt.Sprintf("ip -n %s link set tap%d netns %s name eth0", w.bridge, i, w.members[i]))
	}
	if err == nil {
		err = w.configure(u)
	}
	if err != nil {
		return nil, errors.Join(err, w.close())
	}
	return w, nil
}

// An emulator is a running process of linkemud, the link emulator.
type emulator struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

// startEmulator starts the link emulator and waits until the devices tap0, tap1, … exist in the
// namespace. The emulator has a high scheduling priority, so that busy members do not add delay to
// the link.
func startEmulator(program, namespace string, ports int, seed uint64) (*emulator, error) {
	cmd := exec.Command("ip", "netns", "exec", namespace, "nice", "-n", "-15", program, "-ports", fmt.Sprint(ports), "-seed", fmt.Sprint(seed))
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the link emulator: %w", err)
	}
	e := &emulator{cmd: cmd, in: in, out: bufio.NewReader(out)}
	if _, err := e.out.ReadString('\n'); err != nil {
		return nil, fmt.Errorf("start the link emulator, which needs /dev/net/tun: %w", errors.Join(err, e.stop()))
	}
	return e, nil
}

// set configures the link and returns when the change has taken effect.
func (e *emulator) set(l link) error {
	err := json.NewEncoder(e.in).Encode(l)
	if err == nil {
		_, err = e.out.ReadString('\n')
	}
	if err != nil {
		return fmt.Errorf("set the emulated link: %w", err)
	}
	return nil
}

func (e *emulator) stop() error {
	if err := errors.Join(e.in.Close(), e.cmd.Wait()); err != nil {
		return fmt.Errorf("stop the link emulator: %w", err)
	}
	return nil
}
