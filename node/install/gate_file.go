package install

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"time"

	boundedio "github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// leaseFile is the JSON form of the hold leases.
type leaseFile struct {
	Format int         `json:"format"`
	Leases []leaseLine `json:"leases"`
}

type leaseLine struct {
	Owner   string `json:"owner"`
	Reason  string `json:"reason,omitempty"`
	Seconds int64  `json:"seconds"` // time left when the file was written, rounded up
}

// store writes the current holds. Writes are serialized, so an older state never replaces a newer
// one.
func (g *Gate) store() error {
	g.writing <- struct{}{}
	defer func() { <-g.writing }()
	f := leaseFile{Format: 1, Leases: []leaseLine{}}
	g.mu.Lock()
	holds := g.holds()
	g.mu.Unlock()
	for _, l := range holds {
		if left := time.Until(l.until); left > 0 {
			f.Leases = append(f.Leases, leaseLine{l.owner, l.reason, int64((left + time.Second - 1) / time.Second)})
		}
	}
	data, err := json.Marshal(f)
	if err != nil {
		return fmt.Errorf("save the update lock: %w", err)
	}
	if err := durable.WriteVital(g.path, data, 0o600); err != nil {
		return fmt.Errorf("save the update lock: %w", err)
	}
	return nil
}

// corruptLeaseHold is how long the gate stays closed if its lease file is unreadable. An
// application that held a lease has this long to renew it.
const corruptLeaseHold = 5 * time.Minute

// load returns the stored holds.
func (g *Gate) load() (leases []lease) {
	data, err := boundedio.ReadHead(g.path, maxLeaseFile+1)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	now := time.Now()
	f, ok := parseLeases(data)
	if err != nil || !ok {
		return []lease{{owner: "unknown", reason: "cannot read the lease file", until: now.Add(corruptLeaseHold)}}
	}
	for _, l := range f.Leases {
		leases = append(leases, lease{owner: l.Owner, reason: l.Reason, until: now.Add(time.Duration(l.Seconds) * time.Second)})
	}
	return leases
}

// parseLeases parses a lease file and reports whether it is valid.
func parseLeases(data []byte) (leaseFile, bool) {
	var f leaseFile
	if len(data) > maxLeaseFile || json.Unmarshal(data, &f) != nil || f.Format != 1 || len(f.Leases) > MaxLeases {
		return leaseFile{}, false
	}
	for _, l := range f.Leases {
		if !manifest.ValidName(l.Owner) || l.Seconds < 0 || l.Seconds > int64(MaxLease/time.Second) || len(l.Reason) > maxLeaseReason {
			return leaseFile{}, false
		}
	}
	return f, true
}
