// Command command is a benchmark member that wraps a program from the Linux distribution. It
// supports aria2 (BitTorrent, with a tracker at the seed) and rsync (all members download from a
// daemon at the seed).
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

// A tool runs one external program.
type tool interface {
	// serve starts the seed's program and returns its address.
	serve(p *program) (addr string, err error)
	// fetch runs a downloader's program until the file is complete.
	fetch(ctx context.Context, p *program, seed peer.Address) error
	// transferred returns the bytes of file data that this member has sent and received, or -1 if
	// unknown.
	transferred() (sent, received int64)
}

type program struct {
	spec  peer.Spec
	tool  tool
	seed  peer.Address
	procs []*exec.Cmd
	// before is the CPU time that the programs used before the measurement started, such as for the
	// seed to hash its file.
	before float64
}

// Open implements peer.System.
func (p *program) Open(spec peer.Spec) (addr, id string, err error) {
	p.spec = spec
	switch name := spec.Options["command"]; name {
	case "aria2":
		p.tool = &aria2{}
	case "rsync":
		p.tool = rsync{}
	default:
		return "", "", fmt.Errorf("no program is called %q", name)
	}
	if !spec.Seed {
		return "", "", nil
	}
	addr, err = p.tool.serve(p)
	return addr, "", err
}

// Connect implements peer.System.
func (p *program) Connect(others []peer.Address) error {
	for _, o := range others {
		if o.Seed {
			p.seed = o
		}
	}
	for _, cmd := range p.procs {
		p.before += peer.CPUSecondsOf(cmd.Process.Pid)
	}
	return nil
}

// Fetch implements peer.System.
func (p *program) Fetch(ctx context.Context, _ func(peer.Notice)) error {
	if p.spec.Seed {
		return nil
	}
	return p.tool.fetch(ctx, p, p.seed)
}

// run starts a program that is killed when this process exits.
func (p *program) run(name string, args ...string) (*exec.Cmd, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = p.spec.Dir, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p.procs = append(p.procs, cmd)
	return cmd, nil
}

// Stats implements peer.System. It covers the started programs, but not this wrapper.
func (p *program) Stats() (peer.Stats, error) {
	s := peer.Stats{CPUSeconds: -p.before}
	s.SentBytes, s.ReceivedBytes = p.tool.transferred()
	for _, cmd := range p.procs {
		s.PeakRSSBytes = max(s.PeakRSSBytes, peer.PeakRSS(fmt.Sprint(cmd.Process.Pid)))
	}
	var errs []error
	for _, cmd := range p.procs {
		if cmd.ProcessState == nil {
			_ = cmd.Process.Kill() // it may have exited already
			_ = cmd.Wait()         // the exit status does not matter
		}
		u, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage)
		if !ok {
			errs = append(errs, errors.New("this system does not say what a process used"))
			continue
		}
		s.CPUSeconds += peer.Seconds(u.Utime) + peer.Seconds(u.Stime)
		if s.PeakRSSBytes == 0 { // it has exited; Maxrss may reflect this parent process instead
			s.PeakRSSBytes = u.Maxrss << 10
		}
	}
	return s, errors.Join(errs...)
}

// Close implements peer.System.
func (p *program) Close() error {
	for _, cmd := range p.procs {
		if cmd.ProcessState == nil {
			_ = cmd.Process.Kill() // it may have exited already
			_ = cmd.Wait()         // the exit status does not matter
		}
	}
	return nil
}
