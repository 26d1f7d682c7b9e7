// Command server is a benchmark member that acts as a plain file server. The seed sends one copy of
// the file to each downloader, over parallel TCP connections and without any protocol. The option
// "congestion" names the seed's congestion control.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/bench/peer"
)

func main() { os.Exit(peer.Main(&program{})) }

type program struct {
	spec     peer.Spec
	listener net.Listener // the seed's
	seed     string       // a downloader's server address
	file     *os.File     // a downloader's copy
}

// Open implements peer.System.
func (p *program) Open(spec peer.Spec) (addr, id string, err error) {
	if p.spec = spec; !spec.Seed {
		p.file, err = os.Create(filepath.Join(spec.Dir, "image"))
	} else if p.listener, err = net.Listen("tcp", spec.Listen); err == nil {
		addr = p.listener.Addr().String()
	}
	return addr, "", err
}

// Connect implements peer.System.
func (p *program) Connect(others []peer.Address) error {
	if i := slices.IndexFunc(others, func(o peer.Address) bool { return o.Seed }); i >= 0 {
		p.seed = others[i].Addr
	}
	return nil
}

// Fetch implements peer.System. On the seed, it serves until the process exits.
func (p *program) Fetch(_ context.Context, tell func(peer.Notice)) error {
	for p.spec.Seed {
		c, err := p.listener.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer c.Close()
			if err := p.send(c.(*net.TCPConn)); err != nil {
				tell(peer.Notice{At: "failed", Text: err.Error()})
			}
		}()
	}
	c, err := net.Dial("tcp", p.seed)
	for errors.Is(err, unix.EHOSTUNREACH) { // a bad link has lost all ARP requests
		c, err = net.Dial("tcp", p.seed)
	}
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = io.Copy(p.file, c)
	return err
}

// send sends the file. It sets the congestion control for each connection, because the route's
// setting overrides that of the listener.
func (p *program) send(c *net.TCPConn) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	name := p.spec.Options["congestion"]
	var refused error
	err = raw.Control(func(fd uintptr) {
		refused = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, name)
	})
	if err := errors.Join(err, refused); err != nil {
		return fmt.Errorf("select the congestion control %s: %w; omit this system from -systems", name, err)
	}
	f, err := os.Open(p.spec.Source)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(c, f)
	return err
}

// Stats implements peer.System.
func (p *program) Stats() (peer.Stats, error) {
	if p.spec.Seed {
		return peer.Stats{SentBytes: -1}, nil
	}
	info, err := p.file.Stat()
	if err != nil {
		return peer.Stats{}, err
	}
	return peer.Stats{ReceivedBytes: info.Size()}, nil
}

// Close implements peer.System. The process exits next, which closes everything.
func (p *program) Close() error { return nil }
