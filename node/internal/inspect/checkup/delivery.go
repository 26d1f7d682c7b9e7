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
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// maxDownloaders limits the members that Delivery checks.
	maxDownloaders = 8
	// deliveryGrace is the time for a request and its response, in addition to a probe that times out.
	deliveryGrace = 1500 * time.Millisecond
	// detectionDials is the time after its start, in dial timeouts, within which an outbound-only
	// node switches to relays.
	detectionDials = 5
)

// errCanDownload ends the remaining checks of Delivery.
var errCanDownload = errors.New("checkup: a member can download from this node")

// Delivery checks a few online robots and base stations concurrently. It returns as soon as one of
// them can download from this node, which takes three round trips. Errors wrap nodeerr.ErrNotReady.
func (ck *Checker) Delivery(ctx context.Context) (*model.Delivery, error) {
	v := ck.Cluster.ReadyView()
	if v == nil || v.Roster == nil {
		return nil, nodeerr.ErrNotReady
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
	out := &model.Delivery{Schema: model.DeliverySchema}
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
func downloaders(all []model.CheckupMember, relays []member.ID, size int) []model.CheckupMember {
	all = slices.DeleteFunc(all, func(m model.CheckupMember) bool {
		return !m.Online || m.Role == member.Operator.String() && !slices.Contains(relays, m.ID)
	})
	return sample(all, relays, size)
}

// measureDelivery takes only the measurements that obstacle needs.
func (ck *Checker) measureDelivery(ctx context.Context, v *verified.View, self, peer model.CheckupMember) model.CheckupPath {
	m, p := v.Roster.ByID(peer.ID), model.CheckupPath{Peer: peer}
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
	if p.Request == model.CheckupUnsupported && !self.Relayed && !p.Dialed {
		p.Outbound = ck.Prober.probe(ctx, m, probeGossip)
	}
	return p
}

// obstacle returns why the peer of p cannot download from this node, as a format that takes its name,
// or "" if it probably can. known is false if the measurements do not show either. starting means that
// this node may not have detected yet that it is outbound-only.
func obstacle(self model.CheckupMember, p model.CheckupPath, starting bool) (why string, known bool) {
	older := p.Request == model.CheckupUnsupported
	switch {
	case p.Request != model.CheckupOK && !older:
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
		return "", older || p.Inbound.Bulk == model.CheckupOK || p.Outbound.Bulk == model.CheckupOK
	case p.Inbound.Control == model.CheckupOK:
		return fmt.Sprintf("%%s cannot connect to TCP port %d (bulk) of this machine", self.BulkPort), true
	}
	return "%s cannot connect to this machine, which does not use relays", !starting
}
