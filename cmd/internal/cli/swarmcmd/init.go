package swarmcmd

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"os/user"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// idSuffixLen is the number of random characters at the end of a swarm's ID. They distinguish
// swarms with the same name.
const idSuffixLen = 6

// initOptions are the flags of init.
type initOptions struct {
	operator    string
	links       setup.Network
	development bool
}

// InitResult is the output of "starling init".
type InitResult struct {
	Schema    string          `json:"schema"`
	Swarm     string          `json:"swarm"`
	TrustRoot manifest.Digest `json:"trust_root"`
	Dir       string          `json:"dir"`
	Operator  string          `json:"operator"`
	OwnerKey  string          `json:"owner_key"`
	OperKey   string          `json:"operator_key"`
	Config    string          `json:"config"`
}

// NewInit returns "starling init".
func NewInit(c *cli.Env) *cobra.Command {
	var o initOptions
	cmd := &cobra.Command{
		Use:   "init NAME",
		Short: "Create a swarm, with its keys and the operator's node",
		Long: `Create a swarm on this machine, which becomes the operator's laptop. The command
generates two keys and encrypts them with a passphrase:

  owner key      signs releases: controls which software may run
  operator key   signs rollouts: controls which robots update, and how fast

It also creates the trust root, which both keys sign, and the state of the
operator's node. It never overwrites an existing directory.

With --development, the swarm is for trying changes on lab robots. A laptop is
its only voter, so one robot is enough. "starling ship" then needs no version and
no confirmation, and updates all robots at once, from every operator's laptop.`,
		Example: `  starling init orchard
  starling init lab --development
  starling init trial --dir ./trial --profile local`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("operator") && cli.Attended(c) { // scripts rely on the default
				o.operator = cmp.Or(loginName(), o.operator)
			}
			return runInit(c, args[0], o)
		},
	}
	cmd.Flags().StringVar(&o.operator, "operator", "operator", "your `name` in the swarm, and that of this laptop; on a terminal, the default is your login name")
	cmd.Flags().BoolVar(&o.development, "development", false, "create a swarm for lab robots, in which ship updates all robots within seconds")
	cli.NetworkFlags(&o.links, cmd)
	return cmd
}

// loginName returns the name of this machine's user, or "" if it is not usable as the name of a person.
func loginName() string {
	u, err := user.Current()
	if err != nil || u.Uid == "0" || !manifest.ValidName(strings.ToLower(u.Username)) {
		return ""
	}
	return strings.ToLower(u.Username)
}

func runInit(c *cli.Env, name string, o initOptions) error {
	if !manifest.ValidName(name) || len(name) > member.MaxSwarmBytes-1-idSuffixLen {
		return problem.Usage(fmt.Sprintf("invalid swarm name %q: expected 1 to %d characters (a-z 0-9 . - _), starting with a letter or digit", name, member.MaxSwarmBytes-1-idSuffixLen))
	}
	if !manifest.ValidName(o.operator) {
		return problem.Usage(fmt.Sprintf("invalid --operator %q: expected 1 to 32 characters (a-z 0-9 . - _)", o.operator))
	}
	text, err := o.links.YAML()
	if err != nil {
		return err
	}
	if err := cli.CheckClock(time.Now(), cli.BuildTime); err != nil {
		return err
	}
	h, err := c.NewHome(name)
	if err != nil {
		return err
	}
	p, err := c.Keys().NewPassphrase()
	if err != nil {
		return err
	}
	var out *InitResult
	err = h.Create(func(half swarmdir.Dir) error {
		out, err = createSwarm(half, name, o, p, text)
		return err
	})
	if err != nil {
		return err
	}
	c.Keys().CacheForLogin(h)
	out.Dir, out.OwnerKey, out.OperKey, out.Config = h.Path(), h.KeyFile(trust.RoleOwner), h.KeyFile(trust.RoleOperator), h.Path(swarmdir.OperatorFile)
	return c.Result(out, func() { printInit(c, h, out) })
}

func printInit(c *cli.Env, h swarmdir.Dir, out *InitResult) {
	c.Print("swarm      %s", out.Swarm)
	c.Print("directory  %s", out.Dir)
	c.Print("trust root %s", out.TrustRoot)
	c.Print("owner      %s  (signs releases; keep it offline if you can)", out.OwnerKey)
	c.Print("operator   %s  (signs rollouts)", out.OperKey)
	c.Print("Both keys are encrypted with the passphrase, and cannot be recreated if they are lost.")
	c.Print("Back them up to another device: starling key backup%s FILE", c.DirFlag(h))
	c.Hint("starling invite%s", c.DirFlag(h))
}

// createSwarm creates the keys, trust metadata, node state and configuration of a new swarm.
func createSwarm(h swarmdir.Dir, name string, o initOptions, passphrase []byte, links string) (*InitResult, error) {
	suffix := strings.ToLower(rand.Text()[:idSuffixLen])
	out := &InitResult{Schema: "starling.init/v1", Swarm: name + "." + suffix, Operator: o.operator}
	owner, err := keystore.Generate(h.KeyFile(trust.RoleOwner), trust.RoleOwner, passphrase)
	if err != nil {
		return nil, err
	}
	oper, err := keystore.Generate(h.KeyFile(trust.RoleOperator), trust.RoleOperator, passphrase)
	if err != nil {
		return nil, err
	}
	signers := trust.Signers{Owner: []ed25519.PrivateKey{owner}, Operator: []ed25519.PrivateKey{oper}}
	b, err := trust.Init([]envelope.Key{envelope.KeyOf(owner)}, 1, []envelope.Key{envelope.KeyOf(oper)}, signers, time.Now())
	if err != nil {
		return nil, err
	}
	out.TrustRoot = manifest.Sum(b.Roots[0])
	found := node.Found
	if o.development {
		found = node.FoundForDevelopment
	}
	if err := found(h.Path("node"), out.Swarm, member.ID(o.operator), b, oper); err != nil {
		return nil, err
	}
	return out, h.WriteOperatorConfig(out.Swarm, o.operator, links)
}
