package keycmd

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
)

// BackupResult is the output of "starling key backup".
type BackupResult struct {
	Schema   string `json:"schema"`
	File     string `json:"file"`
	Swarm    string `json:"swarm"`
	Spare    string `json:"spare"`     // the member name of the machine that restores the file
	OwnerKey bool   `json:"owner_key"` // the file includes the owner key
}

func keyBackup(c *cli.Env) *cobra.Command {
	var secret string
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Write one file with which another laptop takes this one's place",
		Long: `Write a file that holds all that an operator needs: both keys, a spare node that is a
member of the swarm from now on, the swarm's documents and where its members are. When this
laptop is lost, starling restore FILE on another one takes its place and revokes it.

The file has a passphrase of its own; who finds it without that has nothing. Keep the two
apart, and neither on this laptop. One file is enough for good: members that join later are
found. Write another when an owner's or operator's key changes, and after starling restore:
that laptop is the file's spare node then, and the file leads to no other.`,
		Example: `  starling key backup /media/stick/orchard.backup
  starling key backup orchard.backup --backup-passphrase-file backup.txt
  starling key backup orchard.backup --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return runBackup(cmd.Context(), c, args[0], secret) },
	}
	cli.BackupPassphraseFlag(cmd, &secret)
	return cmd
}

func runBackup(ctx context.Context, c *cli.Env, file, secret string) error {
	if !safefile.Missing(file) {
		return problem.New(api.Refused, "choose another name", "%s is there already", file)
	}
	h, err := c.Home()
	if err != nil {
		return err
	}
	config, err := config.ReadFile(h.Path(swarmdir.OperatorFile))
	if errors.Is(err, fs.ErrNotExist) {
		return problem.New(api.Refused, "on the operator's laptop: "+c.CommandLine, "%s is no operator's directory", h)
	}
	if err != nil {
		return err
	}
	operator, err := c.Keys().Open(h, trust.RoleOperator)
	if err != nil {
		return err
	}
	p, err := c.Keys().BackupPassphrase(secret, func() ([]byte, error) { return c.Keys().AskNew("Passphrase for the backup, not that of the keys") })
	if err != nil {
		return err
	}
	if err := keystore.CheckLength(p); err != nil {
		return err
	}
	b := &keystore.Backup{Format: keystore.BackupFormat, Config: string(config), Made: time.Now().Unix()}
	if b.Operator, err = trust.SealKey(operator, trust.RoleOperator, p); err != nil {
		return err
	}
	if !safefile.Missing(h.KeyFile(trust.RoleOwner)) { // otherwise it is stored elsewhere, as recommended
		owner, err := c.Keys().Open(h, trust.RoleOwner)
		if err != nil {
			return err
		}
		if b.Owner, err = trust.SealKey(owner, trust.RoleOwner, p); err != nil {
			return err
		}
	}
	spare, err := c.Keys().SpareKey(h)
	if err != nil {
		return err
	}
	m, err := enrollSpare(ctx, c, b, operator, spare)
	if err != nil {
		return err
	}
	sealed, err := trust.SealBackup(canonical.Encode(b), p)
	if err != nil {
		return err
	}
	if err := safefile.Create(file, sealed); err != nil {
		return fmt.Errorf("write the backup: %w", err)
	}
	return c.Result(BackupResult{"starling.backup/v1", file, b.Swarm, string(m.ID), len(b.Owner) > 0}, func() { printBackup(c, file, b, m) })
}

// enrollSpare adds the spare node to the swarm, and stores that node's key and the swarm's
// documents in b. The spare node is the identity that a new laptop takes on when it restores the
// backup.
func enrollSpare(ctx context.Context, c *cli.Env, b *keystore.Backup, operator, spare ed25519.PrivateKey) (*member.Member, error) {
	v, err := c.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer v.Client.Close()
	if !v.Status.Self.Operator {
		return nil, problem.New(api.Refused, "starling agent, and then again, without --addr", "the agent that answers is %s, and the backup is for the node of this laptop", v.Status.Self.ID)
	}
	if err := CheckOperatorKey(v, operator); err != nil {
		return nil, err
	}
	if err := v.AwaitQuorum(ctx); err != nil {
		return nil, err
	}
	m, err := v.Enroll(ctx, operator, envelope.KeyOf(spare), true)
	if err != nil {
		return nil, problem.OlderAgent(err, "/v1/publish")
	}
	hand, err := v.Client.Handover(ctx)
	if err != nil {
		return nil, problem.OlderAgent(err, "/v1/handover")
	}
	b.Swarm, b.Root, b.Replaces, b.Spare, b.Documents = v.Status.Swarm, v.Trust.Root(), v.Status.Self.ID, spare.Seed(), hand.Documents
	return m, nil
}

func printBackup(c *cli.Env, file string, b *keystore.Backup, m *member.Member) {
	c.Print("%s holds the way back into %s: whoever restores it becomes %s", file, b.Swarm, m.ID)
	if len(b.Owner) == 0 {
		c.Print("The owner's key is not here, and so not in it: keep its own copy.")
	}
	c.Print("Keep it away from this laptop, and its passphrase away from both.")
	c.Hint("on another laptop, when this one is lost: starling restore %s", human.ShellQuote(file))
}
