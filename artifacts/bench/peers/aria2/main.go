// Command aria2 is a benchmark member that runs aria2c from the Linux distribution. aria2 discovers
// BitTorrent peers only through a tracker, which runs in the seed's process.
package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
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

// serve starts the tracker and the seed's aria2c, and returns the tracker's address.
func (p *program) serve() (string, error) {
	l, err := net.Listen("tcp", p.spec.Listen)
	if err != nil {
		return "", err
	}
	t := &tracker{peers: map[string][]byte{}}
	go func() { _ = http.Serve(l, t) }() // until the process ends
	if err := p.start(filepath.Dir(p.spec.Source), l.Addr().String()); err != nil {
		return "", err
	}
	return l.Addr().String(), p.complete(context.Background())
}

// fetch waits until the file is downloaded and verified. It detects this with aria2's completion
// hook, because polling would add to aria2's CPU time.
func (p *program) fetch(ctx context.Context) error {
	hook := filepath.Join(p.spec.Dir, "complete")
	if err := os.WriteFile(hook, []byte("#!/bin/sh\n: > \"$0.yes\"\n"), 0o700); err != nil {
		return err
	}
	if err := p.start(p.spec.Dir, p.seed.Addr, "--on-bt-download-complete="+hook); err != nil {
		return err
	}
	return async.Poll(ctx, 10*time.Millisecond, func() bool {
		_, err := os.Stat(hook + ".yes")
		return err == nil
	})
}

// start starts aria2c, which is killed when this process exits.
func (p *program) start(dir, tracker string, more ...string) error {
	host, _, err := net.SplitHostPort(p.spec.Listen)
	if err != nil {
		return err
	}
	rpc, err := freePort("127.0.0.1")
	if err != nil {
		return err
	}
	port, err := freePort(host)
	if err != nil {
		return err
	}
	p.rpc = "http://127.0.0.1:" + rpc + "/jsonrpc"
	cmd := exec.Command("aria2c", append(more, "--no-conf", "--quiet", "--dir="+dir, "--check-integrity=true", "--allow-overwrite=true", "--file-allocation=none",
		"--seed-ratio=0.0", "--enable-dht=false", "--enable-dht6=false", "--bt-enable-lpd=false", "--disable-ipv6=true",
		"--bt-tracker-interval=1", "--bt-tracker=http://"+tracker+"/announce", "--listen-port="+port,
		"--enable-rpc", "--rpc-listen-port="+rpc, p.spec.Meta+".torrent")...)
	cmd.Dir, cmd.Stderr = p.spec.Dir, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	p.cmd = cmd
	return nil
}

// complete waits until the seed has checked its file.
func (p *program) complete(ctx context.Context) error {
	return async.Poll(ctx, 10*time.Millisecond, func() bool {
		s, err := p.status()
		return err == nil && s.Total > 0 && s.Completed == s.Total
	})
}

// freePort returns an unused port to pass to aria2c.
func freePort(host string) (string, error) {
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return "", err
	}
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port), l.Close()
}

type status struct{ Total, Completed, Uploaded int }

// status queries aria2 over JSON-RPC, which returns numbers as strings.
func (p *program) status() (s status, err error) {
	question := `{"jsonrpc":"2.0","id":"1","method":"aria2.tellActive","params":[["totalLength","completedLength","uploadLength","verifiedLength"]]}`
	answer, err := http.Post(p.rpc, "application/json", bytes.NewReader([]byte(question)))
	if err != nil {
		return s, err
	}
	defer answer.Body.Close()
	var body struct {
		Result []struct{ TotalLength, CompletedLength, UploadLength, VerifiedLength string }
	}
	if err := json.NewDecoder(answer.Body).Decode(&body); err != nil || len(body.Result) != 1 {
		return s, fmt.Errorf("aria2 has %d downloads: %w", len(body.Result), err)
	}
	r := body.Result[0]
	if r.VerifiedLength != "" {
		return s, nil // still verifying the existing file
	}
	for to, text := range map[*int]string{&s.Total: r.TotalLength, &s.Completed: r.CompletedLength, &s.Uploaded: r.UploadLength} {
		if *to, err = strconv.Atoi(text); err != nil {
			return s, err
		}
	}
	return s, nil
}

// A tracker is a BitTorrent tracker that returns all other peers to each peer (BEP 3, with the
// compact peer list of BEP 23).
type tracker struct {
	mu    sync.Mutex // guards peers
	peers map[string][]byte
}

// ServeHTTP implements http.Handler.
func (t *tracker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	ip := net.ParseIP(host).To4()
	port, err2 := strconv.ParseUint(r.URL.Query().Get("port"), 10, 16)
	if err != nil || err2 != nil || ip == nil {
		http.Error(w, "bad announce", http.StatusBadRequest)
		return
	}
	me := string(binary.BigEndian.AppendUint16(append([]byte{}, ip...), uint16(port)))
	t.mu.Lock()
	var all []byte
	for k, p := range t.peers {
		if k != me {
			all = append(all, p...)
		}
	}
	t.peers[me] = []byte(me)
	t.mu.Unlock()
	fmt.Fprintf(w, "d8:intervali1e12:min intervali1e5:peers%d:%se", len(all), all)
}
