package node

import (
	"context"
	"errors"
	"net"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/join"
)

// addressBook remembers where members were last heard. It is a hint: a peer that answers
// at an address must still prove its key.
type addressBook struct {
	path string

	mu    sync.Mutex     // guards what is below; never held across I/O
	addrs []join.Address // ordered by member
	dirty bool
}

// openAddressBook returns a book also with an error: then it is empty.
func openAddressBook(path string) (*addressBook, error) {
	list, _, err := statedir.Load[[]join.Address](path)
	b := &addressBook{path: path}
	for _, a := range list {
		b.put(a)
	}
	return b, err
}

// learn records an address. first keeps one that is known already.
func (b *addressBook) learn(a join.Address, first bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	at, known := b.find(a.Member)
	if known && !first && b.addrs[at] == a {
		b.addrs[at] = a // now the very string that gossip has, which compares without being read
		return
	}
	if known && first || net.ParseIP(a.Host) == nil || a.Bulk == 0 || a.Member >= member.MaxMembers {
		return
	}
	b.put(a)
	b.dirty = true
}

// find returns where a member's address is, or belongs. It needs mu, and so does put.
func (b *addressBook) find(i member.Index) (at int, known bool) {
	return sort.Find(len(b.addrs), func(k int) int { return int(i) - int(b.addrs[k].Member) })
}

func (b *addressBook) put(a join.Address) {
	at, known := b.find(a.Member)
	if !known {
		b.addrs = append(b.addrs, a)
		copy(b.addrs[at+1:], b.addrs[at:])
	}
	b.addrs[at] = a
}

func (b *addressBook) at(i member.Index) (join.Address, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if at, known := b.find(i); known {
		return b.addrs[at], true
	}
	return join.Address{}, false
}

// all lists the addresses by member.
func (b *addressBook) all() []join.Address { return b.upTo(member.MaxMembers) }

// upTo lists the first n of all.
func (b *addressBook) upTo(n int) []join.Address {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]join.Address{}, b.addrs[:min(n, len(b.addrs))]...)
}

// save writes the book down if it changed.
func (b *addressBook) save() error {
	b.mu.Lock()
	dirty := b.dirty
	b.dirty = false
	b.mu.Unlock()
	if !dirty {
		return nil
	}
	return statedir.Save(b.path, b.all())
}

// crowdLook is the least time between two looks at who is there, in a large swarm.
const crowdLook = time.Second

// remember is the goroutine that fills the book from gossip and writes it down, and who is away.
func (n *Node) remember(ctx context.Context) error {
	tick := time.NewTicker(n.time.remember)
	defer tick.Stop()
	var seen []gossip.Member // most are as they were: a swarm changes one by one
	for {
		select {
		case <-ctx.Done():
			return errors.Join(n.addressBook.save(), n.absences.save())
		case <-n.gossip.Changes():
			members := n.gossip.Members()
			for i, m := range members {
				if i < len(seen) && seen[i] == m {
					continue
				}
				if m.Index != n.keeper.View().Self && m.Meta.Bulk != 0 {
					n.addressBook.learn(join.Address{Member: m.Index, Host: m.Host, Gossip: m.Port, Bulk: m.Meta.Bulk, Control: m.Meta.Control}, false)
				}
			}
			seen = members
			n.changed()
			if len(members) > largeSwarm { // they come by the dozen, and each look is at all
				select {
				case <-time.After(crowdLook):
				case <-ctx.Done():
				}
			}
		case <-tick.C:
			if err := n.addressBook.save(); err != nil {
				n.log.Warn("addresses not written down", "err", err)
			}
			v := n.keeper.View()
			n.absences.look(v.Now(), n.began, v, n.heardOf())
			if err := n.absences.save(); err != nil {
				n.log.Warn("absences not written down", "err", err)
			}
		}
	}
}

// resolve finds the bulk or control addresses of a member by key: the one that it tells, and
// those from which it is connected. A member with two cards tells one, and the way there may
// be cut while the other serves.
func (n *Node) resolve(key envelope.Key, port func(join.Address) uint16) []string {
	k := n.keeper
	if k == nil {
		return nil
	}
	v := k.View()
	m := v.Member(key)
	if m == nil {
		return nil
	}
	a, ok := n.addressBook.at(m.Index)
	if !ok || port(a) == 0 {
		return nil
	}
	hosts := []string{a.Host}
	for _, from := range append(n.control.From(key), n.bulk.From(key)...) {
		if !slices.Contains(hosts, from.String()) {
			hosts = append(hosts, from.String())
		}
	}
	for i, host := range hosts {
		hosts[i] = net.JoinHostPort(host, itoa(int(port(a))))
	}
	return hosts
}

func bulkPort(a join.Address) uint16    { return a.Bulk }
func controlPort(a join.Address) uint16 { return a.Control }
