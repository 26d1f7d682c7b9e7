package freeze

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/join"
)

// These tests use real sockets, at 127.0.0.1.

const patience = time.Minute

func keyOf(n int) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(n)}, ed25519.SeedSize))
}

var operator = keyOf(200)

func token(counter uint64, halted bool, by ed25519.PrivateKey) []byte {
	return (&halt.Token{Format: halt.Format, Swarm: "hall", Counter: counter, Halted: halted, Reason: "smoke"}).Seal().Sign(by).Encode()
}

// A robot is a node's directory without a running node.
type robot struct {
	dir   statedir.Dir
	held  *net.UDPConn // reserves its port until its service starts
	heard chan halt.Token
}

// row returns a chain of robots, each of which knows the address of the next.
func row(t *testing.T, n int) (all []*robot) {
	keys, signers := []envelope.Key{envelope.KeyOf(operator)}, []ed25519.PrivateKey{operator}
	b, err := trust.Init([]envelope.Key{envelope.KeyOf(keyOf(201))}, 1, keys, trust.Signers{Owner: []ed25519.PrivateKey{keyOf(201)}, Operator: signers}, time.Now())
	require.NoError(t, err)
	roster := &member.Roster{Format: member.RosterFormat, Swarm: "hall", Epoch: 1, GossipKey: 1, GossipProof: manifest.Sum(nil)}
	var book []join.Address
	for i := range n {
		held, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		require.NoError(t, err)
		t.Cleanup(func() { held.Close() })
		all = append(all, &robot{statedir.Dir(t.TempDir()), held, make(chan halt.Token, 16)})
		roster.Members = append(roster.Members, member.Member{Index: member.Index(i), ID: member.ID(fmt.Sprint("r", i)), Key: envelope.KeyOf(keyOf(i)), Role: member.Robot, JoinedAt: 1})
		book = append(book, join.Address{Member: member.Index(i), Host: "127.0.0.1", Control: uint16(held.LocalAddr().(*net.UDPAddr).Port)})
	}
	for i, r := range all {
		require.NoError(t, errors.Join(
			r.dir.SaveKey(keyOf(i)), r.dir.SaveMembership(statedir.Membership{Format: 1, Swarm: "hall", Root: manifest.Sum(b.Roots[0])}),
			os.WriteFile(r.dir.Path("trust"), b.Encode(), 0o600), halt.Create(r.dir.Path("halt"), "hall"),
			os.WriteFile(r.dir.Path("roster"), envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope("hall"), roster).Sign(operator).Encode(), 0o600),
			statedir.Save(r.dir.Path("ports"), statedir.Ports{Control: int(book[i].Control)}), statedir.Save(r.dir.Path("peers"), book[i+1:min(i+2, n)]),
		))
	}
	return all
}

func (r *robot) open(t *testing.T) *Service {
	r.held.Close()
	s, err := Open(Config{Dir: r.dir, Host: "127.0.0.1", Log: slog.New(slog.DiscardHandler), Alive: func() {}, Changed: func(t halt.Token) { r.heard <- t }})
	require.NoError(t, err)
	require.NoError(t, s.swarm.peersErr)
	return s
}

func (r *robot) start(t *testing.T) (stop func()) {
	s, done := r.open(t), make(chan error, 1)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { done <- s.Run(ctx) }()
	stop = sync.OnceFunc(func() { cancel(); require.NoError(t, errors.Join(<-done, s.Close())) })
	t.Cleanup(stop)
	return stop
}

func (r *robot) hears(t *testing.T, counter uint64, halted bool) {
	t.Helper()
	select {
	case got := <-r.heard:
		require.Equal(t, []any{counter, halted}, []any{got.Counter, got.Halted})
	case <-time.After(patience):
		t.Fatalf("token %d was not heard", counter)
	}
}

// tell sends a token from r until the given number of members have acknowledged it.
func (r *robot) tell(t *testing.T, sealed []byte, answers int) (told []string, err error) {
	s, err := Read(r.dir)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	err = s.Broadcast(ctx, "", sealed, func(name string) {
		if told = append(told, name); len(told) == answers {
			cancel()
		}
	})
	return told, err
}

func TestFreezeSpreadsWithoutNodes(t *testing.T) {
	t.Parallel()
	all := row(t, 5)
	for _, r := range all[1:4] {
		r.start(t)
	}
	last := all[4]
	stop := last.start(t)
	told, err := all[1].tell(t, token(7, true, operator), 2)
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"r1", "r2"}, told)
	last.hears(t, 7, true)
	require.True(t, ServiceRunning(last.dir))
	stop()
	require.False(t, ServiceRunning(last.dir))
	kept, err := StoredToken(last.dir)
	require.NoError(t, err)
	require.Equal(t, token(7, true, operator), kept)
	last.start(t)
	last.hears(t, 7, true)

	all[0].start(t) // it was offline, and no member knows its address
	all[0].hears(t, 7, true)
	_, err = all[0].tell(t, token(6, false, operator), 1)
	require.ErrorIs(t, err, halt.ErrOld)
	require.ErrorContains(t, err, "known is 7")

	// One node receives the token that lifts the freeze.
	end := &halt.Token{Format: halt.Format, Swarm: "hall", Counter: 8, Reason: "smoke"}
	require.NoError(t, halt.Load(all[0].dir.Path("halt")).Accept(end, token(8, false, operator)))
	last.hears(t, 8, false)
}

func TestOnlyTheStopKeyCounts(t *testing.T) {
	r := row(t, 1)[0]
	s := r.open(t)
	defer s.Close()
	s.startBroadcast()
	for _, w := range []message{
		{Counter: 5, Token: token(5, true, keyOf(0))}, {Counter: 9}, {Counter: 9, Token: []byte("nonsense")},
		{Counter: 7, Token: token(7, true, operator)},
		{Counter: 8, Token: token(8, false, keyOf(0))}, {Counter: 9, Token: token(6, false, operator)},
	} {
		s.handle(s.swarm.unseal(s.swarm.seal(w)), netip.AddrPort{})
	}
	r.hears(t, 7, true)
	require.Empty(t, r.heard)

	datagram := s.swarm.seal(message{Counter: 7, Token: s.sealed})
	require.NotContains(t, string(datagram), "smoke")
	plain, err := s.swarm.aead.Open(nil, nil, datagram, nil)
	require.NoError(t, err)
	for i := range plain {
		require.Nil(t, s.swarm.unseal(datagram[:i]))
		require.Nil(t, s.swarm.unseal(s.swarm.aead.Seal(nil, nil, plain[:i], nil)))
		plain[i] ^= 1
		require.Nil(t, s.swarm.unseal(s.swarm.aead.Seal(nil, nil, plain, nil)), "nobody answers for another")
		plain[i] ^= 1
	}
}

func TestUnwrittenFreezeAppliesAndIsWrittenLater(t *testing.T) {
	r := row(t, 1)[0]
	require.NoError(t, os.Mkdir(r.dir.Path(fileName), 0o700))
	s := r.open(t)
	defer s.Close()
	s.handle(&message{Counter: 7, Token: token(7, true, operator)}, netip.AddrPort{})
	r.hears(t, 7, true)
	halted, _ := halt.Load(r.dir.Path("halt")).Halted()
	require.True(t, halted, "for the node's next start")

	require.NoError(t, errors.Join(os.Remove(r.dir.Path(fileName)), s.reload()))
	kept, err := StoredToken(r.dir)
	require.NoError(t, err)
	require.Equal(t, token(7, true, operator), kept)
}

func TestPowerCutLeavesOneValidToken(t *testing.T) {
	d := statedir.Dir(t.TempDir())
	before, after := token(1, false, operator), token(2, true, operator)
	for cut := 0; cut <= 2*blockBytes; cut += 64 {
		data := slices.Repeat(block(before), 2)
		copy(data[:cut], slices.Repeat(block(after), 2))
		require.NoError(t, os.WriteFile(d.Path(fileName), data, 0o600))
		kept, err := StoredToken(d)
		require.NoError(t, err)
		require.True(t, bytes.Equal(kept, after) || cut < blockBytes && bytes.Equal(kept, before), cut)
	}
}

// A second power cut must not damage the only block that the first left intact.
func TestATornBlockIsWrittenFirst(t *testing.T) {
	old, next, torn := block([]byte("old")), block([]byte("next")), make([]byte, blockBytes)
	require.Equal(t, []int{0, blockBytes}, toWrite(slices.Concat(old, old), next))
	require.Equal(t, []int{0, blockBytes}, toWrite(slices.Concat(torn, old), next))
	require.Equal(t, []int{blockBytes, 0}, toWrite(slices.Concat(old, torn), next))
	require.Equal(t, []int{blockBytes}, toWrite(slices.Concat(next, torn), next))
	require.Empty(t, toWrite(slices.Concat(next, next), next), "a start writes nothing")
}

// All components of a node call ServiceRunning at once during a freeze, and must not mistake each other for
// the service.
func TestConcurrentCallersAreNotMistakenForTheService(t *testing.T) {
	d := statedir.Dir(t.TempDir())
	require.NoError(t, os.WriteFile(d.Path(fileName), nil, 0o600))
	var all sync.WaitGroup
	var wrong atomic.Int32
	for range 8 {
		all.Go(func() {
			for range 5000 {
				if ServiceRunning(d) {
					wrong.Add(1)
				}
			}
		})
	}
	all.Wait()
	require.Zero(t, wrong.Load())
}
