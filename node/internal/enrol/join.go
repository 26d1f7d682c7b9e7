// Package enrol makes a machine a member of a swarm. It redeems an invite, pulls the first metadata,
// and keeps the member's name in line with its configuration.
package enrol

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/discovery"
	"github.com/starling-swarm/starling/node/internal/history"
	"github.com/starling-swarm/starling/node/internal/metadata"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/network"
	"github.com/starling-swarm/starling/node/internal/rpc"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/join"
)

// A Joiner enrols one node. node.Config describes the settings.
type Joiner struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Discovery *discovery.Service
	Syncer    *metadata.Syncer
	History   *history.Log
	Log       *slog.Logger

	Invite           *join.Invite
	Name, FormerName string
	Named            bool

	// Queued reports that the operator's node has admitted this node, and the voters have not yet.
	Queued     atomic.Bool
	waitReason atomic.Pointer[string]
}

// errWait is the answer of an operator's node that the swarm does not hear: ask again.
var errWait = errors.New("node: let in, but not known to the swarm yet")

// Join asks the operator's node to let this robot in, until it answers.
func (jn *Joiner) Join(ctx context.Context) error {
	i := jn.Invite
	q, err := i.Request(jn.Cluster.Key(), jn.Name, model.Platform(), jn.Cluster.Level())
	if err != nil {
		return err
	}
	if mine := jn.Cluster.Profile; i.Profile != "" && i.Profile != mine {
		jn.Log.Warn("the swarm's timers are others than this node's; set the profile", "profile", mine, "swarm", i.Profile)
	}
	for search := false; ; {
		pause := time.After(async.Jitter(jn.Cluster.Timing.Retry)) // from the start: an attempt that timed out has waited enough
		r, addr, err := jn.askToJoin(ctx, i, q, search)
		if err == nil {
			return jn.joined(i, r, addr)
		}
		if errors.Is(err, model.ErrRefused) {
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
		jn.Log.Warn("not let in yet, trying again", "addresses", i.Addrs, "err", err, "next", next)
		jn.Queued.Store(errors.Is(err, errWait))
		jn.setWaitReason("the operator's node at " + strings.Join(i.Addrs, ", ") + " " + rpc.WhyUnreachable(err))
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
func (jn *Joiner) askToJoin(ctx context.Context, i *join.Invite, q *join.Request, search bool) (*join.Reply, string, error) {
	var found []network.Neighbour
	var searching sync.WaitGroup
	defer searching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if search {
		searching.Go(func() { found = jn.Discovery.Neighbours(ctx, i.Swarm) })
	}
	r, addr, err := jn.askAt(ctx, i.Addrs, i, q)
	if r != nil || errors.Is(err, errWait) || errors.Is(err, model.ErrRefused) || errors.Is(err, p2p.ErrBusy) || ctx.Err() != nil {
		return r, addr, err
	}
	searching.Wait()
	var near []string
	for _, at := range found {
		if a := network.BulkAddr(at); !slices.Contains(i.Addrs, a) {
			near = append(near, a)
		}
	}
	if r, addr, again := jn.askAt(ctx, near, i, q); r != nil || errors.Is(again, errWait) || errors.Is(again, model.ErrRefused) {
		return r, addr, again
	}
	return nil, "", err
}

// askAt asks at each of the addresses, until somebody answers.
func (jn *Joiner) askAt(ctx context.Context, addrs []string, i *join.Invite, q *join.Request) (*join.Reply, string, error) {
	var errs []error
	for _, addr := range addrs {
		ctx, cancel := context.WithTimeout(ctx, jn.Cluster.Timing.Call)
		data, err := jn.RPC.Bulk.CallAt(ctx, addr, i.Operator, join.Protocol, q.Encode(), join.MaxReplyBytes)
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
			return nil, addr, fmt.Errorf("%w: %s", model.ErrRefused, r.Refusal.Text())
		}
		return r, addr, nil
	}
	return nil, "", errors.Join(errs...)
}

// joined writes down that this directory belongs to a swarm now.
func (jn *Joiner) joined(i *join.Invite, r *join.Reply, addr string) error {
	if err := halt.Create(jn.Cluster.Dir.Path("halt"), i.Swarm); err != nil {
		return err
	}
	if err := keepWish(jn.Cluster.Dir, jn.Name, r.ID); err != nil {
		return err
	}
	jn.Cluster.SetMembership(statedir.Membership{
		Format: 1, Swarm: i.Swarm, Root: i.Root, Index: r.Index, ID: r.ID, Operator: i.Operator, Addrs: i.Addrs,
	})
	jn.Log.Info("joined", "swarm", i.Swarm, "member", r.ID, "by", addr)
	return jn.Cluster.Dir.SaveMembership(jn.Cluster.Membership)
}

// MeetFounder exchanges gossip state with the node that is to start the swarm, and retries for as
// long as timing.up. A new robot may otherwise meet only robots whose roster does not name it yet.
// They ignore it, and the founder would not learn of it until the next periodic exchange.
func (jn *Joiner) MeetFounder(ctx context.Context) error {
	for end := time.Now().Add(jn.Cluster.Timing.VoterUp); time.Now().Before(end); {
		pause := time.After(jn.Cluster.Timing.Retry / rpc.RedialShare)
		v := jn.Cluster.View()
		at, known := jn.Discovery.Book.Lookup(cluster.Founder)
		if v.Order != nil || v.Self == cluster.Founder || !known || !jn.Cluster.IsEager(v) {
			return nil
		}
		err := jn.Cluster.Gossip.Meet(net.JoinHostPort(at.Host, strconv.Itoa(int(at.Gossip))))
		if err == nil {
			return nil
		}
		jn.Log.Debug("the operator's node was not met", "err", err)
		select {
		case <-pause:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}
