package voter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
)

const (
	// resignAttempts is the number of changes for which a voter delays its shutdown. At the end of a
	// shift, the other voters' changes come first.
	resignAttempts = 2
	// resignInterval is how often a voter repeats its resignation.
	resignInterval = 250 * time.Millisecond
	// maxShortlist limits the candidates that the leader probes at once.
	maxShortlist = 16
)

var errNoTaker = errors.New("no member can take over the seat")

// handOver holds what a voter has learnt about the members during a hand-over. Every entry expires
// after changeTimeout, and there is at most one per member.
type handOver struct {
	// probeTimeout replaces the usual timeout of probes. Many members shut down at the end of a shift,
	// and gossip may not have reported that yet.
	probeTimeout time.Duration

	mu       sync.Mutex // guards the fields below; never held across I/O
	resigned map[envelope.Key]resignation
	unready  map[envelope.Key]time.Time // members that failed a brief probe
}

// newHandOver scales the timeouts with the profile. They stay within systemd's 90 s for a stop.
func newHandOver(t cluster.Timing) handOver {
	return handOver{probeTimeout: min(max(t.Call/10, time.Second), 6*time.Second), resigned: map[envelope.Key]resignation{}, unready: map[envelope.Key]time.Time{}}
}

// changeTimeout limits one change of voters.
func (h *handOver) changeTimeout() time.Duration { return 5 * h.probeTimeout }

type resignation struct {
	at       time.Time
	declined bool // the leader has found no change that would free the seat
}

// resign records a voter's resignation, and returns errNoTaker if it was declined.
func (h *handOver) resign(k envelope.Key) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.expire()
	if h.resigned[k].declined {
		return errNoTaker
	}
	h.resigned[k] = resignation{at: time.Now()}
	return nil
}

// decline declines the resignations that s contains.
func (h *handOver) decline(s *electorate.Snapshot) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, v := range s.State.Electorate.Voters {
		if s.Members[v.Member].Resigned {
			h.resigned[v.Key] = resignation{at: time.Now(), declined: true}
		}
	}
}

// markUnready records that a member has failed a brief probe.
func (h *handOver) markUnready(k envelope.Key) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unready[k] = time.Now()
}

// addTo marks the voters that have resigned in s, and excludes the members that failed a probe.
func (h *handOver) addTo(s *electorate.Snapshot) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.expire()
	for _, v := range s.State.Electorate.Voters {
		at := s.Members[v.Member]
		_, at.Resigned = h.resigned[v.Key]
		s.Members[v.Member] = at
	}
	for _, m := range s.Roster.Members {
		if _, ok := h.unready[m.Key]; ok {
			s.Excluded[m.Index] = true
		}
	}
}

// expire removes old entries. The caller must hold mu.
func (h *handOver) expire() {
	maps.DeleteFunc(h.resigned, func(_ envelope.Key, r resignation) bool { return time.Since(r.at) > h.changeTimeout() })
	maps.DeleteFunc(h.unready, func(_ envelope.Key, at time.Time) bool { return time.Since(at) > h.changeTimeout() })
}

// Resign asks the other voters to give this node's seat to another member, and waits until they have
// done so. It returns nil at once if the node has no seat or is meant to keep it. After an error the
// node is still a voter. Cluster.Leaving must be set, so that the node accepts no new seat.
func (vt *Voter) Resign(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, resignAttempts*vt.handOver.changeTimeout())
	defer cancel()
	r, v := vt.Replica(), vt.Cluster.View()
	if r == nil || v.Order.Level < feature.VoterHandOver || policy.Of(v.Roster).FixedVoters {
		return nil
	}
	if !v.IsVoter() { // the node was invited, and the change may be about to complete
		v.Await(ctx, time.After(vt.handOver.probeTimeout))
		v = vt.Cluster.View()
	}
	if !v.IsVoter() || len(v.Electorate.Voters) == 1 {
		return nil
	}
	for ctx.Err() == nil {
		v = vt.Cluster.View()
		// After the change, this round lets the voters pull its certificate, which may exist only here.
		if err := vt.announceResignation(ctx, v); !v.IsVoter() {
			return nil
		} else if err != nil && vt.Cluster.View().Electorate.Version == v.Electorate.Version {
			return err
		}
		v.Await(ctx, time.After(resignInterval))
	}
	return fmt.Errorf("the voters have not replaced this voter in time: %w", ctx.Err())
}

// announceResignation sends the resignation to every voter, because each one checks it before it
// endorses a change. It returns an error if waiting is useless.
func (vt *Voter) announceResignation(ctx context.Context, v *verified.View) error {
	ctx, cancel := context.WithTimeout(ctx, vt.handOver.probeTimeout)
	defer cancel()
	responses := make(chan *electorate.Response, len(v.Electorate.Voters))
	for _, seat := range v.Electorate.Voters {
		go func() {
			a, err := vt.RequestSeat(ctx, seat.Key, electorate.Request{Kind: electorate.Resign, Generation: v.Generation(), Version: v.Electorate.Version})
			if err != nil {
				vt.Log.Debug("resignation not delivered", "member", seat.Member, "err", err)
				responses <- nil
			} else {
				responses <- &a
			}
		}()
	}
	reached, declined := 0, false
	for range v.Electorate.Voters {
		if a := <-responses; a != nil {
			reached, declined = reached+1, declined || a.Refusal != ""
		}
	}
	switch q := order.Quorum(len(v.Electorate.Voters)); {
	case declined:
		return errNoTaker
	case reached < q:
		return fmt.Errorf("%d of %d voters are reachable, but a change needs %d", reached, len(v.Electorate.Voters), q)
	}
	return nil
}

// acceptResignation handles the request Resign. It returns an error only if the voter need not wait.
func (vt *Voter) acceptResignation(ctx context.Context, peer envelope.Key, q *electorate.Request) error {
	v := vt.Cluster.View()
	if v.Generation() != q.Generation || v.Electorate == nil || v.Electorate.Seat(peer) < 0 && v.Electorate.Version >= q.Version {
		return nil
	}
	err := vt.handOver.resign(peer)
	if v.Electorate.Version < q.Version {
		if err := vt.Syncer.Pull(ctx, peer, ""); err != nil {
			vt.Log.Debug("cannot pull the swarm state", "peer", peer.Short(), "err", err)
		}
	}
	async.Signal(vt.wakeLeader)
	return err
}

// survey prepares the leader's decision in a hand-over. It probes the voters and the best candidates
// at once, so that the members that are already off cost only one timeout. It reports whether
// the results have outdated the snapshot. Without candidates, it marks connected members as online.
func (vt *Voter) survey(ctx context.Context, s *electorate.Snapshot) (outdated bool) {
	members := s.Shortlist(maxShortlist)
	if len(members) == 0 {
		// Gossip can take a minute to report a member that has returned. A connection is a weaker sign,
		// because it outlasts a power cut.
		for _, k := range vt.RPC.Control.Connected() {
			if m := s.Roster.ByKey(k); m != nil {
				at := s.Members[m.Index]
				at.Uptime = max(at.Uptime, 1)
				s.Members[m.Index] = at
			}
		}
		members = s.Shortlist(cluster.MaxPeers)
	}
	for _, v := range s.State.Electorate.Voters {
		if m := s.Roster.At(v.Member); m != nil && !s.Excluded[v.Member] {
			members = append(members, m)
			outdated = outdated || s.Members[v.Member].Unreachable > 0 // it may have returned
		}
	}
	return len(vt.probeBriefly(ctx, s, members)) < len(members) || outdated
}

// probeBriefly probes members with probeTimeout. It returns the responses of the voters whose replica
// runs and of the other members that are ready. The rest are not probed again in this hand-over.
func (vt *Voter) probeBriefly(ctx context.Context, s *electorate.Snapshot, members []*member.Member) map[member.Index]electorate.Response {
	ctx, cancel := context.WithTimeout(ctx, vt.handOver.probeTimeout)
	defer cancel()
	responses := vt.probeAll(ctx, members)
	if errors.Is(ctx.Err(), context.Canceled) {
		return responses
	}
	for _, m := range members {
		a, seat := responses[m.Index], s.State.Electorate.Seat(m.Key)
		if seat < 0 && !a.Ready || seat >= 0 && a.Server != s.State.Electorate.Voters[seat].Server {
			vt.handOver.markUnready(m.Key)
			delete(responses, m.Index)
		}
	}
	return responses
}
