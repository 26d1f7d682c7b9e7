package node

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// Members tell nothing to whom they have revoked, not even that. But each build answers every member
// that asks what it has missed: who proves its key and refuses takes this node for a stranger. That is
// its word and no proof, so it makes a warning and changes nothing else.

// refusers remembers who has refused this node since anybody has answered it. Its zero value is ready.
type refusers struct {
	mu sync.Mutex
	by []refuser // one for each member at most
}

type refuser struct {
	member      member.Index
	first, last time.Time
}

// note takes how a member has answered.
func (t *refusers) note(now time.Time, i member.Index, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		t.by = nil
	} else if errors.Is(err, p2p.ErrRefused) {
		for j := range t.by {
			if t.by[j].member == i {
				t.by[j].last = now
				return
			}
		}
		t.by = append(t.by, refuser{i, now, now})
	}
}

// lasting are those who have kept refusing for so long: a node that starts refuses everybody for a moment.
func (t *refusers) lasting(d time.Duration) (out []member.Index) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.by {
		if r.last.Sub(r.first) >= d {
			out = append(out, r.member)
		}
	}
	return out
}

// warnRevoked says to a machine that was revoked why it finds nobody. It may have got the roster that
// says so from a member that had not taken it yet, or have made it itself.
func (n *Node) warnRevoked(v *verified.View, warn func(on bool, code, next, format string, args ...any)) {
	const lost = "; the others hear nothing that is done here, and what it shows of the swarm is old"
	what := "this machine was revoked"
	if n.operator != nil {
		what = "this laptop was revoked, or its operator taken out"
	}
	if v.Me() == nil {
		warn(true, "revoked", n.wayBack(), "%s, as it has heard: it is no member of the swarm any more"+lost, what)
		return
	}
	var names []string
	for _, i := range n.refusers.lasting(n.time.meta / 2) {
		names = append(names, v.NameOf(i))
	}
	slices.Sort(names)
	warn(len(names) > 0, "turned_away", n.wayBack(), "%s, as it seems: the members within reach (%s) take it for a stranger"+lost, what, text.Clip(strings.Join(names, " "), 100))
}

// wayBack is what to do on a machine that was revoked.
func (n *Node) wayBack() string {
	if n.operator == nil {
		return comeBack
	}
	return "ask who runs the swarm for a new starling operator invite; if a restored laptop has this one's place, go on with that; if a thief has done it: starling help key rotate"
}
