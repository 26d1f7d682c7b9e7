package reports

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const shareFormat = 1

// shareProtocol carries the last reports of offline robots. An older build refuses it, and keeps showing
// the reports that it has received itself.
var shareProtocol = rpc.Method[sharedReports, shareResponse]{
	Name: "/starling/last-reports/1", Format: shareFormat, Bulk: true, MaxRequest: 2 * MaxMessageBytes, MaxResponse: 16,
}

type sharedReports struct {
	Format  uint           `cbor:"0,keyasint"`
	Reports []sharedReport `cbor:"1,keyasint"`
}

type sharedReport struct {
	Sealed []byte `cbor:"0,keyasint"`
	Age    uint32 `cbor:"1,keyasint"` // seconds since a member received it from the robot
}

type shareResponse struct {
	Format uint `cbor:"0,keyasint"`
}

// A Sharer passes the last reports of offline robots to the operators' laptops. Operators who take turns
// with a fleet that is mostly off would otherwise each see outdated releases.
type Sharer struct {
	Archive *Archive
	RPC     *rpc.Client
}

// A shareState is what one laptop has received since it came online.
type shareState struct {
	since time.Time            // the laptop's gossip.Member.Since
	sent  map[reportKey]uint64 // sequence numbers
	retry time.Time            // of the next attempt after an error
}

// Protocols lists the protocols that the Sharer serves.
func (s *Sharer) Protocols() []rpc.Protocol { return []rpc.Protocol{shareProtocol.Serve(s.handle)} }

// Run shares reports until ctx ends.
func (s *Sharer) Run(ctx context.Context) error {
	c, laptops := s.Archive.Cluster, map[member.Index]*shareState{}
	for ctx.Err() == nil {
		v := c.View()
		if !keepsStates(v) {
			v.Await(ctx, nil)
			continue
		}
		for _, m := range c.Gossip.Members() {
			if m.Index == v.Self || m.State != gossip.Alive || !c.IsPerson(v.KeyOf(m.Index)) {
				continue
			}
			to := laptops[m.Index]
			if to == nil || !to.since.Equal(m.Since) {
				to = &shareState{since: m.Since, sent: map[reportKey]uint64{}}
				laptops[m.Index] = to
			}
			if time.Now().Before(to.retry) {
				continue
			}
			if err := s.send(ctx, v, v.KeyOf(m.Index), to.sent); err != nil {
				to.retry = time.Now().Add(time.Since(to.since) / 2)
				s.Archive.Log.Debug("cannot share the last reports of offline robots", "peer", v.NameOf(m.Index), "err", err)
			}
		}
		async.Sleep(ctx, c.Timing.Report)
	}
	return nil
}

// send sends the reports of offline robots that are not in sent, and adds them to it.
func (s *Sharer) send(ctx context.Context, v *verified.View, to envelope.Key, sent map[reportKey]uint64) error {
	due := slices.DeleteFunc(s.Archive.all(v), func(r archived) bool {
		m := v.Roster.At(r.health.Robot)
		return s.Archive.Cluster.MayBeOnlineAt(r.health.Robot) || m == nil || m.Role != member.Robot || sent[r.key()] == r.health.Sequence
	})
	for batch := range slices.Chunk(due, MaxTogether) {
		q := sharedReports{Format: shareFormat}
		for _, r := range batch {
			q.Reports = append(q.Reports, sharedReport{r.Sealed, uint32(max(0, time.Since(r.At).Seconds()))})
		}
		if _, err := shareProtocol.Call(ctx, s.RPC, to, q); err != nil {
			return err
		}
		for _, r := range batch {
			sent[r.key()] = r.health.Sequence
		}
	}
	return nil
}

// handle archives the valid reports. It fails if there are others, so that the sender retries: this node
// may not have the newest roster yet.
func (s *Sharer) handle(_ context.Context, peer envelope.Key, q *sharedReports) (*shareResponse, error) {
	v := s.Archive.Cluster.View()
	if m := v.Member(peer); m == nil || m.Role == member.Robot || !s.Archive.Cluster.OperatorNode {
		return nil, errors.New("node: only laptops and base stations share reports, and only with laptops")
	}
	var errs []error
	for _, r := range q.Reports {
		h, err := openReport(v, r.Sealed)
		if errs = append(errs, err); err == nil {
			s.Archive.add(archived{Sealed: r.Sealed, At: time.Now().Add(-time.Duration(r.Age) * time.Second), health: h, signer: v.KeyOf(h.Robot)})
		}
	}
	return &shareResponse{shareFormat}, errors.Join(errs...)
}
