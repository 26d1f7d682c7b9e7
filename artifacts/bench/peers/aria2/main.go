// Command aria2 is a benchmark member that runs aria2c from the Linux distribution. aria2 discovers
// BitTorrent peers only through a tracker, which runs in the seed's process.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/bench/peer"
)

func main() { os.Exit(peer.Main(&program{})) }

type program struct {
	spec peer.Spec
	seed peer.Address
	cmd  *exec.Cmd // aria2c, once it has started
	rpc  string    // the URL of its JSON-RPC interface
	// before is the CPU time that aria2c used before the measurement started, such as for the
	// seed to hash its file.
	before float64
}

// Open implements peer.System.
func (p *program) Open(spec peer.Spec) (addr, id string, err error) {
	p.spec = spec
	if !spec.Seed {
		return "", "", nil
	}
	addr, err = p.serve()
	return addr, "", err
}

// Connect implements peer.System.
func (p *program) Connect(others []peer.Address) error {
	for _, o := range others {
		if o.Seed {
			p.seed = o
		}
	}
	if p.cmd != nil {
		p.before = peer.CPUSecondsOf(p.cmd.Process.Pid)
	}
	return nil
}

// Fetch implements peer.System.
func (p *program) Fetch(ctx context.Context, _ func(peer.Notice)) error {
	if p.spec.Seed {
		return nil
	}
	return p.fetch(ctx)
}

// Stats implements peer.System. It stops aria2c. The statistics cover only the aria2c process, and
// not this wrapper process.
func (p *program) Stats() (peer.Stats, error) {
	s := peer.Stats{SentBytes: -1, ReceivedBytes: -1}
	if p.cmd == nil {
		return s, nil
	}
	if now, err := p.status(); err == nil {
		s.SentBytes, s.ReceivedBytes = int64(now.Uploaded), int64(now.Completed)
	}
	s.PeakRSSBytes = peer.PeakRSS(fmt.Sprint(p.cmd.Process.Pid))
	_ = p.Close() // never fails
	u, ok := p.cmd.ProcessState.SysUsage().(*syscall.Rusage)
	if !ok {
		return s, errors.New("this OS does not report process resource usage")
	}
	s.CPUSeconds = peer.Seconds(u.Utime) + peer.Seconds(u.Stime) - p.before
	if s.PeakRSSBytes == 0 { // it has exited; Maxrss may reflect this parent process instead
		s.PeakRSSBytes = u.Maxrss << 10
	}
	return s, nil
}

// Close implements peer.System.
func (p *program) Close() error {
	if p.cmd != nil && p.cmd.ProcessState == nil {
		_ = p.cmd.Process.Kill() // it may have exited already
		_ = p.cmd.Wait()         // the exit status does not matter
	}
	return nil
}
