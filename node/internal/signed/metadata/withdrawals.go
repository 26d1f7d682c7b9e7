package metadata

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// withdrawalProtocol exchanges all withdrawals of two members. The request and the response are the
// result of verified.Withdrawals.Encode.
const withdrawalProtocol = "/starling/withdrawals/1"

// maxRetryDoublings bounds the backoff for a member that gossip lists but that does not respond.
const maxRetryDoublings = 8

// Withdrawals spreads the rollbacks that were signed without a quorum. Only a member that holds such
// a document sends requests, so the protocol costs nothing otherwise.
type Withdrawals struct {
	Cluster *cluster.State
	RPC     *rpc.Client
	History *history.Log
	Log     *slog.Logger
}

// Protocols lists the protocols that Withdrawals serves.
func (ws *Withdrawals) Protocols() []rpc.Protocol {
	return []rpc.Protocol{{Name: withdrawalProtocol, Urgent: true, MaxRequest: verified.MaxWithdrawalsBytes, Handler: ws.handleExchange}}
}

func (ws *Withdrawals) handleExchange(ctx context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	if err := ws.Cluster.Keeper.OfferWithdrawals(ctx, request); err != nil {
		return nil, err
	}
	return ws.Cluster.View().Withdrawals.Encode(), nil
}

// Exchange sends this node's documents to a member, and stores those in the response. It returns nil
// if the member has accepted the documents. For an older build, the error wraps p2p.ErrRefused.
func (ws *Withdrawals) Exchange(ctx context.Context, to envelope.Key) error {
	response, err := ws.RPC.Call(ctx, to, withdrawalProtocol, ws.Cluster.View().Withdrawals.Encode(), verified.MaxWithdrawalsBytes)
	if err != nil {
		return err
	}
	if err := ws.Cluster.Keeper.OfferWithdrawals(ctx, response); err != nil && ctx.Err() == nil {
		ws.Log.Warn("cannot store another member's rollbacks", "peer", to.Short(), "err", err)
	}
	return nil
}

// exchangeAll calls Exchange for several members, and returns one result per member.
func (ws *Withdrawals) exchangeAll(ctx context.Context, v *verified.View, peers []member.Index) []error {
	results := make([]error, len(peers))
	var g errgroup.Group
	g.SetLimit(rpc.MaxPushes)
	for i, to := range peers {
		g.Go(func() error {
			results[i] = ws.Exchange(ctx, v.KeyOf(to))
			return results[i]
		})
	}
	if err := g.Wait(); err != nil && ctx.Err() == nil {
		ws.Log.Debug("cannot forward the rollbacks to all members", "err", err)
	}
	return results
}

// Withdraw stores a signed withdrawal, and sends it to every reachable member.
func (ws *Withdrawals) Withdraw(ctx context.Context, sealed []byte) (*model.RollbackDelivery, error) {
	if !ws.Cluster.IsReady() {
		return nil, model.ErrNotReady
	}
	if err := ws.Cluster.Keeper.OfferWithdrawal(ctx, sealed); err != nil {
		return nil, fmt.Errorf("%w: %w", model.ErrRequest, err)
	}
	v := ws.Cluster.View()
	var online []member.Index
	for _, key := range ws.Cluster.Reachable(v) {
		online = append(online, v.Member(key).Index)
	}
	results := ws.exchangeAll(ctx, v, online)
	out := &model.RollbackDelivery{Schema: "starling.rollback-delivery/v1", Received: []string{}, Offline: []string{}, TooOld: []string{}}
	for _, m := range v.Roster.Members {
		switch i := slices.Index(online, m.Index); {
		case m.Revoked || m.Index == v.Self || cluster.IsSpare(&m):
		case i >= 0 && results[i] == nil:
			out.Received = append(out.Received, string(m.ID))
		case i >= 0 && errors.Is(results[i], p2p.ErrRefused):
			out.TooOld = append(out.TooOld, string(m.ID))
		default:
			out.Offline = append(out.Offline, string(m.ID))
		}
	}
	return out, nil
}

// A contact is the state of the exchange with one online member.
type contact struct {
	digest   manifest.Digest // of the documents that this entry is about
	since    time.Time       // the member's gossip.Member.Since, which changes when it returns
	due      time.Time       // zero if the member needs no exchange
	failures int
}

// Spread passes this node's documents on whenever they change or a member comes online, until ctx
// ends. Each holder chooses about haltFanOut members, so each member gets about as many requests
// regardless of the swarm's size. A relay and its relayed members always choose each other.
func (ws *Withdrawals) Spread(ctx context.Context) error {
	contacts := map[member.Index]*contact{}
	repeated := time.Now()
	for {
		changed, v := ws.History.Changed(), ws.Cluster.View()
		var again <-chan time.Time
		if v.Withdrawals.Digest.IsZero() {
			changed = nil
		} else {
			// While a rollback is pending, one exchange per interval finds a member that all holders missed.
			repeat := len(v.Withdrawals.Pending) > 0 && time.Since(repeated) >= ws.Cluster.Timing.Pull
			if repeat {
				repeated = time.Now()
			}
			due := ws.dueMembers(v, contacts, repeat)
			for i, err := range ws.exchangeAll(ctx, v, due) {
				c := contacts[due[i]]
				if c.due = (time.Time{}); err != nil && (c.failures == 0 || !errors.Is(err, p2p.ErrRefused)) { // a node that is starting refuses too
					c.due = time.Now().Add(ws.Cluster.Timing.Retry << min(c.failures, maxRetryDoublings))
					c.failures++
				}
			}
			async.Sleep(ctx, ws.Cluster.Timing.Retry/4) // changes come in bursts
			again = time.After(ws.Cluster.Timing.Retry)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-v.Superseded:
		case <-changed:
		case <-again:
		}
	}
}

// dueMembers updates the contacts from gossip, and returns the members to exchange documents with
// now. If repeat is true, it adds a random member, unless that would use a metered link.
func (ws *Withdrawals) dueMembers(v *verified.View, contacts map[member.Index]*contact, repeat bool) (due []member.Index) {
	g := ws.Cluster.Gossip
	online := slices.DeleteFunc(slices.Clone(g.Members()), func(m gossip.Member) bool {
		return m.Index == v.Self || m.State > gossip.Suspect || v.KeyOf(m.Index).IsZero()
	})
	extra := -1
	if repeat && len(online) > 0 && !ws.Cluster.Metered.Load() {
		extra = rand.IntN(len(online))
	}
	for i, m := range online {
		c := contacts[m.Index]
		if c == nil || c.digest != v.Withdrawals.Digest || !c.since.Equal(m.Since) {
			c = &contact{digest: v.Withdrawals.Digest, since: m.Since}
			if rand.IntN(len(online)) < haltFanOut || slices.Contains(g.Relays(m.Index), v.Self) || slices.Contains(g.Relays(v.Self), m.Index) {
				c.due = time.Now()
			}
			contacts[m.Index] = c
		}
		if !c.due.IsZero() && !time.Now().Before(c.due) || i == extra && !m.Metered {
			due = append(due, m.Index)
		}
	}
	return due
}
