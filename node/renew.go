package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/internal/verified"
)

const (
	// renewProtocol asks a voter whether the asker knows all that it has decided, and to
	// decide nothing for a moment: a new generation is to begin just there.
	renewProtocol = "/starling/renew/1"
	renewFormat   = 1
	maxRenewBytes = 512
	renewPauses   = 3                // for how many calls' time a voter decides nothing then
	renewOnce     = 10 * time.Minute // for how long it says yes to no other operator

	// From so many changes of seats, or so few places in the roster, on a person is asked
	// to renew the generation.
	manyChanges = consensus.MaxChain * 3 / 4
	fewPlaces   = member.MaxMembers / 16
)

// renewSoon says why a new generation should begin soon; empty if it need not.
func renewSoon(v *verified.View) string {
	switch changes := len(v.Chain); {
	case v.Order == nil || v.Roster == nil:
	case changes >= manyChanges:
		return fmt.Sprintf("other robots have become deciding robots %d times since the swarm's last start: after %d times none can take the place of one that is gone", changes, consensus.MaxChain)
	case placesLeft(v.Roster) <= fewPlaces:
		return fmt.Sprintf("there are places for %d more machines: those that were revoked keep theirs until the swarm is started anew", placesLeft(v.Roster))
	}
	return ""
}

type renewRequest struct {
	Format     uint   `cbor:"0,keyasint"`
	Generation uint32 `cbor:"1,keyasint"`
	Index      uint64 `cbor:"2,keyasint"` // of the newest order that the asker knows
}

type renewAnswer struct {
	Format  uint   `cbor:"0,keyasint"`
	Newer   bool   `cbor:"1,keyasint"` // the voter has decided more: ask it for that first
	Refusal string `cbor:"2,keyasint"` // for people; empty is yes
}

// renewal is whom a voter has told that a new generation may begin.
type renewal struct {
	mu         sync.Mutex // guards what follows
	generation uint32
	by         envelope.Key
	at         time.Time
	paused     time.Time // since when it decides nothing; zero if nobody was told yes
}

// errRenewed is why a voter signs nothing for a moment.
var errRenewed = errors.New("an operator starts the swarm anew just now")

// errCannotConfirm is a voter of a build without renewProtocol.
var errCannotConfirm = errors.New("cannot say it: update starling there")

// Renew begins the next generation with the voters of this one, which can change seats
// only consensus.MaxChain times. A quorum of them must confirm that this node knows all
// that they have decided, and says so to one operator at a time: two beginnings of one
// generation would make every robot hold still. Places of members that were revoked are
// given to new ones from then on.
func (n *Node) Renew(ctx context.Context) error {
	if err := n.rosterDecided(ctx); err != nil {
		return err
	}
	return n.asOperator(ctx, func(ctx context.Context, v *verified.View) error {
		switch {
		case v.Order == nil:
			return fmt.Errorf("%w: the swarm has not started yet: starling begin", ErrRequest)
		case v.Order.Rollout != nil && v.Order.Rollout.Status < order.Finished:
			return fmt.Errorf("%w: rollout %d is under way; when it is over, or taken back with starling rollback, do it again", ErrRequest, v.Order.Rollout.ID)
		}
		v, err := n.confirmed(ctx, v, false)
		if err != nil {
			return err
		}
		g := v.NextGenesis(v.Electorate.Voters, "renewed by the operator")
		if r := n.voter.replica.Load(); r != nil {
			g.Counters = r.State().Counters
		}
		if err := n.operator.writeGenesis(ctx, g); err != nil {
			return err
		}
		return n.operator.freePlaces(ctx, n.keeper.View())
	})
}

// rosterDecided waits until the swarm has decided on the roster that is known here: who
// was revoked an instant ago must not be able to hold voters in the old generation.
func (n *Node) rosterDecided(ctx context.Context) error {
	const patience = 6 // calls' time: a minute on a lan
	over := time.NewTimer(patience * n.time.call)
	defer over.Stop()
	for n.taking() {
		v := n.keeper.View()
		if v.Order == nil || v.Order.Roster == v.RosterRef {
			return nil
		}
		select {
		case <-v.Superseded:
		case <-ctx.Done():
			return ctx.Err()
		case <-over.C:
			return fmt.Errorf("%w: the swarm does not know the newest list of members yet; when starling status has no warning, do it again", ErrRequest)
		}
	}
	return ErrNotReady
}

// confirmed asks the voters, until a quorum has said that nothing is newer than the view
// it returns. For a succession it is enough that a build which cannot say so has told what it knows.
func (n *Node) confirmed(ctx context.Context, v *verified.View, succession bool) (*verified.View, error) {
	const rounds = 5 // something may be decided meanwhile
	var why []string
	for range rounds {
		yes, newer := 0, false
		why = why[:0]
		for _, seat := range v.Electorate.Voters {
			a, err := n.askRenewal(ctx, seat.Key, renewRequest{renewFormat, v.Order.Generation, v.Order.Index})
			if succession && errors.Is(err, errCannotConfirm) {
				err = n.pull(ctx, seat.Key, "")
				a.Newer = n.keeper.View().Pointer() != v.Pointer()
			}
			switch {
			case err != nil:
				a.Refusal = err.Error()
			case a.Newer:
				newer = true
				if err := n.pull(ctx, seat.Key, ""); err != nil {
					a.Refusal = err.Error()
				}
			case a.Refusal == "":
				yes++
				continue
			}
			why = append(why, fmt.Sprintf("%s: %s", v.NameOf(seat.Member), a.Refusal))
		}
		if yes >= order.Quorum(len(v.Electorate.Voters)) {
			return v, nil
		}
		now := n.keeper.View()
		if !newer || now.Order.Generation != v.Order.Generation {
			break
		}
		v = now
	}
	next := "if too many are gone for good: starling recover"
	if succession {
		next = "nothing has changed: type it again in a minute"
	}
	return nil, fmt.Errorf("%w: too few deciding robots confirm that this node knows the newest order (%s); %s", ErrRequest, text.Clip(strings.Join(why, "; "), 300), next)
}

func (n *Node) askRenewal(ctx context.Context, to envelope.Key, q renewRequest) (a renewAnswer, err error) {
	var data []byte
	if to == n.key() {
		data, err = n.answerRenew(ctx, to, canonical.Encode(q))
	} else {
		data, err = n.ask(ctx, to, renewProtocol, canonical.Encode(q), maxRenewBytes)
	}
	if errors.Is(err, p2p.ErrRefused) {
		return a, errCannotConfirm
	}
	if err == nil {
		err = canonical.DecodeFormat(data, maxRenewBytes, "renewal", renewFormat, &a)
	}
	return a, err
}

// answerRenew answers an operator.
func (n *Node) answerRenew(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	var q renewRequest
	if err := canonical.DecodeFormat(request, maxRenewBytes, "renewal", renewFormat, &q); err != nil {
		return nil, err
	}
	a := renewAnswer{Format: renewFormat}
	v, r := n.keeper.View(), n.voter.replica.Load()
	m := v.Member(peer)
	switch {
	case m == nil || m.Role != member.Operator:
		a.Refusal = "only an operator may ask"
	case r == nil || v.Generation() != q.Generation:
		a.Refusal = "does not decide for the swarm that was named"
	case !n.voter.renewal.promise(q.Generation, peer, time.Now()):
		a.Refusal = "another operator's node starts the swarm anew; wait ten minutes"
	case !n.voter.renewal.pause(time.Now(), renewPauses*n.time.call):
		a.Refusal = "has decided nothing for a while for this; do it again in a minute"
	case r.State().OrderIndex > q.Index: // looked at after the pause began: nothing new is signed since
		n.voter.renewal.resume() // or that order never gets its certificate
		a.Newer, a.Refusal = true, "has decided more meanwhile; do it again in a minute"
	}
	return canonical.Encode(a), nil
}

// promise tells one operator that it may begin a generation, and no other for a while.
func (w *renewal) promise(generation uint32, to envelope.Key, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.generation == generation && w.by != to && now.Sub(w.at) < renewOnce {
		return false
	}
	if w.generation != generation { // the last pause has served its end
		w.paused = time.Time{}
	}
	w.generation, w.by, w.at = generation, to, now
	return true
}

// pause has the voter decide nothing for a while. After that it decides for as long at least:
// a captured laptop that asks again and again must not hold up the swarm.
func (w *renewal) pause(now time.Time, pause time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch since := now.Sub(w.paused); {
	case since < pause:
	case since < 2*pause:
		return false
	default:
		w.paused = now
	}
	return true
}

// resume ends a pause.
func (w *renewal) resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.paused = time.Time{}
}

// pauses reports whether a voter is to sign nothing just now.
func (w *renewal) pauses(generation uint32, pause time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.generation == generation && time.Since(w.paused) < pause
}
