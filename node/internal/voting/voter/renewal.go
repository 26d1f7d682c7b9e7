package voter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
)

const (
	renewFormat      = 1
	maxRenewBytes    = 512
	renewPauseCalls  = 3                // length of the signing pause, in multiples of Timing.Call
	renewPromiseTime = 10 * time.Minute // how long the voter refuses other operators' nodes

)

// renewProtocol prepares a new generation. A voter confirms that the requester knows its newest
// order, and briefly stops signing so that the generation can start from that order.
var renewProtocol = rpc.Method[renewRequest, renewResponse]{
	Name: "/starling/renew/1", Format: renewFormat, MaxRequest: maxRenewBytes, MaxResponse: maxRenewBytes,
}

// errRenewing is returned by Voter.check while signing is paused because an operator is starting a
// new generation.
var errRenewing = errors.New("an operator is re-bootstrapping the swarm")

// errCannotConfirm means that the voter's build does not support renewProtocol.
var errCannotConfirm = errors.New("its version of Starling is too old to confirm the swarm state; update it")

type renewRequest struct {
	Format     uint   `cbor:"0,keyasint"`
	Generation uint32 `cbor:"1,keyasint"`
	Index      uint64 `cbor:"2,keyasint"` // index of the newest order that the requester knows
}

type renewResponse struct {
	Format  uint   `cbor:"0,keyasint"`
	Newer   bool   `cbor:"1,keyasint"` // the voter has a newer order, which the requester must pull first
	Refusal string `cbor:"2,keyasint"` // human-readable reason; empty means confirmed
}

// A Renewal records which operator's node this voter has allowed to start a new generation.
type Renewal struct {
	mu         sync.Mutex // guards the fields below
	generation uint32
	by         envelope.Key
	at         time.Time
	paused     time.Time // start of the signing pause; zero if there is none
}

// Promise reserves the right to start a new generation for one operator's node. It returns false if
// this voter has given that right to another node within the last renewPromiseTime.
func (w *Renewal) Promise(generation uint32, to envelope.Key, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.generation == generation && w.by != to && now.Sub(w.at) < renewPromiseTime {
		return false
	}
	if w.generation != generation { // the previous pause belongs to another generation
		w.paused = time.Time{}
	}
	w.generation, w.by, w.at = generation, to, now
	return true
}

// pause suspends this voter's signing for the given duration, and reports whether signing is now
// paused. It does not extend a pause that is in progress. After a pause has ended, it refuses to
// pause again until the same duration has passed. This keeps a compromised laptop from blocking the
// swarm with repeated requests.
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

// isPaused reports whether signing is paused for the generation.
func (w *Renewal) isPaused(generation uint32, pause time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.generation == generation && time.Since(w.paused) < pause
}

// ConfirmNewest queries the voters until a quorum confirms that no order is newer than the returned
// view. The parameter succession is true during a key rotation. In that case a voter that does not
// support renewProtocol can also confirm: a successful pull of its documents counts as its
// confirmation.
func (vt *Voter) ConfirmNewest(ctx context.Context, v *verified.View, succession bool) (*verified.View, error) {
	const rounds = 5 // the voters may decide more orders in the meantime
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
	next := wording.ChooseVotersHint
	if succession {
		next = "nothing was changed; run the command again in a minute"
	}
	return nil, fmt.Errorf("%w: too few voters confirmed that this node has the newest swarm state (%s); %s", nodeerr.ErrRequest, human.Clip(strings.Join(why, "; "), 300), next)
}

func (vt *Voter) requestRenewal(ctx context.Context, to envelope.Key, q renewRequest) (renewResponse, error) {
	switch a, err := renewProtocol.Call(ctx, vt.RPC, to, q); {
	case errors.Is(err, p2p.ErrRefused):
		return renewResponse{}, errCannotConfirm
	case err != nil:
		return renewResponse{}, err
	default:
		return *a, nil
	}
}

// handleRenewal serves renewProtocol to an operator's node.
func (vt *Voter) handleRenewal(_ context.Context, peer envelope.Key, q *renewRequest) (*renewResponse, error) {
	a := renewResponse{Format: renewFormat}
	v, r := vt.Cluster.View(), vt.Replica()
	switch {
	case !vt.Cluster.IsPerson(peer):
		a.Refusal = "only an operator may re-bootstrap the swarm"
	case r == nil || v.Generation() != q.Generation:
		a.Refusal = "not a voter in this generation of the swarm"
	case !vt.Renewal.Promise(q.Generation, peer, time.Now()):
		a.Refusal = "another operator's node is re-bootstrapping the swarm; wait ten minutes"
	case !vt.Renewal.pause(time.Now(), renewPauseCalls*vt.Cluster.Timing.Call):
		a.Refusal = "the previous attempt was too recent; try again in a minute"
	case r.State().OrderIndex > q.Index: // checked after the pause began, so nothing newer can be signed
		vt.Renewal.resume() // otherwise that order would never be certified
		a.Newer, a.Refusal = true, "the swarm state has changed in the meantime; try again in a minute"
	}
	return &a, nil
}
