package discovery

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/model"
)

// cloneFor is how long two machines under one name stay a warning after they were
// last found; gossip finds them again and again.
const cloneFor = 10 * time.Minute

// maxClones bounds the conflicts remembered; the oldest go first.
const maxClones = 16

// Clones remembers members that run twice.
type Clones struct {
	mu  sync.Mutex // guards all; never held across I/O
	all []clone
}

type clone struct {
	gossip.Conflict
	at time.Time
}

// add remembers a conflict and reports whether it was not known.
func (c *Clones) add(x gossip.Conflict) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := len(c.all)
	c.all = slices.DeleteFunc(c.all, func(y clone) bool { return y.Index == x.Index })
	news := len(c.all) == old
	if len(c.all) == maxClones {
		c.all = c.all[1:]
	}
	c.all = append(c.all, clone{x, time.Now()})
	return news
}

// Recent are the conflicts found lately.
func (c *Clones) Recent() []gossip.Conflict {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = slices.DeleteFunc(c.all, func(y clone) bool { return time.Since(y.at) > cloneFor })
	out := make([]gossip.Conflict, len(c.all))
	for i, y := range c.all {
		out[i] = y.Conflict
	}
	return out
}

// WatchClones notes members that run twice.
func (ds *Service) WatchClones(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case x := <-ds.Cluster.Gossip.Conflicts():
			if ds.Clones.add(x) {
				name := ds.Cluster.View().NameOf(x.Index)
				ds.Log.Error("one member, two machines", "member", name, "first", x.HostA, "second", x.HostB)
				ds.History.Record(model.Event{Kind: "clone", Member: name, Text: fmt.Sprintf("two machines run as %s, at %s and %s", name, x.HostA, x.HostB)})
			}
		}
	}
}
