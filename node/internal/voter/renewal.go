package voter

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
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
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

)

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

// Renewal is whom a voter has told that a new generation may begin.
type Renewal struct {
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

// ConfirmNewest asks the voters, until a quorum has said that nothing is newer than the view
// it returns. For a succession it is enough that a build which cannot say so has told what it knows.
func (vt *Voter) ConfirmNewest(ctx context.Context, v *verified.View, succession bool) (*verified.View, error) {
	const rounds = 5 // something may be decided meanwhile
	var why []string
	for range rounds {
		yes, newer := 0, false
		why = why[:0]
		for _, seat := range v.Electorate.Voters {
			a, err := vt.requestRenewal(ctx, seat.Key, renewRequest{renewFormat, v.Order.Generation, v.Order.Index})
			if succession && errors.Is(err, errCannotConfirm) {
				err = vt.Syncer.Pull(ctx, seat.Key, "")
				a.Newer = vt.Cluster.View().Pointer() != v.Pointer()
			}
			switch {
			case err != nil:
				a.Refusal = err.Error()
			case a.Newer:
				newer = true
				if err := vt.Syncer.Pull(ctx, seat.Key, ""); err != nil {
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
		now := vt.Cluster.View()
		if !newer || now.Order.Generation != v.Order.Generation {
			break
		}
		v = now
	}
	next := "if too many are gone for good: starling recover"
	if succession {
		next = "nothing has changed: type it again in a minute"
	}
	return nil, fmt.Errorf("%w: too few deciding robots confirm that this node knows the newest order (%s); %s", model.ErrRequest, text.Clip(strings.Join(why, "; "), 300), next)
}

func (vt *Voter) requestRenewal(ctx context.Context, to envelope.Key, q renewRequest) (a renewAnswer, err error) {
	data, err := vt.RPC.CallAny(ctx, to, renewProtocol, canonical.Encode(q), maxRenewBytes)
	if errors.Is(err, p2p.ErrRefused) {
		return a, errCannotConfirm
	}
	if err == nil {
		err = canonical.DecodeFormat(data, maxRenewBytes, "renewal", renewFormat, &a)
	}
	return a, err
}

// handleRenewal answers an operator.
func (vt *Voter) handleRenewal(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	var q renewRequest
	if err := canonical.DecodeFormat(request, maxRenewBytes, "renewal", renewFormat, &q); err != nil {
		return nil, err
	}
	a := renewAnswer{Format: renewFormat}
	v, r := vt.Cluster.View(), vt.Replica()
	m := v.Member(peer)
	switch {
	case m == nil || m.Role != member.Operator:
		a.Refusal = "only an operator may ask"
	case r == nil || v.Generation() != q.Generation:
		a.Refusal = "does not decide for the swarm that was named"
	case !vt.Renewal.Promise(q.Generation, peer, time.Now()):
		a.Refusal = "another operator's node starts the swarm anew; wait ten minutes"
	case !vt.Renewal.pause(time.Now(), renewPauses*vt.Cluster.Timing.Call):
		a.Refusal = "has decided nothing for a while for this; do it again in a minute"
	case r.State().OrderIndex > q.Index: // looked at after the pause began: nothing new is signed since
		vt.Renewal.resume() // or that order never gets its certificate
		a.Newer, a.Refusal = true, "has decided more meanwhile; do it again in a minute"
	}
	return canonical.Encode(a), nil
}

// Promise tells one operator that it may begin a generation, and no other for a while.
func (w *Renewal) Promise(generation uint32, to envelope.Key, now time.Time) bool {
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
func (w *Renewal) pause(now time.Time, pause time.Duration) bool {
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
func (w *Renewal) resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.paused = time.Time{}
}

// pauses reports whether a voter is to sign nothing just now.
func (w *Renewal) pauses(generation uint32, pause time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.generation == generation && time.Since(w.paused) < pause
}
