package discovery

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/model"
)

// cloneWarningTime is how long the warning about a cloned member lasts after the last conflict. Gossip
// reports a lasting conflict repeatedly.
const cloneWarningTime = 10 * time.Minute

// maxClones limits the stored conflicts. At the limit, the oldest is dropped.
const maxClones = 16

type clone struct {
	gossip.Conflict
	at time.Time
}

// Clones records members whose identity is in use on two machines.
type Clones struct {
	mu  sync.Mutex // guards the fields; never held across I/O
	all []clone
	// omitted holds the last sign of each member that a merge has omitted, by its former index.
	omitted map[member.Index]omission
}

type omission struct {
	name member.ID
	at   time.Time
}

// NoteOmitted records that a machine still uses the index of m, although the roster has given it to
// another member. A conflict about that index is then no sign of a clone.
func (c *Clones) NoteOmitted(m *member.Member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.omitted == nil {
		c.omitted = map[member.Index]omission{}
	}
	c.omitted[m.Index] = omission{m.ID, time.Now()}
}

// Omitted returns the names that NoteOmitted has recorded within cloneWarningTime, by index.
func (c *Clones) Omitted() map[member.Index]member.ID {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := map[member.Index]member.ID{}
	for i, o := range c.omitted {
		if time.Since(o.at) <= cloneWarningTime {
			names[i] = o.name
		}
	}
	return names
}

// add stores a conflict and reports whether it is new.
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

// Recent returns the identity conflicts that are no older than cloneWarningTime.
func (c *Clones) Recent() []gossip.Conflict {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = slices.DeleteFunc(c.all, func(y clone) bool { return time.Since(y.at) > cloneWarningTime })
	return lists.Map(c.all, func(y clone) gossip.Conflict { return y.Conflict })
}

// RecentClones is like Clones.Recent, but omits two members that had one index until a merge.
func (ds *Service) RecentClones() []gossip.Conflict {
	return slices.DeleteFunc(ds.Clones.Recent(), func(x gossip.Conflict) bool {
		return slices.ContainsFunc(ds.Cluster.Gossip.Members(), func(g gossip.Member) bool {
			recent := g.State == gossip.Alive || time.Since(g.Since) < ds.Cluster.Timing.VoterDead
			return g.Index != x.Index && recent && !g.Relayed && (g.Addr() == x.HostA || g.Addr() == x.HostB)
		})
	})
}

// WatchClones records and logs the identity conflicts that gossip detects.
func (ds *Service) WatchClones(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case x := <-ds.Cluster.Gossip.Conflicts():
			if ds.Clones.add(x) {
				name := ds.Cluster.View().NameOf(x.Index)
				ds.Log.Error("two machines use the same member identity", "member", name, "first", x.HostA, "second", x.HostB)
				ds.History.Record(model.Event{Kind: "clone", Member: name, Text: fmt.Sprintf("two machines use the identity of %s, at %s and %s", name, x.HostA, x.HostB)})
			}
		}
	}
}
