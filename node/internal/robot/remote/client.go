package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// silentCalls is for how many request timeouts a robot may be unreachable during a command.
const silentCalls = 3

// A Client sends an operator's commands to robots.
type Client struct {
	Cluster *cluster.State
	RPC     *rpc.Client
	History *history.Log
	Auditor *Auditor
}

// Ticket requests a ticket for a component of a robot. An empty name selects its only component.
func (cl *Client) Ticket(ctx context.Context, id member.ID, name string) (*model.ProgramTicket, error) {
	m, err := cl.robot(id)
	if err != nil {
		return nil, err
	}
	if name != "" && !manifest.ValidName(name) {
		return nil, fmt.Errorf("%w: %q is not a valid component name", nodeerr.ErrRequest, name)
	}
	a, err := protocol.CallForUser(ctx, cl.RPC, m, request{Format: format, Step: stepTicket, Component: name})
	switch {
	case err != nil:
		return nil, err
	case a.Refusal != "":
		return nil, rpc.Refused(id, a.Refusal)
	case !manifest.ValidName(a.Component) || name != "" && a.Component != name:
		return nil, fmt.Errorf("%s sent a ticket for another component", id)
	}
	return &model.ProgramTicket{Schema: model.ProgramTicketSchema, Component: a.Component, Ticket: a.Ticket}, nil
}

// Send delivers a signed command and waits for its result. It never sends the command twice. The outcome is
// control.Pending if a rollback's trial waits for a stopped program.
func (cl *Client) Send(ctx context.Context, id member.ID, signed []byte) (*model.ProgramResult, error) {
	m, err := cl.robot(id)
	if err != nil {
		return nil, err
	}
	v := cl.Cluster.View()
	c, _, err := control.OpenCommand(signed, v.Swarm, v.Roles().Plan)
	if err != nil {
		return nil, err
	}
	r, err := cl.await(ctx, m, c, signed)
	if err != nil {
		return nil, err
	}
	cl.History.Record(model.Event{Kind: eventKind, Member: string(id), Component: c.Component, Text: describe(c, string(v.ID), r)})
	return &model.ProgramResult{
		Schema: model.ProgramResultSchema, Node: string(id), Component: c.Component, Action: c.Action, Outcome: r.Outcome, Text: r.Text, Next: r.Next,
	}, nil
}

// await sends the command, and then requests its receipt until that is final. A lost response is
// harmless, because the next request shows whether the robot has the command.
func (cl *Client) await(ctx context.Context, m *member.Member, c *control.Command, signed []byte) (*control.Receipt, error) {
	t, lastResponse := cl.Cluster.Timing, time.Now()
	method := &protocol
	switch {
	case c.Action.OnLock():
		method = &lockProtocol
	case c.To != "":
		method = &rollbackToProtocol
	case c.Action == control.Rollback:
		method = &rollbackProtocol
	}
	for q := (request{Format: format, Step: stepCommand, Command: signed}); ; q = (request{Format: format, Step: stepResult, Ticket: c.Ticket}) {
		switch a, err := method.CallForUser(ctx, cl.RPC, m, q); {
		case errors.Is(err, nodeerr.ErrNotSpoken) && q.Step == stepCommand:
			return nil, err
		case err == nil && a.Refusal != "" && a.Cause == cause.MemberRefused:
			return nil, rpc.Refused(m.ID, a.Refusal)
		case err == nil && a.Refusal != "" && q.Step == stepCommand:
			return &control.Receipt{Outcome: control.Refused, Text: fmt.Sprintf("%s ignored the command: %s", m.ID, a.Refusal)}, nil
		case err == nil && a.Refusal != "":
			return &control.Receipt{Outcome: control.Failed, Text: "the result is unknown: " + a.Refusal, Next: "starling node show " + string(m.ID)}, nil
		case err == nil:
			r, err := cl.record(m, c, signed, a)
			if err != nil {
				return nil, err
			}
			if r.Outcome != control.Pending {
				if isPaused(c, r, a) {
					r.Outcome = control.Pending
				}
				return r, nil
			}
			lastResponse = time.Now()
		case time.Since(lastResponse) > silentCalls*t.Call:
			return nil, fmt.Errorf("%w; it may still carry out the %s", err, c.Action)
		}
		if !async.Sleep(ctx, t.Retry/2) {
			return nil, ctx.Err()
		}
	}
}

// isPaused reports whether a receipt is about a rollback whose trial waits for a stopped program. Released
// builds have no final outcome for that, so the robot reports a failure with a cause.
func isPaused(c *control.Command, r *control.Receipt, a *response) bool {
	return c.Action == control.Rollback && r.Outcome == control.Failed && (a.Cause == cause.CommandAfterRemoteStop || a.Cause == cause.CommandAfterLocalStop)
}

// record verifies the receipt for a command, and adds it to this node's audit log. It returns the
// receipt with this node's own hint.
func (cl *Client) record(m *member.Member, c *control.Command, command []byte, a *response) (*control.Receipt, error) {
	r, err := control.OpenReceipt(a.Receipt, cl.Cluster.View().Swarm, m.Key)
	if err == nil && !bytes.Equal(r.Command, command) {
		err = errors.New("it is about another command")
	}
	if err != nil {
		return nil, fmt.Errorf("%s sent an invalid receipt: %s", m.ID, human.OneLine(err.Error(), maxRefusalBytes))
	}
	cl.Auditor.Recorder.RecordReceipt(recordKind(c), m.Index, a.Receipt, true)
	r.Next = deriveHint(c, string(m.ID), r, a)
	return r, nil
}

// robot returns the member that a command is for, if this node may send commands.
func (cl *Client) robot(id member.ID) (*member.Member, error) {
	m, err := cl.RPC.MemberForOperator(id, operatorsOnly)
	switch {
	case err != nil:
		return nil, err
	case !cl.Cluster.IsOperator(cl.Cluster.Key()): // not even for its own program
		return nil, fmt.Errorf("%w: %s", nodeerr.ErrNotOperator, operatorsOnly)
	case m.Role != member.Robot:
		return nil, fmt.Errorf("%w: %s is a base station or a laptop, and runs no program", nodeerr.ErrRequest, id)
	}
	return m, nil
}

// refusalCodes holds the refusals that have a hint of their own.
var refusalCodes = map[component.Refusal]cause.Code{
	component.ErrStoppedLocally:  cause.CommandAfterLocalStop,
	component.ErrStoppedRemotely: cause.CommandAfterRemoteStop,
	component.ErrSwitching:       cause.CommandDuringUpdate,
	component.ErrLocked:          cause.CommandLocked,
	component.ErrNoPermit:        cause.CommandNotPermitted,
	component.ErrHook:            cause.CommandRefusedByHook,
	component.ErrNoPrevious:      cause.NoPreviousRelease,
}

// deriveHint returns the next step after the receipt r for the command c, which came in the response a.
// Operators copy hints into their shells, so the robot can only select one of this node's own texts.
func deriveHint(c *control.Command, robot string, r *control.Receipt, a *response) string {
	start := func(sole bool) string { return wording.StartCommand(robot, c.Component, sole) }
	code, sole := a.Cause, a.Sole
	if a.Format < causeFormat {
		code, sole = legacy.CommandRefusal(r.Next, robot, start)
	}
	switch {
	case r.Outcome == control.Failed && !isPaused(c, r, a):
		return "starling logs " + robot
	case r.Outcome == control.Done && c.Action == control.Stop:
		return start(sole)
	case r.Outcome == control.Done && c.Action == control.Permit && code != cause.CommandWithoutLock:
		return "the permit lasts even if the program recovers and the robot moves; to end it early, run: " +
			wording.RobotCommand("lock release", robot, c.Component, sole)
	case r.Outcome == control.Done && c.Action == control.Rollback && code == "": // with a cause, nothing has changed
		return "to undo the rollback, run: " + wording.RobotCommand("node retry", robot, c.Component, sole)
	case r.Outcome == control.Done:
		return ""
	case code == cause.NoPreviousRelease:
		return "ship a fixed release to this robot: starling ship PATH --version V --only " + robot
	case code == cause.CommandNotPermitted:
		return "try again when the robot permits updates; if its program hangs, " + wording.PermitHint(robot, c.Component, sole) + "; then try again"
	case code == cause.CommandLocked && c.Action == control.Permit:
		return "no permit is needed: the robot updates as soon as each hold has been released or has expired"
	}
	return legacy.CommandHint(code, robot, start(sole))
}
