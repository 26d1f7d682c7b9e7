package cosign

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// SubmitReport sends a signed test result to the voters, and prints the outcome. path is the file from
// which data was read.
func SubmitReport(ctx context.Context, c *cli.Env, v *operator.Operator, data []byte, path string) error {
	r, _, err := rollout.OpenReport(data, envelope.TrustScope(v.Trust.Root()), v.Trust.Roles().Report)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	c.Note("%s", strings.TrimSuffix(fmt.Sprintf("Result of the %s of %s, reported by %s: %d of %s failed; %s",
		terms.Stage(r.Stage.String(), 0), releaseName(v, r.Release), r.By, r.Failed, human.Count(int(r.Runs), "run"), r.Summary), "; "))
	if err := checkAwaited(ctx, v, r, path); err != nil {
		return err
	}
	out, err := v.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindReport, Report: data})
	if err != nil {
		return err
	}
	return c.Result(out, func() { c.Print("%s", out.Text); c.Hint("starling rollout explain") })
}

// releaseName returns the component and version of a release, or its short digest if it is not signed.
func releaseName(v *operator.Operator, d manifest.Digest) string {
	if l, ok := v.Trust.ReleaseByDigest(d); ok {
		return l.Component + " " + l.Ref.Version
	}
	return d.Short()
}

// checkAwaited returns an error if no rollout is waiting for the test result rep. The voters make
// the same check, but the error from checkAwaited shows release names instead of digests.
func checkAwaited(ctx context.Context, v *operator.Operator, rep *rollout.Report, path string) error {
	about := releaseName(v, rep.Release)
	r, err := v.FindRollout(ctx, 0)
	switch {
	case err != nil:
		return err
	case r.Final:
		return problem.New(api.Refused, "starling rollout start", "%s is a result for %s, but no rollout is waiting for a result: the latest rollout, %d (%s %s), has ended", path, about, r.ID, r.Component, &r.Release)
	case r.Release.Digest != rep.Release:
		return problem.New(api.Refused, fmt.Sprintf("submit a result for %s %s", r.Component, r.Release.Version),
			"%s is a result for %s, but rollout %d is for %s %s", path, about, r.ID, r.Component, &r.Release)
	}
	return nil
}

// SignAndSubmitReport signs a test result and submits it. If several people must sign, it writes a draft
// instead.
func SignAndSubmitReport(ctx context.Context, v *operator.Operator, key ed25519.PrivateKey, r rollout.Report) (*api.Outcome, error) {
	r.Format = rollout.ReportFormat
	e := r.Seal(envelope.TrustScope(v.Trust.Root())).Sign(key)
	if err := CheckReport(v, e.Encode(), UnusedName("result")); err != nil {
		return nil, err
	}
	return v.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindReport, Report: e.Encode()})
}
