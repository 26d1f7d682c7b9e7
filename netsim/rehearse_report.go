package netsim

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// reporter is the value of the By field in a signed report.
const reporter = "netsim rehearse"

// A Subject is the input of a rehearsal: a verified plan and its verified release.
type Subject struct {
	Sealed  []byte // the plan's envelope
	Plan    *rollout.Plan
	Release *manifest.Release
	trust   *trust.Set
}

// maxSignedBytes limits the size of a signed plan file.
const maxSignedBytes = 1 << 20

// OpenSubject reads a signed plan and its signed release (a .star file). It verifies both against
// the trust root in the release. It does not check that this root is the swarm's own, which happens
// only when the simulation report is submitted. If the plan is for another release or the release
// is unsigned, it returns an error wrapping ErrRehearsal.
func OpenSubject(planPath, releasePath string) (*Subject, error) {
	s := &Subject{}
	var err error
	if s.Release, s.trust, err = openRelease(releasePath); err != nil {
		return nil, err
	}
	if s.Sealed, err = bounded.ReadFile(planPath, "a signed plan", maxSignedBytes); err != nil {
		return nil, fmt.Errorf("read the plan: %w", err)
	}
	unproven, err := DecodePlan(s.Sealed) // verifying the signature needs the name of the swarm
	if err == nil {
		s.Plan, _, err = rollout.OpenPlan(s.Sealed, unproven.Swarm, s.trust.Roles().Plan)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", planPath, err)
	}
	if s.Plan.Release != s.Release.Ref() {
		return nil, fmt.Errorf("%w: %s is a plan for %s %s, but %s contains %s", ErrRehearsal, planPath, s.Plan.Component, s.Plan.Release, releasePath, s.Release.Ref())
	}
	return s, nil
}

// openRelease reads a release and the trust documents that list it.
func openRelease(path string) (*manifest.Release, *trust.Set, error) {
	b, err := bundle.Open(path)
	if err != nil {
		return nil, nil, err
	}
	defer b.Close() // read-only
	if len(b.Metadata()) == 0 {
		return nil, nil, fmt.Errorf("%w: %s is not signed by the owner yet; to sign it, use starling release sign", ErrRehearsal, path)
	}
	docs, err := trust.DecodeBundle(b.Metadata())
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	if len(docs.Roots) == 0 {
		return nil, nil, fmt.Errorf("%w: %s contains no root trust metadata", ErrRehearsal, path)
	}
	set, err := trust.Open(manifest.Sum(docs.Roots[0]), docs, nil, time.Time{})
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	rel, err := set.VerifyRelease(b.ReleaseBytes())
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return rel, set, nil
}

// DecodePlan decodes a plan's envelope without verifying its signatures.
func DecodePlan(sealed []byte) (*rollout.Plan, error) {
	e, err := envelope.Decode(sealed, envelope.Plan)
	if err != nil {
		return nil, err
	}
	var p rollout.Plan
	if err := e.Open(rollout.LimitedPlanFormat, &p); err != nil {
		return nil, err
	}
	return &p, p.Check()
}

// MaySign reports whether the release's trust root accepts reports signed with key.
func (s *Subject) MaySign(key ed25519.PrivateKey) bool {
	return slices.Contains(s.trust.Roles().Report.Keys, envelope.KeyOf(key))
}

// Sign returns a signed report that lets any rollout of the release pass its sim stage. The result
// details is the JSON encoding of all runs, and the report contains the digest of details. Sign
// returns an error if any run failed.
func (s *Subject) Sign(runs *Series, key ed25519.PrivateKey) (report, details []byte, err error) {
	if runs.Failed > 0 {
		return nil, nil, fmt.Errorf("%w: %d of %d runs failed", ErrRehearsal, runs.Failed, len(runs.Runs))
	}
	if details, err = json.Marshal(runs); err != nil {
		return nil, nil, err
	}
	r := rollout.Report{
		Format: rollout.ReportFormat, Stage: order.Sim, Release: s.Release.Digest(), Passed: true, By: reporter,
		Runs: uint32(len(runs.Runs)), Details: manifest.Sum(details),
		Summary: fmt.Sprintf("plan %s on %s: at most %.1f %% of seeds go wrong (95 %%); %s",
			s.Name(), runs.Scenario, 100*runs.UpperBound, RehearsalJudges),
	}
	return r.Seal(envelope.TrustScope(s.trust.Root())).Sign(key).Encode(), details, nil
}

// Name returns the short digest of the plan, as it will appear in the rollout.
func (s *Subject) Name() string { return s.Plan.Seal().Digest().Short() }
