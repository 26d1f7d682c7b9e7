package discovery

import (
	"context"
	"errors"
	"net"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/join"
)

// AddressBook stores the last known address of each member. An address is only a hint: the peer at
// that address must still prove its key.
type AddressBook struct {
	file  savedTable[join.Address]
	isOwn func(addr string) bool // reports whether addr leads to this node; may be nil

	mu    sync.Mutex     // guards the fields below; never held across I/O
	addrs []join.Address // ordered by member
}

// OpenAddressBook loads the address book at path. After an error it still returns a usable, empty
// book.
func OpenAddressBook(path string) (*AddressBook, error) {
	b := &AddressBook{}
	list, err := b.file.open(path)
	for _, a := range list {
		b.put(a)
	}
	return b, err
}

// Learn records a member's address. If the parameter first is set, Learn does not replace an
// address that is already known for that member. Neither does an address that leads to this node
// itself, which a member advertises while it guesses wrongly.
func (b *AddressBook) Learn(a join.Address, first bool) {
	if old, known := b.Lookup(a.Member); known && !first && old != a && b.isOwn != nil && b.isOwn(hostPort(a.Host, a.Bulk)) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	at, known := b.find(a.Member)
	if known && !first && b.addrs[at] == a {
		b.addrs[at] = a // share gossip's string, so that later comparisons only compare pointers
		return
	}
	if known && first || net.ParseIP(a.Host) == nil || a.Bulk == 0 || a.Member >= member.MaxMembers {
		return
	}
	b.put(a)
	b.file.changed()
}

// find returns the position of a member's address, or the position at which to insert it. Callers
// of find and put must hold b.mu.
func (b *AddressBook) find(i member.Index) (at int, known bool) {
	return sort.Find(len(b.addrs), func(k int) int { return int(i) - int(b.addrs[k].Member) })
}

func (b *AddressBook) put(a join.Address) {
	at, known := b.find(a.Member)
	if !known {
		b.addrs = slices.Insert(b.addrs, at, a)
	}
	b.addrs[at] = a
}

func (b *AddressBook) Lookup(i member.Index) (join.Address, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if at, known := b.find(i); known {
		return b.addrs[at], true
	}
	return join.Address{}, false
}

// All returns a copy of the addresses, sorted by member.
func (b *AddressBook) All() []join.Address { return b.upTo(member.MaxMembers) }

// upTo returns a copy of the first n addresses.
func (b *AddressBook) upTo(n int) []join.Address {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]join.Address{}, b.addrs[:min(n, len(b.addrs))]...)
}

// Save writes the book to disk if it has changed.
func (b *AddressBook) Save() error { return b.file.save(b.All) }

// largeSwarmScanInterval is the minimum time between two scans of the gossip members in a large
// swarm.
const largeSwarmScanInterval = time.Second

// TrackMembers updates the address book and the absences from gossip, and saves them periodically.
func (ds *Service) TrackMembers(ctx context.Context) error {
	tick := time.NewTicker(ds.Cluster.Timing.SaveAddresses)
	defer tick.Stop()
	var seen []gossip.Member // the previous scan; most members are unchanged
	for {
		select {
		case <-ctx.Done():
			return errors.Join(ds.Book.Save(), ds.Absences.Save(), ds.LastRelays.save(), ds.Paths.directory.save(ds.Cluster.View()))
		case <-ds.Cluster.Gossip.Changes():
			members, changed := ds.Cluster.Gossip.Members(), false
			for i, m := range members {
				if i < len(seen) && seen[i] == m {
					continue
				}
				if m.Relayed {
					ds.LastRelays.observe(m.Index)
				}
				if m.Index != ds.Cluster.View().Self && m.Meta.Bulk != 0 {
					ds.Book.Learn(join.Address{Member: m.Index, Host: m.Host, Gossip: m.Port, Bulk: m.Meta.Bulk, Control: m.Meta.Control}, false)
					if was := rowOf(seen, m.Index); was.Host != m.Host || was.State != m.State || was.Relayed != m.Relayed {
						ds.Paths.memberChanged(ds.Cluster.View().KeyOf(m.Index), was, m)
						changed = true
					}
				}
			}
			seen = members
			if !ds.confirmed.Load() && ds.hasChoice() || changed && ds.Paths.hasNews() {
				ds.RecheckAddress()
			}
			ds.History.NotifyChange()
			if len(members) > cluster.LargeSwarm { // changes come in bursts, and each scan covers all members
				async.Sleep(ctx, largeSwarmScanInterval)
			}
		case <-tick.C:
			v := ds.Cluster.View()
			if err := errors.Join(ds.Book.Save(), ds.LastRelays.save(), ds.Paths.directory.save(v)); err != nil {
				ds.Log.Warn("cannot save the members' addresses", "err", err)
			}
			ds.Absences.Observe(v.Now(), ds.Cluster.Started, v, ds.Cluster.Members())
			if err := ds.Absences.Save(); err != nil {
				ds.Log.Warn("cannot save the list of offline members", "err", err)
			}
		}
	}
}

// rowOf returns a member's row in a list that is sorted by index, or the zero Member.
func rowOf(members []gossip.Member, i member.Index) gossip.Member {
	if at, known := sort.Find(len(members), func(k int) int { return int(i) - int(members[k].Index) }); known {
		return members[at]
	}
	return gossip.Member{}
}

// Resolve returns the addresses at which to reach a member for the given traffic class (bulk or
// control), best first: its shortcut on the local network, its advertised address, its further
// addresses, and the addresses of its open connections. The last may be the only ones that work, for
// example just after a robot has joined through a port forward.
func (ds *Service) Resolve(key envelope.Key, class pace.Class) []string {
	k := ds.Cluster.Keeper
	if k == nil {
		return nil
	}
	v := k.View()
	m := v.Member(key)
	if m == nil {
		return nil
	}
	a, ok := ds.Book.Lookup(m.Index)
	port := a.Control
	if class == pace.Bulk {
		port = a.Bulk
	}
	if !ok || port == 0 {
		return nil
	}
	hosts := ds.Paths.hosts(key, a.Host)
	for _, ip := range slices.Concat(ds.RPC.Control.From(key), ds.RPC.Bulk.From(key), ds.RPC.Control.To(key), ds.RPC.Bulk.To(key)) {
		hosts = append(hosts, ip.String())
	}
	var out []string
	for _, host := range hosts {
		if addr := hostPort(host, port); !slices.Contains(out, addr) && !ds.IsOwnAddress(addr) {
			out = append(out, addr)
		}
	}
	return out
}
