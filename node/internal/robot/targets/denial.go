package targets

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
)

// These errors delay a switch in ways that health reports tell apart.
type (
	voterTurn  struct{ error } // another voter is switching
	noPlace    struct{ error } // too many other robots are switching
	quorumWait struct{ error } // too few voters are reachable
)

// A noAck is model.ErrNoAck with only the text of its cause, because health reports are short.
type noAck struct{ error }

func (e noAck) Unwrap() []error { return []error{model.ErrNoAck, e.error} }

// An unreachableVoter is p2p.ErrUnreachable with a text that is short enough for a health report.
type unreachableVoter struct{ error }

func (e unreachableVoter) Error() string { return "cannot connect" }
func (e unreachableVoter) Unwrap() error { return e.error }

// refusalError converts a voter's refusal. code is the first byte of a response of voter.QueueProtocol,
// or 0. Only the reason identifies the refusals of older voters.
func refusalError(code byte, reason string) error {
	c, _ := legacy.ParseTurn(reason)
	refusal := errors.New(cmp.Or(c.Detail, reason))
	switch {
	case code == voter.LockHeld, code == 0 && c.Code == cause.AwaitsVoter:
		refusal = voterTurn{refusal}
	case code == voter.Queued, code == 0 && c.Code == cause.AwaitsOtherRobots:
		refusal = noPlace{refusal}
	}
	return fmt.Errorf("%w: %w", errSwitchRefused, refusal)
}

// denial converts an error of Permits.Request, which may hold the responses of several voters.
func denial(err error) *component.Denial {
	queued := errors.As(err, new(queuedError))
	d := &component.Denial{Cause: cause.Text(err.Error()), Turn: queued, Queued: queued}
	if e, ok := errors.AsType[voterTurn](err); ok {
		d.Cause, d.Turn = cause.Cause{Code: cause.AwaitsVoter, Detail: e.Error()}, true
	} else if e, ok := errors.AsType[noPlace](err); ok {
		d.Cause = cause.Cause{Code: cause.AwaitsOtherRobots, Detail: e.Error()}
	} else if e, ok := errors.AsType[quorumWait](err); ok {
		d.Cause = cause.Cause{Code: cause.AwaitsQuorum, Detail: e.Error()}
	}
	return d
}
