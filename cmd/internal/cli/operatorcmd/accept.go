package operatorcmd

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
	"github.com/starling-swarm/starling/cmd/internal/flagrules"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

func operatorAccept(c *cli.Env) *cobra.Command {
	var ownerKey string
	cmd := &cobra.Command{
		Use:   "accept NAME [KEY]",
		Short: "Authorize the keys of an invited colleague",
		Long: `Authorize the keys of a colleague whose laptop has joined this swarm.

Without KEY, run the command on the laptop that created the invite, which has
received the keys. Compare their fingerprints with the colleague's screen.

On any other laptop, use the command that "starling operator join" printed. KEY
is the operator key, which can start and stop rollouts, and invite and revoke
members. To sign releases, the colleague also needs --owner-key.` + keychange.DraftHelp,
		Example: `  starling operator accept ana
  starling operator accept ana 3f9a… --owner-key 77c1… --swarm lab.kxknal
  starling operator accept ana 3f9a… --yes --json`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var sent *sentKeys
			if len(args) == 2 {
				sent, err = parseKeys(args[1], ownerKey)
			} else if ownerKey != "" {
				err = problem.Usage("--owner-key needs the argument KEY")
			}
			if err != nil {
				return err
			}
			return accept(cmd.Context(), c, args[0], sent)
		},
	}
	cmd.Flags().StringVar(&ownerKey, "owner-key", "", "also grant the role owner to this public `KEY`")
	flagrules.RequireValue(cmd.Flags().Lookup("owner-key"))
	return cmd
}

// sentKeys are the keys on the command line. owner may be zero.
type sentKeys struct{ operator, owner keystore.GivenKey }

func parseKeys(operator, owner string) (_ *sentKeys, err error) {
	var keys sentKeys
	if keys.operator, err = keystore.ParseGivenKey(operator); err == nil && owner != "" {
		keys.owner, err = keystore.ParseGivenKey(owner)
	}
	return &keys, err
}

func (s *sentKeys) forSwarm(swarm string) (a *join.Applicant, err error) {
	a = &join.Applicant{}
	if a.Operator, err = s.operator.For(swarm); err == nil {
		a.Owner, err = s.owner.For(swarm)
	}
	return a, err
}

// accept authorizes a person's keys. If sent is nil, it takes those that the person's laptop has sent.
func accept(ctx context.Context, c *cli.Env, name string, sent *sentKeys) error {
	a, err := keychange.Begin(ctx, c, false)
	if err != nil {
		return err
	}
	v := a.Operator
	var keys *join.Applicant
	laptops := laptopsOf(v.Roster, name)
	if sent != nil {
		keys, err = sent.forSwarm(v.Status.Swarm)
	} else {
		keys, err = receivedKeys(c, laptops)
	}
	switch {
	case err != nil:
		return err
	case len(laptops) == 0:
		return problem.New(api.Refused, "select the swarm of the invite with --swarm; to invite the person to this swarm, run: starling operator invite "+human.ShellQuote(name),
			"nothing was changed: no laptop of %s has joined swarm %s", name, v.Status.Swarm)
	case keys == nil:
		return problem.New(api.Refused, "ask "+name+" for the command that \"starling operator join\" has printed, and run that", "this laptop has not received the keys of %s", name)
	case slices.Contains(v.Trust.Operator().Keys, keys.Operator) && (keys.Owner.IsZero() || slices.Contains(v.Trust.Owner().Keys, keys.Owner)):
		return problem.New(api.Refused, "to see everyone's roles, run: starling operator ls", "nothing was changed: the keys of %s are already confirmed", name)
	case sent == nil:
		c.Note("A laptop has joined as %s. Confirm only if the screen of %[1]s shows the same fingerprints.", name)
	}
	if !keys.Owner.IsZero() && laptops[0].Labels[shipsLabel] == "no" {
		c.Warn("%s was invited with --operator-only, so the owner key is ignored", name)
		keys.Owner = envelope.Key{}
	}
	err = a.Edit(ctx, func(p *keystore.People) error {
		if err := p.AddTo(trust.RoleOperator, name, keys.Operator); err != nil || keys.Owner.IsZero() {
			return err
		}
		return p.AddTo(trust.RoleOwner, name, keys.Owner)
	})
	if err == nil && keys.Owner.IsZero() {
		c.Hint("%s has no owner key, and so cannot sign releases; to change that, %[1]s runs \"starling key new owner\"", name)
	}
	return err
}

// receivedKeys returns the keys that one of the laptops has sent to this laptop, or nil.
func receivedKeys(c *cli.Env, laptops []member.Member) (*join.Applicant, error) {
	cfg, _, err := c.OwnNode()
	if err != nil {
		return nil, err
	}
	book, err := node.BookOf(cfg.Dir)
	if err != nil {
		return nil, err
	}
	entries, _, err := book.List() // a damaged invite has no keys
	for _, e := range entries {
		if e.Applicant != nil && slices.ContainsFunc(laptops, func(m member.Member) bool { return slices.Contains(e.Used, m.Key) }) {
			return e.Applicant, nil
		}
	}
	return nil, err
}

const (
	// pollInterval is the time between two checks of a command that waits for the other laptop.
	pollInterval = 500 * time.Millisecond
	// keysTimeout is how long the keys may take to follow a laptop's admission. An older version sends none.
	keysTimeout = 30 * time.Second
)

// awaitAndAccept waits until the named person has joined, and then accepts the keys.
func awaitAndAccept(ctx context.Context, c *cli.Env, name string) error {
	c.Note("Waiting for %s. To confirm later instead, press Ctrl-C.", name)
	var joined time.Time
	var failure error
	err := async.Poll(ctx, pollInterval, func() bool {
		var v *operator.Operator
		if v, failure = c.Connect(ctx); failure != nil {
			return true
		}
		laptops := laptopsOf(v.Roster, name)
		if len(laptops) == 0 || !v.Status.Quorum.OK && v.Status.Order != nil { // the laptop sends its keys when the voters have admitted it
			return false
		}
		joined = cmp.Or(joined, time.Now())
		var keys *join.Applicant
		keys, failure = receivedKeys(c, laptops)
		return keys != nil || failure != nil || time.Since(joined) > keysTimeout
	})
	if ctx.Err() != nil {
		return problem.New(api.ProblemOf(ctx.Err()).Code, "when "+name+" has joined, run: starling operator accept "+name, "stopped waiting for %s; the invite stays valid", name)
	}
	if err = cmp.Or(err, failure); err != nil {
		return err
	}
	return accept(ctx, c, name, nil)
}
