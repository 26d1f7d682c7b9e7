package diagnostics

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/selfreport"
	"github.com/starling-swarm/starling/node/internal/metrics/measure"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// Own returns the details of a member that only the member itself knows. An empty id selects this
// machine. Such a local query works before the node is ready, uses no network and has no side
// effects. The reason for a failed probe may contain secrets, so other members send that reason
// only to an operator's node. Disk usage is included only if the machine sets Measure.Root. Errors
// wrap nodeerr.ErrNotReady, nodeerr.ErrNoMember, nodeerr.ErrNotSpoken or nodeerr.ErrNoAnswer.
func (ip *Inspector) Own(ctx context.Context, id member.ID) (*model.OwnView, error) {
	v := ip.Cluster.ReadyView()
	if id == "" || id == ip.Cluster.ID() {
		return viewOwn(v, ip.Cluster.ID(), ip.localDetails(v, true)), nil
	}
	m, err := ip.RPC.Member(id)
	if err != nil {
		return nil, err
	}
	data, err := ip.RPC.Call(ctx, m.Key, selfreport.Protocol, selfreport.EncodeRequest(), selfreport.MaxBytes)
	if err != nil {
		return nil, ip.RPC.DescribeFailure(ctx, string(id), err)
	}
	o, err := selfreport.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s %w with valid data: %w", id, nodeerr.ErrNoAnswer, err)
	}
	return viewOwn(v, id, o), nil
}

// handleDetails responds with this machine's details.
func (ip *Inspector) handleDetails(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	if err := selfreport.CheckRequest(request); err != nil {
		return nil, err
	}
	return ip.localDetails(ip.Cluster.ReadyView(), ip.Cluster.IsPerson(peer)).Encode(), nil
}

// localDetails collects this machine's details. v is nil until the node is ready. If why is true,
// the result includes the reasons for failed probes.
func (ip *Inspector) localDetails(v *verified.View, why bool) *selfreport.View {
	o := &selfreport.View{}
	if v != nil {
		ip.addLinks(v, o)
	}
	for _, r := range ip.Programs.Visible() {
		var rolling manifest.Ref
		if v != nil && v.Order != nil && v.Order.Rollout != nil && v.Order.Rollout.Component == r.Name() {
			rolling = v.Order.Rollout.Release
		}
		o.Programs = append(o.Programs, r.Details(rolling, func(ref manifest.Ref) string { return displayVersion(r.Name(), ref) }, why))
	}
	if ip.Metrics.Measure.Root != "" {
		free, all, err := store.Disk(string(ip.Cluster.Dir))
		if err != nil {
			ip.Log.Debug("cannot read the disk usage", "err", err)
		}
		o.Free, o.Disk = uint64(free), uint64(all)
	}
	for _, m := range ip.Metrics.Board.Report(time.Now(), measure.Now).Values {
		o.Metrics = append(o.Metrics, selfreport.Metric{Name: m.Name, Value: m.Value, Age: m.Age})
	}
	o.Bound()
	return o
}

// displayVersion returns a release's version for display, or "" for the zero Ref.
func displayVersion(component string, r manifest.Ref) string {
	if r.IsZero() {
		return ""
	}
	return model.ReleaseByRef(component, r).String()
}

// addLinks adds this node's network links to o. It includes a link for each live member that has
// responded to a ping or has exchanged image pieces with this node.
func (ip *Inspector) addLinks(v *verified.View, o *selfreport.View) {
	for _, m := range ip.Cluster.Gossip.Members() {
		key := v.KeyOf(m.Index)
		if m.Index == v.Self || m.State != gossip.Alive || key.IsZero() {
			continue
		}
		o.Reachable++
		trip := ip.Cluster.Gossip.RoundTrip(m.Index)
		if up, down := ip.Transfer.Exchange.Flow(key); trip > 0 || up > 0 || down > 0 {
			micros := min((trip+time.Microsecond-1)/time.Microsecond, math.MaxUint32)
			o.Links = append(o.Links, selfreport.Link{Member: m.Index, RoundTripMicros: uint32(micros), Up: uint64(up), Down: uint64(down)})
		}
	}
}

// viewOwn converts a member's details to an OwnView. It omits links to members that are not in this
// node's roster.
func viewOwn(v *verified.View, id member.ID, o *selfreport.View) *model.OwnView {
	out := &model.OwnView{
		Schema: model.OwnSchema, Node: id, Time: time.Now().UTC(), Hears: int(o.Reachable), FreeBytes: int64(o.Free), DiskBytes: int64(o.Disk),
		Links: []model.OwnLink{}, Pieces: []model.PiecesView{}, Programs: []model.OwnProgram{}, Metrics: []model.MetricView{},
	}
	for _, l := range o.Links {
		if v == nil || v.Roster == nil {
			break
		}
		if m := v.Roster.At(l.Member); m != nil && m.ID != id {
			out.Links = append(out.Links, model.OwnLink{Member: string(m.ID), RoundTripMicros: int64(l.RoundTripMicros), Up: int64(l.Up), Down: int64(l.Down)})
		}
	}
	for _, p := range o.Programs {
		probes := []model.OwnProbe{}
		for _, x := range p.Probes {
			probes = append(probes, model.OwnProbe{Name: x.Name, Result: x.Result.String(), Text: x.Text, AgeSeconds: int64(x.Age)})
		}
		out.Programs = append(out.Programs, model.OwnProgram{Component: p.Component, Running: p.Running, Phase: p.Phase.String(), Lock: p.Lock, Probes: probes})
		if p.Pieces > 0 {
			out.Pieces = append(out.Pieces, model.PiecesView{Component: p.Component, Version: p.Version, Pieces: int(p.Pieces), Parts: p.Parts})
		}
	}
	for _, m := range o.Metrics {
		out.Metrics = append(out.Metrics, model.MetricView{Name: m.Name, Value: m.Value, AgeSeconds: int64(m.Age)})
	}
	return out
}
