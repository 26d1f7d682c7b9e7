package voter

import (
	"context"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
)

const (
	witnessFormat   = 1
	maxWitnessBytes = 320
)

// witnessProtocol requests a voter's rollout.Witness.
var witnessProtocol = rpc.Method[witnessMessage, witnessMessage]{
	Name: "/starling/witness/1", Format: witnessFormat, MaxRequest: maxWitnessBytes, MaxResponse: maxWitnessBytes,
	VotersOnly: true, Idempotent: true,
}

// A witnessMessage holds only the rollout's ID in a request.
type witnessMessage struct {
	Format  uint            `cbor:"0,keyasint"`
	Witness rollout.Witness `cbor:"1,keyasint"`
}

// witnesses lets the voters confirm to each other which robots are offline.
type witnesses struct{ *Voter }

// handle signs the list of robots that this voter cannot reach.
func (ws witnesses) handle(_ context.Context, _ envelope.Key, m *witnessMessage) (*witnessMessage, error) {
	r := ws.Replica()
	if r == nil {
		return nil, nodeerr.ErrStarting
	}
	s := r.State()
	if id, needed := s.NeedsWitnesses(); !needed || id != m.Witness.Rollout { // or a leader could collect lists in advance
		return nil, nodeerr.ErrStarting
	}
	own := presence{Config: &ws.Config, since: ws.Cluster.Started}
	m.Witness = s.NewWitness(m.Witness.Rollout, own.offline(nil), ws.Cluster.PrivateKey)
	return m, nil
}

// collect runs on the leader. After a signal on due, it sends the voters' lists to out at intervals
// for as long as a rollout needs them, and then an empty list.
func (ws witnesses) collect(ctx context.Context, r *consensus.Replica, due <-chan struct{}, out chan<- []rollout.Witness) {
	for needed := false; ; {
		if !needed {
			select {
			case <-ctx.Done():
				return
			case <-due:
			}
		}
		async.Sleep(ctx, ws.Cluster.Timing.Retry/2) // the followers must apply the leader's list first
		var all []rollout.Witness
		var id uint64
		if id, needed = r.State().NeedsWitnesses(); needed {
			all = ws.request(ctx, r.State(), id)
		}
		select {
		case <-ctx.Done():
			return
		case out <- all:
		}
	}
}

// request returns the lists of the voters that respond.
func (ws witnesses) request(ctx context.Context, s *rollout.State, id uint64) []rollout.Witness {
	request := witnessMessage{Format: witnessFormat, Witness: rollout.Witness{Rollout: id}}
	all := make([]rollout.Witness, len(s.Electorate.Voters))
	var requests sync.WaitGroup
	for i, seat := range s.Electorate.Voters {
		requests.Go(func() {
			m, err := witnessProtocol.Call(ctx, ws.RPC, seat.Key, request)
			if err != nil {
				ws.Log.Debug("a voter did not send its list of offline robots", "member", seat.Member, "err", err)
				return
			}
			all[i] = m.Witness
		})
	}
	requests.Wait()
	return slices.DeleteFunc(all, func(w rollout.Witness) bool { return w.Rollout != id })
}
