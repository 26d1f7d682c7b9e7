package recovercmd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/operator"
)

// RestoreResult is the output of "starling restore".
type RestoreResult struct {
	Schema   string `json:"schema"`
	Swarm    string `json:"swarm"`
	Dir      string `json:"dir"`
	Operator string `json:"operator"`           // this machine's member name
	Replaces string `json:"replaces,omitempty"` // the member that this machine revokes
	OwnerKey bool   `json:"owner_key"`          // this machine has the owner key
}

// restoreOptions are the flags of restore.
type restoreOptions struct {
	passphraseFile string // file with the backup's passphrase
	replaces       string
	links          setup.Network
}

// NewRestore returns "starling restore".
func NewRestore(c *cli.Env) *cobra.Command {
	var o restoreOptions
	cmd := &cobra.Command{
		Use:   "restore [FILE | KEYS]",
		Short: "Replace a lost operator's laptop from a backup",
		Long: `Make this machine the operator's node in place of a lost laptop. The lost laptop
is revoked as soon as the new node connects to the swarm.

FILE is a backup from "starling key backup". Nothing else is needed.

If this laptop already operates that swarm under another name, it keeps its node,
keys and passphrase. The command then adds the backup's owner key, uses it to make
you an owner, and revokes the lost laptop.

KEYS is a plain copy of the "keys" directory. In that case, a member of the
swarm must add the new node. Forward that member's agent socket, and pass it
with --addr:

  ssh -fNL /tmp/r07.sock:/var/lib/starling/api.sock root@r07

Without an argument, the command uses the "keys" directory in the swarm
directory.

Invites that the lost laptop created stop working. Create new invites.`,
		Example: `  starling restore /media/stick/orchard.backup
  starling restore ./keys --addr unix:/tmp/r07.sock
  starling restore orchard.backup --advertise 10.0.0.9 --json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return runRestore(cmd.Context(), c, args, &o) },
	}
	cli.BackupPassphraseFlag(cmd, &o.passphraseFile)
	cmd.Flags().StringVar(&o.replaces, "replaces", "", "name of the lost `NODE` to revoke, or \"none\" (default: detected automatically)")
	cli.NetworkFlags(&o.links, cmd)
	cmd.Flags().Lookup("profile").DefValue, o.links.Profile = "", "" // default to the lost laptop's profile
	return cmd
}

func runRestore(ctx context.Context, c *cli.Env, args []string, o *restoreOptions) error {
	if len(args) == 1 {
		info, err := os.Stat(args[0])
		if err != nil {
			return fmt.Errorf("read the backup: %w", err)
		}
		if !info.IsDir() {
			return restoreFile(ctx, c, args[0], o)
		}
	}
	return restoreKeys(ctx, c, args, o)
}

// restoreFile creates a swarm directory from a backup file, without contacting the swarm. If the user has one
// already, the backup is merged into it.
func restoreFile(ctx context.Context, c *cli.Env, file string, o *restoreOptions) error {
	b, err := c.Keys().OpenBackup(file, o.passphraseFile)
	if err != nil {
		return err
	}
	o.replaces = cmp.Or(o.replaces, string(b.Replaces))
	if h := colleaguesHome(c, b); h != "" {
		if named, err := swarmdir.Find(c.Swarm); c.Swarm != "" && c.Swarm != b.Swarm && (err != nil || !named.Dir.Same(h)) {
			return problem.New(api.Refused, "check the file, or omit --swarm", "nothing was restored: %s is a backup of swarm %s, not of %s", file, b.Swarm, c.Swarm)
		}
		return restoreInto(ctx, c, h, b, o.replaces)
	}
	h, err := c.NewHome(swarmdir.ShortName(b.Swarm))
	if err != nil {
		return err
	}
	out := &RestoreResult{Schema: "starling.restored/v1", Swarm: b.Swarm, Dir: string(h), OwnerKey: len(b.Owner) > 0}
	err = h.Create(func(half swarmdir.Dir) error {
		for role, key := range map[string][]byte{trust.RoleOwner: b.Owner, trust.RoleOperator: b.Operator} {
			if err := keystore.Save(half, role, key); err != nil {
				return err
			}
		}
		heir := &node.Heir{Swarm: b.Swarm, Root: b.Root, Key: ed25519.NewKeyFromSeed(b.Spare), Documents: b.Documents}
		return restoreNode(half, heir, b.Config, o, out)
	})
	if err != nil {
		return err
	}
	warnUnknownLost(c, h, out)
	return c.Result(out, func() {
		printRestored(c, out, h)
		c.Print("The restored keys use the backup's passphrase.")
	})
}

// restoreNode writes the state and the configuration of the restored operator node.
func restoreNode(h swarmdir.Dir, heir *node.Heir, config string, o *restoreOptions, out *RestoreResult) error {
	if o.replaces != "none" {
		heir.Replaces, out.Replaces = member.ID(o.replaces), o.replaces
	}
	id, err := node.Restore(h.Path("node"), heir)
	if err != nil {
		return err
	}
	out.Operator = string(id)
	text, err := o.config(config, heir.Swarm, out.Operator)
	if err != nil {
		return err
	}
	return safefile.Write(h.Path(swarmdir.OperatorFile), []byte(text), 0o600)
}

// config adapts operator.yaml to a new machine. It keeps all settings except the name and the
// addresses of the lost laptop.
func (o restoreOptions) config(old, swarm, name string) (string, error) {
	text, err := o.editConfig(old, swarm, name)
	parsed, invalid := config.Parse([]byte(old))
	if err != nil || old == "" || invalid != nil { // the agent reports an invalid file
		return text, err
	}
	// Editing by lines keeps the comments, but misses keys in an unusual layout. It always works
	// on the canonical form, so that is the reference.
	parsed.Profile = human.Word(parsed.Profile)
	canonical, err := o.editConfig(string(setup.ConfigFormat.Encode(parsed)), swarm, name)
	if err != nil {
		return "", err
	}
	want, err := config.Parse([]byte(canonical))
	if err == nil && setup.ParsesAs(text, want) {
		return text, nil
	}
	return canonical, err
}

func (o restoreOptions) editConfig(old, swarm, name string) (string, error) {
	if old == "" {
		old = fmt.Sprintf("# The operator's node of this swarm: starling agent\nswarm: %s\ndir: node\nbase: true\n", config.Word(swarm))
	}
	if m := profileLine.FindStringSubmatch(old); o.links.Profile == "" && m != nil {
		o.links.Profile = m[1]
	} else if o.links.Profile == "" {
		o.links.Profile = node.DefaultProfile
	}
	links, err := o.links.YAML()
	if err != nil {
		return "", err
	}
	drop := []string{"name", "profile", "advertise"}
	if o.links.Listen != "" || !anyHost.MatchString(old) {
		drop = append(drop, "listen")
	}
	for _, key := range drop {
		old = regexp.MustCompile(`(?m)^`+key+`:.*\n(?:[ \t]+.*\n)*`).ReplaceAllString(old, "")
	}
	return strings.TrimRight(old, "\n") + "\nname: " + config.Word(name) + "\n" + links, nil
}

var (
	profileLine = regexp.MustCompile(`(?m)^profile: *([a-z]+)`)
	// anyHost matches a listen section that names ports but no specific address.
	anyHost = regexp.MustCompile(`(?m)^listen:(?:.*\n[ \t]+)?.*"(?:0\.0\.0\.0|\[::\])?:[0-9]+"`)
)

// warnUnknownLost warns if the restored node is meant to replace a member that is not in the
// roster, because the member's name may be mistyped. This is not an error, because the member may
// have joined after the backup was made.
func warnUnknownLost(c *cli.Env, h swarmdir.Dir, out *RestoreResult) {
	if out.Replaces == "" {
		return
	}
	const check = "the lost laptop is NOT revoked. Start the agent, find the name with \"starling node ls\", and run: starling node revoke NAME"
	r, err := node.RosterOf(h.Path("node"))
	if err != nil {
		c.Warn("cannot check the member list: %v. If the name %s is mistyped, %s", err, out.Replaces, check)
	} else if !slices.ContainsFunc(r.Members, func(m member.Member) bool { return string(m.ID) == out.Replaces }) {
		c.Warn("the restored member list has no member named %s. If the name is mistyped, %s", out.Replaces, check)
	}
}

func printRestored(c *cli.Env, out *RestoreResult, h swarmdir.Dir) {
	c.Print("Restored this machine as member %s of swarm %s, in %s.", out.Operator, out.Swarm, out.Dir)
	if out.Replaces != "" {
		c.Print("The lost laptop (%s) will be revoked as soon as this node connects to the swarm. Its invites stop working.", out.Replaces)
	} else {
		c.Print("No member was revoked. If a laptop is lost, revoke it: starling node revoke NAME")
	}
	if !out.OwnerKey {
		c.Print("The owner key was not restored. To sign releases, copy it to %s", h.KeyFile(trust.RoleOwner))
	}
	c.Print("After you start the agent, create a new backup: starling key backup%s FILE", c.DirFlag(h))
	c.Hint("to connect to the swarm, run: starling agent%s", c.DirFlag(h))
}

// restoreKeys adds a new operator node to the swarm when only a copy of the keys is available. It
// connects to the member that --addr names. An interrupted restore resumes when the command is run
// again.
func restoreKeys(ctx context.Context, c *cli.Env, args []string, o *restoreOptions) error {
	if c.Addr == "" {
		return problem.New(api.Usage, "forward a robot's agent socket with ssh -L, and add --addr unix:SOCKET. For an example, run: starling restore --help",
			"restoring from keys without a backup file requires a connection to a member of the swarm")
	}
	keys, h, err := keysAndHome(c, args)
	if err != nil {
		return err
	}
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	operator, err := c.Keys().Open(keys, trust.RoleOperator)
	if err != nil {
		return err
	}
	if err := keychange.CheckOperatorKey(v, operator); err != nil {
		return err
	}
	if h == "" {
		if h, err = homeOf(c, keys, swarmdir.ShortName(v.Status.Swarm)); err != nil {
			return err
		}
	}
	if err := keystore.Copy(h, keys); err != nil {
		return err
	}
	key, err := memberKey(c, h)
	if err != nil {
		return err
	}
	if o.replaces == "" {
		if o.replaces, err = lostOperator(v, envelope.KeyOf(key), v.Trust.Holder(envelope.KeyOf(operator))); err != nil {
			return err
		}
	}
	if err := v.AwaitQuorum(ctx); err != nil {
		return err
	}
	out := &RestoreResult{Schema: "starling.restored/v1", Swarm: v.Status.Swarm, Dir: string(h), OwnerKey: !safefile.Missing(h.KeyFile(trust.RoleOwner))}
	if err := enrollNode(ctx, v, h, operator, key, o, out); err != nil {
		return err
	}
	warnUnknownLost(c, h, out)
	return c.Result(out, func() { printRestored(c, out, h) })
}

// enrollNode adds this machine's node to the swarm, and writes its state from the swarm's
// documents.
func enrollNode(ctx context.Context, v *operator.Operator, h swarmdir.Dir, operator, key ed25519.PrivateKey, o *restoreOptions, out *RestoreResult) error {
	if _, err := v.Enroll(ctx, operator, envelope.KeyOf(key), false); err != nil {
		return err
	}
	hand, err := v.Client.Handover(ctx)
	if err != nil {
		return err
	}
	config, err := config.ReadFile(h.Path(swarmdir.OperatorFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if len(config) == 0 && o.links.Profile == "" {
		o.links.Profile = hand.Profile
	}
	heir := &node.Heir{Swarm: v.Status.Swarm, Root: v.Trust.Root(), Key: key, Documents: hand.Documents}
	return restoreNode(h, heir, string(config), o, out)
}

// memberKey returns the local node's key from an earlier attempt, or creates one. It moves damaged
// node state aside.
func memberKey(c *cli.Env, h swarmdir.Dir) (ed25519.PrivateKey, error) {
	key, err := node.MemberKey(h.Path("node"))
	if _, other := node.SwarmOf(h.Path("node")); err == nil && errors.Is(other, node.ErrNotJoined) {
		return key, nil
	} else if err == nil && other == nil {
		return nil, problem.New(api.Refused, "starling agent"+c.DirFlag(h), "nothing to restore: the node in %s is already a member of a swarm", h)
	} else if err = errors.Join(err, other); !errors.Is(err, node.ErrDamaged) {
		return nil, err
	}
	kept, err := node.Leave(h.Path("node"))
	if err != nil {
		return nil, err
	}
	c.Note("Moved the node's damaged state to %s", kept)
	return node.MemberKey(h.Path("node"))
}

// keysAndHome returns two directories for a restore. keys is the parent of the copied "keys"
// directory. h is the swarm directory to restore, and is empty if a new directory is needed.
func keysAndHome(c *cli.Env, args []string) (keys, h swarmdir.Dir, err error) {
	if len(args) == 1 {
		dir, err := filepath.Abs(args[0])
		if err != nil {
			return "", "", err
		}
		if keys = swarmdir.Dir(dir); !safefile.Missing(keys.Path("operator.key")) {
			if filepath.Base(dir) != "keys" {
				return "", "", problem.New(api.Usage, "mv "+human.ShellQuote(dir)+" "+human.ShellQuote(filepath.Join(filepath.Dir(dir), "keys")), "the copied keys must be in a directory named \"keys\"")
			}
			keys = swarmdir.Dir(filepath.Dir(dir))
		}
	} else if keys, err = c.Home(); err != nil {
		return "", "", err
	}
	if safefile.Missing(keys.KeyFile(trust.RoleOperator)) {
		return "", "", problem.New(api.Usage, "give the path of the copied \"keys\" directory: starling restore KEYS --addr unix:SOCKET", "no operator key found in %s", keys.Path("keys"))
	}
	if own := c.GivenHome(); own != "" {
		return keys, own, nil
	}
	if !safefile.Missing(keys.Path(swarmdir.OperatorFile)) || len(args) == 0 {
		return keys, keys, nil
	}
	return keys, "", nil
}

// homeOf returns a new swarm directory for a copy of the keys. If an interrupted attempt has left a
// directory with the same operator key and no configuration, homeOf reuses that directory.
func homeOf(c *cli.Env, keys swarmdir.Dir, name string) (swarmdir.Dir, error) {
	h, err := c.HomeFor(name)
	if err != nil {
		return "", err
	}
	mine, err := keystore.ReadFile(h.KeyFile(trust.RoleOperator))
	if err != nil || !safefile.Missing(h.Path(swarmdir.OperatorFile)) || !safefile.Missing(h.Path(swarmdir.RobotFile)) {
		return c.NewHome(name)
	}
	if given, err := keystore.ReadFile(keys.KeyFile(trust.RoleOperator)); err != nil || !bytes.Equal(mine, given) {
		return c.NewHome(name)
	}
	return h, nil
}

// lostOperator guesses which node is a person's lost laptop, and returns its name. The candidates
// are that person's operator nodes, except the local node, whose key is given as own. It returns
// "none" if there is no candidate, and an error if there are several.
func lostOperator(v *operator.Operator, own envelope.Key, person string) (string, error) {
	var names []string
	for _, m := range v.Roster.Members {
		if m.Role == member.Operator && !m.Revoked && m.Key != own && m.Labels[node.SpareLabel] == "" && cmp.Or(m.Labels[operator.PersonLabel], person) == person {
			names = append(names, string(m.ID))
		}
	}
	switch len(names) {
	case 0:
		return "none", nil
	case 1:
		return names[0], nil
	}
	return "", problem.New(api.Usage, "add --replaces "+names[0]+", or --replaces none", "cannot determine which laptop is lost: there are %d candidates (%s)", len(names), strings.Join(names, ", "))
}
