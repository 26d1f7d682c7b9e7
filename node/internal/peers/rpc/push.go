package rpc

import (
	"context"
	"errors"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
)

// MaxPushes limits the number of concurrent pushes.
const MaxPushes = 32

// Push sends a report or a proof to the voters and the online operators. It does not retry, because
// the caller sends again at its next tick.
func (rc *Client) Push(ctx context.Context, g *errgroup.Group, protocol string, sealed []byte) {
	rc.PushWhile(ctx, g, protocol, sealed, func() bool { return false })
}

// PushWhile is like Push, but redials an unreachable recipient for as long as the function current
// returns true.
func (rc *Client) PushWhile(ctx context.Context, g *errgroup.Group, protocol string, sealed []byte, current func() bool) {
	for _, to := range rc.Cluster.ReportRecipients() {
		g.TryGo(func() error {
			err := rc.Redial(ctx, to, current, func() error {
				_, err := rc.Call(ctx, to, protocol, sealed, 16)
				return err
			})
			if err != nil && ctx.Err() == nil {
				rc.Log.Debug("cannot deliver a message", "protocol", protocol, "peer", to.Short(), "err", err)
			}
			return nil
		})
	}
}

// RedialShare sets the minimum time between the starts of two attempts: Timing.Retry divided by
// RedialShare.
const RedialShare = 4

// Redial calls the function request, and retries while the peer is unreachable, so that the request
// is sent as soon as a link outage ends. Redial gives up after Timing.Call, when gossip declares
// the peer dead, or when the function wanted returns false. If this node may not send extra packets
// (see cluster.State.IsEager), Redial makes only one attempt.
func (rc *Client) Redial(ctx context.Context, peer envelope.Key, wanted func() bool, request func() error) error {
	for end := time.Now().Add(rc.Cluster.Timing.Call); ; {
		pause := time.After(rc.Cluster.Timing.Retry / RedialShare)
		err := request()
		if !linkDown(err) || !rc.Cluster.IsEager(rc.Cluster.View()) || time.Now().After(end) {
			return err
		}
		select {
		case <-pause:
		case <-ctx.Done():
		}
		if ctx.Err() != nil || rc.Cluster.Leaving.Load() || !rc.Cluster.MayBeOnline(peer) || !wanted() {
			return err
		}
	}
}

// linkDown reports whether a request failed without any response from the peer's address.
func linkDown(err error) bool {
	return errors.Is(err, p2p.ErrUnreachable) && !errors.Is(err, syscall.ECONNREFUSED) && !errors.Is(err, p2p.ErrWrongKey)
}
