package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/measure"
	"github.com/starling-swarm/starling/node/internal/own"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// Own asks a member for what only it knows. The empty id is this machine, which answers at any time after
// New, without the network, and changes nothing by it. Why a probe fails may hold secrets, as logs do: other
// members tell it to an operator's node alone. The disk is told by a machine that measures itself (Measure.Root).
// Errors wrap ErrNotReady, ErrNoMember, ErrNotSpoken or ErrNoAnswer.
func (n *Node) Own(ctx context.Context, id member.ID) (*OwnView, error) {
	v := n.view()
	if id == "" || id == n.id() {
		return viewOwn(v, n.id(), n.own(v, true)), nil
	}
	if v == nil || v.Roster == nil {
		return nil, ErrNotReady
	}
	m := v.Roster.ByID(id)
	if m == nil {
		return nil, fmt.Errorf("%w: %q", ErrNoMember, id)
	}
	data, err := n.ask(ctx, m.Key, own.Protocol, own.Question(), own.MaxBytes)
	if err != nil {
		return nil, n.unanswered(ctx, string(id), err)
	}
	o, err := own.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s %w in a way that can be read: %w", id, ErrNoAnswer, err)
	}
	return viewOwn(v, id, o), nil
}

// unanswered says in a person's words why a question has had no answer.
func (n *Node) unanswered(ctx context.Context, who string, err error) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, p2p.ErrRefused):
		return fmt.Errorf("%s %w", who, ErrNotSpoken)
	case errors.Is(err, errPaced):
		return fmt.Errorf("%s %w: %w", who, ErrNoAnswer, errPaced)
	}
	n.log.Debug("member not asked", "member", who, "err", err)
	return fmt.Errorf("%s %w: it is off, out of reach, or its link is too slow", who, ErrNoAnswer)
}

// answerOwn answers each member once at a time.
func (n *Node) answerOwn(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	if err := own.CheckQuestion(request); err != nil {
		return nil, err
	}
	done, err := n.measuring.take(ctx, peer)
	if err != nil {
		return nil, err
	}
	defer done()
	return n.own(n.view(), n.isOperator(peer)).Encode(), nil
}

// own is this machine's view; v is nil before it takes part. why adds the words of probes that fail.
func (n *Node) own(v *verified.View, why bool) *own.View {
	o := &own.View{}
	if v != nil {
		n.ownLinks(v, o)
	}
	for _, r := range n.shown() {
		var rolling manifest.Ref
		if v != nil && v.Order != nil && v.Order.Rollout != nil && v.Order.Rollout.Component == r.Name() {
			rolling = v.Order.Rollout.Release
		}
		o.Programs = append(o.Programs, r.Own(rolling, versionWords, why))
	}
	if n.cfg.Measure.Root != "" {
		free, all, err := store.Disk(n.cfg.Dir)
		if err != nil {
			n.log.Debug("disk not known", "err", err)
		}
		o.Free, o.Disk = uint64(free), uint64(all)
	}
	for _, m := range n.board.Report(time.Now(), measure.Now).Values {
		o.Metrics = append(o.Metrics, own.Metric{Name: m.Name, Value: m.Value, Age: m.Age})
	}
	o.Bound()
	return o
}

// versionWords is what people call a release; empty is none.
func versionWords(r manifest.Ref) string {
	if r.IsZero() {
		return ""
	}
	return nameRef("", r).String()
}

// ownLinks adds the members that are alive and have answered a ping or traded pieces.
func (n *Node) ownLinks(v *verified.View, o *own.View) {
	for _, m := range n.gossip.Members() {
		key := v.KeyOf(m.Index)
		if m.Index == v.Self || m.State != gossip.Alive || key.IsZero() {
			continue
		}
		o.Hears++
		trip := n.gossip.RoundTrip(m.Index)
		if up, down := n.exchange.Flow(key); trip > 0 || up > 0 || down > 0 {
			micros := min((trip+time.Microsecond-1)/time.Microsecond, math.MaxUint32)
			o.Links = append(o.Links, own.Link{Member: m.Index, RoundTripMicros: uint32(micros), Up: uint64(up), Down: uint64(down)})
		}
	}
}

// viewOwn leaves out links to members that the roster here does not have.
func viewOwn(v *verified.View, id member.ID, o *own.View) *OwnView {
	out := &OwnView{
		Schema: OwnSchema, Node: id, Time: time.Now().UTC(), Hears: int(o.Hears), FreeBytes: int64(o.Free), DiskBytes: int64(o.Disk),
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
