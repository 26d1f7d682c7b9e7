// Package background runs an operator's node as a detached process, without a service manager.
//
// [Start] launches the process, which calls [Serve]. The process reads the operator key from its
// standard input. It writes one JSON document to its standard output: an empty object when the node
// is ready, or else the problem that prevented the start. It stops when a byte arrives on its control
// socket. [Stop] therefore needs no process ID, which another process might have by then.
package background

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/daemon"
)

const (
	// LogFile is the log's name in the swarm directory.
	LogFile = "agent.log"
	// maxLogBytes is the size at which the log moves to a file with the suffix ".1".
	maxLogBytes = 4 << 20
	// joinTimeout is how long a running node may take to join its swarm before it counts as ready
	// regardless, as without a network.
	joinTimeout = 5 * time.Second
)

// controlSocket returns the path of the control socket for the path of the API socket.
func controlSocket(apiSocket string) string {
	return strings.TrimSuffix(strings.TrimPrefix(apiSocket, "unix:"), ".sock") + ".ctl"
}

// Start starts the node of h, whose path must be absolute, and returns when the node is ready.
func Start(ctx context.Context, h swarmdir.Dir, key ed25519.PrivateKey) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the starling executable: %w", err)
	}
	log, err := os.OpenFile(h.Path(LogFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("open the node's log: %w", err)
	}
	defer log.Close()
	cmd := exec.CommandContext(context.WithoutCancel(ctx), self, "agent", "--detached-process", "--json", "--dir", h.Path())
	cmd.Stdin, cmd.Stderr, cmd.Dir, cmd.SysProcAttr = bytes.NewReader(key.Seed()), log, "/", &syscall.SysProcAttr{Setsid: true}
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.Contains(v, "PASSPHRASE=") || strings.HasPrefix(v, "NOTIFY_SOCKET=")
	})
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("start the node: %w", err)
	}
	keep := context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) }) // it may have exited already
	var p api.Problem
	err = json.NewDecoder(out).Decode(&p)
	if keep() && err == nil && p.Code == "" {
		return errors.Join(out.Close(), cmd.Process.Release())
	}
	switch exit := cmd.Wait(); {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return problem.New(api.Failed, "tail "+human.ShellQuote(log.Name()), "the node exited during its start: %v", exit)
	}
	p.Reason = "cannot start the node: " + p.Reason
	return &p
}

// Serve is the body of the detached process. It calls run, which must pass the options to the daemon
// and write the log to the given writer.
func Serve(ctx context.Context, h swarmdir.Dir, apiSocket string, in io.Reader, out io.Writer, run func(context.Context, daemon.Options, io.Writer) error) error {
	seed := make([]byte, ed25519.SeedSize)
	if _, err := io.ReadFull(in, seed); err != nil {
		return problem.Usage("no key received: this internal flag is used only by \"starling agent --detach\"")
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var control net.Listener
	var failed error
	log := boundedLog{os.Stderr, h.Path(LogFile), maxLogBytes}
	err := run(ctx, daemon.Options{OperatorKey: ed25519.NewKeyFromSeed(seed), Started: func(n *node.Node) {
		if control, failed = api.Listen(ctx, controlSocket(apiSocket)); failed != nil { // this process has locked the directory
			stop()
			return
		}
		go awaitStop(control, stop)
		go func() {
			select {
			case <-ctx.Done():
				return
			case <-n.Ready():
			case <-time.After(joinTimeout):
			}
			fmt.Fprintln(out, "{}")
		}()
	}}, log)
	if control != nil {
		failed = control.Close()
	}
	if err = errors.Join(err, failed); err != nil {
		fmt.Fprintf(log, "%s error: %v\n", time.Now().Format(time.RFC3339), err)
	}
	return err
}

// awaitStop calls stop when a client sends a byte. It keeps that connection open until the process exits.
func awaitStop(l net.Listener, stop func()) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			for b := make([]byte, 1); ; stop() {
				if _, err := conn.Read(b); err != nil {
					return
				}
			}
		}()
	}
}

// NoListener reports whether a connection failed because no process listens on the socket.
func NoListener(err error) bool {
	return errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ECONNREFUSED)
}

// Running reports whether a detached process runs the node with the given API socket.
func Running(ctx context.Context, apiSocket string) (bool, error) { return call(ctx, apiSocket, false) }

// Stop shuts a detached node down as an interrupt does, and returns when its process has exited. It
// reports whether the process was running.
func Stop(ctx context.Context, apiSocket string) (bool, error) { return call(ctx, apiSocket, true) }

func call(ctx context.Context, apiSocket string, stop bool) (running bool, err error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", controlSocket(apiSocket))
	if NoListener(err) {
		return false, nil
	} else if err != nil {
		return false, fmt.Errorf("connect to the background node: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if stop {
		if _, err = conn.Write([]byte{0}); err == nil {
			_, err = io.Copy(io.Discard, conn)
		}
	}
	if err != nil {
		return true, fmt.Errorf("stop the background node: %w", cmp.Or(ctx.Err(), err))
	}
	return true, nil
}

// A boundedLog appends to a file, and moves the content away when it reaches limit bytes. It copies
// and truncates, so that standard error, where a panic goes, stays connected to the current log.
type boundedLog struct {
	file  *os.File
	path  string
	limit int64
}

func (l boundedLog) Write(p []byte) (int, error) {
	if info, err := l.file.Stat(); err == nil && info.Size() >= l.limit {
		old, err := os.ReadFile(l.path)
		if err == nil {
			err = os.WriteFile(l.path+".1", old, 0o600)
		}
		if err = errors.Join(err, l.file.Truncate(0)); err != nil {
			fmt.Fprintf(l.file, "warning: cannot keep the earlier log: %v\n", err)
		}
	}
	return l.file.Write(p)
}
