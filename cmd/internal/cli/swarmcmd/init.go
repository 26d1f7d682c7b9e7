package swarmcmd

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base32"
	"fmt"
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
	operator string
	links    setup.Network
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
		Short: "Make a swarm: its keys, its root of trust and the operator's node",
		Long: `Make a swarm on this machine: an owner's key (says which software may run), an
operator's key (says who gets it, and how fast), both sealed under a passphrase,
the root of trust that they sign, and the state of the operator's node.

An existing directory is left alone.`,
		Example: `  starling init orchard
  starling init orchard --dir ./orchard --passphrase-file secret.txt
  starling init trial --dir ./trial --profile local`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return runInit(c, args[0], o) },
	}
	cmd.Flags().StringVar(&o.operator, "operator", "operator", "what the operator's node is called in the swarm")
	cli.NetworkFlags(&o.links, cmd)
	return cmd
}

func runInit(c *cli.Env, name string, o initOptions) error {
	if !manifest.ValidName(name) || len(name) > member.MaxSwarmBytes-1-idSuffixLen {
		return problem.Usage(fmt.Sprintf("swarm name %q: want 1 to %d of a-z 0-9 . - _, starting with a letter or digit", name, member.MaxSwarmBytes-1-idSuffixLen))
	}
	if !manifest.ValidName(o.operator) {
		return problem.Usage(fmt.Sprintf("--operator %q: want 1 to 32 of a-z 0-9 . - _", o.operator))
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
		out, err = createSwarm(half, name, o.operator, p, text)
		return err
	})
	if err != nil {
		return err
	}
	out.Dir, out.OwnerKey, out.OperKey, out.Config = h.Path(), h.KeyFile(trust.RoleOwner), h.KeyFile(trust.RoleOperator), h.Path(swarmdir.OperatorFile)
	return c.Result(out, func() { printInit(c, h, out) })
}

func printInit(c *cli.Env, h swarmdir.Dir, out *InitResult) {
	c.Print("swarm      %s", out.Swarm)
	c.Print("directory  %s", out.Dir)
	c.Print("trust root %s", out.TrustRoot)
	c.Print("owner      %s  says which software may run: keep it offline if you can", out.OwnerKey)
	c.Print("operator   %s  says who gets it and how fast", out.OperKey)
	c.Print("Both need the passphrase. Nobody can make them again: when the agent runs, keep a way back")
	c.Print("for the day this laptop is lost, in a file elsewhere: starling key backup%s FILE", c.DirFlag(h))
	c.Hint("starling agent%s", c.DirFlag(h))
}

// createSwarm creates the keys, trust metadata, node state and configuration of a new swarm.
func createSwarm(h swarmdir.Dir, name, operator string, passphrase []byte, links string) (*InitResult, error) {
	suffix, err := randomName(idSuffixLen)
	if err != nil {
		return nil, err
	}
	out := &InitResult{Schema: "starling.init/v1", Swarm: name + "." + suffix, Operator: operator}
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
	if err := node.Found(h.Path("node"), out.Swarm, member.ID(operator), b, oper); err != nil {
		return nil, err
	}
	return out, h.WriteOperatorConfig(out.Swarm, operator, links)
}

// randomName returns n random characters that are valid in a name.
func randomName(n int) (string, error) {
	b := make([]byte, n)
	if _, err := rand.Read(b); err != nil {
		return "", fmt.Errorf("make a swarm's id: %w", err)
	}
	return strings.ToLower(base32.StdEncoding.EncodeToString(b))[:n], nil
}
