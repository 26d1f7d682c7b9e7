package rpc

import (
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// faultEventInterval is the minimum time between two events for the same fault of the same
	// peer. Repeats are only counted, so that a flood cannot fill the history.
	faultEventInterval = time.Minute
	// maxFaults limits the counted pairs of peer and kind. At the limit, the oldest is dropped.
	maxFaults = 256
)

type fault struct {
	model.PeerFaults
	recorded time.Time // when the fault was last recorded as an event
}

// Faults counts the misbehaviour of peers and records it in the history. It is safe for concurrent
// use.
type Faults struct {
	Cluster *cluster.State
	History *history.Log

	mu  sync.Mutex // guards all
	all []fault    // in order of first occurrence; at most maxFaults
}

// Add counts a fault of a peer and reports whether the fault should be recorded as an event.
func (pf *Faults) Add(latest model.PeerFaults) bool {
	p := fault{PeerFaults: latest}
	pf.mu.Lock()
	defer pf.mu.Unlock()
	i := slices.IndexFunc(pf.all, func(o fault) bool { return o.Member == p.Member && o.Kind == p.Kind })
	if i < 0 {
		if len(pf.all) == maxFaults {
			pf.all = slices.Delete(pf.all, 0, 1)
		}
		p.Count, p.recorded = 1, p.Last
		pf.all = append(pf.all, p)
		return true
	}
	o := &pf.all[i]
	fresh := p.Last.Sub(o.recorded) >= faultEventInterval || (p.Out && !o.Out)
	p.Count, p.recorded = o.Count+1, o.recorded
	if fresh {
		p.recorded = p.Last
	}
	*o = p
	return fresh
}

func (pf *Faults) List() []model.PeerFaults {
	pf.mu.Lock()
	defer pf.mu.Unlock()
	out := []model.PeerFaults{}
	for _, f := range pf.all {
		out = append(out, f.PeerFaults)
	}
	return out
}

// Report counts a fault of the named peer, and records an event unless the fault is a recent
// repeat. Set the parameter out if the peer is temporarily excluded.
func (pf *Faults) Report(who, kind, text string, out bool) {
	if !pf.Add(model.PeerFaults{Member: who, Kind: kind, Last: time.Now().UTC(), Text: text, Out: out}) {
		return
	}
	if out {
		text += "; this node temporarily ignores that member"
	}
	event := "peer-fault"
	if kind == artifacts.Stalled.String() || kind == artifacts.Flooded.String() {
		event = "peer-" + kind // not suspicious: a robot that drives out of range also stalls
	}
	pf.History.Record(model.Event{Kind: event, Member: who, Text: who + ": " + text})
}

// WrongDocument reports a member that responded with something other than the requested document.
func (pf *Faults) WrongDocument(to envelope.Key, text string) {
	pf.Report(pf.Cluster.PeerName(to), "wrong-bytes", text, false)
}

// LimitReached reports a peer that has reached a limit of one of this node's p2p hosts.
func (pf *Faults) LimitReached(k envelope.Key, addr, why string) {
	who := addr
	if !k.IsZero() {
		who = pf.Cluster.PeerName(k)
	}
	pf.Report(who, artifacts.Flooded.String(), why, false)
}
