package cli

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
	"github.com/starling-swarm/starling/node/operator"
)

// MemberNames returns the names of all members that are not revoked.
func MemberNames(ctx context.Context, cl *api.Client) (out []string, err error) {
	all, err := cl.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range all.Nodes {
		if !n.Revoked {
			out = append(out, string(n.ID))
		}
	}
	return out, nil
}

// Connect connects to the local node and returns an Operator with a verified snapshot of the swarm.
func (c *Env) Connect(ctx context.Context) (*operator.Operator, error) {
	cl, err := c.Client()
	if err != nil {
		return nil, err
	}
	v := c.NewOperator(cl)
	if err := v.Refresh(ctx); err != nil {
		return nil, err
	}
	return v, nil
}

// CatchUp is like Connect, for a command that changes the swarm. The first call brings the node up to date.
func CatchUp(ctx context.Context, c *Env) (*operator.Operator, error) {
	cl, err := c.Client()
	if err != nil || c.caughtUp == cl {
		return c.Connect(ctx)
	}
	v := c.NewOperator(cl)
	if err := v.CatchUp(ctx); err != nil {
		return nil, err
	}
	c.caughtUp = cl
	return v, nil
}

// NewOperator returns an Operator that signs with the keys in the swarm directory. The Operator has
// no snapshot of the swarm yet.
func (c *Env) NewOperator(cl *api.Client) *operator.Operator {
	v := &operator.Operator{Client: cl, Keys: operatorKeys{c}, Notify: func(message string) { c.Note("%s", message) }}
	v.Warn = func(message string) { c.Warn("%s", message) }
	if h, err := c.Home(); err == nil { // a robot has neither a swarm directory nor an operator's node
		if cfg, err := config.Load(h.Path(swarmdir.OperatorFile), os.Environ()); err == nil {
			v.Images = filepath.Join(cfg.Dir, "images")
		}
	}
	return v
}

// OperatorKey opens the operator's key, and prompts for its passphrase if necessary.
func OperatorKey(c *Env) (ed25519.PrivateKey, error) {
	h, err := c.Home()
	if err != nil {
		return nil, err
	}
	return c.Keys().Open(h, trust.RoleOperator)
}

// operatorKeys implements operator.Keystore with the files in the swarm directory.
type operatorKeys struct{ c *Env }

// Signer returns the operator's key.
func (k operatorKeys) Signer() (crypto.Signer, error) {
	return OperatorKey(k.c)
}

// NextCounter returns a counter that is higher than known, and saves it. If saving fails, it prints
// a warning instead of returning an error, because a full disk must not prevent a freeze or a
// rollback.
func (k operatorKeys) NextCounter(kind string, known uint64) (uint64, error) {
	h, err := k.c.Home()
	if err != nil {
		return 0, err
	}
	n, err := h.NextCounter(kind, known)
	if err != nil {
		k.c.Warn("cannot save this laptop's signing counter: %v", err)
	}
	return n, nil
}

// SendFreeze delivers a signed freeze or unfreeze through the local node and, if possible, also
// directly to the members. The direct route works even if the local node is down.
func (c *Env) SendFreeze(ctx context.Context, token []byte) (*node.Halting, error) {
	if cfg, _, err := c.OwnNode(); err == nil && c.Addr == "" {
		return daemon.Halt(ctx, cfg, token)
	}
	cl, err := c.Client()
	if err != nil {
		return nil, err
	}
	return cl.Halt(ctx, token)
}

// Socket returns the path of the local node's API socket.
func (c *Env) Socket() (string, error) {
	if c.Addr != "" {
		return c.Addr, nil
	}
	h, err := c.Home()
	if err != nil {
		return "", err
	}
	if file, err := h.ConfigFile(); err == nil {
		if cfg, err := config.Load(file, os.Environ()); err == nil {
			return cfg.API, nil
		}
	}
	if string(h) == filepath.Dir(c.Machine.Path(setup.ConfigFile)) { // this user cannot read the service's configuration
		h = swarmdir.Dir(c.Machine.Path(setup.StateDir))
	}
	return filepath.Join(config.StateDir(string(h)), "api.sock"), nil
}

// Client returns the command's API client for the local node. The client does not connect until its
// first request, and the caller does not close it. On a terminal, the first call offers to start a
// stopped operator's node.
func (c *Env) Client() (*api.Client, error) {
	path, err := c.Socket()
	if err != nil {
		return nil, err
	}
	if strings.Contains(path, "://") && !strings.HasPrefix(path, "unix:") {
		return nil, problem.Usage("invalid --addr " + path + ": expected unix:PATH")
	}
	if c.client == nil || c.socket != path {
		Disconnect(c)
		c.client, c.socket = api.Dial(path), path
	}
	if c.mayOffer && !c.offered {
		c.offered = true
		if err := offerNode(c, c.client); err != nil {
			return nil, err
		}
	}
	return c.client, nil
}

// Disconnect closes the command's client. Execute calls it when the command has ended.
func Disconnect(c *Env) {
	if c.client != nil {
		c.client.Close()
		c.client = nil
	}
}

// Connected reports whether the command has a client.
func Connected(c *Env) bool { return c.client != nil }

// WithClient returns a cobra RunE function that calls run with the client for the local node.
func (c *Env) WithClient(run func(ctx context.Context, cl *api.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		cl, err := c.Client()
		if err != nil {
			return err
		}
		return run(cmd.Context(), cl, args)
	}
}

// WithOperator returns a cobra RunE function that calls run with the result of Connect.
func WithOperator(c *Env, run func(ctx context.Context, v *operator.Operator, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		v, err := c.Connect(cmd.Context())
		if err != nil {
			return err
		}
		return run(cmd.Context(), v, args)
	}
}
