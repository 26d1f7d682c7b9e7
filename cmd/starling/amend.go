package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// An amending is a change of keys on its way: drafted, signed by owners, and brought to the swarm. What
// it means for members follows from the keys before and after, so that any operator can publish any draft.
type amending struct {
	c      *cli
	h      home
	v      *operator.Operator
	people *people // as they are, until they are changed
	now    time.Time
	// stolen says that a key which is taken out may be in use: nothing is waited for.
	stolen bool
}

// amended is what a change of keys did.
type amended struct {
	Schema  string   `json:"schema"`
	Changes []string `json:"changes"`
	Revoked []string `json:"revoked,omitempty"` // operators' nodes
	Text    string   `json:"text"`
}

func stolenFlag(cmd *cobra.Command, stolen *bool) {
	cmd.Flags().BoolVar(stolen, "stolen", false, "somebody else may have the old key: wait for no robot and no rollout, and revoke its other laptops and spare nodes")
}

func (c *cli) amending(ctx context.Context, stolen bool) (a *amending, err error) {
	a = &amending{c: c, stolen: stolen}
	if a.h, err = c.home(); err != nil {
		return nil, err
	}
	if a.v, err = c.look(ctx); err != nil {
		return nil, err
	}
	if kept, err := a.h.keptSet(); err == nil && kept.Root() != a.v.Trust.Root() { // else keys are all that is here
		a.v.Client.Close()
		return nil, problem(api.Refused, "ask an agent of the keys' own swarm: --addr", "the agent is of swarm %s, and %s holds the keys of another", a.v.Status.Swarm, a.h)
	}
	dated := *a.v.Status
	if stolen && dated.Order != nil && dated.Order.Time.After(time.Now()) { // the thief may have started the swarm in any year
		dated.Order = nil
	}
	if a.now, err = c.today(time.Now(), a.v.Trust, &dated); err != nil {
		a.v.Client.Close()
		return nil, err
	}
	a.people = peopleOf(a.v.Trust, a.v.Roster)
	return a, nil
}

// amend makes the change that edit makes to the people.
func (c *cli) amend(ctx context.Context, stolen bool, edit func(*people) error) error {
	a, err := c.amending(ctx, stolen)
	if err != nil {
		return err
	}
	defer a.v.Client.Close()
	if err := edit(a.people); err != nil {
		return err
	}
	return a.propose(ctx)
}

// propose signs the people as they are now, and enacts that or leaves a draft for other owners.
func (a *amending) propose(ctx context.Context) error {
	b, err := trust.Draft(a.v.Trust.Bundle(), trust.Change{Keyring: a.people.Keyring}, a.now)
	if err != nil {
		return err
	}
	d := newDraft(a.v.Status.Swarm, a.v.Trust)
	d.Trust = b.Encode()
	r, err := d.review(a.v.Trust)
	if err != nil {
		return err
	}
	if err := a.confirm(r); err != nil {
		return err
	}
	if r, err = a.c.signedHere(a.h, d, a.v.Trust); err != nil {
		return err
	}
	if r.lacks() == "" {
		return a.enact(ctx, d, r)
	}
	file, then := freeDraft("keys"), ""
	if a.stolen {
		then = " --stolen"
	}
	return waitsForOthers(d, r, file, "starling key publish "+human.ShellQuote(file)+then)
}

// takesOut reports whether a key counts no more that may have signed what the swarm goes by.
func (a *amending) takesOut(r *review) bool {
	was := a.v.Trust.Roles()
	gone := func(was, is envelope.Keys) bool {
		return slices.ContainsFunc(was.Keys, func(k envelope.Key) bool { return !slices.Contains(is.Keys, k) })
	}
	is := r.people.Roles
	return gone(was.Genesis, is.Genesis) || gone(was.Roster, is.Roster) || a.v.Status.Halted && gone(was.Estop, is.Estop)
}

// confirm says what a change does and what follows from it, and asks.
func (a *amending) confirm(r *review) error {
	lines := slices.Clone(r.lines)
	if names := a.revoked(r); len(names) > 0 {
		lines = append(lines, "revoked: "+strings.Join(names, ", "))
	}
	if a.takesOut(r) && a.v.Status.Order != nil {
		lines = append(lines, "the swarm starts anew with the same deciding robots; what runs goes on")
		for _, o := range a.v.Status.Open() {
			if !a.stolen {
				return problem(api.Refused, fmt.Sprintf("starling rollout wait %d, and this again; if the key is in wrong hands: --stolen", o.ID),
					"rollout %d of %s is %s, and would end", o.ID, &o.Release, o.Status)
			}
			lines = append(lines, endsWith(a.v, o))
		}
	}
	return a.c.confirmChange(lines, "Do this?")
}

// endsWith says what a new start of the swarm does to an open rollout.
func endsWith(v *operator.Operator, r *node.RolloutView) string {
	if v.Status.Order.Level < rollout.ChoiceLevel {
		return fmt.Sprintf("rollout %d ends: robots on %s go back", r.ID, &r.Release)
	}
	return fmt.Sprintf("rollout %d ends: robots that have %s keep it until the next rollout", r.ID, &r.Release)
}

// members changes the operators' nodes so that they are those of the people after a change.
func (a *amending) members(r *review, all []member.Member) {
	before := peopleOf(a.v.Trust, a.v.Roster)
	for i := range all {
		m := &all[i]
		person := m.Labels[operator.PersonLabel]
		if m.Role == member.Operator && person == "" && len(before.Operator) == 1 && !m.Revoked && len(m.Labels) < member.MaxLabels {
			person, m.Labels = before.name(before.Operator[0]), maps.Collect(maps.All(m.Labels))
			m.Labels[operator.PersonLabel] = person
		}
		old, was := before.find(before.Operator, person)
		key, is := r.people.find(r.people.Operator, person)
		switch {
		case m.Role == member.Base && is && !was:
			m.Role = member.Operator
		case m.Role != member.Operator || m.Key == a.ownNode():
		case was && !is, a.stolen && a.takesOut(r) && (!is || key != old):
			m.Revoked = true
		}
	}
}

// ownNode is the key of the node in this home; zero if there is none.
func (a *amending) ownNode() envelope.Key {
	key, _ := publicKey(a.h.path("node", "key")) // one that cannot be read is of no use
	return key
}

func (a *amending) revoked(r *review) (names []string) {
	after := slices.Clone(a.v.Roster.Members)
	a.members(r, after)
	for i, m := range after {
		if m.Revoked && !a.v.Roster.Members[i].Revoked {
			names = append(names, string(m.ID))
		}
	}
	return names
}

// enact brings a draft that owners have signed to the swarm.
func (a *amending) enact(ctx context.Context, d *draft, r *review) error {
	was, is := a.v.Trust.Operator().Keys, r.people.Operator
	keys, err := a.c.openAmong(a.h, operatorRole, slices.Concat(was, is))
	if err != nil {
		return err
	}
	among := func(of []envelope.Key) int {
		return slices.IndexFunc(keys, func(k ed25519.PrivateKey) bool { return slices.Contains(of, envelope.KeyOf(k)) })
	}
	if among(is) < 0 {
		return problem(api.Refused, "have one of them do it: "+strings.Join(r.people.names(is), ", "), "it takes an operator whose key counts afterwards, and that here does not")
	}
	b, err := trust.DecodeBundle(d.Trust)
	if err != nil {
		return err
	}
	if b, err = trust.Finish(a.v.Trust, b, trust.Signers{Operator: keys}, a.now); err != nil {
		return err
	}
	set, err := trust.Open(a.v.Trust.Root(), b, a.v.Trust.Bundle(), time.Time{})
	if err != nil {
		return err
	}
	out := &amended{Changes: r.lines, Revoked: a.revoked(r), Text: "the swarm has decided it"}
	if !a.stolen {
		if err := a.v.AwaitQuorum(ctx); err != nil {
			return err
		}
	}
	if a.takesOut(r) || among(was) < 0 {
		out.Text = "members hear of it now, and those that are away when they come back"
		err = succeed(ctx, a.v, node.Successors{
			Trust: set, Members: func(all []member.Member) { a.members(r, all) }, Reason: "keys have changed", Keys: keys, Stolen: a.stolen,
		}, !a.stolen)
	} else {
		err = a.publish(ctx, r, b, keys[among(was)])
	}
	if err != nil {
		return a.overtaken(ctx, err)
	}
	a.v.Trust = set
	return a.settle(ctx, out)
}

// publish has the voters decide on a change that takes nobody out.
func (a *amending) publish(ctx context.Context, r *review, b *trust.Bundle, key ed25519.PrivateKey) error {
	next := *a.v.Roster
	next.Members, next.Epoch, next.Previous = slices.Clone(next.Members), next.Epoch+1, a.v.RosterRef.Digest
	a.members(r, next.Members)
	e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(a.v.Status.Swarm), &next).Sign(key)
	return olderAgent(a.v.PublishChange(ctx, key, b, e, next.Epoch), "/v1/publish")
}

// successionTries is how often a re-bootstrap is signed if other changes overtake it.
const successionTries = 4

// succeed starts the swarm anew through the agent, whoever's it is.
func succeed(ctx context.Context, v *operator.Operator, next node.Successors, confirm bool) error {
	was := v.Trust.Ref()
	for try := 1; ; try++ {
		err := succeedOnce(ctx, v, next, confirm)
		if err == nil || try == successionTries || !strings.Contains(err.Error(), node.ErrOvertaken.Error()) {
			return err
		}
		// Other keys or releases must be signed upon, and a new rollout asked about; all else changes nothing.
		now, open := &operator.Operator{Client: v.Client}, len(v.Status.Open())
		if now.Refresh(ctx) != nil || now.Trust.Ref() != was || len(now.Status.Open()) > open {
			return err
		}
	}
}

func succeedOnce(ctx context.Context, v *operator.Operator, next node.Successors, confirm bool) error {
	hand, err := v.Client.Handover(ctx)
	if err != nil {
		return olderAgent(err, "/v1/handover")
	}
	s, err := node.NewSuccession(v.Status.Swarm, hand, next)
	if err != nil {
		return err
	}
	s.Confirm = confirm
	_, err = v.Client.Succeed(ctx, s)
	return olderAgent(err, "/v1/succession")
}

// overtaken says who was first, if that is why the swarm has refused.
func (a *amending) overtaken(ctx context.Context, err error) error {
	known := a.v.Trust.Ref()
	if !a.v.Overtaken(ctx, err) && !strings.Contains(err.Error(), node.ErrOvertaken.Error()) {
		return err
	}
	who := "somebody"
	if a.v.Refresh(ctx) == nil && a.v.Trust.Ref() != known && a.v.Trust.Publisher() != "" {
		who = a.v.Trust.Publisher()
	}
	return problem(api.Refused, a.c.typed, "nothing has changed: %s was first with another change of the swarm", who)
}

// settle brings this home and its agent up to the metadata in the view, and answers.
func (a *amending) settle(ctx context.Context, out *amended) error {
	if err := writeFile(a.h.path("trust"), a.v.Trust.Bundle().Encode(), 0o600); err != nil {
		return err
	}
	owner, err := a.h.settleKey(ownerRole, a.v.Trust)
	if err != nil {
		return err
	}
	operator, err := a.h.settleKey(operatorRole, a.v.Trust)
	if err == nil && operator {
		err = a.handKey(ctx)
	}
	if err != nil {
		return err
	}
	if a.stolen { // it may have followed the thief's
		if err := os.RemoveAll(a.h.path("keys", "halt.counter")); err != nil {
			return err
		}
	}
	out.Schema = "starling.amended/v1"
	return a.c.answer(out, func() {
		a.c.say("done: %s", out.Text)
		if a.stolen {
			a.c.say("What the old key has done stays: look at starling node ls, release ls and invite ls.")
		}
		if operator {
			a.c.say("A stick from starling freeze --prepare counts no more: prepare a new one.")
		}
		if owner || operator {
			a.c.next("your backup has the old key: starling key backup FILE")
		}
	})
}

// handKey gives this laptop's agent the new operator's key. A spare node that was revoked is not used again.
func (a *amending) handKey(ctx context.Context) error {
	if spare := a.h.keyFile(trust.RoleSpare); a.stolen && !missing(spare) {
		if err := os.Remove(spare); err != nil {
			return err
		}
	}
	if m := a.v.Roster.ByID(a.v.Status.Self.ID); a.c.addr != "" || m == nil || m.Key != a.ownNode() {
		a.c.note("if the agent of this laptop runs, start it again: it has the old key")
		return nil
	}
	key, err := a.c.openKey(a.h, operatorRole)
	if err != nil {
		return err
	}
	if _, err := a.v.Client.SetOperatorKey(ctx, key); err != nil {
		return errors.Join(problem(api.Unreachable, "start it again: starling agent", "the swarm goes by the new key, and the agent here has not got it"), err)
	}
	return nil
}
