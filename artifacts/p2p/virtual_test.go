package p2p

import (
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// on runs robot n on the network, at address 10.0.0.n.
func (n *memNet) on(t *testing.T, b *addressBook, robot int, handle ...func(*Host)) *Host {
	return b.start(t, robot, func(c *Config) {
		c.Listener = n.listen(fmt.Sprintf("10.0.0.%d:7000", robot))
		c.Dial = n.dial
	}, handle...)
}

func TestVirtualTime(t *testing.T) {
	for name, offer := range offers {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, n := newAddressBook(), newMemNet()
				a, z := n.on(t, b, 1), n.on(t, b, 2)
				a.sec.propose = offer
				start := time.Now()
				require.NoError(t, roundTrip(soon(t), a, z.Key(), 100_000))
				require.Less(t, time.Since(start), time.Second)
			})
		})
	}
}

// A connection that dies silently costs one dial timeout plus the latency of two handshakes, but
// causes no failure.
func TestSilentlyDeadConnectionCostsOneDialTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a, z := n.on(t, b, 1), n.on(t, b, 2)
		require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
		n.cut()
		start := time.Now()
		require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
		require.Less(t, time.Since(start), DefaultDialTimeout+time.Second)
		require.Len(t, z.conns[a.Key()], 1, "the other side sees that the new one replaces the old")
	})
}

// When a restarted peer connects, its new connection replaces the dead one.
func TestNewConnectionReplacesDeadOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a, z := n.on(t, b, 1), n.on(t, b, 2)
		require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
		old := a.best(z.Key())
		time.Sleep(10 * time.Second)
		n.cut()
		require.NoError(t, z.Close())
		again := n.on(t, b, 2)
		require.NoError(t, roundTrip(soon(t), again, a.Key(), 10))
		require.NotSame(t, old, a.best(z.Key()))
		start := time.Now()
		require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
		require.Less(t, time.Since(start), time.Second)
	})
}

func TestBlockedReadsEndWithADeadLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a, z := n.on(t, b, 1), n.on(t, b, 2)
		s, err := a.Open(soon(t), z.Key(), echoProtocol)
		require.NoError(t, err)
		n.cut()
		start := time.Now()
		_, err = s.Read(make([]byte, 1))
		require.ErrorIs(t, err, ErrReset)
		require.LessOrEqual(t, time.Since(start), keepAlive+2*stallTimeout+time.Second)
		require.NoError(t, s.Close())
	})
}

func TestUnreachableTakesOneTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a := n.on(t, b, 1)
		lost := envelope.KeyOf(keyNumber(9))
		b.write(lost, "10.0.0.9:7000")
		start := time.Now()
		_, err := a.Open(t.Context(), lost, echoProtocol)
		require.ErrorIs(t, err, ErrUnreachable)
		require.Equal(t, DefaultDialTimeout, time.Since(start))
		b.write(lost, slices.Repeat([]string{"10.0.0.9:7000"}, 100)...)
		inTime(t, DefaultDialTimeout+(maxAddrs-1)*DefaultDialTimeout/staggerDivisor, func() {
			_, err := a.Open(t.Context(), lost, echoProtocol)
			require.ErrorIs(t, err, ErrUnreachable)
		})

		// An address that failed is no longer tried first once another address has worked.
		z := n.on(t, b, 2)
		b.write(z.Key(), "10.0.0.9:7000", "10.0.0.2:7000")
		require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
		a.Disconnect(z.Key())
		start = time.Now()
		require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
		require.Less(t, time.Since(start), time.Second)
	})
}

// A caller that gives up does not make other callers of the same dial fail.
func TestDialsAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a, z := n.on(t, b, 1), n.on(t, b, 2)
		b.write(z.Key(), "10.0.0.9:7000", "10.0.0.2:7000")
		hasty, cancel := context.WithTimeout(t.Context(), DefaultDialTimeout/staggerDivisor/2)
		defer cancel()
		first, second := make(chan error, 1), make(chan error, 1)
		go func() { first <- roundTrip(hasty, a, z.Key(), 10) }()
		synctest.Wait()
		go func() { second <- roundTrip(soon(t), a, z.Key(), 10) }()
		require.ErrorIs(t, <-first, context.DeadlineExceeded)
		require.NoError(t, <-second)
	})
}

func TestIdleConnectionsAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a := n.on(t, b, 1)
		z := n.on(t, b, 2, func(h *Host) { h.Handle("/test/hold/1", hold) })
		require.NoError(t, a.ready(t.Context(), z.Key(), echoProtocol))
		_, _, err := a.connect(t.Context(), "", z.Key())
		require.NoError(t, err)
		time.Sleep(DefaultIdleTimeout / 2)
		require.Len(t, z.Connected(), 1, "it waits for its first stream")
		s, err := a.Open(soon(t), z.Key(), "/test/hold/1")
		require.NoError(t, err)
		time.Sleep(10 * DefaultIdleTimeout)
		require.Len(t, a.Connected(), 1, "a stream is open")
		require.NoError(t, s.Reset())
		time.Sleep(DefaultIdleTimeout / 2)
		require.Len(t, a.Connected(), 1, "the idle time starts when the last stream ends")
		time.Sleep(DefaultIdleTimeout/2 + 2*sweepInterval)
		require.Empty(t, a.Connected())
		require.Empty(t, z.Connected())
		z.mu.Lock()
		served := len(z.inbound)
		z.mu.Unlock()
		require.Zero(t, served, "handlers are told, and end")
		require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
	})
}

func TestStrangersAreDisconnectedAfterATimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		z := n.on(t, b, 2, func(h *Host) { h.Handle("/test/hold/1", hold) })
		var members envelope.Key
		for robot, member := range map[int]bool{3: false, 4: true} {
			h := n.on(t, b, robot)
			if !member {
				b.write(h.Key())
			} else {
				members = h.Key()
			}
			_, err := h.OpenAt(soon(t), "10.0.0.2:7000", z.Key(), "/test/hold/1")
			require.NoError(t, err)
		}
		time.Sleep(StrangerAge - sweepInterval)
		require.Len(t, z.Connected(), 2, "its turn lasts")
		time.Sleep(3 * sweepInterval)
		require.Equal(t, []envelope.Key{members}, z.Connected())
		require.Zero(t, z.strangerConns)
	})
}

// A member's limits apply immediately to a stranger that becomes a member.
func TestStrangerBecomesMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a, z := n.on(t, b, 1), n.on(t, b, 2)
		b.write(a.Key())
		open := func() error {
			_, err := a.Open(soon(t), z.Key(), echoProtocol)
			return err
		}
		for range MaxStrangerStreams {
			require.NoError(t, open())
		}
		require.ErrorIs(t, open(), ErrBusy)
		require.Equal(t, 1, z.strangerConns)
		b.write(a.Key(), "10.0.0.1:7000")
		require.NoError(t, open())
		require.Zero(t, z.strangerConns)
		b.write(a.Key())
		require.ErrorIs(t, open(), ErrBusy, "and the other way round")
		require.Equal(t, 1, z.strangerConns)
	})
}

// A removed member loses its open streams, whichever side dialed.
func TestStreamsOfAFormerMemberEnd(t *testing.T) {
	for name, dialed := range map[string]bool{"it dialed": false, "it was dialed": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, n := newAddressBook(), newMemNet()
				a, z := n.on(t, b, 1), n.on(t, b, 2)
				if dialed {
					require.NoError(t, roundTrip(soon(t), z, a.Key(), 10))
				}
				s, err := a.Open(soon(t), z.Key(), echoProtocol)
				require.NoError(t, err)
				require.Equal(t, !dialed, s.c.outbound)
				b.write(a.Key())
				require.NoError(t, s.SetReadDeadline(time.Now().Add(sweepInterval+time.Second)))
				_, err = s.Read(make([]byte, 1))
				require.ErrorIs(t, err, ErrReset)
				require.NoError(t, s.Close())
			})
		})
	}
}

// A deadline disconnects a peer that sends too slowly.
func TestSlowSenderIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a, z := n.on(t, b, 1), n.on(t, b, 2, answering)
		start := time.Now()
		s, err := a.Open(soon(t), z.Key(), "/test/ask/1")
		require.NoError(t, err)
		for i := 0; err == nil; i++ {
			time.Sleep(time.Second)
			_, err = s.Write([]byte("\x00\x00\x00\xc8and so on, and so on, and so on")[i : i+1])
		}
		require.ErrorIs(t, err, ErrReset)
		require.LessOrEqual(t, time.Since(start), 12*time.Second)
		require.NoError(t, s.Close())

		// The same applies before protocol negotiation, and before authentication.
		raw, err := a.best(z.Key()).mux.OpenStream(t.Context())
		require.NoError(t, err)
		_, err = raw.Read(make([]byte, 1))
		require.Error(t, err)
		silent, err := n.dial(t.Context(), "10.0.0.2:7000")
		require.NoError(t, err)
		buf := make([]byte, 100)
		for err == nil {
			_, err = silent.Read(buf)
		}
		require.LessOrEqual(t, time.Since(start), 12*time.Second+2*handshakeTimeout+time.Second)
		require.NoError(t, silent.Close())
	})
}

// A robot whose clock reads 2000 (the synctest bubble's year) and an identity created today can
// authenticate each other.
func TestClocksDoNotMatter(t *testing.T) {
	today, err := newSecurity(keyNumber(2))
	require.NoError(t, err)
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, 2000, time.Now().Year())
		b, n := newAddressBook(), newMemNet()
		a := n.on(t, b, 1)
		z := n.on(t, b, 2, func(h *Host) { h.sec = today })
		require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
	})
}

// When both sides dial at the same instant, two connections result. Both sides then prefer the same
// one, and the other becomes idle.
func TestSimultaneousDialsSettle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		onePeer := func(h *Host) { h.cfg.MaxPeers = 1 } // both connections count as one peer
		a, z := n.on(t, b, 1, onePeer), n.on(t, b, 2, onePeer)
		errs := make(chan error, 2)
		go func() { errs <- roundTrip(soon(t), a, z.Key(), 10) }()
		go func() { errs <- roundTrip(soon(t), z, a.Key(), 10) }()
		require.NoError(t, <-errs)
		require.NoError(t, <-errs)
		require.Len(t, a.conns[z.Key()], 2)
		require.Len(t, a.Ends(), 1, "a member counts for one address")
		require.Equal(t, a.best(z.Key()).outbound, !z.best(a.Key()).outbound)
		for range 3 {
			time.Sleep(DefaultIdleTimeout / 2)
			require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
			require.NoError(t, roundTrip(soon(t), z, a.Key(), 10))
		}
		require.Len(t, a.conns[z.Key()], 1)
		require.Len(t, z.conns[a.Key()], 1)
	})
}

// A closing host does not wait for a peer that is slow to respond.
func TestRunEndsPromptly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a, z := n.on(t, b, 1), n.on(t, b, 2, answering)
		called := make(chan error, 1)
		go func() {
			_, err := a.Call(t.Context(), z.Key(), "/test/mute/1", nil, 10)
			called <- err
		}()
		time.Sleep(time.Second)
		n.cut()
		start := time.Now()
		require.NoError(t, a.Close())
		require.ErrorIs(t, <-called, ErrReset)
		a.tasks.Wait()
		require.Less(t, time.Since(start), time.Second)
	})
}

// Closing a host cancels its dials.
func TestCloseEndsDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a := n.on(t, b, 1)
		lost := envelope.KeyOf(keyNumber(9))
		b.write(lost, "10.0.0.9:7000")
		opened := make(chan error, 1)
		go func() {
			_, err := a.Open(t.Context(), lost, echoProtocol)
			opened <- err
		}()
		time.Sleep(time.Second)
		inTime(t, 0, func() {
			require.NoError(t, a.Close())
			require.ErrorIs(t, <-opened, ErrClosed)
		})
	})
}

// Open waits for a connected but unresponsive peer until its context ends, but at most for
// openTimeout.
func TestOpenWithoutAnAnswer(t *testing.T) {
	for _, patience := range []time.Duration{10 * time.Second, time.Hour} {
		t.Run(patience.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const thinks = "/test/thinks/1"
				b, n := newAddressBook(), newMemNet()
				a := n.on(t, b, 1)
				z := b.start(t, 2, func(c *Config) {
					c.Listener = n.listen("10.0.0.2:7000")
					c.Admit = func(_ envelope.Key, protocol string) error {
						if protocol == thinks {
							time.Sleep(2 * openTimeout)
						}
						return nil
					}
				}, func(h *Host) { h.Handle(thinks, echo) })
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				opened := make(chan error, 1)
				start := time.Now()
				go func() {
					_, err := a.Open(ctx, z.Key(), thinks)
					opened <- err
				}()
				for len(opened) == 0 { // keeps the connection alive
					require.NoError(t, roundTrip(soon(t), a, z.Key(), 10))
				}
				require.ErrorIs(t, <-opened, ErrUnreachable)
				require.WithinDuration(t, start.Add(min(patience, openTimeout)), time.Now(), time.Second)
			})
		})
	}
}

// When the timeout of Answer expires, the handler's context is canceled and the caller gets an
// error.
func TestHandlerTimeoutResetsTheCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const thinks = "/test/thinks/1"
		b, n := newAddressBook(), newMemNet()
		a, z := n.on(t, b, 1), n.on(t, b, 2, func(h *Host) {
			h.Handle(thinks, Answer(10, 10*time.Second, func(ctx context.Context, _ envelope.Key, _ []byte) ([]byte, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}))
		})
		inTime(t, 11*time.Second, func() {
			_, err := a.Call(soon(t), z.Key(), thinks, nil, 10)
			require.ErrorIs(t, err, ErrReset)
		})
	})
}

// On a saturated radio channel, a response can take twenty seconds. The connection must stay open.
func TestConnectionSurvivesASaturatedLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a, z := n.on(t, b, 1), n.on(t, b, 2)
		s, err := a.Open(soon(t), z.Key(), echoProtocol)
		require.NoError(t, err)
		time.Sleep(time.Second)
		for _, c := range n.ends {
			c.latency.Store(int64(10 * time.Second))
		}
		time.Sleep(3 * keepAlive)
		_, err = s.Write([]byte("x"))
		require.NoError(t, err)
		_, err = io.ReadFull(s, make([]byte, 1))
		require.NoError(t, err)
		require.NoError(t, s.Close())
	})
}

// Requests that wait for a dial share its failure, instead of timing out one after the other.
func TestFailedDialsAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, n := newAddressBook(), newMemNet()
		a, lost := n.on(t, b, 1), envelope.KeyOf(keyNumber(9))
		b.write(lost, "10.0.0.9:7000")
		began, errs := time.Now(), make(chan error, 4)
		for range cap(errs) {
			go func() { errs <- roundTrip(soon(t), a, lost, 10) }()
		}
		for range cap(errs) {
			require.ErrorIs(t, <-errs, ErrUnreachable)
		}
		require.Less(t, time.Since(began), 2*DefaultDialTimeout)
	})
}
