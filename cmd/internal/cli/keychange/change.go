package keychange

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/cli/ownersign"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// Change is a change to the swarm's keys that is in progress: it is drafted, signed by owners, and
// published. Its effect on the swarm's members is derived only from the old and the new keys, so
// any operator can publish any draft.
type Change struct {
	c        *cli.Env
	Home     swarmdir.Dir
	Operator *operator.Operator
	people   *keystore.People // the current keys, which the command edits
	releases trust.Change     // the releases to withdraw; its keys are ignored
	now      time.Time
	redate   bool // the trust metadata is dated in the future, perhaps by a thief
	// stolen means that a thief may be using the removed key, so the change waits for nothing.
	stolen bool
	// renewRoot extends the validity of the root even if no key changes.
	renewRoot bool
	// submitted means that the change was written to a draft or sent to the swarm. It may then take
	// effect even if the command fails.
	submitted bool
	// Confirmed is called after the user has confirmed the change, before it is signed. It may be nil.
	Confirmed func() error
	// Report, if not nil, prints the result of an applied change in place of the usual output.
	Report func(*Result) error
}

// Result is the output of the commands that change keys.
type Result struct {
	Schema  string   `json:"schema"`
	Changes []string `json:"changes"`
	Revoked []string `json:"revoked,omitempty"` // names of revoked operator nodes
	Text    string   `json:"text"`
	// Remaining lists what the user must still do, one sentence each.
	Remaining []string `json:"remaining,omitempty"`
	// Pending reports that the voters lack the change. The laptop's node publishes it once there is a quorum.
	Pending bool `json:"pending,omitempty"`
}

// StolenFlag defines --stolen.
func StolenFlag(cmd *cobra.Command, stolen *bool) {
	cmd.Flags().BoolVar(stolen, "stolen", false, "treat the old key as stolen: do not wait for quorum or for rollouts, and revoke its holder's other laptops and spare nodes")
}

// Begin connects to the agent and prepares a change of keys.
func Begin(ctx context.Context, c *cli.Env, stolen bool) (a *Change, err error) {
	a = &Change{c: c, stolen: stolen}
	if a.Home, err = c.Home(); err != nil {
		return nil, err
	}
	if a.Operator, err = cli.CatchUp(ctx, c); err != nil {
		return nil, err
	}
	if kept, err := a.Home.Trust(); err == nil && kept.Root() != a.Operator.Trust.Root() { // the directory may hold only keys
		return nil, problem.New(api.Refused, "use --addr to connect to an agent of the swarm that the keys belong to", "the agent belongs to swarm %s, but %s holds the keys of a different swarm", a.Operator.Status.Swarm, a.Home)
	}
	dated := *a.Operator.Status
	if stolen && dated.Order != nil && dated.Order.Time.After(time.Now()) { // the thief may have bootstrapped the swarm with any date
		dated.Order = nil
	}
	set := a.Operator.Trust
	if a.redate = stolen && len(set.ReleaseKeys()) > 0 && time.Until(set.SignedAt()) > cli.ClockSlack; a.redate {
		set = nil
	}
	if a.now, err = c.SigningTime(time.Now(), set, &dated); err != nil {
		return nil, err
	}
	a.people = keystore.PeopleOf(a.Operator.Trust, a.Operator.Roster)
	return a, nil
}

// Edit begins a change, applies edit to the swarm's keys, and proposes the result.
func Edit(ctx context.Context, c *cli.Env, edit func(*keystore.People) error) error {
	a, err := Begin(ctx, c, false)
	if err != nil {
		return err
	}
	return a.Edit(ctx, edit)
}

// Edit applies edit to the swarm's keys and proposes the result.
func (a *Change) Edit(ctx context.Context, edit func(*keystore.People) error) error {
	if err := edit(a.people); err != nil {
		return err
	}
	return a.propose(ctx)
}

// propose drafts and signs a change with the edited keys. If the change then has enough signatures,
// propose applies it. Otherwise, propose writes a draft for the other owners to sign.
func (a *Change) propose(ctx context.Context) error {
	remove, err := ownersign.MakeRoom(ctx, a.c, a.Operator.Trust, nil)
	if err != nil {
		return err
	}
	change := a.releases
	change.Keyring, change.RenewRoot, change.Redate = a.people.Keyring, a.renewRoot, a.redate
	// Only a new root lets a change of roles win over releases that another owner signs meanwhile.
	change.RenewRoot = change.RenewRoot || !bytes.Equal(canonical.Encode(change.Roles), canonical.Encode(a.Operator.Trust.Roles()))
	change.Remove = slices.Concat(change.Remove, a.spareRollbackTargets(remove))
	b, err := trust.Draft(a.Operator.Trust.Bundle(), change, a.now)
	if err != nil {
		return err
	}
	d := cosign.New(a.Operator.Status.Swarm, a.Operator.Trust)
	d.Trust = b.Encode()
	r, err := d.Review(a.Operator.Trust)
	if err != nil {
		return err
	}
	if err := a.confirm(r); err != nil {
		return err
	}
	if a.Confirmed != nil {
		if err := a.Confirmed(); err != nil {
			return err
		}
	}
	if r, err = cosign.SignAndReview(ctx, a.c, a.Home, d, a.Operator.Trust); err != nil {
		return err
	}
	if r.Missing() == "" {
		return a.apply(ctx, d, r)
	}
	file, then := cosign.UnusedName("keys"), ""
	if !a.stolen && len(change.Withdraw) > 0 {
		file = cosign.UnusedName("withdraw")
	}
	if a.stolen {
		then = " --stolen"
	}
	err = cosign.HandOver(d, r, file, "starling key publish "+human.ShellQuote(file)+then)
	a.submitted = !safefile.Missing(file)
	return err
}

// confirm describes a change and its consequences, and prompts for confirmation.
func (a *Change) confirm(r *cosign.Review) error {
	effects, err := a.reviewed(r).Check()
	if err != nil {
		return err
	}
	lines := slices.Concat(r.Lines, a.withdrawalEffects(r.Withdrawn(), r.Removed()))
	if a.redate {
		lines = append(lines, fmt.Sprintf("set the swarm's date back from %s to %s", cli.FormatDay(a.Operator.Trust.SignedAt()), cli.FormatDay(a.now)))
	}
	if len(effects.Revoked) > 0 {
		lines = append(lines, "revoke these members: "+strings.Join(effects.Revoked, ", "))
	}
	if effects.Rebootstrap && a.Operator.Status.Order != nil {
		lines = append(lines, "re-bootstrap the swarm with the same voters (programs keep running)")
		for _, o := range a.Operator.Status.Open() {
			if slices.ContainsFunc(r.Withdrawn(), func(l trust.Listed) bool { return l.Ref == o.Release.Ref() }) {
				lines = append(lines, fmt.Sprintf("end rollout %d: robots that have installed %s roll back", o.ID, &o.Release))
				continue
			}
			lines = append(lines, DescribeEnd(a.Operator, o))
		}
	}
	return a.c.ConfirmChange(lines, "Apply these changes?")
}

// DescribeEnd explains what a re-bootstrap does to an open rollout.
func DescribeEnd(v *operator.Operator, r *node.RolloutView) string {
	if v.Status.Order.Level < feature.KeptReleases {
		return fmt.Sprintf("end rollout %d: robots that have installed %s roll back", r.ID, &r.Release)
	}
	return fmt.Sprintf("end rollout %d: robots that have installed %s keep it until the next rollout", r.ID, &r.Release)
}

// OwnNodeKey returns the key of the node in the swarm directory, or zero.
func (a *Change) OwnNodeKey() envelope.Key {
	key, _ := keystore.PublicKey(a.Home.Path("node", "key")) // an unreadable key counts as missing
	return key
}

// reviewed returns the change that r describes.
func (a *Change) reviewed(r *cosign.Review) *operator.KeyChange {
	return &operator.KeyChange{Operator: a.Operator, Keyring: r.People.Keyring, Withdraw: r.Withdrawn(), Stolen: a.stolen, OwnNode: a.OwnNodeKey()}
}

// apply applies a draft to the swarm. The owners must have signed the draft.
func (a *Change) apply(ctx context.Context, d *cosign.Draft, r *cosign.Review) error {
	keys, err := a.c.Keys().OpenAmong(a.Home, trust.RoleOperator, slices.Concat(a.Operator.Trust.Operator().Keys, r.People.Operator))
	if err != nil {
		return err
	}
	b, err := trust.DecodeBundle(d.Trust)
	if err != nil {
		return err
	}
	before := keystore.PeopleOf(a.Operator.Trust, a.Operator.Roster)
	done, err := a.reviewed(r).Apply(ctx, b, keys, a.now)
	if a.submitted = done != nil; err != nil {
		return a.ExplainConflict(ctx, err)
	}
	out := &Result{Changes: r.Lines, Revoked: done.Revoked, Text: "the swarm has accepted the change", Remaining: a.remaining(ctx, before), Pending: done.Pending}
	if done.Rebootstrap {
		out.Text = "the change is being sent to all online members. Offline members receive it when they reconnect"
	}
	if done.Pending {
		out.Text = "the merge is stored on this laptop, and its node publishes it when a quorum of voters is reachable"
	}
	return a.finish(ctx, out)
}

// ExplainConflict explains an error that was caused by a concurrent change, by naming the publisher
// of that change. It returns other errors unchanged.
func (a *Change) ExplainConflict(ctx context.Context, err error) error {
	known := a.Operator.Trust.Ref()
	if !a.Operator.Overtaken(ctx, err) && !errors.Is(err, node.ErrOvertaken) {
		return err
	}
	who := "another operator"
	if a.Operator.Refresh(ctx) == nil && a.Operator.Trust.Ref() != known && a.Operator.Trust.Publisher() != "" {
		who = a.Operator.Trust.Publisher()
	}
	return problem.Because(cause.Overtaken, api.Refused, "run the command again: "+a.c.CommandLine, "nothing was changed: %s published a conflicting change first", who)
}

// finish updates the swarm directory and its agent to the new trust metadata, and prints the
// result.
func (a *Change) finish(ctx context.Context, out *Result) error {
	if err := safefile.Write(a.Home.Path("trust"), a.Operator.Trust.Bundle().Encode(), 0o600); err != nil {
		return err
	}
	owner, err := keystore.FinishRotation(a.Home, trust.RoleOwner, a.Operator.Trust)
	if err != nil {
		return err
	}
	operator, err := keystore.FinishRotation(a.Home, trust.RoleOperator, a.Operator.Trust)
	if err == nil && operator {
		err = a.updateAgentKey(ctx)
	}
	if err != nil {
		return err
	}
	if a.stolen { // the local counter may have followed the thief's counter
		if err := os.RemoveAll(a.Home.Path("keys", "halt.counter")); err != nil {
			return err
		}
	}
	out.Schema = "starling.amended/v1"
	if a.Report != nil {
		return a.Report(out)
	}
	return a.c.Result(out, func() {
		a.c.Print("Done: %s.", out.Text)
		if a.stolen {
			changes := "Changes"
			if a.releases.ForgetVersions {
				changes = "Other changes"
			}
			a.c.Print("%s made with the stolen key are NOT undone. Review them with:", changes)
			for _, command := range []string{"node ls", "release ls", "invite ls", "key ls"} {
				a.c.Print("  %s", cli.WithSwarm(a.c, "starling "+command))
			}
		}
		if operator {
			a.c.Print("Freeze files signed with the old key no longer work. To create a new file, run: starling freeze --prepare FILE")
		}
		if len(out.Remaining) > 0 {
			a.c.Print("What remains to do:")
		}
		for _, step := range out.Remaining {
			a.c.Print("  - %s", cli.WithSwarm(a.c, step))
		}
		if owner || operator {
			a.c.Hint("your backup contains the old key. To create a new backup, run: starling key backup FILE")
		}
	})
}

// updateAgentKey sends the new operator key to this laptop's agent. If the old key was stolen, the
// spare node has been revoked, so updateAgentKey also deletes that node's key. The spare node is
// the identity that a new laptop takes on when it restores a backup.
func (a *Change) updateAgentKey(ctx context.Context) error {
	if spare := a.Home.KeyFile(trust.RoleSpare); a.stolen && !safefile.Missing(spare) {
		if err := os.Remove(spare); err != nil {
			return err
		}
	}
	if m := a.Operator.Roster.ByID(a.Operator.Status.Self.ID); a.c.Addr != "" || m == nil || m.Key != a.OwnNodeKey() {
		a.c.Warn("if \"starling agent\" is running on this laptop, restart it so that it loads the new key")
		return nil
	}
	key, err := a.c.Keys().Open(a.Home, trust.RoleOperator)
	if err != nil {
		return err
	}
	if _, err := a.Operator.Client.SetOperatorKey(ctx, key); err != nil {
		return errors.Join(problem.New(api.Unreachable, "restart the agent: starling agent", "the swarm now uses the new operator key, but the key could not be sent to this laptop's agent"), err)
	}
	return nil
}

// CheckOperatorKey returns an error unless the key is an operator's key of the swarm.
func CheckOperatorKey(v *operator.Operator, operator ed25519.PrivateKey) error {
	if k := envelope.KeyOf(operator); !slices.Contains(v.Trust.Operator().Keys, k) {
		return problem.New(api.Refused, "use --addr to connect to a robot of the swarm that the key belongs to", "swarm %s does not accept this operator key (fingerprint %s)", v.Status.Swarm, k.Short())
	}
	return nil
}

// ownKey returns the public key with which this laptop's user holds a role. It normally reads the
// local key file. If that file is lost, ownKey looks up the key by the user's name, which the last
// argument gives (the value of --of).
func (a *Change) ownKey(role, of string) (envelope.Key, error) {
	r, err := keystore.RoleNamed(role)
	if err != nil {
		return envelope.Key{}, err
	}
	keys := r.Keys(&a.people.Keyring).Keys
	here, err := keystore.PublicKey(a.Home.KeyFile(role))
	lost, named := a.people.Find(keys, of)
	switch {
	case err != nil:
		return here, err
	case a.people.HasRole(here) && (of == "" || of == a.people.Name(here)):
		return here, nil
	case a.people.HasRole(here):
		return here, problem.New(api.Refused, fmt.Sprintf("rotate the key on that person's laptop, or remove the key: starling key rm %s %s", role, human.ShellQuote(of)), "the key on this laptop belongs to %s, not to %s", a.people.Name(here), of)
	case named:
		return lost, nil
	}
	return here, problem.New(api.Refused, "if your key is lost, identify yourself with --of "+strings.Join(a.people.Names(keys), ", or --of "),
		"no valid %s key for swarm %s found at %s", role, a.Operator.Status.Swarm, a.Home.KeyFile(role))
}
