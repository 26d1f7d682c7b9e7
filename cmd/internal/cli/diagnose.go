package cli

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/background"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/operator"
)

// warningsTimeout limits the time spent fetching warnings after a command has finished.
const warningsTimeout = 2 * time.Second

// expiryWarnings are the codes of warnings about upcoming expiry. They are printed after other
// commands, because a user who only ships releases would never see them in "starling status".
var expiryWarnings = []string{"renew", "root_versions", "audit_log", "trust_expires", "trust_expired"}

// printExpiryWarnings warns about expiring trust metadata or a revoked operator. It runs after a
// command has changed something through an operator's node.
func (c *Env) printExpiryWarnings(ctx context.Context) {
	if c.client == nil || !c.client.Changed() || c.JSON {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, warningsTimeout)
	defer cancel()
	s, err := c.client.Status(ctx)
	if err != nil || !s.Self.Operator { // the command has succeeded, and "starling status" shows the warnings too
		return
	}
	for _, w := range s.Warnings {
		if slices.Contains(expiryWarnings, w.Code) || isRevoked(w) {
			plain.Fprintf(c.Err, "%s %s\n", c.Color(Yellow, "!"), w.Text)
			c.Note("hint: %s", w.Next)
		}
	}
}

// isRevoked reports whether a warning means that the node was revoked, or that other members reject
// it as unknown.
func isRevoked(w node.Warning) bool { return w.Code == "revoked" || w.Code == "turned_away" }

// ExplainRevoked adds the cause to a command's error if this operator has been removed from the
// swarm.
func (c *Env) ExplainRevoked(ctx context.Context, err error) error {
	if err == nil || c.client == nil {
		return err
	}
	p := problem.Of(err)
	if !slices.Contains([]api.Code{api.NoQuorum, api.TimedOut, api.Refused, api.BadSignature}, p.Code) && cause.Of(err).Code != cause.OperatorKeyInvalid {
		return err
	}
	if w := c.Revocation(ctx); w != nil {
		return problem.New(p.Code, w.Next, "%s. The command failed: %s", w.Text, p.Reason)
	}
	return err
}

// Revocation returns a warning if the local operator's key is revoked or unconfirmed, or if the local node
// knows or suspects that its own membership has been revoked. It returns nil on a robot. It also
// returns nil if the node does not respond quickly.
func (c *Env) Revocation(ctx context.Context) *node.Warning {
	h, err := c.Home()
	if err != nil || safefile.Missing(h.KeyFile(trust.RoleOperator)) {
		return nil
	}
	cl, err := c.Client()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, warningsTimeout)
	defer cancel()
	v := &operator.Operator{Client: cl}
	if v.Status, err = cl.Status(ctx); err != nil {
		return nil
	}
	for _, w := range v.Status.Warnings {
		if isRevoked(w) {
			return &w
		}
	}
	set, err := v.FetchTrust(ctx)
	if err != nil {
		return nil
	}
	p := keystore.PeopleOf(set, nil)
	key, err := keystore.PublicKey(h.KeyFile(trust.RoleOperator))
	if err != nil || p.HasRole(key) || !safefile.Missing(h.NextKeyFile(trust.RoleOperator)) {
		return nil
	}
	if p.Holders[key] == "" {
		return unconfirmed(ctx, cl, v.Status)
	}
	name := p.Name(key)
	if _, is := p.Find(p.Operator, name); is {
		return &node.Warning{Text: "the operator key of " + name + " on this machine has been replaced by a newer key", Next: "use the laptop that has the new key, or restore a backup that contains it"}
	}
	return &node.Warning{Text: "the operator key of " + name + " has been removed from the swarm", Next: "to rejoin, ask another operator to run: starling operator invite " + name}
}

// unconfirmed returns a warning if the node is the laptop of an invited person, whose key the swarm does not know.
func unconfirmed(ctx context.Context, cl *api.Client, s *node.Status) *node.Warning {
	self, err := cl.Node(ctx, s.Self.ID)
	if err != nil || self.Role != member.Base.String() || self.Labels[operator.PersonLabel] == "" {
		return nil
	}
	return &node.Warning{Text: "your keys are not confirmed yet", Next: "ask the person who invited you to run: starling operator accept " + self.Labels[operator.PersonLabel]}
}

// ExplainUnreachable adds the likely cause to an error about an unreachable local node. The cause
// is missing permissions, a directory that holds no swarm or, if the node runs as the system service,
// the service state that systemd reports.
//
// Only the API client's error needs this, and it wraps the error of its connection. A command's own
// error with the same code, such as that of a CI job that reaches no member, already has its cause.
func (c *Env) ExplainUnreachable(p *api.Problem) *api.Problem {
	if p.Code != api.Unreachable || p.Cause != nil || p.Unwrap() == nil {
		return p
	}
	if errors.Is(p, fs.ErrPermission) {
		return problem.Make(p.Code, "sudo "+c.CommandLine, "permission denied: only root, the user that runs the node and members of its api_group may use the agent's socket")
	}
	if h, err := c.Home(); err == nil && c.Addr == "" && background.NoListener(p) && !safefile.Missing(h.Path(swarmdir.OperatorFile)) {
		stopped := *p
		stopped.Next = "start the agent: starling agent --detach" + c.DirFlag(h)
		return &stopped
	}
	if h := c.GivenHome(); h != "" && c.Addr == "" && c.Swarm == "" {
		_, noState := node.SwarmOf(config.StateDir(string(h)))
		if _, err := h.ConfigFile(); err != nil && noState != nil {
			return problem.Make(p.Code, problem.Of(err).Next, "%s", problem.Of(err).Reason)
		}
	}
	if c.Addr != "unix:"+c.Machine.Path(setup.StateDir)+"/api.sock" {
		if c.Addr != "" || c.Dir != "" || os.Getenv("STARLING_HOME") != "" {
			return p
		}
		h, err := c.Home()
		if own, ok := c.Machine.Home(); err != nil || !ok || own != h {
			return p
		}
	}
	return cmp.Or(c.Machine.WhyUnreachable(context.Background()), p) // the command's context may have expired
}
