package main

import (
	"bytes"
	"context"
	"errors"
	"strings"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/ui"
)

// act runs one more command for a view that goes on, such as the page: in this swarm, with a passphrase
// that may be empty, and without any question. It returns what the command has printed. Its
// error is a *api.Problem, with the code of the outcome if the command has said all itself.
func (c *cli) act(ctx context.Context, passphrase []byte, args ...string) (string, error) {
	var out bytes.Buffer
	sub := &cli{in: strings.NewReader(""), out: &out, err: &out, signal: ctx, machine: c.machine, args: args, typed: typed(args)}
	defer func() { sub.time.end() }()
	root := sub.root()
	sub.dir, sub.addr, sub.yes, sub.noColor = c.dir, c.addr, true, true
	if len(passphrase) > 0 {
		sub.secret = passphrase
		h, err := sub.home()
		if err == nil { // it must be right, also while the key is unlocked
			_, err = sub.openFile(h, trust.RoleOperator)
		}
		if errors.Is(err, trust.ErrPassphrase) {
			return "", ui.ErrPassphrase
		} else if err != nil {
			return "", problemOf(err)
		}
	} else {
		sub.passphrase = c.passphrase
	}
	root.SetArgs(args)
	root.SetOut(&out)
	root.SetErr(&out)
	err := root.ExecuteContext(ctx)
	said := strings.TrimSpace(out.String())
	var o outcome
	switch {
	case errors.As(err, &o):
		return said, problem(o.code, "", "%s", said)
	case err != nil:
		return said, sub.explainUnreachable(problemOf(sub.explainOutsider(ctx, err)))
	}
	return said, nil
}
