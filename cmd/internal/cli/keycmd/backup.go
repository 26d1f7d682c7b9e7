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
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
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
		Short: "Create a backup for restoring this laptop's role",
		Long: `Create an encrypted backup of everything that an operator needs: the owner and
operator keys, the swarm's metadata, the members' addresses, and a spare node.
The spare node is added to the swarm now, and is the identity of the laptop that
restores the backup.

If this laptop is lost, run "starling restore FILE" on another laptop. That
laptop replaces this laptop and revokes it.

The backup has its own passphrase and is useless without it. Store the backup
and its passphrase separately, and keep neither on this laptop.

The backup stays usable when more members join. Create a new backup after an
owner or operator key changes, and after "starling restore", which uses up the
backup's spare node.`,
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
		return problem.New(api.Refused, "choose a different file name", "%s already exists", file)
	}
	h, err := c.Home()
	if err != nil {
		return err
	}
	config, err := config.ReadFile(h.Path(swarmdir.OperatorFile))
	if errors.Is(err, fs.ErrNotExist) {
		return problem.New(api.Refused, "on the operator's laptop, run: "+c.CommandLine, "%s is not an operator's swarm directory", h)
	}
	if err != nil {
		return err
	}
	operator, err := c.Keys().Open(h, trust.RoleOperator)
	if err != nil {
		return err
	}
	p, err := c.Keys().BackupPassphrase(secret, func() ([]byte, error) {
		return c.Keys().AskNew("New passphrase for the backup (different from the keys' passphrase)")
	})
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
	v, err := cli.CatchUp(ctx, c)
	if err != nil {
		return nil, err
	}
	if !v.Status.Self.Operator {
		return nil, problem.New(api.Refused, "start \"starling agent\" on this laptop, then run the command again without --addr", "a backup requires this laptop's own agent, but the command is connected to %s", v.Status.Self.ID)
	}
	if err := keychange.CheckOperatorKey(v, operator); err != nil {
		return nil, err
	}
	if err := v.AwaitQuorum(ctx); err != nil {
		return nil, err
	}
	m, err := v.Enroll(ctx, operator, envelope.KeyOf(spare), true)
	if err != nil {
		return nil, err
	}
	hand, err := v.Client.Handover(ctx)
	if err != nil {
		return nil, err
	}
	b.Swarm, b.Root, b.Replaces, b.Spare, b.Documents = v.Status.Swarm, v.Trust.Root(), v.Status.Self.ID, spare.Seed(), hand.Documents
	return m, nil
}

func printBackup(c *cli.Env, file string, b *keystore.Backup, m *member.Member) {
	c.Print("Saved backup %s of swarm %s. A laptop that restores it becomes member %s.", file, b.Swarm, m.ID)
	if len(b.Owner) == 0 {
		c.Print("The backup does NOT contain the owner key, which is not on this laptop. Back up the owner key separately.")
	}
	c.Print("Store the backup and its passphrase in separate places, and keep neither on this laptop.")
	c.Hint("if this laptop is lost, run on another laptop: starling restore %s", human.ShellQuote(file))
}
