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

// warnTurnedAway says to a machine that was revoked why it finds nobody.
func (n *Node) warnTurnedAway(v *verified.View, warn func(on bool, code, next, format string, args ...any)) {
	var names []string
	for _, i := range n.refusers.lasting(n.time.meta / 2) {
		names = append(names, v.NameOf(i))
	}
	slices.Sort(names)
	what, next := "this machine was revoked", comeBack
	if n.operator != nil {
		what = "this laptop was revoked, or its operator taken out"
		next = "ask who runs the swarm: starling operator ls there shows whose keys count, and starling operator invite lets you in again; if a restored laptop has its place, go on with that"
	}
	warn(len(names) > 0 && v.Me() != nil, "turned_away", next, "%s, as it seems: the members within reach (%s) take it for a stranger; they hear nothing that is done here, and what it shows of the swarm is old",
		what, text.Clip(strings.Join(names, " "), 100))
}
