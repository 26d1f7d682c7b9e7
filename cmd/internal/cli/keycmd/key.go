package keycmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// NewKey returns "starling key".
func NewKey(c *cli.Env) *cobra.Command {
	return cli.Group("key", "List, rotate, back up, renew and cache signing keys",
		keyLs(c), keyBackup(c), keyRotate(c), NewRenew(c), keyMerge(c), keyNew(c), keyAdd(c), keyRm(c), keyThreshold(c), keyCosign(c), keyPublish(c),
		keyPasswd(c), keyCache(c), keyForget(c), keyHold(c))
}

// KeyList is the output of "starling key ls".
type KeyList struct {
	Schema string       `json:"schema"`
	Roles  []listedRole `json:"roles"`
	Here   []localKey   `json:"here"`
}

type listedRole struct {
	Role      string      `json:"role"`
	CountsFor string      `json:"counts_for"`
	Threshold uint        `json:"threshold"`
	Keys      []listedKey `json:"keys"`
	// Renew is when the metadata signed by this role expires. Keys themselves do not expire.
	Renew  time.Time `json:"renew,omitzero"`
	IfLost string    `json:"if_lost"`
}

type listedKey struct {
	Holder string       `json:"holder"`
	Key    envelope.Key `json:"key"`
}

// A localKey describes a key file on this machine.
type localKey struct {
	File     string       `json:"file"`
	Key      envelope.Key `json:"key"`
	Counts   bool         `json:"counts"`
	Unlocked time.Time    `json:"unlocked_until,omitzero"`
	Text     string       `json:"text"`
}

func keyLs(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List the roles, their key holders, and this laptop's keys",
		Example: `  starling key ls
  starling key ls --json
  starling key ls --dir ./orchard`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return listKeys(cmd.Context(), c) },
	}
}

// knownKeys returns the agent's trust metadata and roster. If the local agent is unreachable, it
// returns the metadata stored in h and no roster.
func knownKeys(ctx context.Context, c *cli.Env, h swarmdir.Dir) (*trust.Set, *member.Roster, error) {
	v, err := c.Connect(ctx)
	if err == nil {
		return v.Trust, v.Roster, nil
	}
	if !problem.HasCode(err, api.Unreachable) || c.Addr != "" {
		return nil, nil, err
	}
	c.Warn("the agent is not reachable; showing the last saved key list")
	set, err := h.Trust()
	return set, nil, err
}

func listKeys(ctx context.Context, c *cli.Env) error {
	h, err := c.Home()
	if err != nil {
		return err
	}
	set, roster, err := knownKeys(ctx, c, h)
	if err != nil {
		return err
	}
	p := keystore.PeopleOf(set, roster)
	for _, k := range set.PromotedKeys() {
		c.Warn("an older version of starling has made the release key of %s an owner key, which can change keys and decrypt secrets", p.Name(k))
		c.Note("hint: run \"starling key rm owner %s\", authorize a new release key, and give all secrets new values", p.Name(k))
	}
	out := &KeyList{Schema: "starling.keys/v1", Here: []localKey{}}
	for _, r := range keystore.Roles {
		keys := r.Keys(&p.Keyring)
		if r.Name == keystore.ReleaseRole && len(keys.Keys) == 0 {
			continue
		}
		l := listedRole{Role: r.Name, CountsFor: r.Purpose, Threshold: keys.Threshold, Keys: []listedKey{}, IfLost: ifLost(r.Name, keys)}
		l.Renew = map[string]time.Time{trust.RoleOwner: set.OwnerExpires(), trust.RoleOperator: set.Expires()}[r.Name]
		for _, k := range keys.Keys {
			l.Keys = append(l.Keys, listedKey{p.Name(k), k})
		}
		slices.SortFunc(l.Keys, func(a, b listedKey) int { return strings.Compare(a.Holder, b.Holder) })
		out.Roles = append(out.Roles, l)
	}
	for _, role := range []string{trust.RoleOwner, trust.RoleOperator} {
		for _, path := range []string{h.KeyFile(role), h.NextKeyFile(role)} {
			if !safefile.Missing(path) {
				out.Here = append(out.Here, describeKeyFile(h, p, role, path))
			}
		}
	}
	return c.Result(out, func() { printKeys(c, out) })
}

func ifLost(role string, keys *envelope.Keys) string {
	spare := len(keys.Keys) - int(keys.Threshold)
	switch {
	case role == trust.RoleOwner && spare == 0:
		return "no release can ever be signed again, unless the key has a backup. Add another owner, or run: starling key backup FILE"
	case role == trust.RoleOwner:
		return "the other owners can still sign. To remove the lost key, run: starling key rm owner NAME"
	case role == trust.RoleOperator:
		return "the owners can authorize a new key: starling key rotate operator --of NAME"
	}
	return "the owners can grant the role to another person: starling key add " + role + " NAME"
}

func describeKeyFile(h swarmdir.Dir, p *keystore.People, role, path string) localKey {
	key, err := keystore.PublicKey(path)
	k := localKey{File: path, Key: key, Counts: p.HasRole(key)}
	next := path == h.NextKeyFile(role)
	switch {
	case err != nil:
		k.Text = "damaged: restore the file from a copy, or run: starling restore"
	case k.Counts && next:
		k.Text = "valid, replaces the previous key: restart the agent"
	case k.Counts:
		k.Text = "valid, belongs to " + p.Name(key)
		if until, ok := keystore.UnlockedUntil(h, role); ok {
			k.Unlocked, k.Text = until, k.Text+", cached until "+until.Local().Format("15:04")
		}
	case p.Holders[key] != "":
		k.Text = "revoked, belonged to " + p.Name(key)
	case next:
		k.Text = `not published yet: run "starling key publish" with the draft, or repeat: starling key rotate ` + role
	default:
		k.Text = "not valid in this swarm: ask an owner to run: " + addCommand(h, role, ownName(h, p), key)
	}
	return k
}

func printKeys(c *cli.Env, out *KeyList) {
	rows := [][]string{{"ROLE", "SIGNATURES", "HOLDERS", "RENEW BY", "AUTHORIZES"}}
	for _, r := range out.Roles {
		holders := lists.Map(r.Keys, func(k listedKey) string { return k.Holder })
		renew := "-"
		if !r.Renew.IsZero() {
			renew = cli.FormatDay(r.Renew)
		}
		rows = append(rows, []string{r.Role, fmt.Sprintf("%d of %d", r.Threshold, len(r.Keys)), cli.OrDash(strings.Join(holders, " ")), renew, r.CountsFor})
	}
	c.Table(rows)
	if len(out.Here) > 0 {
		rows = [][]string{{"KEY FILE", "FINGERPRINT", "STATUS"}}
		for _, k := range out.Here {
			rows = append(rows, []string{k.File, k.Key.Short(), k.Text})
		}
		c.Print("")
		c.Table(rows)
	}
	c.Print("")
	for _, r := range out.Roles[:2] {
		c.Print("If an %s key is lost, %s", r.Role, r.IfLost)
	}
}

func keyMerge(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "merge",
		Short: "Merge trust metadata that was changed in two places",
		Long: `Combine the releases, withdrawals and changes of keys that owners have signed
while they were apart. Run it when "starling status" names it. The command shows
the changes, and needs the owner key but no quorum.

A key that either side has removed stays removed. If two releases have the same
version or release counter, the release that the swarm uses stays.`,
		Example: `  starling key merge
  starling key merge --yes
  starling key merge --yes --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return keychange.Merge(cmd.Context(), c) },
	}
}

// NewRenew returns "starling key renew".
func NewRenew(c *cli.Env) *cobra.Command {
	var today string
	cmd := &cobra.Command{
		Use:   "renew",
		Short: "Extend the expiry date of the trust metadata",
		Long: `Sign the trust metadata again to extend its expiry date. The operator key renews
its part for 30 days. If the owner-signed part expires within two months, the
owner key renews that part for a year. Signing a release also renews the
metadata.

Expired metadata does not block rollouts. Robots only lose the assurance that
their metadata is the latest version.

Use --today to repair metadata that was signed with a wrong clock. Give today's
date, which must match this machine's clock. Metadata with a later date is
signed again with the owner key, and the swarm is re-bootstrapped with the
correct date. Nothing else changes.`,
		Example: `  starling key renew
  starling key renew --today 2027-03-01
  starling key renew --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return keychange.Renew(cmd.Context(), c, today) },
	}
	cmd.Flags().StringVar(&today, "today", "", "confirm today's `DATE`, such as 2027-03-01, if the swarm's date differs from this machine's clock")
	return cmd
}
