package uicmd

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/ui"
	"github.com/starling-swarm/starling/node/api"
)

// A Runner runs the commands of the actions that the web page and the terminal's tree view request.
type Runner struct {
	Env  *cli.Env
	Root func(*cli.Env) *cobra.Command // returns all commands
}

// Open implements action.Open. A wrong passphrase yields ui.ErrPassphrase.
func (r *Runner) Open(passphrase []byte) (action.Run, error) {
	c := &cli.Env{Err: io.Discard, Machine: r.Env.Machine, Dir: r.Env.Dir, Swarm: r.Env.Swarm}
	h, err := c.Home()
	if len(passphrase) == 0 {
		c.PassphraseFile = r.Env.PassphraseFile
	} else if c.Keys().Passphrase = passphrase; err == nil { // it must be correct even while the key is cached
		_, err = c.Keys().Unseal(h, trust.RoleOperator)
	}
	if errors.Is(err, trust.ErrPassphrase) {
		return nil, ui.ErrPassphrase
	} else if err != nil && len(passphrase) > 0 {
		return nil, problem.Of(err)
	}
	c.Keys() // before a command's flags reset PassphraseFile
	return func(ctx context.Context, q action.Request, d action.Dialog) error {
		lines, err := q.Commands()
		if err != nil {
			return problem.Usage("invalid request: " + err.Error())
		}
		c.Signal, c.Err, c.Ask, c.Show, c.Keys().CommandLine = ctx, d.Err, d.Confirm, d.Show, q.String()
		return r.run(ctx, c, lines, d.Out)
	}, nil
}

// run runs command lines. If there are several, each is for one robot, and it prints the errors of all.
func (r *Runner) run(ctx context.Context, c *cli.Env, lines [][]string, out io.Writer) (first error) {
	for _, line := range lines {
		root := r.Root(c)
		c.Args, c.Dir, c.Swarm, c.Addr, c.Yes, c.Out = line, r.Env.Dir, r.Env.Swarm, r.Env.Addr, c.Ask == nil, out
		err := c.Run(ctx, root)
		if o, printed := errors.AsType[problem.Outcome](err); printed && o.Code != api.Done {
			return problem.New(o.Code, "", "the command has not succeeded; see its output")
		} else if err == nil || printed {
			continue
		}
		p := problem.Display(c.ExplainUnreachable(problem.Of(err)))
		if len(lines) == 1 || p.Code == api.Interrupted {
			return p
		}
		c.Print("error: %s", p.Reason)
		first = cmp.Or(first, problem.New(p.Code, p.Next, "the command has not succeeded on every robot; see its output"))
	}
	return first
}
