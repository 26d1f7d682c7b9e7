package rollout

import (
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
)

// Reasons why Apply rejects a decision. Every error from Apply wraps one of these, ErrPlan, or an
// error of package canonical, envelope or manifest. A rejected decision changes nothing that robots
// see.
var (
	// ErrDecision means that the decision is malformed. Do not retry it.
	ErrDecision = errors.New("rollout: malformed decision")
	// ErrApplied means that the log index was already applied. The state is unchanged.
	ErrApplied = errors.New("rollout: log entry already applied")
	// ErrTooNew means that only newer builds can apply the decision. The replica must stop and keep
	// its state until Starling is updated.
	ErrTooNew = errors.New("rollout: this version of Starling is too old for the replicated log")
	// ErrStale means that the document refers to outdated state. Rebuild it and sign again.
	ErrStale = cause.New(cause.RequestOutdated, legacy.RequestOutdatedText)
	// ErrReplay means that the key has already used the intent's counter. Sign with a higher one.
	ErrReplay = cause.New(cause.CounterUsed, legacy.CounterUsedText)
	// ErrSeen is wrapped together with ErrReplay if the counter is the key's latest. A client that
	// retries an intent can conclude that the first attempt succeeded.
	ErrSeen = errors.New("rollout: already applied")
	// ErrBusy means that an unfinished rollout prevents the change. Roll it back or wait.
	ErrBusy = errors.New("rollout: conflict with another rollout")
	// ErrExpired means that the plan has expired. Sign a new one.
	ErrExpired = errors.New("rollout: the plan expired")
	// ErrForbidden means that the release may not run or may not replace the active release. The
	// message names the rule.
	ErrForbidden = errors.New("rollout: not allowed")
	// ErrImpossible means that this swarm can never satisfy the plan. Change the plan.
	ErrImpossible = errors.New("rollout: plan cannot be satisfied")
	// ErrNoRollout means that the rollout does not exist or has ended.
	ErrNoRollout = errors.New("rollout: no such rollout")
	// ErrNotYet means that an advance needs more time or evidence. The message gives the reason.
	ErrNotYet = errors.New("rollout: not ready")
	// ErrOldNews means that an observe or a report contains no new information.
	ErrOldNews = errors.New("rollout: no new information")
	// ErrElectorate means that a voter change would leave too few, too many or duplicate voters.
	ErrElectorate = errors.New("rollout: invalid change of voters")
	// ErrFull means that a table is at its bound. The message names the table and the remedy.
	ErrFull = errors.New("rollout: limit reached")
)

// busyRobot is an ErrBusy caused by a switching robot rather than by another rollout.
type busyRobot string

func (e busyRobot) Error() string { return "rollout: " + string(e) }
func (busyRobot) Unwrap() error   { return ErrBusy }

// notYet is an ErrNotYet that describes what a rollout waits for.
type notYet string

func (e notYet) Error() string { return fmt.Sprintf("%v: %s", ErrNotYet, string(e)) }
func (notYet) Unwrap() error   { return ErrNotYet }
