package p2p

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// staggerDivisor sets the head start of each route over the next: Config.DialTimeout divided by this.
const staggerDivisor = 6

// A route is one way to reach a peer.
type route struct {
	addr string // empty for a route through relays
	open func(context.Context) opened
}

// opened is the result of route.open. One field is set.
type opened struct {
	raw  net.Conn // not yet authenticated
	conn *conn    // the peer has connected to this host instead
	err  error
}

func (h *Host) routeTo(addr string) route {
	return route{addr, func(ctx context.Context) opened {
		raw, err := h.dialRaw(ctx, addr)
		return opened{raw: raw, err: err}
	}}
}

func (h *Host) dialRaw(ctx context.Context, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, h.cfg.DialTimeout)
	defer cancel()
	return h.cfg.Dial(ctx, addr)
}

// race opens the routes in order, each after a short delay or when the previous route has failed (RFC
// 8305). It authenticates the peer on one route at a time, because two shared connections would replace
// each other. It returns the first connection that succeeds, registered.
func (h *Host) race(ctx, life context.Context, peer envelope.Key, routes []route) (*conn, error) {
	type result struct {
		addr string
		opened
	}
	ctx, cancel := context.WithCancel(ctx)
	results, pending := make(chan result, len(routes)), 0
	defer func() {
		for cancel(); pending > 0; pending-- {
			if r := <-results; r.raw != nil {
				r.raw.Close()
			}
		}
	}()
	var errs []error
	for len(routes) > 0 && ctx.Err() == nil || pending > 0 {
		var next <-chan time.Time
		if len(routes) > 0 && ctx.Err() == nil {
			r := routes[0]
			if routes, pending = routes[1:], pending+1; len(routes) == 0 && pending == 1 {
				results <- result{r.addr, r.open(ctx)}
			} else {
				go func() { results <- result{r.addr, r.open(ctx)} }()
				next = time.After(h.cfg.DialTimeout / staggerDivisor)
			}
		}
		select {
		case <-next:
		case r := <-results:
			if pending--; r.raw != nil {
				if r.conn, r.err = h.authenticate(ctx, r.raw, peer, nil); r.err == nil {
					return r.conn, h.adopt(life, r.conn, r.addr)
				}
			}
			if r.err == nil {
				return r.conn, nil
			}
			if r.addr != "" {
				r.err = fmt.Errorf("%s: %w", r.addr, r.err)
			}
			errs = append(errs, r.err)
		}
	}
	return nil, dialFailed(ctx, errs)
}

func dialFailed(ctx context.Context, errs []error) error {
	if ctx.Err() != nil {
		errs = append(errs, errDialCanceled)
	}
	return fmt.Errorf("%w: %w", ErrUnreachable, errors.Join(errs...))
}
