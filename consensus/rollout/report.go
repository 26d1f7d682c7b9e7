package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
)

// Seal puts r into an unsigned envelope whose scope covers all swarms that share the trust root.
func (r *Report) Seal(trustScope string) *envelope.Envelope {
	return envelope.New(envelope.Report, ReportFormat, trustScope, r)
}

// OpenReport verifies and parses a report signed by keys, for the trust root with
// this scope (see envelope.TrustScope).
func OpenReport(data []byte, trustScope string, keys envelope.Keys) (*Report, *envelope.Envelope, error) {
	e, err := envelope.Decode(data, envelope.Report)
	if err != nil {
		return nil, nil, err
	}
	if err := e.Verify(trustScope, keys); err != nil {
		return nil, nil, err
	}
	var r Report
	if err := e.Open(ReportFormat, &r); err != nil {
		return nil, nil, err
	}
	if r.Format != ReportFormat || (r.Stage != order.Sim && r.Stage != order.HIL) || len(r.By) > 64 || len(r.Summary) > 1000 || r.Failed > r.Runs {
		return nil, nil, fmt.Errorf("%w: invalid test result (format %d, stage %s, %d of %d runs failed)", ErrDecision, r.Format, r.Stage, r.Failed, r.Runs)
	}
	return &r, e, nil
}

// report records a simulator's or bench's result for the release. It may arrive before its stage
// starts. A failed result holds the rollout.
func (s *State) report(data []byte) error {
	rep, e, err := OpenReport(data, envelope.TrustScope(s.TrustRoot), s.Roles.Report)
	if err != nil {
		return err
	}
	of := slices.IndexFunc(s.unfinishedRollouts(), func(r *Rollout) bool {
		return r.checkInProgress() == nil && rep.Release == r.Plan.Release.Digest
	})
	if of < 0 {
		return fmt.Errorf("%w: no rollout of release %s is waiting for a test result", ErrNoRollout, rep.Release.Short())
	}
	r := s.unfinishedRollouts()[of]
	accepted, wanted, failure := &r.SimReport, r.Plan.Sim, cause.RolloutSimulationFailed
	if rep.Stage == order.HIL {
		accepted, wanted, failure = &r.HILReport, r.Plan.HIL, cause.RolloutBenchFailed
	}
	digest := e.Digest()
	switch {
	case !wanted || r.Stage > rep.Stage:
		return fmt.Errorf("%w: the plan requires no %s result, or that stage has already passed", ErrOldNews, stageDisplayName(rep.Stage, 0))
	case digest == *accepted || digest == r.FailedReport:
		return fmt.Errorf("%w: this %s result was already submitted", ErrOldNews, stageDisplayName(rep.Stage, 0))
	case rep.Passed:
		*accepted = digest
		if r.Held == ByReport {
			r.proceed()
		}
	default:
		r.FailedReport = digest
		s.withRollout(r).hold(ByReport, withDetail(because(failure, nil, rep.By), rep.Summary))
	}
	return nil
}
