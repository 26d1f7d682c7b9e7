package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/join"
)

// errWait is the answer of an operator's node that the swarm does not hear: ask again.
var errWait = errors.New("node: let in, but not known to the swarm yet")

// join asks the operator's node to let this robot in, until it answers.
func (n *Node) join(ctx context.Context) error {
	i := n.cfg.Invite
	q, err := i.Request(n.key(), n.cfg.Name, platform(), n.level())
	if err != nil {
		return err
	}
	if mine := cmp.Or(n.cfg.Profile, DefaultProfile); i.Profile != "" && i.Profile != mine {
		n.log.Warn("the swarm's timers are others than this node's; set the profile", "profile", mine, "swarm", i.Profile)
	}
	for search := false; ; {
		pause := time.After(jitter(n.time.retry)) // from the start: an attempt that timed out has waited enough
		r, addr, err := n.askToJoin(ctx, i, q, search)
		if err == nil {
			return n.joined(i, r, addr)
		}
		if errors.Is(err, ErrRefused) {
			return err
		}
		if ctx.Err() != nil { // whoever stops a node that waits has done nothing wrong
			return ctx.Err()
		}
		search = !errors.Is(err, errWait) && !errors.Is(err, p2p.ErrBusy)
		next := "on the operator's laptop: starling agent; and see that this machine reaches it"
		if errors.Is(err, errWait) {
			next = "switch on a deciding robot that is off"
		}
		n.log.Warn("not let in yet, trying again", "addresses", i.Addrs, "err", err, "next", next)
		n.inLine.Store(errors.Is(err, errWait))
		n.waitFor("the operator's node at " + strings.Join(i.Addrs, ", ") + " " + whyNot(err))
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-pause:
		}
	}
}

// askToJoin tries each address of the invite once. With search it looks for members near this
// machine at the same time, and tries those if the invite's addresses do not respond: the operator's
// node may have moved. A node that is busy letting others in has responded.
func (n *Node) askToJoin(ctx context.Context, i *join.Invite, q *join.Request, search bool) (*join.Reply, string, error) {
	var found []Neighbour
	var searching sync.WaitGroup
	defer searching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if search {
		searching.Go(func() { found = n.neighbours(ctx, i.Swarm) })
	}
	r, addr, err := n.askAt(ctx, i.Addrs, i, q)
	if r != nil || errors.Is(err, errWait) || errors.Is(err, ErrRefused) || errors.Is(err, p2p.ErrBusy) || ctx.Err() != nil {
		return r, addr, err
	}
	searching.Wait()
	var near []string
	for _, at := range found {
		if a := at.bulk(); !slices.Contains(i.Addrs, a) {
			near = append(near, a)
		}
	}
	if r, addr, again := n.askAt(ctx, near, i, q); r != nil || errors.Is(again, errWait) || errors.Is(again, ErrRefused) {
		return r, addr, again
	}
	return nil, "", err
}

// askAt asks at each of the addresses, until somebody answers.
func (n *Node) askAt(ctx context.Context, addrs []string, i *join.Invite, q *join.Request) (*join.Reply, string, error) {
	var errs []error
	for _, addr := range addrs {
		ctx, cancel := context.WithTimeout(ctx, n.time.call)
		data, err := n.bulk.CallAt(ctx, addr, i.Operator, join.Protocol, q.Encode(), join.MaxReplyBytes)
		cancel()
		if err != nil {
			errs = append(errs, err)
			continue
		}
		r, err := join.DecodeReply(data)
		if err != nil {
			return nil, addr, err
		}
		if r.Refusal == join.Wait {
			return nil, addr, errWait
		}
		if r.Refusal != join.None {
			return nil, addr, fmt.Errorf("%w: %s", ErrRefused, r.Refusal.Text())
		}
		return r, addr, nil
	}
	return nil, "", errors.Join(errs...)
}

// joined writes down that this directory belongs to a swarm now.
func (n *Node) joined(i *join.Invite, r *join.Reply, addr string) error {
	if err := halt.Create(n.dir.Path("halt"), i.Swarm); err != nil {
		return err
	}
	if err := keepWish(n.dir, n.cfg.Name, r.ID); err != nil {
		return err
	}
	n.member = statedir.Membership{
		Format: 1, Swarm: i.Swarm, Root: i.Root, Index: r.Index, ID: r.ID, Operator: i.Operator, Addrs: i.Addrs,
	}
	n.log.Info("joined", "swarm", i.Swarm, "member", r.ID, "by", addr)
	n.called.Store(&r.ID)
	return n.dir.SaveMembership(n.member)
}

// meetFounder exchanges gossip state with the node that is to start the swarm, and retries for as
// long as timing.up. A new robot may otherwise meet only robots whose roster does not name it yet.
// They ignore it, and the founder would not learn of it until the next periodic exchange.
func (n *Node) meetFounder(ctx context.Context) error {
	for end := time.Now().Add(n.time.up); time.Now().Before(end); {
		pause := time.After(n.time.retry / redialShare)
		v := n.keeper.View()
		at, known := n.addressBook.at(founder)
		if v.Order != nil || v.Self == founder || !known || !n.eager(v) {
			return nil
		}
		err := n.gossip.Meet(net.JoinHostPort(at.Host, itoa(int(at.Gossip))))
		if err == nil {
			return nil
		}
		n.log.Debug("the operator's node was not met", "err", err)
		select {
		case <-pause:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// startGossip constructs the membership, which needs the gossip key.
func (n *Node) startGossip(ctx context.Context) (err error) {
	n.locate()
	v := n.keeper.View()
	self, _ := n.self(v)
	n.gossip, err = gossip.New(gossip.Config{
		Self: v.Self, Swarm: v.Swarm, Keys: v.KeysInUse, Packets: n.packets, Streams: n.streams, Dial: dialer(n.cfg.Network, pace.Control),
		Advertise: net.JoinHostPort(self.Host, itoa(int(self.Gossip))), Profile: n.time.gossip,
		Admit: n.admitGossip, Seeds: (&seeds{n: n, ctx: ctx}).next, Meta: n.meta(v), Log: n.log,
	})
	return err
}

// newHost makes one of the two hosts, for a class of what is sent. wrote is told of what it sends; nil is nobody.
func (n *Node) newHost(l net.Listener, class pace.Class, port func(join.Address) uint16, wrote func(int)) (*p2p.Host, error) {
	return p2p.New(p2p.Config{
		Key: n.priv, Listener: l, Dial: dialer(n.cfg.Network, class),
		Resolve: func(k envelope.Key) []string { return n.resolve(k, port) },
		Admit:   n.admit, Known: n.known, Log: n.log, DialTimeout: n.time.dial, IdleTimeout: n.time.idleOf(class), MaxPeers: maxPeers,
		Wrote: wrote, Refused: n.turnedAway, CongestionControl: n.cfg.CongestionControl,
		DirectProtocols: []string{artifacts.StripedProtocol},
	})
}
