package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
)

// listedKeys is what key ls shows.
type listedKeys struct {
	Schema string       `json:"schema"`
	Roles  []listedRole `json:"roles"`
	Here   []keyHere    `json:"here"`
}

type listedRole struct {
	Role      string      `json:"role"`
	CountsFor string      `json:"counts_for"`
	Threshold uint        `json:"threshold"`
	Keys      []listedKey `json:"keys"`
	// Renew is when what this role has signed asks to be renewed; keys themselves do not expire.
	Renew  time.Time `json:"renew,omitzero"`
	IfLost string    `json:"if_lost"`
}

type listedKey struct {
	Holder string       `json:"holder"`
	Key    envelope.Key `json:"key"`
}

// A keyHere is a key file of this machine.
type keyHere struct {
	File     string       `json:"file"`
	Key      envelope.Key `json:"key"`
	Counts   bool         `json:"counts"`
	Unlocked time.Time    `json:"unlocked_until,omitzero"`
	Text     string       `json:"text"`
}

func (c *cli) keyLs() *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "Show which keys count for what, who holds them, and what happens if one is lost",
		Example: `  starling key ls
  starling key ls --json
  starling key ls --dir ./orchard`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return c.listKeys(cmd.Context()) },
	}
}

// knownKeys is the agent's trust metadata and roster; without one, the metadata that is kept here.
func (c *cli) knownKeys(ctx context.Context, h home) (*trust.Set, *member.Roster, error) {
	v, err := c.look(ctx)
	if err == nil {
		v.Client.Close()
		return v.Trust, v.Roster, nil
	}
	if !unreachable(err) || c.addr != "" {
		return nil, nil, err
	}
	c.note("no agent answers: this is what was known here last")
	set, err := h.keptSet()
	return set, nil, err
}

func (c *cli) listKeys(ctx context.Context) error {
	h, err := c.home()
	if err != nil {
		return err
	}
	set, roster, err := c.knownKeys(ctx, h)
	if err != nil {
		return err
	}
	p := peopleOf(set, roster)
	out := &listedKeys{Schema: "starling.keys/v1", Here: []keyHere{}}
	for _, r := range keyRoles {
		keys := r.keys(&p.Keyring)
		l := listedRole{Role: r.name, CountsFor: r.countsFor, Threshold: keys.Threshold, Keys: []listedKey{}, IfLost: ifLost(r.name, keys)}
		l.Renew = map[string]time.Time{ownerRole: set.OwnerExpires(), operatorRole: set.Expires()}[r.name]
		for _, k := range keys.Keys {
			l.Keys = append(l.Keys, listedKey{p.name(k), k})
		}
		slices.SortFunc(l.Keys, func(a, b listedKey) int { return strings.Compare(a.Holder, b.Holder) })
		out.Roles = append(out.Roles, l)
	}
	for _, role := range []string{ownerRole, operatorRole} {
		for _, path := range []string{h.keyFile(role), h.nextKeyFile(role)} {
			if !missing(path) {
				out.Here = append(out.Here, c.keyHere(h, p, role, path))
			}
		}
	}
	return c.answer(out, func() { c.sayKeys(out) })
}

func ifLost(role string, keys *envelope.Keys) string {
	spare := len(keys.Keys) - int(keys.Threshold)
	switch {
	case role == ownerRole && spare == 0:
		return "without a copy nobody can ever sign a release again: starling key backup, or one more owner"
	case role == ownerRole:
		return "the others go on, and take it out: starling key rm owner NAME"
	case role == operatorRole:
		return "the owners' keys make a new one: starling key rotate operator --of NAME"
	}
	return "the owners give it to another: starling key add " + role + " NAME"
}

func (c *cli) keyHere(h home, p *people, role, path string) keyHere {
	key, err := publicKey(path)
	k := keyHere{File: path, Key: key, Counts: p.counts(key)}
	next := path == h.nextKeyFile(role)
	switch {
	case err != nil:
		k.Text = "is damaged: put it back from its copy, or starling restore"
	case k.Counts && next:
		k.Text = "counts, and takes the place of the one before: start the agent again"
	case k.Counts:
		k.Text = "is the key of " + p.name(key)
		if until, ok := c.unlockedUntil(h, role); ok {
			k.Unlocked, k.Text = until, k.Text+", unlocked until "+until.Local().Format("15:04")
		}
	case p.Holders[key] != "":
		k.Text = "was that of " + p.name(key) + ", and counts no more"
	case next:
		k.Text = "waits to be published: starling key publish, or starling key rotate " + role + " again"
	default:
		k.Text = fmt.Sprintf("does not count in this swarm; an owner makes it count with: starling key add %s NAME %s", role, keyText(key))
	}
	return k
}

func (c *cli) sayKeys(out *listedKeys) {
	rows := [][]string{{"ROLE", "SIGN", "HELD BY", "RENEW BY", "COUNTS FOR"}}
	for _, r := range out.Roles {
		var holders []string
		for _, k := range r.Keys {
			holders = append(holders, k.Holder)
		}
		renew := "-"
		if !r.Renew.IsZero() {
			renew = day(r.Renew)
		}
		rows = append(rows, []string{r.Role, fmt.Sprintf("%d of %d", r.Threshold, len(r.Keys)), orDash(strings.Join(holders, " ")), renew, r.CountsFor})
	}
	c.table(rows)
	for _, r := range out.Roles[:2] {
		c.say("If an %s's key is lost, %s", r.Role, r.IfLost)
	}
	for _, k := range out.Here {
		c.say("%s (%s) %s", k.File, k.Key.Short(), k.Text)
	}
}
