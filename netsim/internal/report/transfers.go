package report

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/netsim/internal/format"
)

// An Uplink is the traffic between a site and the rest of the network.
type Uplink struct {
	Site string `json:"site"`
	// In and Out are the bytes of the whole run, including headers, by traffic class.
	In  map[string]uint64 `json:"in"`
	Out map[string]uint64 `json:"out"`
	// Copies is the payload of the bulk traffic in both directions since the story first published a
	// release, divided by the size of the new data in all published images.
	Copies float64 `json:"image_copies"`
}

// AirtimeUse is the duration of all transmissions on shared radio channels, in seconds. A packet that
// is relayed counts once for each hop.
type AirtimeUse struct {
	Total float64 `json:"total"` // all traffic of the whole run
	// Images is the part that bulk traffic has used since the story first published a release. Ratio
	// divides it by the airtime of one single-hop copy for each robot that downloaded a release. Both
	// are zero if no robot with a shared radio did.
	Images float64 `json:"images"`
	Ratio  float64 `json:"ratio"`
}

func (a *AirtimeUse) summary() string {
	text := format.Seconds(a.Total) + " in total"
	if a.Ratio > 0 {
		text += fmt.Sprintf("; the shipped images used %s, %.2f times one single-hop copy per robot", format.Seconds(a.Images), a.Ratio)
	}
	return text
}

// total sums bytes over all traffic classes.
func total(byClass map[string]uint64) (sum uint64) {
	for _, n := range byClass {
		sum += n
	}
	return sum
}

func (r *Report) textAirtime(b *strings.Builder) {
	if r.AirtimeUse != nil {
		fmt.Fprintf(b, "  airtime: %s\n", r.AirtimeUse.summary())
	}
}

func (r *Report) textUplinks(b *strings.Builder) {
	if len(r.Uplinks) == 0 {
		return
	}
	fmt.Fprintf(b, "\n  %-14s %12s %12s %13s\n", "UPLINK OF SITE", "IN", "OUT", "IMAGE COPIES")
	for _, u := range r.Uplinks {
		fmt.Fprintf(b, "  %-14s %8.1f MiB %8.1f MiB %13.2f\n", u.Site, float64(total(u.In))/(1<<20), float64(total(u.Out))/(1<<20), u.Copies)
	}
}
