package operatorcmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// maxStoredAddresses limits the members' addresses in a credential. Each unreachable address delays
// a job by about a second.
const maxStoredAddresses = 8

// credentialFlags are the flags of "starling operator credential".
type credentialFlags struct {
	out, releaseKey string
	peers           []string
}

func operatorCredential(c *cli.Env) *cobra.Command {
	var o credentialFlags
	cmd := &cobra.Command{
		Use:   "credential NAME",
		Short: "Create the credential with which CI jobs ship releases",
		Long: `Create a credential for "starling ship --credential". Store it as a secret of
your CI system. All jobs that use it share one member and one operator key, both
named NAME. That key can control rollouts, but cannot change members, freeze
updates or sign releases.

With --release-key, also authorize the key that signs the jobs' releases. The
jobs use that key through ssh-agent or a signing command.

To revoke the credential, run "starling operator rm NAME". To revoke the release
key, run "starling key rm release NAME".` + keychange.DraftHelp,
		Example: `  starling operator credential ci --release-key ci.pub --peer base.example.com
  starling operator credential nightly -o nightly.credential
  starling operator credential ci --yes --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return createCredential(cmd.Context(), c, args[0], o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.releaseKey, "release-key", "", "also grant the role release to the public key in this `file` (OpenSSH or PEM)")
	f.StringArrayVar(&o.peers, "peer", nil, "`HOST[:PORT]` at which jobs can reach a member, on its bulk port (can be repeated; default the members' current addresses)")
	f.StringVarP(&o.out, "out", "o", "", "write the credential to this `file` (default NAME.credential)")
	return cmd
}

func createCredential(ctx context.Context, c *cli.Env, name string, o credentialFlags) error {
	peers, err := keystore.PeerAddresses(o.peers)
	if err = cmp.Or(keystore.CheckName(name), err); err != nil {
		return err
	}
	var releaseKey envelope.Key
	if o.releaseKey != "" {
		if releaseKey, err = keystore.ParseKey(o.releaseKey); err != nil {
			return err
		}
	}
	a, err := keychange.Begin(ctx, c, false)
	if err != nil {
		return err
	}
	v, file := a.Operator, cmp.Or(o.out, name+".credential")
	if err := v.CheckBootstrapped(); err != nil {
		return err
	}
	cred, err := newCredential(ctx, v, name, file, peers)
	if err != nil {
		return err
	}
	a.Confirmed = func() error {
		if err := safefile.Write(file, cred.Encode(), 0o600); err != nil { // first, so that the command can be repeated
			return fmt.Errorf("write the credential: %w", err)
		}
		return v.EnrollJob(ctx, cred.Name, envelope.KeyOf(cred.MemberKey()))
	}
	err = a.Edit(ctx, func(p *keystore.People) error {
		if err := p.AddJob(name, envelope.KeyOf(cred.OperatorKey())); err != nil || releaseKey.IsZero() {
			return err
		}
		return p.AddReleaseKey(name, releaseKey)
	})
	if err == nil && !c.JSON {
		c.Print("Saved the credential in %s. The file is not encrypted.", file)
		c.Hint("store its content as the secret STARLING_CREDENTIAL of your CI system, and delete the file")
	}
	return err
}

// newCredential returns a credential for the swarm. If an interrupted attempt has written the file,
// the result has the same keys.
func newCredential(ctx context.Context, v *operator.Operator, name, file string, peers []string) (*keystore.Credential, error) {
	p := keystore.PeopleOf(v.Trust, v.Roster)
	if _, is := p.Find(p.Operator, name); is {
		return nil, problem.New(api.Refused, "choose another name. To replace a credential, first run: starling operator rm "+name, "%s is already an operator", name)
	}
	hand, err := v.Client.Handover(ctx)
	if err != nil {
		return nil, err
	}
	docs, err := join.DecodeMetaReply(hand.Documents)
	if err != nil {
		return nil, err
	}
	roots := v.Trust.Bundle().Roots
	cred := &keystore.Credential{
		Format: keystore.CredentialFormat, Swarm: v.Status.Swarm, Profile: hand.Profile, Name: name,
		Root: v.Trust.Root(), LastRoot: manifest.Sum(roots[len(roots)-1]), Addresses: append(peers, stableAddresses(v, docs.Addresses)...),
	}
	rand.Read(cred.Secret[:])
	if !safefile.Missing(file) {
		old, err := keystore.ReadCredential(file)
		if err != nil || old.Swarm != cred.Swarm || old.Name != name || p.Holders[envelope.KeyOf(old.OperatorKey())] != "" {
			return nil, problem.New(api.Refused, "delete the file, or choose another with --out", "%s already exists", file)
		}
		cred.Secret = old.Secret
	}
	for _, m := range laptopsOf(v.Roster, name) {
		if m.Key != envelope.KeyOf(cred.MemberKey()) {
			return nil, problem.New(api.Refused, "choose another name, or first run: starling node revoke "+human.ShellQuote(string(m.ID)), "member %s already belongs to %s", m.ID, name)
		}
	}
	return cred, nil
}

// stableAddresses selects the addresses that are most likely to work months later: those of base
// stations, then of voters, then of other robots.
func stableAddresses(v *operator.Operator, all []join.Address) []string {
	voters := v.Swarm().Voters()
	rank := func(a join.Address) int {
		switch m := v.Roster.At(a.Member); {
		case m == nil || m.Role == member.Operator:
			return 3
		case m.Role == member.Base:
			return 0
		case voters.Has(m.Index):
			return 1
		}
		return 2
	}
	slices.SortFunc(all, func(a, b join.Address) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Member, b.Member)) })
	return lists.Map(all[:min(len(all), maxStoredAddresses)], func(a join.Address) string { return net.JoinHostPort(a.Host, strconv.Itoa(int(a.Bulk))) })
}
