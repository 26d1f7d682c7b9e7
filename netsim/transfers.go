package netsim

import (
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/netsim/fabric"
)

// transfers measures the cost of distributing the releases that the story publishes. It attributes
// all traffic on the bulk port to them, from the first publication to the end of the run.
type transfers struct {
	mu       sync.Mutex
	releases []*release     // guarded by mu: the published programs
	before   fabric.Traffic // guarded by mu: the counters at the first publication
}

// begin records that a release is about to be published. Settings are ignored, because they are too
// small to compare with.
func (t *transfers) begin(network *fabric.Net, r *release) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.settings != nil || slices.Contains(t.releases, r) {
		return
	}
	if t.releases = append(t.releases, r); len(t.releases) == 1 {
		t.before = network.Traffic()
	}
}

// newShare returns the share of a release that robots do not have from the previous release.
func (r *release) newShare() float64 { return 1 - r.spec.Shared.Float() }

// uplinks returns the traffic of each site. One copy is the new data of all variants of the releases.
func (t *transfers) uplinks(now fabric.Traffic) (list []Uplink) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var oneCopy float64
	for _, r := range t.releases {
		for _, v := range r.Variants {
			oneCopy += float64(v.Bytes) * r.newShare()
		}
	}
	for i, u := range now.Uplinks {
		x := Uplink{Site: u.Site}
		if x.Out, x.In = bytesByClass(u.Ports); oneCopy > 0 {
			x.Copies = float64(u.Ports[bulkPort].StreamPayload()-t.before.Uplinks[i].Ports[bulkPort].StreamPayload()) / oneCopy
		}
		list = append(list, x)
	}
	return list
}

// airtime returns the use of shared channels, or nil if there was none. The reference is one copy
// for each robot that has downloaded a release.
func (t *transfers) airtime(w *World, now fabric.Traffic) *AirtimeUse {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all, reference time.Duration
	for _, d := range now.Airtime {
		all += d
	}
	if all == 0 {
		return nil
	}
	for _, rel := range t.releases {
		for _, r := range w.allRobots() {
			if _, has := w.observer.downloaded[string(rel.spec.Ref())][r.name]; has {
				reference += r.host.Radio().Airtime(int64(float64(rel.spec.Bytes(r.model)) * rel.newShare()))
			}
		}
	}
	use := &AirtimeUse{Total: all.Seconds()}
	if reference > 0 {
		use.Images = (now.Airtime[bulkPort] - t.before.Airtime[bulkPort]).Seconds()
		use.Ratio = use.Images / reference.Seconds()
	}
	return use
}
