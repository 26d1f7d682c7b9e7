package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
)

// maxJobs bounds the commands whose receipts a Server keeps. The oldest finished command is dropped.
// If none has finished, the new command is refused.
const maxJobs = 16

// ServerConfig lists the dependencies of a Server.
type ServerConfig struct {
	Cluster  *cluster.State
	Programs *programs.Set
	History  *history.Log
	// Publish sends a signed receipt to the audit logs. It must not block; it may use the group.
	Publish func(ctx context.Context, g *errgroup.Group, receipt []byte)
}

// A Server carries out the commands that this robot receives.
type Server struct {
	ServerConfig
	tickets rpc.Tickets
	queue   chan *job // capacity maxJobs, so a job that is in jobs always fits

	mu   sync.Mutex // guards jobs and their mutable fields
	jobs []*job     // oldest first
}

// A job is a verified command.
type job struct {
	control.Command
	signed   []byte
	operator string
	program  *component.Runner
	sole     bool // the robot has no other component

	receipt  []byte     // the newest signed receipt
	refusal  cause.Code // why the program was left alone
	finished bool
}

// NewServer returns a Server. Commands wait until Run is called.
func NewServer(c ServerConfig) *Server {
	return &Server{ServerConfig: c, queue: make(chan *job, maxJobs)}
}

// Protocols lists the protocols that the Server serves.
func (s *Server) Protocols() []rpc.Protocol {
	return []rpc.Protocol{protocol.Serve(s.handle), protocol.Fallback.Serve(s.handleOlder)}
}

// Run carries out commands until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	var g errgroup.Group
	for {
		select {
		case <-ctx.Done():
			return g.Wait()
		case j := <-s.queue:
			s.Publish(ctx, &g, j.receipt)
			g.Go(func() error {
				result, refusal := execute(ctx, j, string(s.Cluster.ID()))
				receipt := s.sign(j, result)
				s.Publish(ctx, &g, receipt)
				s.mu.Lock()
				defer s.mu.Unlock()
				j.receipt, j.refusal, j.finished = receipt, refusal, true
				return nil
			})
		}
	}
}

func (s *Server) handle(_ context.Context, peer envelope.Key, q *request) (*response, error) {
	a := response{Format: causeFormat, Sole: len(s.Programs.Components) == 1}
	var err error
	switch {
	case !s.Cluster.IsOperator(peer):
		err = errors.New(operatorsOnly)
	case q.Step == stepTicket:
		var r *component.Runner
		if r, err = find(s.Programs, q.Component); err == nil {
			a.Component, a.Ticket = r.Name(), s.tickets.Issue(peer, s.Cluster.Timing.Call)
		}
	case q.Step == stepCommand:
		if a.Receipt, err = s.accept(peer, q.Command); err != nil {
			s.record("", fmt.Sprintf("a command from %s was ignored: %v", s.Cluster.PeerName(peer), err))
		}
	case q.Step == stepResult:
		a.Receipt, a.Cause, err = s.receiptOf(q.Ticket)
	default:
		err = fmt.Errorf("unknown step %d", q.Step)
	}
	if err != nil {
		a.Refusal = err.Error()
	}
	return &a, nil
}

// handleOlder is like handle, for an operator's node that reads only format 1.
func (s *Server) handleOlder(ctx context.Context, peer envelope.Key, q *request) (*response, error) {
	a, err := s.handle(ctx, peer, q)
	if err == nil {
		a.Format, a.Cause, a.Sole = format, "", false
	}
	return a, err
}

// accept verifies a command, queues it, and returns its first receipt.
func (s *Server) accept(peer envelope.Key, signed []byte) ([]byte, error) {
	v := s.Cluster.View()
	c, e, err := control.OpenCommand(signed, v.Swarm, v.Roles().Plan)
	switch {
	case errors.Is(err, envelope.ErrUnsigned):
		return nil, errors.New("the command is not signed by an operator key that the robot trusts")
	case err != nil:
		return nil, fmt.Errorf("invalid command: %w", err)
	case c.Robot != s.Cluster.Key():
		return nil, errors.New("the command is for another robot")
	case !s.tickets.Redeem(peer, c.Ticket):
		return nil, errors.New(rpc.LateOrTwice)
	}
	j := &job{Command: *c, signed: signed, sole: len(s.Programs.Components) == 1}
	if j.program, err = find(s.Programs, c.Component); err != nil {
		return nil, err
	}
	for _, sig := range e.Signatures {
		if slices.Contains(v.Roles().Plan.Keys, sig.Key) { // other signatures have not been verified
			j.operator = cmp.Or(v.Trust.Holder(sig.Key), s.Cluster.PeerName(peer))
		}
	}
	receipt := s.sign(j, control.Receipt{Outcome: control.Pending, Text: fmt.Sprintf("%s has received the command", v.ID)})
	if j.receipt = receipt; !s.add(j) {
		return nil, errors.New("too many commands are in progress; try again later")
	}
	s.queue <- j
	return receipt, nil
}

func (s *Server) add(j *job) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.jobs) == maxJobs {
		i := slices.IndexFunc(s.jobs, func(old *job) bool { return old.finished })
		if i < 0 {
			return false
		}
		s.jobs = slices.Delete(s.jobs, i, i+1)
	}
	s.jobs = append(s.jobs, j)
	return true
}

func (s *Server) receiptOf(ticket string) ([]byte, cause.Code, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range s.jobs {
		if j.Ticket == ticket {
			return j.receipt, j.refusal, nil
		}
	}
	return nil, "", errors.New("the robot has no record of the command; its node may have restarted")
}

// sign records a step of a job in the robot's history, and returns the signed receipt.
func (s *Server) sign(j *job, r control.Receipt) []byte {
	s.record(j.Component, describe(&j.Command, j.operator, &r))
	r.Command = j.signed
	return r.Seal(s.Cluster.View().Swarm).Sign(s.Cluster.PrivateKey).Encode()
}

func (s *Server) record(component, text string) {
	s.History.Record(model.Event{Kind: eventKind, Member: string(s.Cluster.ID()), Component: component, Text: text})
}

// eventKind is the kind of the history events about remote commands.
const eventKind = "remote-command"

func describe(c *control.Command, operator string, r *control.Receipt) string {
	return fmt.Sprintf("%s of %s requested by %s: %s", c.Action, c.Component, operator, r.Text)
}
