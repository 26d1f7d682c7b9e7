package enrol

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/node/internal/machine/mss"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// presenceProtocol requests whether the sender's own member is online in gossip. The request is
	// empty. The response is one byte if the member is online, and otherwise empty.
	presenceProtocol = "/starling/presence/1"
	// visitRounds is how often FetchDocuments tries all addresses. A starting node refuses requests.
	visitRounds = 3
	// maxListedFailures limits the addresses that an error names.
	maxListedFailures = 4
)

// Protocols lists the protocols that the Joiner serves.
func (jn *Joiner) Protocols() []rpc.Protocol {
	return []rpc.Protocol{{Name: presenceProtocol, Bulk: true, Urgent: true, Handler: func(_ context.Context, peer envelope.Key, _ []byte) ([]byte, error) {
		if jn.Cluster.MayBeOnline(peer) {
			return []byte{1}, nil
		}
		return nil, nil
	}}}
}

// FetchDocuments downloads and verifies the swarm's current metadata from the first member that
// responds. The result is an encoded join.MetaReply.
//
// The error wraps nodeerr.ErrLocked if the visitor's key is in use on another machine, nodeerr.ErrRefused
// if a node rejects the key, and otherwise nodeerr.ErrNobodyThere.
func FetchDocuments(ctx context.Context, vi model.Visitor) ([]byte, error) {
	t, err := cluster.TimingOf(vi.Profile)
	if err != nil {
		return nil, err
	}
	f := &visit{Visitor: vi, timing: t, failures: map[string]error{}}
	for round := 1; ; round++ {
		docs, err := rpc.Hedge(ctx, vi.Addresses, t.HedgeDelay(), f.try)
		switch {
		case err == nil && docs == nil:
			return nil, &visitError{nodeerr.ErrLocked, "the member is online on another machine"}
		case err == nil:
			return docs, nil
		case round == visitRounds && ctx.Err() == nil:
			return nil, f.explain()
		case !async.Sleep(ctx, t.Retry):
			return nil, ctx.Err()
		}
	}
}

// A visit is one call of FetchDocuments.
type visit struct {
	model.Visitor
	timing cluster.Timing

	mu       sync.Mutex       // guards failures
	failures map[string]error // the last error of each address
}

// try calls fetch, and records its error.
func (f *visit) try(ctx context.Context, addr string) ([]byte, error) {
	docs, err := f.fetch(ctx, addr)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failures[addr] = err
	return docs, err
}

// fetch downloads the metadata from one address. It returns nil if the visitor is online elsewhere.
func (f *visit) fetch(ctx context.Context, addr string) (docs []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, f.timing.Dial+f.timing.Call)
	defer cancel()
	var remote string // addr with an IP address as its host
	h, err := p2p.New(p2p.Config{Key: f.Key, DialTimeout: f.timing.Dial, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := mss.Dialer(nil).DialContext(ctx, "tcp", addr)
		if err == nil {
			remote = conn.RemoteAddr().String()
		}
		return conn, err
	}})
	if err != nil {
		return nil, err
	}
	ended := make(chan error, 1)
	go func() { ended <- h.Run(ctx) }()
	defer func() { err = errors.Join(err, h.Close(), <-ended) }()

	peer, err := h.Identify(ctx, addr) // the member there may be newer than the visitor's credential
	if errors.Is(err, p2p.ErrRefused) {
		return nil, nodeerr.ErrNotSpoken
	} else if err != nil {
		return nil, err
	}
	data, err := h.QueryAt(ctx, remote, peer, join.MetaProtocol, canonical.Encode(join.MetaRequest{Format: join.MetaFormat}), join.MaxMetaReplyBytes)
	if err != nil {
		return nil, err
	}
	if docs, err = f.verify(data, peer, remote); err != nil {
		return nil, err
	}
	if online, err := h.QueryAt(ctx, remote, peer, presenceProtocol, nil, 1); err != nil || len(online) > 0 {
		return nil, err
	}
	return docs, nil
}

// verify checks the response of the peer at the address remote. That address is the only one in the
// result: the peer may advertise a private address, and the other members may be unreachable.
func (f *visit) verify(data []byte, peer envelope.Key, remote string) ([]byte, error) {
	r, err := join.DecodeMetaReply(data)
	if err != nil {
		return nil, err
	}
	v, err := verified.Read(f.Swarm, f.Root, r)
	if err != nil {
		return nil, err
	}
	at, err := netip.ParseAddrPort(remote)
	if err != nil {
		return nil, err
	}
	m := v.Roster.ByKey(peer)
	if m == nil {
		return nil, nodeerr.ErrStranger
	}
	r.Addresses = slices.DeleteFunc(r.Addresses, func(a join.Address) bool { return a.Member != m.Index })
	for i := range r.Addresses {
		r.Addresses[i].Host, r.Addresses[i].Bulk = at.Addr().Unmap().String(), at.Port()
	}
	return canonical.Encode(r), nil
}

// explain returns the error of a visit in which all addresses have failed.
func (f *visit) explain() error {
	var refusing, others []string
	for _, addr := range f.Addresses {
		switch err := f.failures[addr]; {
		case errors.Is(err, p2p.ErrRefused):
			refusing = append(refusing, addr)
		case errors.Is(err, nodeerr.ErrNotSpoken):
			others = append(others, addr+" runs an older version of Starling, or is not a bulk port")
		default:
			others = append(others, addr+" "+rpc.WhyUnreachable(err))
		}
	}
	if len(refusing) > 0 {
		return &visitError{nodeerr.ErrRefused, fmt.Sprintf("the member's key is rejected by %s", human.JoinFirst(refusing, maxListedFailures, ", "))}
	}
	return &visitError{nodeerr.ErrNobodyThere, strings.Join(human.Shorten(others, maxListedFailures), "; ")}
}

// A visitError has a kind that callers can match, without the text of that kind.
type visitError struct {
	kind error
	text string
}

func (e *visitError) Error() string { return e.text }
func (e *visitError) Unwrap() error { return e.kind }
