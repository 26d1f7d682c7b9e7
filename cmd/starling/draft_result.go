package main

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/sight"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// reviewResult is review for the result of a simulation or a bench test.
func (d *draft) reviewResult(base *trust.Set) (*review, error) {
	e, err := envelope.Decode(d.Report, envelope.Report)
	if err != nil {
		return nil, err
	}
	scope := envelope.TrustScope(base.Root())
	var r rollout.Report
	if err := e.Open(rollout.ReportFormat, &r); err != nil {
		return nil, err
	}
	all := base.Releases()
	i := slices.IndexFunc(all, func(l trust.Listed) bool { return l.Ref.Digest == r.Release })
	if i < 0 || e.Scope != scope {
		return nil, problem(api.Refused, "make it anew: starling report sign", "the result is about no release that the owners of this swarm have signed")
	}
	verdict := "has failed"
	if r.Passed {
		verdict = "has passed"
	}
	lines := []string{fmt.Sprintf("release %s %s (%s) %s its %s by %q: %d of %d runs failed",
		all[i].Component, all[i].Ref.Version, r.Release, verdict, sight.StageWords(r.Stage.String(), 0), r.By, r.Failed, r.Runs)}
	if r.Summary != "" {
		lines = append(lines, fmt.Sprintf("it says: %q", r.Summary))
	}
	return &review{people: peopleOf(base, nil), lines: lines, needs: []trust.Need{needOf(e, scope, base.Roles().Report)}}, nil
}

// awaitsCosigners is nil if a result has all signatures that it needs, or if one is enough. Else it leaves a draft
// in file, and says whom that waits for.
func awaitsCosigners(v *operator.Operator, sealed []byte, file string) error {
	if v.Trust.Roles().Report.Threshold < 2 {
		return nil
	}
	d := newDraft(v.Status.Swarm, v.Trust)
	d.Report = sealed
	r, err := d.review(v.Trust)
	if err != nil || r.lacks() == "" {
		return err
	}
	return waitsForOthers(d, r, file, "starling key publish "+human.ShellQuote(file))
}
