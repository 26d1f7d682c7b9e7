package main

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/operator"
)

func (r *drillRun) freeze(ctx context.Context) error {
	if err := r.c.confirm("Freeze all updates for a moment? The robots' hooks for that run."); err != nil {
		return err
	}
	all, err := r.v.Client.Nodes(ctx)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(all.Nodes, func(n node.NodeView) bool { return n.Halted && n.State == "alive" }); i >= 0 {
		return problem(api.Refused, "when that is over: starling freeze --clear", "updates are frozen on %s, and the drill would end that", all.Nodes[i].ID)
	}
	// The counters are the next two, and not the time: a true freeze is above them, wherever and whenever it was given.
	cfg, _, err := r.c.ownNode()
	if err != nil {
		return err
	}
	known := halt.Load(filepath.Join(cfg.Dir, "halt"))
	if frozen, why := known.Halted(); frozen {
		return problem(api.Refused, "when that is over: starling freeze --clear", "updates are frozen: %s", why)
	}
	t := halt.Token{Format: halt.Format, Swarm: r.record.Swarm, Counter: known.Counter() + 1, Halted: true, Reason: "a drill"}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTime) // Ctrl-C must not leave it frozen
	defer cancel()
	began := time.Now()
	out, err := r.c.giveOut(ctx, t.Seal().Sign(r.key).Encode())
	if _, newer := operator.StaleCounter(err, t.Counter); newer {
		return problem(api.Refused, "starling status", "somebody has frozen updates meanwhile, or let them go on; that counts, and the drill is given up")
	}
	if err != nil {
		return err
	}
	took, on := since(began), 0
	for _, n := range all.Nodes {
		if n.Role == member.Robot.String() && !n.Revoked && n.State == "alive" {
			if on++; !slices.Contains(out.Told, string(n.ID)) {
				r.saw(false, "%s has not answered: starling node show %[1]s", n.ID)
			} else if !slices.Contains(out.Apart, string(n.ID)) {
				r.saw(true, "%s has heard it, BUT ONLY BY ITS NODE; there: systemctl status starling-freeze, and is its UDP port open?", n.ID)
			}
		}
	}
	r.saw(on > 0 && took <= r.limit, "%d robots are on; within %s these had heard it: %s", on, took, strings.Join(out.Told, " "))
	t.Counter, t.Halted = t.Counter+1, false
	if _, err = r.c.giveOut(ctx, t.Seal().Sign(r.key).Encode()); err != nil {
		r.saw(false, "updates are still frozen; see starling status: %s", problemOf(err).Reason)
	}
	return nil
}

func (r *drillRun) loseLeader(ctx context.Context) error {
	q := r.v.Status.Quorum
	if q.Leader == "" || q.Alive <= q.Need {
		return problem(api.Refused, "switch more deciding robots on; or add --sim", "the swarm has no robot to spare: %s", q.Text)
	}
	plain.Fprintf(r.c.err, "%s leads. Park it, and take its power away; or there: sudo systemctl stop starlingd\n", q.Leader)
	if _, err := r.until(ctx, time.Time{}, func(_ *node.Status, all []node.NodeView) bool {
		return slices.ContainsFunc(all, func(n node.NodeView) bool { return n.ID == q.Leader && n.State != "alive" && n.State != "suspect" })
	}); err != nil {
		return err
	}
	defer r.c.note("switch %s on again", q.Leader)
	began, now := time.Now(), q
	led, err := r.until(ctx, began.Add(r.limit), func(s *node.Status, _ []node.NodeView) bool {
		now = s.Quorum
		return now.OK && now.Leader != "" && now.Leader != q.Leader
	})
	if err != nil {
		return err
	}
	if r.saw(led, "another leads %s after %s was missed: %s", since(began), q.Leader, now.Text); !led {
		return nil
	}
	var out renewed
	if err := r.inner(ctx, (*cli).keyRenew, &out); err != nil {
		return err
	}
	r.saw(out.Published && since(began) <= r.limit, "the swarm has decided after %s: %s", since(began), out.Text)
	return nil
}

func (r *drillRun) loseOperator(context.Context) error {
	if missing(r.arg) {
		return problem(api.Usage, "check the path; to write one: starling key backup FILE", "there is no %s", r.arg)
	}
	b, err := r.c.openBackup(r.arg, r.secret)
	if err != nil {
		r.saw(false, "the backup does not open: %s", problemOf(err).Reason)
		return nil
	}
	s := r.v.Status
	r.saw(b.Swarm == s.Swarm && b.Root == s.TrustRoot, "the backup of %s opens, and is of this swarm", day(time.Unix(b.Made, 0)))
	operator, _, err := trust.PublicOf(b.Operator)
	r.saw(err == nil && slices.Contains(r.v.Trust.Roles().Roster.Keys, operator), "its operator's key counts")
	spare := r.v.Roster.ByKey(envelope.KeyOf(ed25519.NewKeyFromSeed(b.Spare)))
	r.saw(spare != nil && spare.ID != s.Self.ID, "its spare node is a member, and not this laptop")
	if len(b.Owner) == 0 {
		r.c.note("the owner's key is not in it: see that you find its own copy")
	}
	r.saw(s.Quorum.OK, "%s", s.Quorum.Text)
	for _, seed := range s.Seeds {
		rel, open := seed.Release, r.v.Swarm().OpenRollout(seed.Release.Component)
		if rel.Digest == r.v.Swarm().Active(rel.Component).Digest || open != nil && open.Release.Digest == rel.Digest {
			r.saw(seed.SafeToLeave, "robots hold %s %s (%s)", rel.Component, &rel, seed.Variant)
		}
	}
	return nil
}

// inner runs another command as part of the drill, which has asked already, and reads its answer.
func (r *drillRun) inner(ctx context.Context, command func(*cli) *cobra.Command, answer any, args ...string) error {
	var out bytes.Buffer
	c := *r.c
	c.out, c.json, c.quiet, c.yes = &out, true, true, true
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
