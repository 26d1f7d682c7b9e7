package main

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/phrase"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
)

// A backup is what the file of key backup holds under its passphrase.
type backup struct {
	Format uint            `cbor:"0,keyasint"`
	Swarm  string          `cbor:"1,keyasint"`
	Root   manifest.Digest `cbor:"2,keyasint"`
	// Owner and Operator are key files, sealed under the passphrase of the backup; Owner is empty
	// if that key was elsewhere.
	Owner    []byte `cbor:"3,keyasint"`
	Operator []byte `cbor:"4,keyasint"`
	// Spare is the seed of the node that waits to take the place of Replaces.
	Spare    []byte    `cbor:"5,keyasint"`
	Replaces member.ID `cbor:"6,keyasint"`
	Config   string    `cbor:"7,keyasint"` // operator.yaml
	// Documents are those of a node.Handover, from the time Made (Unix seconds).
	Documents []byte `cbor:"8,keyasint"`
	Made      int64  `cbor:"9,keyasint"`
}

// backupFormat is the newest format of a backup that this build reads and writes.
const backupFormat = 1

// backedUp is what key backup did.
type backedUp struct {
	Schema   string `json:"schema"`
	File     string `json:"file"`
	Swarm    string `json:"swarm"`
	Spare    string `json:"spare"`     // the member that whoever restores the file becomes
	OwnerKey bool   `json:"owner_key"` // the file holds it too
}

func (c *cli) keyCommand() *cobra.Command {
	return group("key", "List, rotate, split, back up, renew and unlock keys",
		c.keyLs(), c.keyBackup(), c.keyRotate(), c.keyRenew(), c.keyNew(), c.keyAdd(), c.keyRm(), c.keyThreshold(), c.keyCosign(), c.keyPublish(),
		c.keyPasswd(), c.keyUnlock(), c.keyLock(), c.keyHold())
}

func (c *cli) keyBackup() *cobra.Command {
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
		RunE: func(cmd *cobra.Command, args []string) error { return c.backup(cmd.Context(), args[0], secret) },
	}
	backupPassphraseFlag(cmd, &secret)
	return cmd
}

func backupPassphraseFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "backup-passphrase-file", "", "`file` with the backup's own passphrase (default $STARLING_BACKUP_PASSPHRASE, or ask)")
}

// backupPassphrase is that of the file: given, or asked for, or else that of the keys.
func (c *cli) backupPassphrase(file string, ask func() ([]byte, error)) ([]byte, error) {
	if file != "" {
		data, err := phrase.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("read the backup's passphrase: %w", err)
		}
		return bytes.TrimRight(data, "\r\n"), nil
	}
	if p := os.Getenv("STARLING_BACKUP_PASSPHRASE"); p != "" {
		return []byte(p), nil
	}
	if _, ok := c.terminal(); ok {
		return ask()
	}
	p, err := c.givenPassphrase()
	if err == nil && p == nil {
		return ask() // which says that there is no terminal
	}
	return p, err
}

func (c *cli) backup(ctx context.Context, file, secret string) error {
	if !missing(file) {
		return problem(api.Refused, "choose another name", "%s is there already", file)
	}
	h, err := c.home()
	if err != nil {
		return err
	}
	config, err := config.ReadFile(h.path(operatorFile))
	if errors.Is(err, fs.ErrNotExist) {
		return problem(api.Refused, "on the operator's laptop: "+c.typed, "%s is no operator's directory", h)
	}
	if err != nil {
		return err
	}
	operator, err := c.openKey(h, trust.RoleOperator)
	if err != nil {
		return err
	}
	p, err := c.backupPassphrase(secret, func() ([]byte, error) { return c.askNew("Passphrase for the backup, not that of the keys") })
	if err != nil {
		return err
	}
	if err := longEnough(p); err != nil {
		return err
	}
	b := &backup{Format: backupFormat, Config: string(config), Made: time.Now().Unix()}
	if b.Operator, err = trust.SealKey(operator, trust.RoleOperator, p); err != nil {
		return err
	}
	if !missing(h.path("keys", "owner.key")) { // else it is kept elsewhere, as it should
		owner, err := c.openKey(h, trust.RoleOwner)
		if err != nil {
			return err
		}
		if b.Owner, err = trust.SealKey(owner, trust.RoleOwner, p); err != nil {
			return err
		}
	}
	spare, err := c.spareKey(h)
	if err != nil {
		return err
	}
	m, err := c.enrolSpare(ctx, b, operator, spare)
	if err != nil {
		return err
	}
	sealed, err := trust.SealBackup(canonical.Encode(b), p)
	if err != nil {
		return err
	}
	if err := writeNew(file, sealed); err != nil {
		return fmt.Errorf("write the backup: %w", err)
	}
	return c.answer(backedUp{"starling.backup/v1", file, b.Swarm, string(m.ID), len(b.Owner) > 0}, func() { c.sayBackup(file, b, m) })
}

// enrolSpare has the swarm know the spare node, and fills in what that must know.
func (c *cli) enrolSpare(ctx context.Context, b *backup, operator, spare ed25519.PrivateKey) (*member.Member, error) {
	v, err := c.look(ctx)
	if err != nil {
		return nil, err
	}
	defer v.Client.Close()
	if !v.Status.Self.Operator {
		return nil, problem(api.Refused, "starling agent, and then again, without --addr", "the agent that answers is %s, and the backup is for the node of this laptop", v.Status.Self.ID)
	}
	if err := runBy(v, operator); err != nil {
		return nil, err
	}
	if err := v.AwaitQuorum(ctx); err != nil {
		return nil, err
	}
	m, err := v.Enroll(ctx, operator, envelope.KeyOf(spare), true)
	if err != nil {
		return nil, olderAgent(err, "/v1/publish")
	}
	hand, err := v.Client.Handover(ctx)
	if err != nil {
		return nil, olderAgent(err, "/v1/handover")
	}
	b.Swarm, b.Root, b.Replaces, b.Spare, b.Documents = v.Status.Swarm, v.Trust.Root(), v.Status.Self.ID, spare.Seed(), hand.Documents
	return m, nil
}

func (c *cli) sayBackup(file string, b *backup, m *member.Member) {
	c.say("%s holds the way back into %s: whoever restores it becomes %s", file, b.Swarm, m.ID)
	if len(b.Owner) == 0 {
		c.say("The owner's key is not here, and so not in it: keep its own copy.")
	}
	c.say("Keep it away from this laptop, and its passphrase away from both.")
	c.next("on another laptop, when this one is lost: starling restore %s", human.ShellQuote(file))
}

// spareKey is the key of the spare node, the same for every backup of this laptop. It is
// written before the swarm knows of it: a command that was killed is gone on with.
func (c *cli) spareKey(h home) (ed25519.PrivateKey, error) {
	path := h.path("keys", "spare.key")
	if missing(path) {
		p, err := c.passphraseOf(h)
		if err != nil {
			return nil, err
		}
		return newKey(path, trust.RoleSpare, p)
	}
	return c.openKey(h, trust.RoleSpare)
}

// openBackup reads a backup. secret is the file with its passphrase; empty asks.
func (c *cli) openBackup(file, secret string) (*backup, error) {
	data, err := bounded.ReadFile(file, "a backup", trust.MaxBackupBytes)
	if err != nil {
		return nil, fmt.Errorf("read the backup: %w", err)
	}
	if !trust.IsBackup(data) {
		return nil, problem(api.Usage, "name the file that starling key backup wrote, or a copy of the folder keys", "%s is no backup, or damaged", file)
	}
	p, err := c.backupPassphrase(secret, func() ([]byte, error) { return c.ask("Passphrase of " + file) })
	if err != nil {
		return nil, err
	}
	var plain []byte
	err = phrase.Try(p, func(p []byte) (err error) { plain, err = trust.OpenBackup(data, p); return err })
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", file, err)
	}
	var b backup
	if err := canonical.DecodeFormat(plain, trust.MaxBackupBytes, "backup", backupFormat, &b); err != nil {
		return nil, err
	}
	return &b, nil
}
