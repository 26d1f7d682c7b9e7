package main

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
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/operator"
)

// restored is what restore did.
type restored struct {
	Schema   string `json:"schema"`
	Swarm    string `json:"swarm"`
	Dir      string `json:"dir"`
	Operator string `json:"operator"`           // the member that this machine is
	Replaces string `json:"replaces,omitempty"` // the member that it revokes
	OwnerKey bool   `json:"owner_key"`          // is here
}

// restoreOptions are the flags of restore.
type restoreOptions struct {
	secret   string // file with the backup's passphrase
	replaces string
	links    linkOptions
}

func (c *cli) restoreCommand() *cobra.Command {
	var o restoreOptions
	cmd := &cobra.Command{
		Use:   "restore [FILE | KEYS]",
		Short: "Take the place of an operator's laptop that is lost",
		Long: `Make this machine the operator's node in place of one that is lost, which it revokes as soon
as it is among the others.

FILE is what starling key backup wrote; it needs nothing else. KEYS is a bare copy of the
folder keys. That needs a member of the swarm, too, which brings the new node in: name its
agent's socket with --addr, forwarded from there:
  ssh -fNL /tmp/r07.sock:/var/lib/starling/api.sock root@r07
Without an argument KEYS is the folder keys in the swarm's directory.

Invites that the lost laptop wrote let nobody in any more: write new ones.`,
		Example: `  starling restore /media/stick/orchard.backup
  starling restore ./keys --addr unix:/tmp/r07.sock
  starling restore orchard.backup --advertise 10.0.0.9 --json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return c.restore(cmd.Context(), args, &o) },
	}
	backupPassphraseFlag(cmd, &o.secret)
	cmd.Flags().StringVar(&o.replaces, "replaces", "", "the `NODE` that is lost, where it cannot be told; none revokes nobody")
	o.links.flags(cmd)
	cmd.Flags().Lookup("profile").DefValue, o.links.profile = "", "" // that of the lost laptop
	return cmd
}

func (c *cli) restore(ctx context.Context, args []string, o *restoreOptions) error {
	if len(args) == 1 {
		info, err := os.Stat(args[0])
		if err != nil {
			return fmt.Errorf("read the backup: %w", err)
		}
		if !info.IsDir() {
			return c.restoreFile(args[0], o)
		}
	}
	return c.restoreKeys(ctx, args, o)
}

// restoreFile makes a new home of a backup, without asking anybody.
func (c *cli) restoreFile(file string, o *restoreOptions) error {
	b, err := c.openBackup(file, o.secret)
	if err != nil {
		return err
	}
	h, err := c.newHome(shortName(b.Swarm))
	if err != nil {
		return err
	}
	if o.replaces == "" {
		o.replaces = string(b.Replaces)
	}
	out := &restored{Schema: "starling.restored/v1", Swarm: b.Swarm, Dir: string(h), OwnerKey: len(b.Owner) > 0}
	err = h.createWhole(func(half home) error {
		for role, key := range map[string][]byte{trust.RoleOwner: b.Owner, trust.RoleOperator: b.Operator} {
			if err := half.saveKey(role, key); err != nil {
				return err
			}
		}
		heir := &node.Heir{Swarm: b.Swarm, Root: b.Root, Key: ed25519.NewKeyFromSeed(b.Spare), Documents: b.Documents}
		return half.inherit(heir, b.Config, o, out)
	})
	if err != nil {
		return err
	}
	c.warnUnknownLost(h, out)
	return c.answer(out, func() {
		c.sayRestored(out, h)
		c.say("The keys here have the backup's passphrase.")
	})
}

// saveKey writes a key file; one that is empty was not in the backup.
func (h home) saveKey(role string, data []byte) error {
	if len(data) == 0 {
		return nil
	}
	if err := os.MkdirAll(h.path("keys"), 0o700); err != nil {
		return fmt.Errorf("write the %s's key: %w", role, err)
	}
	return writeFile(h.path("keys", role+".key"), data, 0o600)
}

// inherit makes the node's state and its configuration.
func (h home) inherit(heir *node.Heir, config string, o *restoreOptions, out *restored) error {
	if o.replaces != "none" {
		heir.Replaces, out.Replaces = member.ID(o.replaces), o.replaces
	}
	id, err := node.Restore(h.path("node"), heir)
	if err != nil {
		return err
	}
	out.Operator = string(id)
	text, err := o.config(config, heir.Swarm, out.Operator)
	if err != nil {
		return err
	}
	return writeFile(h.path(operatorFile), []byte(text), 0o600)
}

// config is operator.yaml on another machine: what was set stays, but for who it is, and for
// addresses, which were the lost one's.
func (o restoreOptions) config(old, swarm, name string) (string, error) {
	text, err := o.editConfig(old, swarm, name)
	parsed, invalid := config.Parse([]byte(old))
	if err != nil || old == "" || invalid != nil { // the agent reports an invalid file
		return text, err
	}
	// Editing by lines keeps the comments, but misses keys in an unusual layout. It always works
	// on the canonical form, so that is the reference.
	parsed.Profile = human.Word(parsed.Profile)
	canonical, err := o.editConfig(string(configFormat.Encode(parsed)), swarm, name)
	if err != nil {
		return "", err
	}
	want, err := config.Parse([]byte(canonical))
	if err == nil && readsAs(text, want) {
		return text, nil
	}
	return canonical, err
}

func (o restoreOptions) editConfig(old, swarm, name string) (string, error) {
	if old == "" {
		old = fmt.Sprintf("# The operator's node of this swarm: starling agent\nswarm: %s\ndir: node\nbase: true\n", config.Word(swarm))
	}
	if m := profileLine.FindStringSubmatch(old); o.links.profile == "" && m != nil {
		o.links.profile = m[1]
	} else if o.links.profile == "" {
		o.links.profile = node.DefaultProfile
	}
	links, err := o.links.yaml()
	if err != nil {
		return "", err
	}
	drop := []string{"name", "profile", "advertise"}
	if o.links.listen != "" || !anyHost.MatchString(old) {
		drop = append(drop, "listen")
	}
	for _, key := range drop {
		old = regexp.MustCompile(`(?m)^`+key+`:.*\n(?:[ \t]+.*\n)*`).ReplaceAllString(old, "")
	}
	return strings.TrimRight(old, "\n") + "\nname: " + config.Word(name) + "\n" + links, nil
}

var (
	profileLine = regexp.MustCompile(`(?m)^profile: *([a-z]+)`)
	// anyHost is a section listen that names ports and no address.
	anyHost = regexp.MustCompile(`(?m)^listen:(?:.*\n[ \t]+)?.*"(?:0\.0\.0\.0|\[::\])?:[0-9]+"`)
)

// warnUnknownLost tells of a name that may be mistyped. It is not refused: the member may be younger than the backup.
func (c *cli) warnUnknownLost(h home, out *restored) {
	if out.Replaces == "" {
		return
	}
	const check = "the lost laptop stays a member: when the agent runs, see starling node ls, then starling node revoke NAME"
	r, err := node.RosterOf(h.path("node"))
	if err != nil {
		c.note("warning: %v; if %s is mistyped, %s", err, out.Replaces, check)
	} else if !slices.ContainsFunc(r.Members, func(m member.Member) bool { return string(m.ID) == out.Replaces }) {
		c.note("warning: no member known here is called %s; if that is mistyped, %s", out.Replaces, check)
	}
}

func (c *cli) sayRestored(out *restored, h home) {
	c.say("this machine is %s of swarm %s now: %s", out.Operator, out.Swarm, out.Dir)
	if out.Replaces != "" {
		c.say("%s, which is lost, is revoked as soon as the node here is among the others; invites that it wrote let nobody in", out.Replaces)
	} else {
		c.say("Nobody is revoked. A laptop that is lost is a stranger's: starling node revoke NAME")
	}
	if !out.OwnerKey {
		c.say("The owner's key is not here. To sign releases, put its copy at %s", h.path("keys", "owner.key"))
	}
	c.say("For the day this laptop is lost, too, write a new file when the agent runs: starling key backup%s FILE", c.dirFlag(h))
	c.next("starling agent%s", c.dirFlag(h))
}

// shortName is the name that a swarm was made with: its id without the random end.
func shortName(swarm string) string {
	if i := strings.LastIndexByte(swarm, '.'); i > 0 {
		return swarm[:i]
	}
	return swarm
}

// restoreKeys brings a new node into the swarm with a bare copy of the keys, by a member that
// --addr names. What it has written it goes on from when it is called again.
func (c *cli) restoreKeys(ctx context.Context, args []string, o *restoreOptions) error {
	if c.addr == "" {
		return problem(api.Usage, "name the socket of a robot's agent, forwarded with ssh -L: --addr unix:SOCKET; starling restore --help shows how",
			"with keys alone, a member of the swarm must bring this machine in")
	}
	keys, h, err := c.keysAndHome(args)
	if err != nil {
		return err
	}
	v, err := c.look(ctx)
	if err != nil {
		return err
	}
	defer v.Client.Close()
	operator, err := c.openKey(keys, trust.RoleOperator)
	if err != nil {
		return err
	}
	if err := runBy(v, operator); err != nil {
		return err
	}
	if h == "" {
		if h, err = c.homeOf(keys, shortName(v.Status.Swarm)); err != nil {
			return err
		}
	}
	if err := h.copyKeys(keys); err != nil {
		return err
	}
	key, err := c.memberKey(h)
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
	out := &restored{Schema: "starling.restored/v1", Swarm: v.Status.Swarm, Dir: string(h), OwnerKey: !missing(h.path("keys", "owner.key"))}
	if err := bringIn(ctx, v, h, operator, key, o, out); err != nil {
		return err
	}
	c.warnUnknownLost(h, out)
	return c.answer(out, func() { c.sayRestored(out, h) })
}

// bringIn has the swarm know this machine's node, and the node the swarm.
func bringIn(ctx context.Context, v *operator.Operator, h home, operator, key ed25519.PrivateKey, o *restoreOptions, out *restored) error {
	if _, err := v.Enroll(ctx, operator, envelope.KeyOf(key), false); err != nil {
		return olderAgent(err, "/v1/publish")
	}
	hand, err := v.Client.Handover(ctx)
	if err != nil {
		return olderAgent(err, "/v1/handover")
	}
	config, err := config.ReadFile(h.path(operatorFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if len(config) == 0 && o.links.profile == "" {
		o.links.profile = hand.Profile
	}
	heir := &node.Heir{Swarm: v.Status.Swarm, Root: v.Trust.Root(), Key: key, Documents: hand.Documents}
	return h.inherit(heir, string(config), o, out)
}

// memberKey is the key of the node here: that of an earlier try, or a new one. What the disk has
// damaged of the node before is put aside.
func (c *cli) memberKey(h home) (ed25519.PrivateKey, error) {
	key, err := node.MemberKey(h.path("node"))
	if _, other := node.SwarmOf(h.path("node")); err == nil && errors.Is(other, node.ErrNotJoined) {
		return key, nil
	} else if err == nil && other == nil {
		return nil, problem(api.Refused, "starling agent"+c.dirFlag(h), "the node in %s is a member already", h)
	} else if err = errors.Join(err, other); !errors.Is(err, node.ErrDamaged) {
		return nil, err
	}
	kept, err := node.Leave(h.path("node"))
	if err != nil {
		return nil, err
	}
	c.note("what is left of the node's state is kept in %s", kept)
	return node.MemberKey(h.path("node"))
}

// keysAndHome are where the copy of the keys is, as a home, and the home to make whole; the
// latter is empty if it is a new one.
func (c *cli) keysAndHome(args []string) (keys, h home, err error) {
	if len(args) == 1 {
		dir, err := filepath.Abs(args[0])
		if err != nil {
			return "", "", err
		}
		if keys = home(dir); !missing(keys.path("operator.key")) {
			if filepath.Base(dir) != "keys" {
				return "", "", problem(api.Usage, "mv "+human.ShellQuote(dir)+" "+human.ShellQuote(filepath.Join(filepath.Dir(dir), "keys")), "a copy of the keys must lie in a folder named keys")
			}
			keys = home(filepath.Dir(dir))
		}
	} else if keys, err = c.home(); err != nil {
		return "", "", err
	}
	if missing(keys.path("keys", "operator.key")) {
		return "", "", problem(api.Usage, "name the copy of the folder keys: starling restore KEYS --addr …", "no operator's key in %s", keys.path("keys"))
	}
	if own := c.givenHome(); own != "" {
		return keys, own, nil
	}
	if !missing(keys.path(operatorFile)) || len(args) == 0 {
		return keys, keys, nil
	}
	return keys, "", nil
}

// homeOf is a new home for a copy of the keys, or that of an earlier try which did not come to its
// end: these keys are all that it holds.
func (c *cli) homeOf(keys home, name string) (home, error) {
	h, err := c.homeFor(name)
	if err != nil {
		return "", err
	}
	mine, err := readKeyFile(h.path("keys", "operator.key"))
	if err != nil || !missing(h.path(operatorFile)) || !missing(h.path(robotFile)) {
		return c.newHome(name)
	}
	if given, err := readKeyFile(keys.path("keys", "operator.key")); err != nil || !bytes.Equal(mine, given) {
		return c.newHome(name)
	}
	return h, nil
}

// givenHome is the swarm's directory if somebody named it.
func (c *cli) givenHome() home {
	if c.dir != "" {
		return home(c.dir)
	}
	return home(os.Getenv("STARLING_HOME"))
}

// copyKeys puts the keys of another folder here, and leaves those that are here alone.
func (h home) copyKeys(from home) error {
	for _, role := range []string{trust.RoleOwner, trust.RoleOperator} {
		data, err := readKeyFile(from.path("keys", role+".key"))
		if errors.Is(err, os.ErrNotExist) || !missing(h.path("keys", role+".key")) {
			continue
		}
		if err != nil {
			return fmt.Errorf("read the %s's key: %w", role, err)
		}
		if err := h.saveKey(role, data); err != nil {
			return err
		}
	}
	return nil
}

// lostOperator is the only operator's node of a person, which this one replaces.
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
	return "", problem(api.Usage, "add --replaces "+names[0]+", or --replaces none", "the swarm has %d operator's nodes: %s. Which one is lost?", len(names), strings.Join(names, ", "))
}
