package targets

import (
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/robot/component"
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

// refusalError converts the reason in a voter's signed response.
func refusalError(reason string) error {
	refusal := errors.New(reason)
	switch c, _ := legacy.ParseTurn(reason); c.Code {
	case cause.AwaitsVoter:
		refusal = voterTurn{errors.New(c.Detail)}
	case cause.AwaitsOtherRobots:
		refusal = noPlace{errors.New(c.Detail)}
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
