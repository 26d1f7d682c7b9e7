package discovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/node/internal/machine/netif"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// A directory exchanges descriptions with members, and stores theirs. Each exchange informs both
// sides, so only a node that has something to tell or to find out sends a request.
type directory struct {
	call    func(ctx context.Context, to envelope.Key, protocol string, request []byte, limit int) ([]byte, error)
	own     func() *description
	changed func(envelope.Key) // called when an exchange has an outcome
	queue   *taskQueue
	file    savedTable[savedEntry]

	mu      sync.Mutex                      // guards the fields below; never held across I/O or callbacks
	entries map[envelope.Key]directoryEntry // one per member; save removes former members
}

// A directoryEntry is the knowledge about one member. Only the first two fields are saved.
type directoryEntry struct {
	description *description
	given       string // a host from the invite or from the user, at which the member has responded
	// offered is this node's description at the last exchange, or at the start of the last attempts.
	offered *description
	refused bool       // the member refused the last request, as an older build does
	failed  bool       // the last request did not reach the member
	nearby  netip.Addr // from multicast DNS; kept until the next exchange
}

type savedEntry struct {
	Key         envelope.Key `json:"key"`
	Description *description `json:"description,omitempty"`
	Given       string       `json:"given,omitempty"`
}

// open loads the descriptions that an earlier run saved at path.
func (d *directory) open(path string) error {
	list, err := d.file.open(path)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range list {
		d.entries[s.Key] = directoryEntry{description: s.Description, given: s.Given}
	}
	return err
}

// save forgets former members, and writes the descriptions to disk if they have changed.
func (d *directory) save(v *verified.View) error {
	d.mu.Lock()
	maps.DeleteFunc(d.entries, func(key envelope.Key, _ directoryEntry) bool { return v.Member(key) == nil })
	d.mu.Unlock()
	return d.file.save(func() (list []savedEntry) {
		d.mu.Lock()
		defer d.mu.Unlock()
		for key, e := range d.entries {
			if e.description != nil || e.given != "" {
				list = append(list, savedEntry{key, e.description, e.given})
			}
		}
		slices.SortFunc(list, func(a, b savedEntry) int { return bytes.Compare(a.Key[:], b.Key[:]) })
		return list
	})
}

func (d *directory) lookup(key envelope.Key) directoryEntry {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.entries[key]
}

func (d *directory) update(key envelope.Key, change func(*directoryEntry)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.entries[key]
	e := old
	change(&e)
	if e.given != old.given || !e.description.equal(old.description) {
		d.file.changed()
	}
	if e != (directoryEntry{}) {
		d.entries[key] = e
	} else {
		delete(d.entries, key)
	}
}

// want starts an exchange in the background, unless one was started with this node's current
// description.
func (d *directory) want(key envelope.Key) {
	own, start := d.own(), false
	d.update(key, func(e *directoryEntry) { start, e.offered = !own.equal(e.offered), own })
	if start {
		d.queue.start(key)
	}
}

// expire makes the next call of want start an exchange.
func (d *directory) expire(key envelope.Key) {
	d.update(key, func(e *directoryEntry) { e.offered, e.failed = nil, false })
}

// exchange sends this node's description to a member, and stores the response.
func (d *directory) exchange(ctx context.Context, key envelope.Key) error {
	own := d.own()
	data, err := d.call(ctx, key, addressesProtocol, canonical.Encode(own), maxDescriptionBytes)
	if err == nil {
		err = d.receive(key, data, own)
	}
	if err != nil && ctx.Err() == nil {
		refused := errors.Is(err, p2p.ErrRefused)
		d.update(key, func(e *directoryEntry) { e.refused, e.failed = e.refused || refused, !refused })
		d.changed(key)
	}
	return err
}

func (d *directory) handle(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	own := d.own()
	if err := d.receive(peer, request, own); err != nil {
		return nil, err
	}
	return canonical.Encode(own), nil
}

func (d *directory) receive(key envelope.Key, data []byte, offered *description) error {
	theirs, err := decodeDescription(data)
	if err != nil {
		return err
	}
	d.update(key, func(e *directoryEntry) { *e = directoryEntry{description: theirs, given: e.given, offered: offered} })
	d.changed(key)
	return nil
}

const (
	// addressesProtocol exchanges descriptions: the request holds the requester's, and the response
	// the responder's.
	addressesProtocol = "/starling/addresses/1"

	maxDescriptionBytes   = 2 << 10
	maxDescribedAddresses = 12
	maxKindBytes          = 16
)

// A description lists all addresses of one member. Only that member can send it.
type description struct {
	_         struct{}           `cbor:",toarray"`
	Addresses []describedAddress `json:"addresses"`         // the interface with the default route first
	Further   []string           `json:"further,omitempty"` // hosts that are on no interface
}

type describedAddress struct {
	_    struct{}            `cbor:",toarray"`
	Host string              `json:"host"`
	Kind model.InterfaceKind `json:"kind,omitempty"` // later builds may send other kinds
}

// describe returns the description of a machine. It lists one address per interface and IP version,
// because an interface may have many temporary IPv6 addresses.
func describe(interfaces []model.Interface, further []string) *description {
	d := &description{Addresses: []describedAddress{}, Further: append([]string{}, further...)}
	for n, i := range interfaces {
		same := func(o model.Interface) bool {
			return o.Name == i.Name && o.Prefix.Addr().Is4() == i.Prefix.Addr().Is4()
		}
		if !slices.ContainsFunc(interfaces[:n], same) && len(d.Addresses) < maxDescribedAddresses {
			d.Addresses = append(d.Addresses, describedAddress{Host: i.Prefix.Addr().String(), Kind: i.Kind})
		}
	}
	return d
}

func decodeDescription(data []byte) (*description, error) {
	d := &description{}
	err := canonical.Decode(data, maxDescriptionBytes, d)
	if err == nil {
		err = d.check()
	}
	if err != nil {
		return nil, fmt.Errorf("decode a member's addresses: %w", err)
	}
	return d, nil
}

func (d *description) check() error {
	if len(d.Addresses) > maxDescribedAddresses {
		return fmt.Errorf("%d addresses, the limit is %d", len(d.Addresses), maxDescribedAddresses)
	}
	for _, a := range d.Addresses {
		if ip, err := netip.ParseAddr(a.Host); err != nil || ip.Zone() != "" || len(a.Kind) > maxKindBytes {
			return fmt.Errorf("invalid address %.50q of kind %.20q", a.Host, a.Kind)
		}
	}
	return netif.CheckHosts(d.Further)
}

// The following methods accept a nil description, which lists nothing.

func (d *description) equal(o *description) bool {
	return d == o || d != nil && o != nil && slices.Equal(d.Addresses, o.Addresses) && slices.Equal(d.Further, o.Further)
}

func (d *description) further() []string {
	if d == nil {
		return nil
	}
	return d.Further
}

// addresses returns the addresses on tunnels, or all others.
func (d *description) addresses(tunnels bool) (out []netip.Addr) {
	if d == nil {
		return nil
	}
	for _, a := range d.Addresses {
		if ip, err := netip.ParseAddr(a.Host); err == nil && (a.Kind == model.InterfaceTunnel) == tunnels {
			out = append(out, ip)
		}
	}
	return out
}

// physicalKind returns the kind of the physical interface that carries the traffic of host.
func (d *description) physicalKind(host netip.Addr) model.InterfaceKind {
	if d == nil {
		return ""
	}
	text := host.String()
	i := slices.IndexFunc(d.Addresses, func(a describedAddress) bool { return a.Host == text })
	if i >= 0 && d.Addresses[i].Kind == model.InterfaceTunnel {
		i = slices.IndexFunc(d.Addresses, func(a describedAddress) bool { return a.Kind != model.InterfaceTunnel })
	}
	if i < 0 {
		return ""
	}
	return d.Addresses[i].Kind
}
