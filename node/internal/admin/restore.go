package admin

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/discovery"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// A Heir is an operator's node that takes the place of one that is lost.
type Heir struct {
	Swarm string
	Root  manifest.Digest
	// Key is the new node's, for which a roster has a member of role Operator.
	Key ed25519.PrivateKey
	// Documents are those of a Handover.
	Documents []byte
	// Replaces is the member that is lost; the new node revokes it when it is among the others.
	// Empty is nobody.
	Replaces member.ID
}

// MemberKey is the key of the member that a state directory is, made if there is none yet.
func MemberKey(path string) (key ed25519.PrivateKey, err error) {
	d := statedir.Dir(path)
	l, err := d.Lock()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, l.Unlock()) }()
	return d.Key()
}

// Restore makes a directory that belongs to no swarm yet the heir's. It verifies the
// documents as if a member had sent them.
func Restore(path string, h *Heir) (id member.ID, err error) {
	d := statedir.Dir(path)
	l, err := d.Lock()
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, l.Unlock()) }()
	if _, err := d.Membership(); !errors.Is(err, statedir.ErrNotJoined) {
		return "", errors.Join(fmt.Errorf("node: %s belongs to a swarm already; choose an empty directory", path), err)
	}
	docs, err := join.DecodeMetaReply(h.Documents)
	if err != nil {
		return "", err
	}
	me, err := h.member(docs)
	if err != nil {
		return "", err
	}
	if err := errors.Join(d.SaveKey(h.Key), halt.Create(d.Path("halt"), h.Swarm)); err != nil {
		return "", err
	}
	m := statedir.Membership{Format: 1, Swarm: h.Swarm, Root: h.Root, Index: me.Index, ID: me.ID, Operator: me.Key}
	return me.ID, inherit(d, m, h, docs)
}

// member is the heir's entry in the roster.
func (h *Heir) member(docs *join.MetaReply) (*member.Member, error) {
	b, err := trust.DecodeBundle(docs.Trust)
	if err != nil {
		return nil, err
	}
	set, err := trust.Open(h.Root, b, nil, time.Time{})
	if err != nil {
		return nil, err
	}
	r, _, err := member.OpenRoster(docs.Roster, h.Swarm, set.Roles().Roster)
	if err != nil {
		return nil, err
	}
	me := r.ByKey(envelope.KeyOf(h.Key))
	if me == nil {
		return nil, fmt.Errorf("%w: the swarm has no member with this key", model.ErrNoMember)
	}
	return me, nil
}

// inherit writes down what the documents say, the membership last but for what it vouches for:
// without it the directory is nobody's, and Restore can be called again.
func inherit(d statedir.Dir, m statedir.Membership, h *Heir, docs *join.MetaReply) error {
	if h.Replaces != "" {
		if err := statedir.Save(d.Path("replaces"), h.Replaces); err != nil {
			return err
		}
	}
	peers, err := discovery.OpenAddressBook(d.Path("peers"))
	if err != nil {
		return err
	}
	for _, a := range docs.Addresses {
		if a.Member != m.Index {
			peers.Learn(a, false)
		}
	}
	if err := peers.Save(); err != nil {
		return err
	}
	if n := len(docs.GossipKeys); n == 0 || len(docs.GossipKeys[0]) != gossip.KeyBytes {
		return fmt.Errorf("%w: the documents hold no gossip key", model.ErrRequest)
	}
	m.GossipKeys, m.GossipKey = docs.GossipKeys, docs.GossipKey
	k, err := verified.Open(d, m, envelope.KeyOf(h.Key), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	if err := k.Apply(docs, true); err != nil {
		return err
	}
	return d.SaveMembership(m)
}

// replace has a restored node take its place: it revokes the member that is lost, if one is,
// and is no spare any more. It ends when the swarm has decided on both.
func (ad *Service) replace(ctx context.Context) error {
	path := ad.Cluster.Dir.Path("replaces")
	lost, _, err := statedir.Load[member.ID](path)
	if err != nil {
		ad.Log.Error("whom this node replaces is not known any more: starling node revoke NAME", "err", err)
		lost = ""
	}
	if lost == "" && !cluster.IsSpare(ad.Cluster.View().Me()) {
		return statedir.Remove(path)
	}
	for {
		v := ad.Cluster.View()
		if v.Roster.ByID(lost) != nil || cluster.IsSpare(v.Me()) {
			if err := ad.takeOver(ctx, lost); err != nil && ctx.Err() == nil {
				ad.Log.Warn("this node has not taken the place of the lost one yet, trying again", "member", lost, "err", err)
			}
		} else if v.Order == nil || v.Order.Roster == v.RosterRef {
			return statedir.Remove(path)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(async.Jitter(ad.Cluster.Timing.Retry)):
		}
	}
}

// takeOver signs the roster for that, if this node is among the others and knows what they
// know: a roster made from an older one would give way.
func (ad *Service) takeOver(ctx context.Context, lost member.ID) (err error) {
	if !ad.amongOthers(ctx) {
		return nil
	}
	switch v := ad.Cluster.View(); {
	case v.Roster.ByID(lost) != nil:
		_, err = ad.Revoke(ctx, lost)
	case cluster.IsSpare(v.Me()):
		err = ad.SetLabels(ctx, v.Me().ID, map[string]string{cluster.SpareLabel: ""})
	}
	return err
}

// amongOthers reports whether a member has just told this node what it missed. Gossip may hear
// nobody yet: its key may have changed since the documents here were written.
func (ad *Service) amongOthers(ctx context.Context) bool {
	v := ad.Cluster.View()
	for _, k := range ad.Cluster.Reachable(v) {
		if ad.Syncer.Pull(ctx, k, "") == nil {
			return true
		}
	}
	for _, a := range ad.Discovery.Book.All() {
		if k := v.KeyOf(a.Member); !k.IsZero() && a.Member != v.Self && ad.Syncer.Pull(ctx, k, "") == nil {
			return true
		}
	}
	return false
}

// WithOperator is the roster after r, whose envelope has the digest previous, with one more
// operator's node, called operator-2 after operator. A spare one is not switched on until
// another is lost.
func WithOperator(r *member.Roster, previous manifest.Digest, key envelope.Key, spare bool) (*member.Roster, error) {
	next := nextRoster(r)
	next.Epoch, next.Previous = r.Epoch+1, previous
	base := "operator"
	if i := slices.IndexFunc(r.Members, func(m member.Member) bool { return m.Role == member.Operator }); i >= 0 {
		base = string(r.Members[i].ID)
	}
	place, ok := takePlace(next)
	if !ok {
		return nil, fmt.Errorf("%w: %s", model.ErrRefused, join.Full.Text())
	}
	m := member.Member{Index: place, ID: freeName(next, base), Key: key, Role: member.Operator, Labels: map[string]string{}, JoinedAt: next.Epoch}
	if spare {
		m.Labels[cluster.SpareLabel] = "yes"
	}
	next.Members[place] = m
	return next, errors.Join(next.Check(), envelope.Fits(envelope.Roster, next))
}
