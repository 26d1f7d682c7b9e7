// Package hostile acts as a compromised Raft voter, for simulations that test the honest voters.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package hostile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// Streams connects the compromised voter to the other voters, like consensus.Streams.
type Streams interface {
	Dial(ctx context.Context, to envelope.Key) (net.Conn, error)
	Accept() (net.Conn, envelope.Key, error)
	Close() error
}

// A Voter is a compromised voter.
type Voter struct {
	Key        envelope.Key
	Streams    Streams
	Genesis    manifest.Digest
	Electorate *order.Electorate
	Call       time.Duration // timeout of one RPC
	Every      time.Duration // interval between forged heartbeats
	Lies       func() bool   // called before each heartbeat and response; false skips a heartbeat
}

// ClaimLastTerm sends the highest possible Raft term in heartbeats and in all responses. A voter
// that adopted this term could never start another election. ClaimLastTerm also starts a snapshot
// transfer to each voter and never completes it. It returns when ctx ends.
func (v *Voter) ClaimLastTerm(ctx context.Context) error {
	at := v.Electorate.Seat(v.Key)
	if at < 0 {
		return errors.New("the member is not a voter, so it has no term")
	}
	t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: layer{v}, MaxRPCsInFlight: 1, Timeout: v.Call, Logger: hclog.NewNullLogger()})
	me := v.Electorate.Voters[at]
	head := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(me.Server), Addr: []byte(address(me))}
	var all sync.WaitGroup
	all.Go(func() { v.respond(ctx, t) })
	for _, to := range v.Electorate.Voters {
		if to.Key == v.Key {
			continue
		}
		all.Go(func() {
			_ = t.InstallSnapshot(raft.ServerID(to.Server), address(to), &raft.InstallSnapshotRequest{ // it fails when ctx ends
				RPCHeader: head, SnapshotVersion: raft.SnapshotVersionMax, Term: 1 << 10, LastLogIndex: 1 << 10, LastLogTerm: 1,
				Configuration: v.configuration(), Size: 1 << 10,
			}, &raft.InstallSnapshotResponse{}, endless{ctx})
		})
		all.Go(func() { v.beat(ctx, t, to, head) })
	}
	all.Wait()
	return t.Close()
}

// beat sends forged heartbeats to one voter, which is expected to reject them.
func (v *Voter) beat(ctx context.Context, t *raft.NetworkTransport, to order.Voter, head raft.RPCHeader) {
	for range async.Every(ctx, v.Every) {
		if v.Lies() {
			_ = t.AppendEntries(raft.ServerID(to.Server), address(to), &raft.AppendEntriesRequest{RPCHeader: head, Term: math.MaxUint64}, &raft.AppendEntriesResponse{})
		}
	}
}

// respond replies to vote requests and AppendEntries with the maximum term.
func (v *Voter) respond(ctx context.Context, t *raft.NetworkTransport) {
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-t.Consumer():
			v.Lies()
			switch c.Command.(type) {
			case *raft.RequestPreVoteRequest:
				c.Respond(&raft.RequestPreVoteResponse{Term: math.MaxUint64}, nil)
			case *raft.RequestVoteRequest:
				c.Respond(&raft.RequestVoteResponse{Term: math.MaxUint64}, nil)
			case *raft.AppendEntriesRequest:
				c.Respond(&raft.AppendEntriesResponse{Term: math.MaxUint64}, nil)
			default:
				c.Respond(nil, errors.New("no"))
			}
		}
	}
}

// endless is a reader that blocks until ctx ends.
type endless struct{ ctx context.Context }

func (e endless) Read([]byte) (int, error) {
	<-e.ctx.Done()
	return 0, io.ErrUnexpectedEOF
}

// layer implements raft.StreamLayer over the voter's Streams.
type layer struct{ *Voter }

// hello returns the handshake that starts a connection between voters.
func (l layer) hello(server string) []byte {
	b := append([]byte("starling/raft/1\x00"), l.Genesis[:]...)
	return append(append(b, byte(len(server))), server...)
}

// Accept accepts a connection and discards its handshake.
func (l layer) Accept() (net.Conn, error) {
	c, _, err := l.Streams.Accept()
	if err != nil {
		return nil, err
	}
	head := make([]byte, len(l.hello("")))
	if _, err = io.ReadFull(c, head); err == nil {
		_, err = io.CopyN(io.Discard, c, int64(head[len(head)-1]))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("hello: %w", err), c.Close())
	}
	return c, nil
}

// Dial connects to a voter.
func (l layer) Dial(to raft.ServerAddress, limit time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	for _, seat := range l.Electorate.Voters {
		if address(seat) != to {
			continue
		}
		c, err := l.Streams.Dial(ctx, seat.Key)
		if err != nil {
			return nil, err
		}
		if _, err := c.Write(l.hello(seat.Server)); err != nil {
			return nil, errors.Join(err, c.Close())
		}
		return c, nil
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (l layer) Close() error { return l.Streams.Close() }

// Addr implements net.Listener.
func (l layer) Addr() net.Addr { return &net.UnixAddr{Name: l.Key.Short(), Net: "starling"} }

// address returns a voter's Raft address.
func address(v order.Voter) raft.ServerAddress {
	return raft.ServerAddress(v.Key.String() + "/" + v.Server)
}

func (v *Voter) configuration() []byte {
	var c raft.Configuration
	for _, s := range v.Electorate.Voters {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(s.Server), Address: address(s)})
	}
	return raft.EncodeConfiguration(c)
}
