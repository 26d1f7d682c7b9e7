package gossip

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"maps"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/starling-swarm/starling/gossip/member"
)

// A Conflict is a member that is running twice, usually because a robot's disk was cloned. It is
// reported only if both addresses respond as different instances, so a robot that moved or has two
// addresses is not a conflict.
type Conflict struct {
	Index        member.Index
	HostA, HostB string // gossip addresses; HostA was known first
}

// identityAttempts is how many queries an address gets before it counts as unreachable.
const identityAttempts = 3

// resolveConflicts investigates member names that two addresses claim. memberlist also reports a
// conflict when a robot has merely changed its address. To tell the two cases apart,
// resolveConflicts queries both addresses for their instance ID.
func (m *Membership) resolveConflicts(ctx context.Context, list *memberlist.Memberlist) error {
	asked := map[Conflict]time.Time{} // bounded by queueDepth; old entries expire
	for {
		select {
		case c := <-m.clashes:
			now := time.Now()
			maps.DeleteFunc(asked, func(_ Conflict, at time.Time) bool { return now.Sub(at) >= m.cfg.Profile.Rejoin() })
			if _, lately := asked[c]; lately || len(asked) >= queueDepth {
				continue
			}
			asked[c] = now
			if cloned, advertised := m.identify(ctx, list, c); cloned {
				m.log.Error("two machines use the same member identity; check for a cloned disk or SD card", "member", c.Index, "addr", c.HostA, "other", c.HostB)
				enqueue(m, m.conflicts, c)
			} else if advertised == c.HostB && c.Index != m.self() {
				m.unseenMoves.Store(c.Index, c) // the conflict recurs with the next state exchange
			}
		case <-m.replies: // discard late replies
		case <-ctx.Done():
			return nil
		}
	}
}

// identify queries both addresses of c and reports whether they are different instances. It also returns
// the address that the member advertises, or "" if no reply has included it.
func (m *Membership) identify(ctx context.Context, list *memberlist.Memberlist, c Conflict) (cloned bool, advertised string) {
	runs := map[string]uint64{}
	if c.Index == m.self() {
		runs[m.advertise.Load().String()] = m.instance
	}
	nonces := map[uint64]string{newNonce(): c.HostA, newNonce(): c.HostB}
	for range identityAttempts {
		for nonce, addr := range nonces {
			if _, ok := runs[addr]; ok {
				continue
			}
			body := identityQuery{nonce: nonce, reply: m.advertise.Load().String()}.encode()
			if err := list.SendToAddress(memberlist.Address{Addr: addr}, body); err != nil {
				m.log.Debug("cannot send a request to a member", "addr", addr, "err", err)
			}
		}
		timeout := time.After(m.cfg.Profile.memberlist().ProbeTimeout)
		for waiting := true; waiting; {
			select {
			case a := <-m.replies:
				if addr, ok := nonces[a.nonce]; ok && a.from == c.Index {
					runs[addr], advertised = a.instance, cmp.Or(a.address, advertised)
				}
				waiting = len(runs) < 2
			case <-timeout:
				waiting = false
			case <-ctx.Done():
				return false, ""
			}
		}
		if len(runs) == 2 {
			return runs[c.HostA] != runs[c.HostB], advertised
		}
	}
	return false, advertised
}

// answerQueries replies to identity queries from other members.
func (m *Membership) answerQueries(ctx context.Context, list *memberlist.Memberlist) error {
	for {
		select {
		case a := <-m.queries:
			for _, address := range []string{m.advertise.Load().String(), ""} { // older builds read only the second
				body := identityReply{nonce: a.nonce, instance: m.instance, from: m.self(), address: address}.encode()
				if err := list.SendToAddress(memberlist.Address{Addr: a.reply}, body); err != nil {
					m.log.Debug("cannot respond to an identity check", "addr", a.reply, "err", err)
				}
			}
		case <-ctx.Done():
			return nil
		}
	}
}

func newNonce() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // crypto/rand.Read never fails
	return binary.BigEndian.Uint64(b[:])
}
