package daemon

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/signed/freeze"
)

// haltTimeout limits how long Halt sends a token directly to the members' freeze services. If at
// least one service has responded by then, Halt also stops waiting for the local node, which may be
// hung or waiting for hung members.
const haltTimeout = 3 * time.Second

// haltGrace is a grace period in Halt, which sends a token both through the local node and directly
// to the members' freeze services. Once either path has reached all members, Halt waits this long
// for the other path.
const haltGrace = 700 * time.Millisecond

// haltStatusTimeout limits Halt's request for the members' states, because the node may be hung.
const haltStatusTimeout = 500 * time.Millisecond

// Halt distributes a token like node.Node.Halt, but over two routes at once. It sends the token
// through the local node, and also directly to the freeze services of all members. Either route is
// sufficient, except that the direct route does not reach members behind NAT. The direct route
// requires read access to the node's directory. Errors are those of api.Client.Halt.
func Halt(ctx context.Context, c *config.Config, token []byte) (*node.Halting, error) {
	cl := api.Dial(c.API)
	defer cl.Close()
	swarm, unread := freeze.Read(statedir.Dir(c.Dir))
	if unread != nil {
		return cl.Halt(ctx, token)
	}
	t, err := swarm.Open(token)
	if err != nil {
		return nil, api.ProblemOf(err)
	}
	sending, cancel := context.WithCancel(ctx)
	defer cancel()
	apart, enough := context.WithTimeout(sending, haltTimeout)
	defer enough()

	others := slices.DeleteFunc(swarm.Members(), func(name string) bool { return name == swarm.Self() })
	all := func(notified []string) bool {
		return len(notified) >= len(others) && !slices.ContainsFunc(others, func(name string) bool { return !slices.Contains(notified, name) })
	}
	var byNode *node.Halting
	var asked sync.WaitGroup
	asked.Go(func() {
		byNode, err = cl.Halt(sending, token)
		if errors.Is(err, halt.ErrOld) {
			enough()
		} else if err == nil && all(byNode.Told) {
			time.AfterFunc(haltGrace, enough)
		}
	})
	var notified []string
	unsent := swarm.Broadcast(apart, controlHost(c), token, func(name string) {
		if notified = append(notified, name); all(notified) {
			time.AfterFunc(haltGrace, enough)
		}
	})
	served := slices.Sorted(slices.Values(notified))
	if len(notified) > 0 || errors.Is(unsent, halt.ErrOld) {
		cancel()
	}
	asked.Wait()
	switch {
	case errors.Is(unsent, halt.ErrOld):
		return nil, api.ProblemOf(unsent)
	case errors.Is(err, halt.ErrOld) || len(notified) == 0:
		return byNode, err
	case err == nil:
		notified = append(notified, byNode.Told...)
	case halt.Load(filepath.Join(c.Dir, "halt")).Counter() == t.Counter:
		notified = append(append(notified, swarm.Self()), relayedInState(ctx, cl, t.Halted)...)
	}
	out := &node.Halting{Schema: "starling.halt/v1", Halted: t.Halted, Counter: t.Counter, Told: slices.Compact(slices.Sorted(slices.Values(notified))), Unheard: []string{}, Apart: served}
	for _, name := range swarm.Members() {
		if !slices.Contains(notified, name) {
			out.Unheard = append(out.Unheard, name)
		}
	}
	return out, nil
}

// relayedInState returns the relayed members that are online and announce the given freeze state.
// Only the local node reaches them, and its response to Halt is late if any other member has just
// gone offline. If the node does not respond, no relayed member counts as confirmed.
func relayedInState(ctx context.Context, cl *api.Client, halted bool) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, haltStatusTimeout)
	defer cancel()
	all, err := cl.Nodes(ctx)
	if err != nil {
		return nil
	}
	for _, w := range all.Nodes {
		if w.Relayed && !w.Revoked && w.Halted == halted {
			names = append(names, string(w.ID))
		}
	}
	return names
}
