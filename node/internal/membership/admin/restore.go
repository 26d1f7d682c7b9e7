package admin

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// Handover exports the swarm's metadata. The result is secret, and must be given only to the owner
// of this machine.
func (ad *Service) Handover(ctx context.Context) (*model.Handover, error) {
	if !ad.Cluster.IsReady() {
		return nil, nodeerr.ErrNotReady
	}
	docs, err := ad.RPC.Dispatch(ctx, ad.Cluster.Key(), join.MetaProtocol, canonical.Encode(join.MetaRequest{Format: join.MetaFormat}))
	if err != nil {
		return nil, err
	}
	return &model.Handover{Format: 1, Profile: ad.Cluster.Profile, Documents: docs}, nil
}

// MemberKey returns the member key in the state directory at path. It creates the key if there is
// none.
func MemberKey(path string) (key ed25519.PrivateKey, err error) {
	d := statedir.Dir(path)
	l, err := d.Lock()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, l.Unlock()) }()
	return d.Key()
}

// Restore initializes the state directory at path for a restored operator's node. The directory
// must not belong to a swarm yet. The documents are verified as if a member had sent them.
func Restore(path string, h *model.Heir) (id member.ID, err error) {
	d := statedir.Dir(path)
	l, err := d.Lock()
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, l.Unlock()) }()
	if _, err := d.Membership(); !errors.Is(err, statedir.ErrNotJoined) {
		return "", errors.Join(fmt.Errorf("node: %s already belongs to a swarm; choose an empty directory", path), err)
	}
	docs, err := join.DecodeMetaReply(h.Documents)
	if err != nil {
		return "", err
	}
	me, err := heirEntry(h, docs)
	if err != nil {
		return "", err
	}
	if err := errors.Join(d.SaveKey(h.Key), halt.Create(d.Path("halt"), h.Swarm)); err != nil {
		return "", err
	}
	m := statedir.Membership{Format: 1, Swarm: h.Swarm, Root: h.Root, Index: me.Index, ID: me.ID, Operator: me.Key}
	return me.ID, writeRestoredState(d, m, h, docs)
}

// heirEntry returns the restored node's entry in the roster.
func heirEntry(h *model.Heir, docs *join.MetaReply) (*member.Member, error) {
	set, err := (&verified.View{Root: h.Root}).OpenTrust(docs.Trust)
	if err != nil {
		return nil, err
	}
	r, _, err := member.OpenRoster(docs.Roster, h.Swarm, set.Roles().Roster)
	if err != nil {
		return nil, err
	}
	me := r.ByKey(envelope.KeyOf(h.Key))
	if me == nil {
		return nil, fmt.Errorf("%w: the swarm has no member with this key", nodeerr.ErrNoMember)
	}
	return me, nil
}

// writeRestoredState writes the documents to the state directory. It writes the membership file
// last. Without that file the directory belongs to no swarm, so an interrupted Restore can be
// repeated.
func writeRestoredState(d statedir.Dir, m statedir.Membership, h *model.Heir, docs *join.MetaReply) error {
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
			if m.Addrs == nil { // the sender of the documents; discovery keeps this address, which may be a port forward
				m.Addrs = []string{net.JoinHostPort(a.Host, strconv.Itoa(int(a.Bulk)))}
			}
		}
	}
	if err := peers.Save(); err != nil {
		return err
	}
	if n := len(docs.GossipKeys); n == 0 || len(docs.GossipKeys[0]) != gossip.KeyBytes {
		return fmt.Errorf("%w: the swarm metadata contains no gossip key", nodeerr.ErrRequest)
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

// finishRestore runs on an operator's node that was restored from a backup. It revokes the lost
// node that this node replaces, if there is one, and removes the label that marks this node as a
// spare. It returns when the voters have decided on both changes.
func (ad *Service) finishRestore(ctx context.Context) error {
	path := ad.Cluster.Dir.Path("replaces")
	lost, _, err := statedir.Load[member.ID](path)
	if err != nil {
		ad.Log.Error("cannot read which member this node replaces; revoke it with: starling node revoke NAME", "err", err)
		lost = ""
	}
	if me := ad.Cluster.View().Me(); lost == "" && (!cluster.IsSpare(me) || cluster.IsJob(me)) {
		return statedir.Remove(path)
	}
	for {
		v := ad.Cluster.View()
		if v.Roster.ByID(lost) != nil || cluster.IsSpare(v.Me()) {
			if err := ad.takeOver(ctx, lost); err != nil && ctx.Err() == nil {
				ad.Log.Warn("cannot replace the lost operator's node yet; retrying", "member", lost, "err", err)
			}
		} else if v.Order == nil || v.Order.Roster == v.RosterRef {
			return statedir.Remove(path)
		}
		if !async.Sleep(ctx, async.Jitter(ad.Cluster.Timing.Retry)) {
			return nil
		}
	}
}

// takeOver signs the roster changes for finishRestore. It first downloads the newest metadata from
// another member. If the download fails, takeOver does nothing, because changes that are based on
// an outdated roster would be superseded.
func (ad *Service) takeOver(ctx context.Context, lost member.ID) (err error) {
	if !ad.pullFromAnyMember(ctx) {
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

// pullFromAnyMember pulls metadata from the first member that responds, and reports whether one
// did. It also tries the address book, because gossip may not work yet: the gossip key may have
// changed since the restored documents were exported.
func (ad *Service) pullFromAnyMember(ctx context.Context) bool {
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

// WithOperator returns the next roster after r, with an additional operator's node that has the
// given key. previous is the digest of r's envelope. The node is named after the first operator's
// node, for example operator-2. If spare is true, the node is marked as a spare, which stays
// offline until another operator's node is lost.
func WithOperator(r *member.Roster, previous manifest.Digest, key envelope.Key, spare bool) (*member.Roster, error) {
	next := nextRoster(r)
	next.Epoch, next.Previous = r.Epoch+1, previous
	base := "operator"
	if i := slices.IndexFunc(r.Members, func(m member.Member) bool { return m.Role == member.Operator }); i >= 0 {
		base = string(r.Members[i].ID)
	}
	slot, ok := allocateSlot(next)
	if !ok {
		return nil, fmt.Errorf("%w: %s", nodeerr.ErrRefused, join.Full.Text())
	}
	m := member.Member{Index: slot, ID: freeName(next, base), Key: key, Role: member.Operator, Labels: map[string]string{}, JoinedAt: next.Epoch}
	if spare {
		m.Labels[cluster.SpareLabel] = "yes"
	}
	next.Members[slot] = m
	return next, errors.Join(next.Check(), envelope.Fits(envelope.Roster, next))
}
