package main

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"errors"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// look connects to the agent and returns a verified snapshot of the swarm. The caller closes its client.
func (c *cli) look(ctx context.Context) (*operator.Operator, error) {
	cl, err := c.client()
	if err != nil {
		return nil, err
	}
	v := c.newOperator(cl)
	if err := v.Refresh(ctx); err != nil {
		cl.Close()
		return nil, err
	}
	return v, nil
}

// newOperator returns an Operator without a snapshot that signs with the keys in the swarm directory.
func (c *cli) newOperator(cl *api.Client) *operator.Operator {
	return &operator.Operator{Client: cl, Keys: operatorKeys{c}, Notify: func(message string) { c.note("%s", message) }}
}

// operatorKeys implements operator.Keystore with the files in the swarm directory.
type operatorKeys struct{ c *cli }

// Signer opens the operator's key, and prompts for its passphrase if necessary.
func (k operatorKeys) Signer() (crypto.Signer, error) {
	h, err := k.c.home()
	if err != nil {
		return nil, err
	}
	return k.c.openKey(h, trust.RoleOperator)
}

// NextCounter returns a counter above known. It only warns if the counter cannot be saved, because a
// full disk must not prevent a freeze or a rollback.
func (k operatorKeys) NextCounter(kind string, known uint64) (uint64, error) {
	h, err := k.c.home()
	if err != nil {
		return 0, err
	}
	n, err := h.nextCounter(kind, known)
	if err != nil {
		k.c.note("warning: the counter of what this laptop signs is not kept: %v", err)
	}
	return n, nil
}

// splitRelease reads "1.5.0" or "app/1.5.0".
func splitRelease(name, component string) (string, string) {
	if comp, version, ok := strings.Cut(name, "/"); ok {
		return comp, version
	}
	return component, name
}

// releaseArg is splitRelease of what a person wrote, who may have written nonsense.
func releaseArg(name, component string) (comp, version string, err error) {
	comp, version = splitRelease(name, component)
	if comp == "" || version == "" || strings.Contains(version, "/") || comp == "." || comp == ".." || version == "." || version == ".." {
		return "", "", problem(api.Usage, "starling release ls", "%q names no release: want VERSION, or COMPONENT/VERSION", name)
	}
	return comp, version, nil
}

// olderAgent says of an agent that does not know a request what to do about it.
func olderAgent(err error, path string) error {
	var p *api.Problem
	if errors.As(err, &p) && p.Code == api.Usage && p.Reason == "no POST "+path {
		return problem(api.Refused, "update starling there and start the agent again, or ask another member's: --addr", "the agent is older than this command, and cannot do it")
	}
	return err
}

// runBy reports whether a swarm goes by this operator's key.
func runBy(v *operator.Operator, operator ed25519.PrivateKey) error {
	if k := envelope.KeyOf(operator); !slices.Contains(v.Trust.Operator().Keys, k) {
		return problem(api.Refused, "ask a robot of the key's own swarm: --addr", "swarm %s is run by another operator's key than %s", v.Status.Swarm, k.Short())
	}
	return nil
}
