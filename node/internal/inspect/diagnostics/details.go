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
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// Own returns the details of a member that only the member itself knows. An empty id selects this
// machine. Such a local query works before the node is ready, uses no network and has no side
// effects. The reason for a failed probe may contain secrets, so other members send that reason
// only to an operator's node. Disk usage is included only if the machine sets Measure.Root. Errors
// wrap model.ErrNotReady, model.ErrNoMember, model.ErrNotSpoken or model.ErrNoAnswer.
func (ip *Inspector) Own(ctx context.Context, id member.ID) (*OwnView, error) {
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
		return nil, fmt.Errorf("%s %w with valid data: %w", id, model.ErrNoAnswer, err)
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
func viewOwn(v *verified.View, id member.ID, o *selfreport.View) *OwnView {
	out := &OwnView{
		Schema: OwnSchema, Node: id, Time: time.Now().UTC(), Hears: int(o.Reachable), FreeBytes: int64(o.Free), DiskBytes: int64(o.Disk),
		Links: []OwnLink{}, Pieces: []PiecesView{}, Programs: []OwnProgram{}, Metrics: []MetricView{},
	}
	for _, l := range o.Links {
		if v == nil || v.Roster == nil {
			break
		}
		if m := v.Roster.At(l.Member); m != nil && m.ID != id {
			out.Links = append(out.Links, OwnLink{string(m.ID), int64(l.RoundTripMicros), int64(l.Up), int64(l.Down)})
		}
	}
	for _, p := range o.Programs {
		probes := []OwnProbe{}
		for _, x := range p.Probes {
			probes = append(probes, OwnProbe{x.Name, x.Result.String(), x.Text, int64(x.Age)})
		}
		out.Programs = append(out.Programs, OwnProgram{p.Component, p.Running, p.Phase.String(), p.Lock, probes})
		if p.Pieces > 0 {
			out.Pieces = append(out.Pieces, PiecesView{p.Component, p.Version, int(p.Pieces), p.Parts})
		}
	}
	for _, m := range o.Metrics {
		out.Metrics = append(out.Metrics, MetricView{Name: m.Name, Value: m.Value, AgeSeconds: int64(m.Age)})
	}
	return out
}

const (
	// OwnSchema is the schema of OwnView.
	OwnSchema = "starling.own/v1"
	// MaxOwnLinks limits the length of OwnView.Links, and MaxPieceParts that of PiecesView.Parts.
	MaxOwnLinks, MaxPieceParts = selfreport.MaxLinks, selfreport.MaxParts
)

// An OwnView holds the details that only a member itself knows: its links, the pieces that it has,
// and its probe results.
type OwnView struct {
	Schema string    `json:"schema"`
	Node   member.ID `json:"node"`
	Time   time.Time `json:"time"` // when the response arrived, by the requester's clock
	// Links lists peers that have recently responded to the member: first those with which it
	// exchanges pieces, then the nearest.
	Links []OwnLink `json:"links"`
	// Hears is the number of other members that the member considers alive.
	Hears int `json:"hears"`
	// Pieces shows the current or most recent image download of each component.
	Pieces []PiecesView `json:"pieces"`
	// Programs lists the member's components.
	Programs []OwnProgram `json:"programs"`
	// FreeBytes and DiskBytes are the free and total space of the disk with the state directory.
	// Both are 0 if unknown.
	FreeBytes int64 `json:"free_bytes"`
	DiskBytes int64 `json:"disk_bytes"`
	// Metrics holds the newest values, sorted by name.
	Metrics []MetricView `json:"metrics"`
}

// An OwnLink describes the link to another member.
type OwnLink struct {
	Member          string `json:"member"`
	RoundTripMicros int64  `json:"round_trip_us"` // 0 if unknown
	// Up and Down are the image transfer rates to and from that member over the last few seconds,
	// in bytes per second.
	Up   int64 `json:"up"`
	Down int64 `json:"down"`
}

// A PiecesView shows which parts of an image a member has downloaded and verified.
type PiecesView struct {
	Component string `json:"component"`
	Version   string `json:"version"`
	Pieces    int    `json:"pieces"` // the number of pieces in the whole image
	// Parts divides the pieces into equal ranges and has one digit per range, from 0 (no pieces) to
	// 9 (all pieces). During the download of a delta pack, its verified pieces count towards the
	// pieces that it will produce, up to the digit 8.
	Parts string `json:"parts"`
}

// An OwnProgram is one component of a member.
type OwnProgram struct {
	Component string `json:"component"`
	Running   string `json:"running"` // the running version, or empty if there is none
	Phase     string `json:"phase"`
	// Lock explains why the update lock is closed. It is empty if the lock is open.
	Lock   string     `json:"lock,omitempty"`
	Probes []OwnProbe `json:"probes"`
}

// An OwnProbe is the latest result of a health probe.
type OwnProbe struct {
	Name       string `json:"name"`
	Result     string `json:"result"`         // "passes", "fails" or "not run"
	Text       string `json:"text,omitempty"` // why it fails; sent only to requesters that may read the logs
	AgeSeconds int64  `json:"age_seconds"`
}
