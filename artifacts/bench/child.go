package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"time"

	"github.com/starling-swarm/starling/artifacts/bench/peer"
)

// A child is the child process that runs one member of the benchmark's swarm.
type child struct {
	spec    peer.Spec
	cmd     *exec.Cmd
	in      *json.Encoder
	notices chan heard // the process's notices; buffered for a whole run; closed when its output ends
	stderr  bytes.Buffer
	addr    peer.Address
}

// heard is a message from a child process, with the time at which it arrived.
type heard struct {
	peer.Notice
	at time.Time
}

// startChild starts the command argv and passes spec, encoded as JSON, as the last argument. It
// waits until the process sends the message "open". prefix is a wrapper command, for example a
// command that enters a network namespace.
func startChild(ctx context.Context, prefix, argv []string, spec peer.Spec) (*child, error) {
	arg, err := json.Marshal(spec)
	if err != nil {
		return nil, err
	}
	line := append(append(append([]string{}, prefix...), argv...), string(arg))
	c := &child{spec: spec, cmd: exec.Command(line[0], line[1:]...), notices: make(chan heard, 1<<14)}
	c.cmd.Stderr, c.cmd.WaitDelay = &c.stderr, time.Second // its child processes may outlive it
	in, err := c.cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := c.cmd.Start(); err != nil {
		return nil, err
	}
	c.in = json.NewEncoder(in)
	go func() {
		defer close(c.notices)
		lines := bufio.NewScanner(out)
		for lines.Scan() {
			var n peer.Notice
			if json.Unmarshal(lines.Bytes(), &n) == nil {
				c.notices <- heard{n, time.Now()}
			}
		}
	}()
	n, err := c.await(ctx, "open")
	if err != nil {
		c.stop(0)
		return nil, err
	}
	c.addr = peer.Address{Index: spec.Index, Addr: n.Addr, ID: n.ID, Seed: spec.Seed}
	return c, nil
}

// tell sends a command to the child process.
func (c *child) tell(do string, peers ...peer.Address) error {
	if err := c.in.Encode(peer.Order{Do: do, Peers: peers}); err != nil {
		return fmt.Errorf("member %d, %s: %w", c.spec.Index, do, err)
	}
	return nil
}

// await returns the next message of the given kind from the child process. It skips messages of
// other kinds.
func (c *child) await(ctx context.Context, at string) (heard, error) {
	for {
		select {
		case n, ok := <-c.notices:
			switch {
			case !ok:
				return heard{}, fmt.Errorf("member %d exited before it printed %q: %s", c.spec.Index, at, c.stderr.String())
			case n.At == "failed":
				return heard{}, fmt.Errorf("member %d: %s", c.spec.Index, n.Text)
			case n.At == at:
				return n, nil
			}
		case <-ctx.Done():
			return heard{}, fmt.Errorf("member %d did not print %q: %w", c.spec.Index, at, context.Cause(ctx))
		}
	}
}

// ask sends the command given as do to the child process. It returns the next message from the
// process that has the kind given as answer.
func (c *child) ask(ctx context.Context, do, answer string, peers ...peer.Address) (heard, error) {
	if err := c.tell(do, peers...); err != nil {
		return heard{}, err
	}
	return c.await(ctx, answer)
}

// stop orders the process to exit, and kills it if it is still running after the timeout.
func (c *child) stop(timeout time.Duration) {
	if c.tell("leave") != nil {
		timeout = 0
	}
	kill := time.AfterFunc(timeout, func() { _ = c.cmd.Process.Kill() }) // it may have exited already
	defer kill.Stop()
	for range c.notices {
	}
	_ = c.cmd.Wait() // the exit status does not matter
}

// leaveTimeout is how long a member may take to close its files.
const leaveTimeout = 10 * time.Second
