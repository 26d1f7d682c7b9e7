package drillcmd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
	"github.com/starling-swarm/starling/cmd/internal/drill"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/operator"
)

func (r *drillRun) freeze(ctx context.Context) error {
	if err := r.c.Confirm("The robots will run their freeze hooks. Freeze all updates briefly?"); err != nil {
		return err
	}
	all, err := r.v.Client.Nodes(ctx)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(all.Nodes, func(n node.NodeView) bool { return n.Halted && n.StateValue() == gossip.Alive }); i >= 0 {
		return problem.New(api.Refused, "when the freeze is no longer needed, run: starling freeze --clear", "cannot run the drill: updates are frozen on %s, and the drill would clear that freeze", all.Nodes[i].ID)
	}
	// The drill uses the next two counter values instead of the time. A real freeze therefore
	// always has a higher counter, wherever and whenever it was signed.
	cfg, _, err := r.c.OwnNode()
	if err != nil {
		return err
	}
	known := halt.Load(filepath.Join(cfg.Dir, "halt"))
	if frozen, why := known.Halted(); frozen {
		return problem.New(api.Refused, "when the freeze is no longer needed, run: starling freeze --clear", "cannot run the drill while updates are frozen: %s", why)
	}
	t := halt.Token{Format: halt.Format, Swarm: r.record.Swarm, Counter: known.Counter() + 1, Halted: true, Reason: "a drill"}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.CallTimeout) // Ctrl-C must not leave updates frozen
	defer cancel()
	began := time.Now()
	out, err := r.c.SendFreeze(ctx, t.Seal().Sign(r.key).Encode())
	if _, newer := operator.StaleCounter(err, t.Counter); newer {
		return problem.New(api.Refused, "starling status", "drill canceled: someone froze or unfroze updates in the meantime, and that command stays in effect")
	}
	if err != nil {
		return err
	}
	took, on := since(began), 0
	for _, n := range all.Nodes {
		if n.RoleValue() == member.Robot && !n.Revoked && n.StateValue() == gossip.Alive {
			if on++; !slices.Contains(out.Told, string(n.ID)) {
				r.observe(false, "%s did not confirm the freeze. For details, run: starling node show %[1]s", n.ID)
			} else if !slices.Contains(out.Apart, string(n.ID)) {
				r.observe(true, "%s received the freeze, but ITS FREEZE SERVICE DID NOT RESPOND. On that robot, check that the service's UDP port is open, and run: systemctl status starling-freeze", n.ID)
			}
		}
	}
	r.observe(on > 0 && took <= r.limit, "%s online; members that confirmed the freeze within %s: %s", human.Count(on, "robot"), took, strings.Join(out.Told, " "))
	t.Counter, t.Halted = t.Counter+1, false
	if _, err = r.c.SendFreeze(ctx, t.Seal().Sign(r.key).Encode()); err != nil {
		r.observe(false, "UPDATES ARE STILL FROZEN: cannot clear the freeze: %s. Check with: starling status", problem.Of(err).Reason)
	}
	return nil
}

func (r *drillRun) loseLeader(ctx context.Context) error {
	q := r.v.Status.Quorum
	if q.Leader == "" || q.Alive <= q.Need {
		return problem.New(api.Refused, "bring more voters online, or add --sim", "cannot run the drill: the swarm would have no quorum without its leader: %s", q.Text)
	}
	plain.Fprintf(r.c.Err, "%s is the leader. Park it, then cut its power or run on it: sudo systemctl stop starlingd\n", q.Leader)
	if _, err := drill.Poll(ctx, r.v.Client, time.Time{}, func(_ *node.Status, all []node.NodeView) bool {
		return slices.ContainsFunc(all, func(n node.NodeView) bool {
			return n.ID == q.Leader && !n.Online()
		})
	}); err != nil {
		return err
	}
	defer r.c.Note("Remember to start %s again.", q.Leader)
	began, now := time.Now(), q
	led, err := drill.Poll(ctx, r.v.Client, began.Add(r.limit), func(s *node.Status, _ []node.NodeView) bool {
		now = s.Quorum
		return now.OK && now.Leader != "" && now.Leader != q.Leader
	})
	if err != nil {
		return err
	}
	if r.observe(led, "new leader elected within %s after %s went offline: %s", since(began), q.Leader, now.Text); !led {
		return nil
	}
	var out keychange.RenewResult
	if err := r.runCommand(ctx, r.commands.Renew, &out); err != nil {
		return err
	}
	r.observe(out.Published && since(began) <= r.limit, "trust metadata renewed after %s: %s", since(began), out.Text)
	return nil
}

func (r *drillRun) loseOperator(context.Context) error {
	if safefile.Missing(r.arg) {
		return problem.New(api.Usage, "check the path. To create a backup, run: starling key backup FILE", "%s does not exist", r.arg)
	}
	b, err := r.c.Keys().OpenBackup(r.arg, r.secret)
	if err != nil {
		r.observe(false, "cannot open the backup: %s", problem.Of(err).Reason)
		return nil
	}
	s := r.v.Status
	r.observe(b.Swarm == s.Swarm && b.Root == s.TrustRoot, "the backup from %s can be decrypted and belongs to this swarm", cli.FormatDay(time.Unix(b.Made, 0)))
	operator, _, err := trust.PublicOf(b.Operator)
	r.observe(err == nil && slices.Contains(r.v.Trust.Roles().Roster.Keys, operator), "the backup's operator key is valid")
	spare := r.v.Roster.ByKey(envelope.KeyOf(ed25519.NewKeyFromSeed(b.Spare)))
	r.observe(spare != nil && spare.ID != s.Self.ID, "the backup's spare node is a member of the swarm, and is not this laptop")
	if len(b.Owner) == 0 {
		r.c.Warn("the backup does not contain the owner key. Check that you have a separate copy")
	}
	r.observe(s.Quorum.OK, "%s", s.Quorum.Text)
	for _, seed := range s.Seeds {
		rel, open := seed.Release, r.v.Swarm().OpenRollout(seed.Release.Component)
		if rel.Digest == r.v.Swarm().Active(rel.Component).Digest || open != nil && open.Release.Digest == rel.Digest {
			r.observe(seed.SafeToLeave, "robots have a copy of %s %s%s", rel.Component, &rel, human.VariantSuffix(seed.Variant))
		}
	}
	return nil
}

// runCommand runs another command and decodes its JSON output into answer. The command does not
// prompt, because the user has already confirmed the drill.
func (r *drillRun) runCommand(ctx context.Context, command func(*cli.Env) *cobra.Command, answer any, args ...string) error {
	var out bytes.Buffer
	c := *r.c
	c.Out, c.JSON, c.Quiet, c.Yes = &out, true, true, true
	cmd := command(&c)
	cmd.SetContext(ctx)
	if err := cmd.ParseFlags(args); err != nil {
		return err
	}
	if err := cmd.RunE(cmd, cmd.Flags().Args()); err != nil {
		return err
	}
	return json.Unmarshal(out.Bytes(), answer)
}

// failing holds the files of a release that is rolled back with any driver, because its program
// exits and its probe fails.
var failing = map[string]string{
	"run":                     "#!/bin/sh\necho 'this is a drill'\nexit 3\n",
	operator.SettingsFiles[0]: "probes: [{name: drill, exec: [./run], fail_after: 1}]\n",
}

func (r *drillRun) rollback(ctx context.Context) error {
	all, err := r.v.Client.Nodes(ctx)
	if err != nil {
		return err
	}
	before := drill.ReportOf(all.Nodes, r.arg, r.component).Running
	switch {
	case r.component == manifest.AgentComponent:
		return problem.Usage("the rollback drill supports only your own components, not the component \"agent\"")
	case r.v.Roster.ByID(member.ID(r.arg)) == nil:
		return problem.New(api.Refused, "starling node ls", "no robot named %s", r.arg)
	case before == nil:
		return problem.New(api.Refused, "starling node show "+r.arg, "%s is offline, or has not reported a running release of %s", r.arg, r.component)
	case r.v.Status.Halted:
		return problem.New(api.Refused, "when the freeze is no longer needed, run: starling freeze --clear", "cannot run the drill while updates are frozen: %s", r.v.Status.Halt)
	}
	if err := r.c.Confirm(fmt.Sprintf("%s must be parked: the drill stops its program (%s), and overwrites the release that was installed before %s. Continue?", r.arg, r.component, before)); err != nil {
		return err
	}
	started, err := r.shipFailing(ctx)
	if err != nil {
		return err
	}
	began, now, rep := time.Now(), started, node.ReportView{}
	back := func() bool {
		return rep.PhaseValue() == member.Reverted && rep.Release.Ref().Digest == started.Release.Digest && rep.Running.Ref().Digest == before.Digest
	}
	_, err = drill.Poll(ctx, r.v.Client, began.Add(r.limit), func(s *node.Status, all []node.NodeView) bool {
		now, rep = cmp.Or(operator.LatestRollout(s, started.ID), now), drill.ReportOf(all, r.arg, r.component)
		return now.Final && back()
	})
	if err == nil {
		r.observe(back(), "%s activated %s and rolled back to %s within %s (reported phase: %s, reason: %s)", r.arg, &started.Release, before, since(began), rep.Phase, cli.OrDash(rep.Why()))
		r.observe(now.StatusValue() == order.Reverted, "the swarm rolled back the release: %s", now.Text)
	}
	if !now.Final { // the robot must not install the failing release once it is back at work
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.CallTimeout)
		defer cancel()
		if left := r.v.Submit(ctx, rollout.Intent{Verb: rollout.VerbRollback, Rollout: started.ID, Reason: "the drill is over"}); left != nil {
			plain.Fprintf(r.c.Err, "warning: the drill's rollout may still be in progress (%s). Keep %s parked, and run: starling rollback %d\n", problem.Of(left).Reason, r.arg, started.ID)
		}
	}
	return err
}

// shipFailing starts the rollout of the drill's deliberately failing release. The plan is valid
// only for a short time, so that it expires soon even if this laptop goes offline.
func (r *drillRun) shipFailing(ctx context.Context) (*node.RolloutView, error) {
	dir, err := safefile.TempDir("starling-drill-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	image := filepath.Join(dir, "image")
	for name, text := range failing {
		if err := errors.Join(os.MkdirAll(image, 0o755), os.WriteFile(filepath.Join(image, name), []byte(text), 0o755)); err != nil {
			return nil, err
		}
	}
	// With milliseconds: an earlier drill may have started in the same second, and its release is blocked.
	version := "drill-" + time.Now().UTC().Format(drill.TimeLayout+".000")
	out := &node.RolloutView{}
	return out, r.runCommand(ctx, r.commands.Ship, out, image, "--version", version, "--component", r.component,
		"--only", r.arg, "--quick", "--expires", max(r.limit, 10*time.Minute).Round(time.Second).String(), "--reason", "a drill", "--detach", "--out", filepath.Join(dir, "drill.star"))
}
