package reports

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// In a small swarm each robot sends its reports directly to all voters and operators, which is
// fastest. In a large swarm each recipient would need a connection to every robot, or a new
// connection per report, whose handshake is twenty times the size of the report. So each robot
// reports to one voter, which forwards the reports of many robots in one message.
//
// A compromised voter can withhold reports. The robots then appear silent, which never lets a
// rollout advance. Robots switch to another voter after a while, and sooner during a rollout, where
// a long silence counts as a failure. A failure report always goes to all recipients, even in a
// large swarm.

// handleReports receives a batch of health reports. Reports that come directly from their own robot
// are queued for forwarding. One invalid report does not cause the others to be rejected, because a
// batch may include a robot that this node does not know yet.
func (rs *Service) handleReports(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	r, err := DecodeMessage(request)
	if err != nil {
		return nil, err
	}
	v := rs.Cluster.View()
	var errs []error
	for _, sealed := range r.Sealed {
		h, err := openReport(v, sealed)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		// Only reports that the table accepts are forwarded. That excludes replayed old reports,
		// and components beyond the limit per robot.
		own := v.KeyOf(h.Robot) == peer
		routine := own && rs.isRoutine(v, h)
		if rs.accept(h, sealed, false) && own {
			rs.Relay.Add(h, sealed, routine)
		} else if own {
			rs.sendNewerReport(ctx, peer, h)
		}
	}
	if len(errs) == len(r.Sealed) {
		return nil, errors.Join(errs...)
	}
	return nil, nil
}

// Forward sends the reports that this voter has queued to the other voters and the operators.
func (rs *Service) Forward(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(rpc.MaxPushes)
	for {
		select {
		case <-ctx.Done():
			return g.Wait()
		case <-rs.Relay.Waiting:
		}
		rs.awaitBatch(ctx)
		for _, r := range rs.Relay.Take() {
			for _, to := range rs.Cluster.ReportRecipients() {
				g.TryGo(func() error {
					if err := rs.relayTo(ctx, to, r); err != nil && ctx.Err() == nil {
						rs.Log.Debug("cannot forward health reports", "reports", len(r.Sealed), "peer", to.Short(), "err", err)
					}
					return nil
				})
			}
		}
	}
}

// relayTo sends reports to another voter or an operator. It does not retry, because the robots
// repeat their reports.
func (rs *Service) relayTo(ctx context.Context, to envelope.Key, r *Message) error {
	_, err := rs.RPC.Call(ctx, to, BatchProtocol, r.Encode(), 16)
	if !errors.Is(err, p2p.ErrRefused) {
		return err
	}
	for _, sealed := range r.Sealed { // an older build without BatchProtocol
		if _, err := rs.RPC.Call(ctx, to, reportProtocol, sealed, 16); err != nil {
			return err
		}
	}
	return nil
}

// A Relay queues the reports that a voter must forward: the newest of each robot and component.
// Only new reports of members are added, so the roster and member.MaxComponents bound its size.
type Relay struct {
	Waiting chan struct{} // signals that reports are queued; capacity 1
	Urgent  chan struct{} // signals that a queued report is not routine; capacity 1

	mu     sync.Mutex        // guards the fields below
	sealed [][]byte          // in order of arrival
	at     map[reportKey]int // index into sealed
}

// A reportKey identifies one component of a robot.
type reportKey struct {
	robot     member.Index
	component string
}

// NewRelay returns an empty Relay.
func NewRelay() *Relay {
	return &Relay{Waiting: make(chan struct{}, 1), Urgent: make(chan struct{}, 1), at: map[reportKey]int{}}
}

// Add queues a report. It replaces a queued report of the same robot and component.
func (p *Relay) Add(h *member.Health, sealed []byte, routine bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !routine {
		async.Signal(p.Urgent)
	}
	of := reportKey{h.Robot, h.Component}
	if i, has := p.at[of]; has {
		p.sealed[i] = sealed
		return
	}
	p.at[of] = len(p.sealed)
	p.sealed = append(p.sealed, sealed)
	async.Signal(p.Waiting)
}

// Take removes all queued reports and returns them as messages.
func (p *Relay) Take() []*Message {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []*Message
	for batch := range slices.Chunk(p.sealed, MaxTogether) {
		out = append(out, &Message{Format: Format, Sealed: batch})
	}
	p.sealed, p.at = nil, map[reportKey]int{}
	select {
	case <-p.Urgent:
	default:
	}
	return out
}

// Repeats reports whether h merely repeats the earlier report, which is the first argument. This is
// the case if the robot is not updating, and h differs only in its sequence number, its metrics and
// a longer healthy time. A new state of the program is never a repeat.
func Repeats(before, h member.Health) bool {
	if h.Phase != member.Committed && h.Phase != member.Idle || h.Healthy < before.Healthy || h.Program() != before.Program() {
		return false
	}
	h.Sequence, h.Healthy, h.Metrics = before.Sequence, before.Healthy, before.Metrics
	return reflect.DeepEqual(before, h)
}

const (
	// MaxBytes bounds one pushed health report.
	MaxBytes = 512
	// MaxTogether limits the reports in one Message.
	MaxTogether = 64
	Format      = 1 // the format version of a Message
	// MaxMessageBytes bounds a Message.
	MaxMessageBytes = MaxTogether*(MaxBytes+3) + 16
)

// A Message carries signed health reports: either the sender's own report, or a batch that a voter
// forwards.
type Message struct {
	Format uint     `cbor:"0,keyasint"`
	Sealed [][]byte `cbor:"1,keyasint"`
}

// Encode returns the wire form of r.
func (r *Message) Encode() []byte { return canonical.Encode(r) }

// DecodeMessage decodes a Message and checks the number of reports. It does not verify them.
func DecodeMessage(data []byte) (*Message, error) {
	var r Message
	if err := canonical.DecodeFormat(data, MaxMessageBytes, "reports", Format, &r); err != nil {
		return nil, err
	}
	if len(r.Sealed) == 0 || len(r.Sealed) > MaxTogether {
		return nil, fmt.Errorf("node: %d reports in one message, expected 1 to %d", len(r.Sealed), MaxTogether)
	}
	return &r, nil
}

// openReport verifies a received report. It rejects a feature level that needs more than 32 bits.
// A 32-bit voter cannot decode such a report, so in the log it would make the voters' states differ.
// The check is not part of member.OpenHealth, because that would change how old logs are applied.
func openReport(v *verified.View, sealed []byte) (*member.Health, error) {
	h, _, err := member.OpenHealth(sealed, v.Swarm, v.KeyOf)
	if err == nil && uint64(h.Level) >= 1<<32 {
		return nil, fmt.Errorf("%w health report of member %d: feature level %d", member.ErrInvalid, h.Robot, h.Level)
	}
	return h, err
}
