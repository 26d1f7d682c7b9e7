package rpc

import (
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/history"
	"github.com/starling-swarm/starling/node/internal/model"
)

const (
	// faultPace is how often the same fault of the same peer is an event: a flood is
	// counted, and must not fill the history.
	faultPace = time.Minute
	// maxFaults bounds the peers and kinds that are counted; above it the oldest goes.
	maxFaults = 256
)

// Faults counts them. It is safe for concurrent use.
type Faults struct {
	Cluster *cluster.State
	History *history.Log

	mu  sync.Mutex // guards all
	all []fault    // in the order in which they were first seen; <= maxFaults
}

// Add counts a fault, and reports whether it is worth an event.
func (pf *Faults) Add(latest model.PeerFaults) bool {
	p := fault{PeerFaults: latest}
	pf.mu.Lock()
	defer pf.mu.Unlock()
	i := slices.IndexFunc(pf.all, func(o fault) bool { return o.Member == p.Member && o.Kind == p.Kind })
	if i < 0 {
		if len(pf.all) == maxFaults {
			pf.all = slices.Delete(pf.all, 0, 1)
		}
		p.Count, p.noted = 1, p.Last
		pf.all = append(pf.all, p)
		return true
	}
	o := &pf.all[i]
	fresh := p.Last.Sub(o.noted) >= faultPace || (p.Out && !o.Out)
	p.Count, p.noted = o.Count+1, o.noted
	if fresh {
		p.noted = p.Last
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

// Report counts and tells what a peer did wrong.
func (pf *Faults) Report(who, kind, text string, out bool) {
	if !pf.Add(model.PeerFaults{Member: who, Kind: kind, Last: time.Now().UTC(), Text: text, Out: out}) {
		return
	}
	if out {
		text += "; it is left out here for a while"
	}
	event := "peer-fault"
	if kind == artifacts.Stalled.String() || kind == artifacts.Flooded.String() {
		event = "peer-" + kind // a robot that drives away stalls too: nothing to look into
	}
	pf.History.Record(model.Event{Kind: event, Member: who, Text: who + ": " + text})
}

// WrongDocument tells that a member answered with something that is not the document.
func (pf *Faults) WrongDocument(to envelope.Key, text string) {
	pf.Report(pf.Cluster.PeerName(to), "wrong-bytes", text, false)
}

// LimitReached takes a limit of the hosts that was reached.
func (pf *Faults) LimitReached(k envelope.Key, addr, why string) {
	who := addr
	if !k.IsZero() {
		who = pf.Cluster.PeerName(k)
	}
	pf.Report(who, artifacts.Flooded.String(), why, false)
}

type fault struct {
	model.PeerFaults
	noted time.Time // when it last became an event
}
