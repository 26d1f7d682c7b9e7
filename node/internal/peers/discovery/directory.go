package discovery

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// A directory exchanges descriptions with members, and stores theirs. Each exchange informs both
// sides, so only a node that has something to tell or to find out sends a request.
type directory struct {
	call    func(ctx context.Context, to envelope.Key, protocol string, request []byte, limit int) ([]byte, error)
	own     func() *description
	changed func(envelope.Key) // called when an exchange has an outcome
	queue   *taskQueue
	path    string

	mu      sync.Mutex                      // guards the fields below; never held across I/O or callbacks
	entries map[envelope.Key]directoryEntry // one per member; save removes former members
	dirty   bool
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
	list, _, err := statedir.Load[[]savedEntry](path)
	d.path = path
	for _, s := range list {
		d.update(s.Key, func(e *directoryEntry) { e.description, e.given = s.Description, s.Given })
	}
	d.dirty = false
	return err
}

// save forgets former members, and writes the descriptions to disk if they have changed.
func (d *directory) save(v *verified.View) error {
	d.mu.Lock()
	dirty := d.dirty
	d.dirty = false
	var list []savedEntry
	for key, e := range d.entries {
		if v.Member(key) == nil {
			delete(d.entries, key)
		} else if dirty && (e.description != nil || e.given != "") {
			list = append(list, savedEntry{key, e.description, e.given})
		}
	}
	d.mu.Unlock()
	if !dirty {
		return nil
	}
	slices.SortFunc(list, func(a, b savedEntry) int { return bytes.Compare(a.Key[:], b.Key[:]) })
	return statedir.Save(d.path, list)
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
	d.dirty = d.dirty || e.given != old.given || !e.description.equal(old.description)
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
