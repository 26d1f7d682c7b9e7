package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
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
	Publish func(ctx context.Context, g *errgroup.Group, c *control.Command, receipt []byte)
}

// A Server carries out the commands that this robot receives.
type Server struct {
	ServerConfig
	tickets rpc.Tickets
	queue   chan *job // capacity maxJobs, so a job that is in jobs always fits
	resumed sync.Once
	onSelf  atomic.Bool // executeOnSelf is running

	mu   sync.Mutex // guards jobs and their mutable fields
	jobs []*job     // oldest first
}

// A job is a verified command.
type job struct {
	control.Command
	signed   []byte
	operator string
	program  *component.Runner
	sole     bool         // the robot has no other component
	from     manifest.Ref // the release that ran when the command arrived
	resumed  bool         // an earlier process has carried out the command, and only its result is missing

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
	return []rpc.Protocol{
		protocol.Serve(s.handle), protocol.Fallback.Serve(s.handleOlder),
		lockProtocol.Serve(s.handle), rollbackProtocol.Serve(s.handle), rollbackToProtocol.Serve(s.handle),
	}
}

// Run carries out commands until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	var g errgroup.Group
	s.resumed.Do(s.resume)
	for {
		select {
		case <-ctx.Done():
			return g.Wait()
		case j := <-s.queue:
			s.Publish(ctx, &g, &j.Command, j.receipt)
			g.Go(func() error {
				var result control.Receipt
				var refusal cause.Code
				if finished := false; !j.program.IsSelf() || j.Action.OnLock() || j.resumed {
					result, refusal = s.execute(ctx, j)
				} else if result, refusal, finished = s.executeOnSelf(ctx, j); !finished {
					return nil
				}
				receipt := s.sign(j, result)
				s.Publish(ctx, &g, &j.Command, receipt)
				s.mu.Lock()
				defer s.mu.Unlock()
				j.receipt, j.refusal, j.finished = receipt, refusal, true
				return nil
			})
		}
	}
}

func (s *Server) handle(_ context.Context, peer envelope.Key, q *request) (*response, error) {
	a := response{Format: causeFormat, Sole: len(s.Programs.Components()) == 1}
	var err error
	switch {
	case !s.Cluster.IsPerson(peer):
		err = errors.New(operatorsOnly)
	case q.Step == stepTicket:
		var r *component.Runner
		if r, err = find(s.Programs, q.Component); err == nil {
			a.Component, a.Ticket = r.Name(), s.tickets.Issue(peer, s.Cluster.Timing.Call)
		}
	case q.Step == stepCommand:
		if a.Receipt, err = s.accept(peer, q.Command); err != nil {
			if cause.Of(err).Code == cause.MemberRefused {
				a.Cause = cause.MemberRefused
			}
			s.record("", fmt.Sprintf("a command from %s was ignored: %v", s.Cluster.PeerName(peer), err))
		}
	case q.Step == stepResult:
		s.resumed.Do(s.resume) // the request may arrive before Run starts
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
	case !signedByPerson(v.Roles(), e):
		return nil, errors.New("the command is signed by a CI job, which may only ship releases")
	case c.Robot != s.Cluster.Key():
		return nil, errors.New("the command is for another robot")
	case !s.tickets.Redeem(peer, c.Ticket):
		return nil, errors.New(rpc.LateOrTwice)
	}
	j := &job{Command: *c, signed: signed, sole: len(s.Programs.Components()) == 1}
	if j.program, err = find(s.Programs, c.Component); err != nil {
		return nil, err
	}
	if j.from = j.program.Status().Running; !c.Action.OnLock() {
		if err := checkRestartable(j.program, c.Action); err != nil {
			return nil, err
		}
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
	return fmt.Sprintf("%s requested by %s: %s", c.Describe(), operator, r.Text)
}

// find returns the component that a command may control. An empty name selects the only configured one.
func find(ps *programs.Set, name string) (*component.Runner, error) {
	var names []string
	for _, r := range ps.Components() {
		if names = append(names, r.Name()); name != r.Name() && (name != "" || len(ps.Configured) > 1) {
			continue
		}
		if r.IsSelf() && r.Application() == nil {
			return nil, fmt.Errorf("component %s contains the node itself, and cannot be controlled remotely", r.Name())
		}
		return r, nil
	}
	switch {
	case len(names) == 0:
		return nil, errors.New("this member runs no program")
	case name == "":
		return nil, fmt.Errorf("the robot has several components; select one with --component: %s", strings.Join(names, ", "))
	case name == manifest.AgentComponent:
		return nil, fmt.Errorf("component %s is Starling itself, and cannot be controlled remotely", name)
	case name == fleetconfig.Component:
		return nil, fmt.Errorf("component %s holds settings and has no program", name)
	}
	return nil, fmt.Errorf("the robot has no component %s (its components: %s)", name, strings.Join(names, ", "))
}

// checkRestartable refuses a component that has no program of its own. It still gets tickets, because it
// may have an update lock. It also refuses to stop the node.
func checkRestartable(r *component.Runner, a control.Action) error {
	if a == control.Stop && r.IsSelf() {
		return cause.Errorf(cause.Cause{Code: cause.MemberRefused}, "the program of component %s embeds the node, so it could not be started again remotely", r.Name())
	}
	if script, ok := r.Driver().(*install.Script); ok && script.Capabilities().Reboot {
		return cause.Errorf(cause.Cause{Code: cause.MemberRefused}, "the driver of component %s reboots the robot, so it cannot be controlled remotely", r.Name())
	}
	return nil
}

var pastTense = map[control.Action]string{control.Restart: "restarted", control.Stop: "stopped", control.Start: "started"}

// execute carries out a job, and returns the unsigned receipt with the result, and the cause if
// it is a refusal.
func (s *Server) execute(ctx context.Context, j *job) (control.Receipt, cause.Code) {
	robot := string(s.Cluster.ID())
	switch {
	case j.Action.OnLock():
		return executeOnLock(j, robot)
	case j.Action == control.Rollback:
		return executeRollback(ctx, j, robot)
	}
	r := j.program
	start := wording.StartCommand(robot, j.Component, j.sole)
	var err error
	if j.resumed {
		r.EndRestart(ctx)
	} else {
		err = r.Control(ctx, j.Action, cause.Cause{Code: cause.StoppedRemotely, Detail: "by " + string(j.operator), Command: start})
	}
	if receipt, code, ok := refusedReceipt(j, robot, err); ok {
		return receipt, code
	}
	unchanged := errors.Is(err, component.ErrUnchanged)
	if unchanged {
		err = nil
	}
	if err == nil && j.Action != control.Stop {
		err = r.AwaitRunning(ctx)
	}
	release := strings.TrimSpace(j.Component + " " + r.Status().Running.Version)
	receipt := func(o control.Outcome, next, format string, args ...any) (control.Receipt, cause.Code) {
		return control.Receipt{Outcome: o, Text: fmt.Sprintf(format, args...), Next: next}, ""
	}
	switch {
	case err != nil:
		return receipt(control.Failed, "starling logs "+robot, "the %s of %s on %s failed: %v", j.Action, release, robot, err)
	case unchanged && j.Action == control.Stop:
		return receipt(control.Done, start, "%s is already stopped on %s", release, robot)
	case unchanged:
		return receipt(control.Done, "", "%s is already running on %s", release, robot)
	case j.Action == control.Stop:
		return receipt(control.Done, start, "%s has stopped %s", robot, release)
	}
	return receipt(control.Done, "", "%s has %s %s, and it is running", robot, pastTense[j.Action], release)
}

// refusedReceipt returns the receipt and the cause for err, if it is a refusal.
func refusedReceipt(j *job, robot string, err error) (control.Receipt, cause.Code, bool) {
	refusal, ok := errors.AsType[component.Refusal](err)
	code := refusalCodes[refusal]
	return control.Receipt{
		Outcome: control.Refused, Text: fmt.Sprintf(legacy.CommandRefusedFormat, robot, j.Action.Verb(), j.Component, err),
		Next: legacy.CommandHint(code, robot, wording.StartCommand(robot, j.Component, j.sole)),
	}, code, ok
}

// signedByPerson reports whether e has a signature by a key with the role plan and another role. A job's
// key has only the role plan. Signatures by keys without that role have not been verified.
func signedByPerson(roles order.Roles, e *envelope.Envelope) bool {
	others := slices.Concat(roles.Roster.Keys, roles.Genesis.Keys, roles.Report.Keys, roles.Estop.Keys, roles.EstopClear.Keys)
	return slices.ContainsFunc(e.Signatures, func(s envelope.Signature) bool {
		return slices.Contains(roles.Plan.Keys, s.Key) && slices.Contains(others, s.Key)
	})
}

// executeOnLock is like execute, for a command on the update lock. It changes nothing but the lock, so a
// freeze, a window, a manual stop and the locks of other components still apply.
func executeOnLock(j *job, robot string) (control.Receipt, cause.Code) {
	gate := j.program.Gate()
	lock := gate.State()
	done := func(format string, args ...any) control.Receipt {
		return control.Receipt{Outcome: control.Done, Text: fmt.Sprintf(format, args...)}
	}
	refused := func(why any) control.Receipt {
		return control.Receipt{Outcome: control.Refused, Text: fmt.Sprintf(legacy.CommandRefusedFormat, robot, j.Action, j.Component, why)}
	}
	overridden := slices.ContainsFunc(lock.Leases, func(l install.Lease) bool { return l.Owner == install.OverrideOwner })
	switch {
	case j.Action == control.Release && (!lock.Open || !overridden):
		return done("%s has no operator's permit for %s", robot, j.Component), ""
	case j.Action == control.Release:
		if err := gate.Release(install.OverrideOwner); err != nil {
			return refused(err), ""
		}
		return done("%s has released the operator's permit for %s", robot, j.Component), ""
	case lock.Mode == install.GateNone:
		return done("%s has no update lock for %s, and needs no permit", robot, j.Component), cause.CommandWithoutLock
	case lock.Mode == install.GateHold && !(lock.Declared && j.program.RunsRefusedRelease()):
		return refused(human.WithCause("the update lock is in mode hold, which an operator cannot override", lock.Reason)), cause.CommandLocked
	case j.program.Status().StopCause.Code == cause.StoppedLocally:
		return refused(component.ErrStoppedLocally), cause.CommandAfterLocalStop
	}
	if err := gate.Override(j.Duration(), j.operator+": "+j.Reason); err != nil {
		return refused(err), ""
	}
	return done("%s permits updates and restarts of %s for %s, or until its node restarts", robot, j.Component, human.FormatDuration(j.Duration())), ""
}

// executeRollback is like execute, for a rollback.
func executeRollback(ctx context.Context, j *job, robot string) (control.Receipt, cause.Code) {
	r, from := j.program, j.from
	receipt := func(o control.Outcome, format string, args ...any) control.Receipt {
		return control.Receipt{Outcome: o, Text: fmt.Sprintf(format, args...)}
	}
	var err error
	if !j.resumed {
		from, err = r.RollBack(ctx, assign.Request{Version: j.To, Reason: human.WithCause("requested by "+j.operator, j.Reason)})
	}
	if refusal, ok := errors.AsType[*assign.Refusal](err); ok && refusal.Rule == assign.Stays {
		return receipt(control.Done, "%s already has %s %s", robot, j.Component, j.To), cause.NoPreviousRelease
	} else if ok {
		err = fmt.Errorf("%w: %w", component.ErrNoPrevious, refusal)
	}
	if receipt, code, ok := refusedReceipt(j, robot, err); ok {
		return receipt, code
	}
	if err == nil {
		err = r.AwaitTrial(ctx, from)
	}
	s, state := r.Status(), "stays stopped"
	if errors.Is(err, component.ErrTrialPaused) {
		code := cause.CommandAfterRemoteStop
		if s.StopCause.Code == cause.StoppedLocally {
			code = cause.CommandAfterLocalStop
		}
		return receipt(control.Failed, "%s has switched %s from %s to %s, but %v", robot, j.Component, from.Version, s.Running.Version, err), code
	}
	if err == nil && !s.StopCause.Code.ManualStop() {
		state, err = "is running", r.AwaitRunning(ctx)
	}
	if s = r.Status(); err == nil && s.Running == from {
		err = fmt.Errorf("%s is still installed: %s", s.Running.Version, cause.DescribeRobot(s.Cause))
	}
	if err != nil {
		return receipt(control.Failed, "the rollback of %s from %s on %s failed: %v", j.Component, from.Version, robot, err), ""
	}
	return receipt(control.Done, "%s has rolled back %s from %s to %s, and it %s", robot, j.Component, from.Version, s.Running.Version, state), ""
}
