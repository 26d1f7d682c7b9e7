package metadata

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/freeze"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

const haltProtocol = "/starling/halt/1"

// haltFanOut is the number of members to which each member forwards a new freeze token. With 8, all
// but about one in 3,000 members have it after a few rounds. The rest get it with their next
// metadata pull.
const haltFanOut = 8

// Freezes spreads freeze tokens. They need no quorum, and no rate limit delays them.
type Freezes struct {
	Cluster *cluster.State
	RPC     *rpc.Client
	Syncer  *Syncer
	Log     *slog.Logger
}

// Protocols lists the protocols that Freezes serves.
func (fz *Freezes) Protocols() []rpc.Protocol {
	return []rpc.Protocol{{Name: haltProtocol, Urgent: true, MaxRequest: envelope.MaxBytes(envelope.Halt), Handler: fz.handleToken}}
}

// Halt stores a signed token that starts or ends a freeze, and sends the token to every reachable
// member. The result lists the members that received the token. If this node or a recipient has a
// newer token, the error wraps halt.ErrOld and states the counter that a new token must exceed.
// Halt also returns the errors of halt.Open.
func (fz *Freezes) Halt(ctx context.Context, token []byte) (*model.Halting, error) {
	if !fz.Cluster.IsReady() {
		return nil, nodeerr.ErrNotReady
	}
	v := fz.Cluster.View()
	if v.Trust == nil {
		return nil, fmt.Errorf("%w: no trust metadata yet", nodeerr.ErrNotReady)
	}
	t, err := halt.Open(token, v.Swarm, v.Trust.Roles())
	if err != nil {
		return nil, err
	}
	if known := v.HaltCounter; t.Counter <= known && !bytes.Equal(token, v.SealedHalt) {
		return nil, legacy.FreezeOutdatedError(halt.ErrOld, t.Counter, known)
	}
	if err := fz.Cluster.Keeper.OfferLocal(ctx, &join.MetaReply{Format: join.MetaFormat, Halt: token}); err != nil {
		return nil, err
	}
	out := &model.Halting{Schema: "starling.halt/v1", Halted: t.Halted, Counter: t.Counter, Told: []string{string(v.ID)}, Unheard: []string{}}
	peers := fz.Cluster.Reachable(v)
	var told []envelope.Key
	for i, err := range fz.sendToken(ctx, peers, token) {
		name := string(v.Member(peers[i]).ID)
		if err == nil {
			out.Told, told = append(out.Told, name), append(told, peers[i])
		} else {
			out.Unheard = append(out.Unheard, name)
		}
	}
	if known := fz.newestCounter(ctx, told); known > t.Counter {
		return nil, legacy.FreezeOutdatedError(halt.ErrOld, t.Counter, known)
	}
	return out, nil
}

// newestCounter pulls from a few recipients of a freeze token, and returns the highest freeze
// counter that this node then knows. The pull is needed because a member that has a newer token
// silently ignores an older token. This node may have only just reconnected to the swarm, and so
// may have missed the newer token.
func (fz *Freezes) newestCounter(ctx context.Context, told []envelope.Key) uint64 {
	rand.Shuffle(len(told), func(i, j int) { told[i], told[j] = told[j], told[i] })
	var g errgroup.Group
	for _, k := range told[:min(len(told), rpc.HedgeWidth)] {
		g.Go(func() error { return fz.Syncer.Pull(ctx, k, "") })
	}
	if err := g.Wait(); err != nil {
		fz.Log.Debug("cannot request the newer freeze command", "err", err)
	}
	return fz.Cluster.View().HaltCounter
}

// sendToken sends a token to peers and returns one result per peer.
func (fz *Freezes) sendToken(ctx context.Context, peers []envelope.Key, token []byte) []error {
	return callEach(peers, func(to envelope.Key) error {
		_, err := fz.RPC.Call(ctx, to, haltProtocol, token, 16)
		return err
	})
}

// Forward sends each token that this node accepts, from any source, to its next hops.
func (fz *Freezes) Forward(ctx context.Context) error {
	v := fz.Cluster.View()
	known := v.HaltCounter
	for v.Await(ctx, nil) {
		v = fz.Cluster.View()
		if v.HaltCounter == known || len(v.SealedHalt) == 0 {
			continue
		}
		known = v.HaltCounter
		if err := errors.Join(fz.sendToken(ctx, fz.nextHops(v), v.SealedHalt)...); err != nil && ctx.Err() == nil {
			fz.Log.Debug("cannot forward the freeze command to all members", "err", err)
		}
	}
	return nil
}

// nextHops returns this node's relays if it has any. Otherwise it returns a few random members that are
// not relayed, and all members for which this node is a relay.
func (fz *Freezes) nextHops(v *verified.View) (hops []envelope.Key) {
	g := fz.Cluster.Gossip
	hops = lists.Map(g.Relays(v.Self), v.KeyOf)
	if len(hops) > 0 {
		return hops
	}
	var own []envelope.Key
	for _, k := range fz.Cluster.Reachable(v) {
		if relays := g.Relays(v.Member(k).Index); len(relays) == 0 {
			hops = append(hops, k)
		} else if slices.Contains(relays, v.Self) {
			own = append(own, k)
		}
	}
	rand.Shuffle(len(hops), func(i, j int) { hops[i], hops[j] = hops[j], hops[i] })
	return append(hops[:min(len(hops), haltFanOut)], own...)
}

// handleToken receives a freeze token.
func (fz *Freezes) handleToken(ctx context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	return nil, fz.Cluster.Keeper.Offer(ctx, &join.MetaReply{Halt: request})
}

// servicePollInterval is how often the node reads the token that the freeze service has stored.
const servicePollInterval = time.Second

// listMeteredInterval limits how often the list of metered members is written to flash storage.
const listMeteredInterval = time.Minute

// serviceToken returns the freeze token that the freeze service has stored. It returns nil if the
// service has no token, or if v already contains the token.
func (fz *Freezes) serviceToken(v *verified.View) *join.MetaReply {
	if v.Halted && v.HaltCounter == 0 { // the node's token is lost; an older one would let any later unfreeze token count
		return nil
	}
	sealed, err := freeze.StoredToken(fz.Cluster.Dir)
	if err != nil { // the service logs this itself and requests the token from other members
		fz.Log.Debug("cannot read the freeze service's file", "err", err)
	}
	if sealed == nil || bytes.Equal(sealed, v.SealedHalt) {
		return nil
	}
	return &join.MetaReply{Halt: sealed}
}

// SyncWithService adopts the freeze service's token and returns the resulting view.
func (fz *Freezes) SyncWithService(ctx context.Context) *verified.View {
	if r := fz.serviceToken(fz.Cluster.View()); r != nil {
		if err := fz.Cluster.Keeper.Offer(ctx, r); err != nil {
			fz.Log.Debug("cannot store the freeze service's command", "err", err)
		}
	}
	return fz.Cluster.View()
}

// WatchService calls SyncWithService periodically, and tells the service which members are metered.
func (fz *Freezes) WatchService(ctx context.Context) error {
	var listed time.Time
	for range async.Ticks(ctx, servicePollInterval) {
		fz.SyncWithService(ctx)
		if fz.Cluster.IsReady() && time.Since(listed) >= listMeteredInterval {
			listed = time.Now()
			fz.listMetered()
		}
	}
	return nil
}

func (fz *Freezes) listMetered() {
	v := fz.Cluster.View()
	var keys []envelope.Key
	if fz.Cluster.Metered.Load() {
		keys = append(keys, fz.Cluster.Key())
	}
	for _, m := range fz.Cluster.Gossip.Members() {
		if m.Metered && m.Index != v.Self {
			keys = append(keys, v.KeyOf(m.Index))
		}
	}
	if err := freeze.SaveMetered(fz.Cluster.Dir, keys); err != nil {
		fz.Log.Warn("cannot save the list of metered members", "err", err)
	}
}

// RunHooks runs a component's hooks for each freeze. If a freeze service is running, that service
// runs the hooks instead.
func (fz *Freezes) RunHooks(ctx context.Context, component string, hooks install.Hooks) error {
	var last uint64
	for v := range fz.Cluster.Keeper.Views(ctx) {
		if v.Halted && v.HaltCounter != last && !freeze.ServiceRunning(fz.Cluster.Dir) {
			if err := hooks.Run(ctx, install.HookInput{Point: install.Halted, Component: component, Reason: v.HaltReason}); err != nil {
				fz.Log.Error("a freeze hook failed", "component", component, "err", err)
			}
		}
		last = v.HaltCounter
	}
	return nil
}
