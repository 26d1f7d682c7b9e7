package netsim

import (
	"context"
	"crypto"
	"errors"
	"net"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/node/api"
	planning "github.com/starling-swarm/starling/node/operator"
)

// preflight makes a story step obey the checks of its command. It runs the command's own code against
// the API of the operator's node, until that code asks for the key. The step then signs by itself,
// because it must tell the invariant checker what it signs, and must resend the same bytes on a retry.
func (o *operator) preflight(ctx context.Context, command func(*planning.Operator) error) error {
	n, err := o.activeNode()
	if err != nil {
		return err
	}
	l := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	serving, stop := context.WithCancel(ctx)
	served := make(chan error, 1)
	exact.As(o.number, func() {
		go func() { served <- api.New(n, api.Options{}).Serve(serving, l) }()
	})
	client := api.DialFunc(o.name, l.dial)
	v, err := planning.Connect(ctx, client, withheldKey{})
	if err == nil {
		err = command(v)
	}
	if errors.Is(err, errChecksPassed) {
		err = nil
	}
	client.Close()
	stop()
	return errors.Join(err, <-served)
}

// checkIntent makes the checks of the command that signs an intent for the last rollout.
func (o *operator) checkIntent(ctx context.Context, in rollout.Intent) error {
	return o.preflight(ctx, func(v *planning.Operator) (err error) {
		var id uint64
		if r := v.Status.Rollout; r != nil {
			id = r.ID
		}
		switch in.Verb {
		case rollout.VerbPause:
			_, err = v.Pause(ctx, id, in.Reason)
		case rollout.VerbResume:
			_, err = v.Resume(ctx, id, planning.ResumeOptions{Reason: in.Reason})
		case rollout.VerbRollback:
			q := planning.RollbackRequest{ID: id, Reason: in.Reason}
			if to := o.w.release(in.To.Digest); to != nil {
				q.Component, q.Version = to.Component, to.Version
			}
			_, err = v.Rollback(ctx, q)
		}
		return err
	})
}

// errChecksPassed ends a command at the point at which it would sign.
var errChecksPassed = errors.New("the command has passed its checks")

// withheldKey is a keystore that returns errChecksPassed.
type withheldKey struct{}

func (withheldKey) Signer() (crypto.Signer, error)             { return nil, errChecksPassed }
func (withheldKey) NextCounter(string, uint64) (uint64, error) { return 0, errChecksPassed }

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
