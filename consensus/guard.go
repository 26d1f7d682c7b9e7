package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

const (
	// maxTermLeap bounds how far one request or response may raise the term. Terms normally rise by
	// one per election. A compromised voter could otherwise set the maximum term and prevent all
	// future elections.
	maxTermLeap = 1 << 20
	// maxFirstTerm is the bound for a new voter, which has no term yet and may be far behind.
	maxFirstTerm = 1 << 40
)

// errGuard rejects an RPC that would crash or mislead Raft.
var errGuard = errors.New("consensus: invalid Raft request")

// guard is a Raft transport that validates what other voters send. Raft itself panics on a
// malformed configuration or an unknown entry type, and accepts any configuration and any term in
// requests and responses. The guard rejects those.
//
// The guard also buffers a snapshot completely before passing it on, because Raft blocks while it
// reads one, and it records what each server has acknowledged.
type guard struct {
	*raft.NetworkTransport
	term  func() uint64
	fits  func(raft.Configuration) error
	spawn func(func()) bool
	calls chan raft.RPC // from watch to raft; unbuffered, never closed
	followers
}

func newGuard(t *raft.NetworkTransport, term func() uint64, fits func(raft.Configuration) error, spawn func(func()) bool) *guard {
	return &guard{NetworkTransport: t, term: term, fits: fits, spawn: spawn, calls: make(chan raft.RPC), followers: followers{wake: make(chan struct{}, 1)}}
}

// Consumer implements raft.Transport.
func (g *guard) Consumer() <-chan raft.RPC { return g.calls }

// SetHeartbeatHandler implements raft.Transport. It installs no handler, so that heartbeats reach
// Raft's main goroutine through Consumer. Raft's handler would change the term concurrently, and a
// deposed leader could then write entries under its successor's term (hashicorp/raft#695).
func (g *guard) SetHeartbeatHandler(func(raft.RPC)) {}

// watch forwards valid requests to Raft until ctx ends.
func (g *guard) watch(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case call := <-g.NetworkTransport.Consumer():
			if err := g.check(call.Command); err != nil {
				call.Respond(nil, err)
				continue
			}
			if call.Reader == nil {
				g.forward(ctx, call)
			} else if !g.spawn(func() { g.receive(ctx, call) }) {
				call.Respond(nil, raft.ErrTransportShutdown)
			}
		}
	}
}

// forward hands a request to raft.
func (g *guard) forward(ctx context.Context, call raft.RPC) {
	select {
	case g.calls <- call:
	case <-ctx.Done():
		call.Respond(nil, raft.ErrTransportShutdown)
	}
}

// receive buffers a snapshot and forwards it. It may block until the connection closes.
func (g *guard) receive(ctx context.Context, call raft.RPC) {
	var all bytes.Buffer // not preallocated: the declared size is untrusted
	_, err := all.ReadFrom(call.Reader)
	if want := call.Command.(*raft.InstallSnapshotRequest).Size; err == nil && int64(all.Len()) < want {
		err = fmt.Errorf("received only %d of %d bytes: %w", all.Len(), want, io.ErrUnexpectedEOF)
	}
	if err != nil {
		call.Respond(nil, fmt.Errorf("read a snapshot: %w", err))
		return
	}
	call.Reader = &all
	g.forward(ctx, call)
}

// check validates an incoming request.
func (g *guard) check(command any) error {
	switch c := command.(type) {
	case *raft.AppendEntriesRequest:
		if err := g.checkTerm(c.Term); err != nil {
			return err
		}
		for i, e := range c.Entries {
			if e == nil || e.Index != c.PrevLogEntry+uint64(i)+1 {
				return fmt.Errorf("%w: entries out of order", errGuard)
			}
			if err := g.checkEntry(e); err != nil {
				return err
			}
		}
	case *raft.InstallSnapshotRequest:
		if c.SnapshotVersion != raft.SnapshotVersionMax || c.Size < 0 || c.Size > MaxSnapshotBytes {
			return fmt.Errorf("%w: the snapshot has an unsupported version (%d) or size (%d bytes)", errGuard, c.SnapshotVersion, c.Size)
		}
		if _, err := decodeConfiguration(c.Configuration); err != nil {
			return err // store.Create and Close check the rest of it
		}
		return g.checkTerm(c.Term)
	case *raft.RequestVoteRequest:
		return g.checkTerm(c.Term)
	case *raft.RequestPreVoteRequest:
		return g.checkTerm(c.Term)
	}
	return nil
}

func (g *guard) checkTerm(term uint64) error {
	now, most := g.term(), uint64(maxTermLeap)
	if now == 0 {
		most = maxFirstTerm
	}
	if term > now && term-now > most || term > math.MaxUint64/2 {
		return fmt.Errorf("%w: term %d is too far ahead of the current term %d", errGuard, term, now)
	}
	return nil
}

func (g *guard) checkEntry(e *raft.Log) error {
	switch e.Type {
	case raft.LogCommand, raft.LogNoop, raft.LogBarrier:
		if len(e.Data) > rollout.MaxDecisionBytes || len(e.Extensions) > 0 {
			return fmt.Errorf("%w: entry %d is too large (%d bytes)", errGuard, e.Index, len(e.Data))
		}
	case raft.LogConfiguration:
		c, err := decodeConfiguration(e.Data)
		if err != nil {
			return err
		}
		return g.fits(c)
	default:
		return fmt.Errorf("%w: entry %d has the unsupported type %d", errGuard, e.Index, e.Type)
	}
	return nil
}

// decodeConfiguration is raft.DecodeConfiguration for untrusted bytes.
func decodeConfiguration(b []byte) (c raft.Configuration, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: configuration: %v", errGuard, p)
		}
	}()
	if len(b) > 4<<10 {
		return c, fmt.Errorf("%w: the configuration is too large (%d bytes)", errGuard, len(b))
	}
	return raft.DecodeConfiguration(b), nil
}

// isTransitional reports whether c is the Raft configuration for the voter set e, or an
// intermediate configuration of a membership change to or from e. c may lack at most one voter of
// e, and may contain at most two other servers.
func isTransitional(c raft.Configuration, e *order.Electorate) bool {
	seats := lists.SetOf(e.Voters, address)
	have := lists.Count(c.Servers, func(s raft.Server) bool { return seats[s.Address] })
	return have > 0 && have >= len(e.Voters)-1 && len(c.Servers)-have <= 2
}

// wellFormed returns an error if Raft cannot use c.
func wellFormed(c raft.Configuration) error {
	ids, voters := map[raft.ServerID]bool{}, 0
	for _, s := range c.Servers {
		_, server, err := parseAddress(s.Address)
		if err != nil {
			return err
		}
		if raft.ServerID(server) != s.ID || ids[s.ID] || (s.Suffrage != raft.Voter && s.Suffrage != raft.Nonvoter) {
			return fmt.Errorf("%w: invalid or duplicate Raft server %.60q in the configuration", errGuard, string(s.ID))
		}
		ids[s.ID] = true
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	if voters == 0 {
		return fmt.Errorf("%w: configuration without voters", errGuard)
	}
	return nil
}

// EncodePeer implements raft.Transport. It returns the short server ID instead of the address. Raft
// puts this value into each message twice and uses it only for comparisons, so the shorter value
// halves an idle voter's traffic.
func (g *guard) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte { return []byte(id) }

// AppendEntries implements raft.Transport.
func (g *guard) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	err := g.NetworkTransport.AppendEntries(id, to, args, resp)
	if err == nil {
		err = g.checkTerm(resp.Term)
	}
	if err == nil && resp.Success {
		g.accepted(id, to, args)
	}
	return err
}

// InstallSnapshot implements raft.Transport.
func (g *guard) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := g.NetworkTransport.InstallSnapshot(id, to, args, resp, data); err != nil {
		return err
	}
	return g.checkTerm(resp.Term)
}

// RequestVote implements raft.Transport.
func (g *guard) RequestVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := g.NetworkTransport.RequestVote(id, to, args, resp); err != nil {
		return err
	}
	return g.checkTerm(resp.Term)
}

// RequestPreVote implements raft.WithPreVote.
func (g *guard) RequestPreVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := g.NetworkTransport.RequestPreVote(id, to, args, resp); err != nil {
		return err
	}
	return g.checkTerm(resp.Term)
}

// rpcTimeout returns the timeout of one Raft RPC. It is long enough for the largest decision on a
// slow link, and short enough to detect a dead connection soon after a partition heals.
func rpcTimeout(h time.Duration) time.Duration { return max(5*h, 500*time.Millisecond) }
