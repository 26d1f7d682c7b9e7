package netsim

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/internal/confirmed"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	planning "github.com/starling-swarm/starling/node/operator"
)

// A command is one run of the starling command on an operator's machine. It uses package operator and
// the API of that machine's node, as the real command does.
type command struct {
	*planning.Operator
	o     *operator
	node  *node.Node
	step  *attempt
	asked time.Time // when planning began
}

// run connects a command to the operator's node and calls do.
func (o *operator) run(ctx context.Context, a *attempt, do func(*command) error) error {
	n, err := o.activeNode()
	if err != nil {
		return err
	}
	c := &command{o: o, node: n, step: a, asked: time.Now()}
	l := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	server := &http.Server{Handler: c.observe(api.New(n, api.Options{}).Handler()), ReadHeaderTimeout: commandTimeout}
	exact.As(o.number, func() {
		go server.Serve(l) //nolint:errcheck // it always ends with http.ErrServerClosed
	})
	defer server.Close() //nolint:errcheck // closing a pipe cannot fail
	client := api.DialFunc(o.name, l.dial)
	defer client.Close()
	if c.Operator, err = planning.Connect(ctx, client, planning.StaticKey(o.key)); err != nil {
		return err
	}
	return do(c)
}

// observe reports the documents that the command has signed to the invariant checker, before the node
// receives them.
func (c *command) observe(next http.Handler) http.Handler {
	observers := map[string]func([]byte) error{"/v1/decisions": c.onDecision, "/v1/withdrawals": c.onSignedRollback}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if on := observers[r.URL.Path]; on != nil && r.Method == http.MethodPost {
			body, err := io.ReadAll(r.Body)
			if err == nil {
				exact.As(0, func() { err = on(body) })
			}
			if err != nil {
				c.o.w.truth.note(c.o.name, "step-failed", "the simulator cannot read the request %s: %v", r.URL.Path, err)
			}
			r.Body = io.NopCloser(bytes.NewReader(body))
		}
		next.ServeHTTP(w, r)
	})
}

// ownKey returns the key set that verifies the command's signatures.
func (c *command) ownKey() envelope.Keys {
	return envelope.Keys{Keys: []envelope.Key{envelope.KeyOf(c.o.key)}, Threshold: 1}
}

func (c *command) onSignedRollback(body []byte) error {
	d, err := rollout.OpenWithdrawal(body, c.o.w.swarm, c.ownKey())
	if err == nil {
		c.o.w.checks.OnSignedRollback(d)
	}
	return err
}

func (c *command) onDecision(body []byte) error {
	d, err := rollout.DecodeDecision(body)
	switch {
	case err != nil:
		return err
	case d.Kind == rollout.KindStart:
		return c.onStart(d.Start)
	case d.Kind == rollout.KindIntent:
		if c.step.unconfirmed == nil && c.step.onSigned != nil {
			c.step.onSigned()
		}
		c.step.unconfirmed = d
	}
	return nil
}

func (c *command) onStart(s *rollout.Start) error {
	w, v := c.o.w, c.node.View()
	p, sealed, err := rollout.OpenPlan(s.Plan, w.swarm, c.ownKey())
	if err != nil {
		return err
	}
	r := w.release(p.Release.Digest)
	w.checks.OnShip(p, sealed.Digest(), r.Release, v)
	w.noteShipped(r)
	w.observer.shipped(p, sealed.Digest(), c.asked.Sub(Start))
	c.step.proposes(sealed.Digest(), v.Order)
	return nil
}

// once calls submit, which signs one intent. If an earlier try has signed it but got no response, once
// resends that intent instead, which the swarm recognizes by its counter. onSigned may be nil.
func (c *command) once(ctx context.Context, onSigned func(), submit func() error) (err error) {
	a := c.step
	if a.onSigned = onSigned; a.unconfirmed == nil {
		err = submit()
	} else if _, err = c.Propose(ctx, a.unconfirmed); errors.Is(err, rollout.ErrReplay) && cause.Of(err).Counter == 0 {
		err = nil // the key's latest intent is this one
	}
	if err == nil || isRefusal(err) {
		a.unconfirmed = nil
	}
	return err
}

// isRefusal reports whether a command was rejected, so that it has no effect.
func isRefusal(err error) bool {
	return err != nil && slices.Contains([]api.Code{api.Refused, api.Usage}, api.ProblemOf(err).Code)
}

// A pipeListener accepts connections from within the process. A real socket would not work in virtual
// time.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *pipeListener) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	close(l.closed) // http.Server closes a listener once
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Net: "pipe"} }

// maxAwaitedMachines is the size of the largest world in which commands wait for their result. A waiting
// command requests the state of all robots once a second.
const maxAwaitedMachines = 60

// awaitRollout waits as "starling ship" does, and lets the checker verify a success.
func (c *command) awaitRollout(id uint64, release manifest.Ref) {
	failure := c.request(confirmed.Change{Kind: confirmed.Rollback, Release: release, Subject: release.Version})
	c.inBackground(func(ctx context.Context, c *command) error {
		r, err := planning.Watch(ctx, c.Client, id, nil, nil)
		switch changes := c.o.w.checks.Changes(); {
		case err != nil:
		case planning.Outcome(r) == api.Done:
			c.o.w.checks.OnShipSucceeded(c.node.View(), r)
		case r.StatusValue() == order.Reverted && r.Release.Ref() == release && changes.Refusal(c.o.name, release) == nil:
			changes.Confirm(failure) // the voters have rolled it back, and not an operator
		}
		return err
	})
}

// awaitRollback waits as "starling rollback" does, and lets the checker verify a success.
func (c *command) awaitRollback(back *planning.RollbackResult) {
	began := time.Now()
	c.inBackground(func(ctx context.Context, c *command) error {
		if reached, err := back.ReachesRobot(ctx, c.Client); err != nil || !reached && back.Delivery != nil {
			return err
		}
		pending, err := back.Await(ctx, c.Client, func(id uint64) (*node.RolloutView, error) { return planning.Watch(ctx, c.Client, id, nil, nil) })
		if component, releases := back.Releases(); err == nil && len(pending) == 0 {
			c.o.w.checks.OnRollbackSucceeded(c.node.View(), component, releases, began)
		}
		return err
	})
}

// inBackground runs the rest of a command while the story continues, until the operator's node stops.
func (c *command) inBackground(wait func(context.Context, *command) error) {
	o, run := c.o, c.o.running()
	if run == nil || len(o.w.machines()) > maxAwaitedMachines {
		return
	}
	go func() {
		err := o.run(run.ctx, &attempt{}, func(c *command) error { return wait(run.ctx, c) })
		if err != nil && run.ctx.Err() == nil {
			o.w.truth.note(o.name, "step-failed", "waiting for the result: %s", o.failure(err))
		}
	}()
}
