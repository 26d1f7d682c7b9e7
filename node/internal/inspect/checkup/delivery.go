package checkup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// DeliverySchema is the schema of a Delivery.
const DeliverySchema = "starling.delivery/v1"

const (
	// maxDownloaders limits the members that Delivery checks.
	maxDownloaders = 8
	// deliveryGrace is the time for a request and its response, in addition to a probe that times out.
	deliveryGrace = 1500 * time.Millisecond
	// detectionDials is the time after its start, in dial timeouts, within which an outbound-only
	// node switches to relays.
	detectionDials = 5
)

// A Delivery is the result of checking whether members can download images from this node.
type Delivery struct {
	Schema string `json:"schema"`
	// Problem explains why none of the checked members can download from this node. It is absent if
	// one can, and if no member is online or responds.
	Problem string `json:"problem,omitempty"`
}

// errCanDownload ends the remaining checks of Delivery.
var errCanDownload = errors.New("checkup: a member can download from this node")

// Delivery checks a few online robots and base stations concurrently. It returns as soon as one of
// them can download from this node, which takes three round trips. Errors wrap model.ErrNotReady.
func (ck *Checker) Delivery(ctx context.Context) (*Delivery, error) {
	v := ck.Cluster.ReadyView()
	if v == nil || v.Roster == nil {
		return nil, model.ErrNotReady
	}
	self, peers := ck.self(v), ck.others(v)
	peers = downloaders(peers, self.Relays, min(maxDownloaders, sampleSize(ck.Cluster.Timing)))
	limited, cancel := context.WithTimeout(ctx, ck.Cluster.Timing.Dial+deliveryGrace)
	defer cancel()
	limited, found := context.WithCancelCause(limited)
	defer found(nil)
	starting := time.Since(ck.Cluster.Started) < detectionDials*ck.Cluster.Timing.Dial

	var mu sync.Mutex // guards blocked
	blocked := map[string][]string{}
	var checks sync.WaitGroup
	for _, peer := range peers {
		checks.Go(func() {
			switch why, known := obstacle(self, ck.measureDelivery(limited, v, self, peer), starting); {
			case known && why == "":
				found(errCanDownload)
			case known:
				mu.Lock()
				defer mu.Unlock()
				blocked[why] = append(blocked[why], string(peer.ID))
			}
		})
	}
	checks.Wait()
	out := &Delivery{Schema: DeliverySchema}
	if context.Cause(limited) != errCanDownload {
		var causes []string
		for _, why := range slices.Sorted(maps.Keys(blocked)) {
			slices.Sort(blocked[why])
			causes = append(causes, fmt.Sprintf(why, human.JoinFirst(blocked[why], maxDownloaders, " ")))
		}
		out.Problem = strings.Join(causes, "; ")
	}
	return out, ctx.Err()
}

// downloaders selects at most size online members that download releases, or relay them for this node.
func downloaders(all []Member, relays []member.ID, size int) []Member {
	all = slices.DeleteFunc(all, func(m Member) bool {
		return !m.Online || m.Role == member.Operator.String() && !slices.Contains(relays, m.ID)
	})
	return sample(all, relays, size)
}

// measureDelivery takes only the measurements that obstacle needs.
func (ck *Checker) measureDelivery(ctx context.Context, v *verified.View, self, peer Member) Path {
	m, p := v.Roster.ByID(peer.ID), Path{Peer: peer}
	var steps sync.WaitGroup
	steps.Go(func() {
		if !self.Relayed {
			p.Inbound = ck.probeInbound(ctx, m, probeBulk|probeControl)
		} else if !peer.Relayed { // the peer asks this node to connect back
			p.Outbound = ck.Prober.probe(ctx, m, probeBulk)
		}
	})
	ck.describe(ctx, v, m, &p)
	steps.Wait()
	if p.Request == Unsupported && !self.Relayed && !p.Dialed {
		p.Outbound = ck.Prober.probe(ctx, m, probeGossip)
	}
	return p
}

// obstacle returns why the peer of p cannot download from this node, as a format that takes its name,
// or "" if it probably can. known is false if the measurements do not show either. starting means that
// this node may not have detected yet that it is outbound-only.
func obstacle(self Member, p Path, starting bool) (why string, known bool) {
	older := p.Request == Unsupported
	switch {
	case p.Request != OK && !older:
		return "", false
	case p.ExcludedHere:
		return "transfer.interfaces on this machine excludes the path to %s", true
	case p.ExcludedThere:
		return "transfer.interfaces on %s excludes the path to this machine", true
	case older && (self.Relayed || p.Outbound.GossipUDP.Failed()):
		// An older build cannot probe. It responds to a ping at this node's address, which fails behind NAT.
		return "this machine appears to be behind NAT or a firewall, and the Starling version on %s is too old for relays", true
	case p.Outbound.Bulk.Failed():
		return fmt.Sprintf("this machine is outbound-only, and cannot connect to TCP port %d (bulk) of %%s", p.Peer.BulkPort), true
	case !p.Inbound.Bulk.Failed(): // two relayed members depend on their relays, so nothing was probed
		return "", older || p.Inbound.Bulk == OK || p.Outbound.Bulk == OK
	case p.Inbound.Control == OK:
		return fmt.Sprintf("%%s cannot connect to TCP port %d (bulk) of this machine", self.BulkPort), true
	}
	return "%s cannot connect to this machine, which does not use relays", !starting
}
