package diagnostics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/selfreport"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// linksTimeout limits the request for another member's measurements, because a user is waiting for
// them.
const linksTimeout = 5 * time.Second

// Links requests the measurements of a member's network links from that member. If the request
// fails, the result holds only this machine's measurement of its own link to the member, and the
// field Unavailable holds the reason. Errors wrap ErrNoMember.
func (ip *Inspector) Links(ctx context.Context, id member.ID) (*model.Links, error) {
	v := ip.Cluster.ReadyView()
	if v == nil || v.Roster == nil || v.Roster.ByID(id) == nil {
		return nil, fmt.Errorf("%w: %q", nodeerr.ErrNoMember, id)
	}
	m, meter := v.Roster.ByID(id), ip.linkMeter()
	out := &model.Links{Schema: model.LinksSchema, Node: id, Links: []model.Link{}}
	if m.Index == v.Self {
		addLinks(out, v.Roster, meter.measureAll(v))
		return out, nil
	}
	out.Links = append(out.Links, ip.Link(v, m))
	if measured, err := ip.requestLinks(ctx, m); err != nil {
		out.Unavailable = err.Error()
	} else {
		addLinks(out, v.Roster, measured)
	}
	return out, nil
}

// Link returns this node's measurement of its link to a member. It sends no request.
func (ip *Inspector) Link(v *verified.View, m *member.Member) model.Link {
	return viewLink(v.ID, m.ID, ip.linkMeter().measure(m.Index, m.Key))
}

func (ip *Inspector) requestLinks(ctx context.Context, m *member.Member) (*selfreport.Measurements, error) {
	if !ip.Cluster.MayBeOnlineAt(m.Index) {
		if why := ip.RPC.WhyNoResponse(m.ID); errors.Is(why, nodeerr.ErrRelayLost) {
			return nil, fmt.Errorf("%s %w: %w", m.ID, nodeerr.ErrNoAnswer, why)
		}
		return nil, fmt.Errorf("%s is offline or unreachable", m.ID)
	}
	limited, cancel := context.WithTimeout(ctx, linksTimeout)
	defer cancel()
	data, err := ip.RPC.Call(limited, m.Key, selfreport.LinksProtocol, selfreport.EncodeRequest(), selfreport.MaxMeasurementsBytes)
	if err != nil {
		return nil, ip.RPC.DescribeFailure(ctx, string(m.ID), err)
	}
	return selfreport.ParseMeasurements(data)
}

// handleLinks responds with this machine's link measurements.
func (ip *Inspector) handleLinks(_ context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	if err := selfreport.CheckRequest(request); err != nil {
		return nil, err
	}
	return ip.linkMeter().measureAll(ip.Cluster.ReadyView()).Encode(), nil
}

// addLinks appends to l the link measurements that the member l.Node made. It skips peers that are not
// in the roster.
func addLinks(l *model.Links, roster *member.Roster, measured *selfreport.Measurements) {
	var links []model.Link
	for _, p := range measured.Peers {
		if peer := roster.At(p.Peer); peer != nil && peer.ID != l.Node {
			links = append(links, viewLink(l.Node, peer.ID, p))
		}
	}
	slices.SortFunc(links, func(a, b model.Link) int { return cmp.Compare(a.Peer, b.Peer) })
	l.Links, l.Omitted = append(l.Links, links...), int(measured.Omitted)
}

func viewLink(by, peer member.ID, m selfreport.Measurement) model.Link {
	l := model.Link{MeasuredBy: by, Peer: peer, RoundTripMicros: int64(m.RoundTripMicros), Up: int64(m.Up), Down: int64(m.Down)}
	if loss, known := (p2p.Link{Packets: int64(m.Packets), Retransmitted: int64(m.Retransmitted)}).Loss(); known {
		l.Loss = &loss
	}
	return l
}

// A linkMeter combines the measurements of each peer's link from several sources: the node's
// control and bulk connections, gossip, and image transfers.
type linkMeter struct {
	tcp   []func(envelope.Key) (p2p.Link, bool) // one per host; the first known round-trip time is used
	probe func(member.Index) time.Duration      // gossip's round trip, for peers without a TCP connection
	rates []artifacts.Rate
}

// linkMeter returns a linkMeter for this node. It prefers the round-trip times of control
// connections to those of bulk connections, because control connections are in use most of the
// time.
func (ip *Inspector) linkMeter() linkMeter {
	return linkMeter{[]func(envelope.Key) (p2p.Link, bool){ip.RPC.Control.Link, ip.RPC.Bulk.Link}, ip.Cluster.Gossip.RoundTrip, ip.Transfer.Exchange.Rates()}
}

func (lm linkMeter) measure(peer member.Index, key envelope.Key) selfreport.Measurement {
	m := selfreport.Measurement{Peer: peer}
	var rtt time.Duration
	for _, link := range lm.tcp {
		if l, ok := link(key); ok {
			rtt = cmp.Or(rtt, l.RTT)
			m.Packets, m.Retransmitted = m.Packets+uint32(l.Packets), m.Retransmitted+uint32(l.Retransmitted)
		}
	}
	rtt = cmp.Or(rtt, lm.probe(peer))
	m.RoundTripMicros = uint32(min((rtt+time.Microsecond-1)/time.Microsecond, math.MaxUint32))
	if i := slices.IndexFunc(lm.rates, func(r artifacts.Rate) bool { return r.Peer == key }); i >= 0 {
		m.Up, m.Down = uint64(lm.rates[i].Up), uint64(lm.rates[i].Down)
	}
	return m
}

// measureAll returns this node's link measurements for every member that has been measured.
func (lm linkMeter) measureAll(v *verified.View) *selfreport.Measurements {
	all := &selfreport.Measurements{}
	if v != nil && v.Roster != nil {
		for _, peer := range v.Roster.Members {
			if m := lm.measure(peer.Index, peer.Key); peer.Index != v.Self && !peer.Revoked && m != (selfreport.Measurement{Peer: peer.Index}) {
				all.Peers = append(all.Peers, m)
			}
		}
	}
	all.Bound()
	return all
}
