package settingsbuild

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipping"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// Unapplied reports whether the file has changes that the swarm has neither activated nor started to
// roll out. It is false if the file does not exist. Unapplied prints, asks and writes nothing.
func (s *Source) Unapplied(ctx context.Context) (bool, error) {
	if safefile.Missing(s.Path) {
		return false, nil
	}
	f, err := s.Read(ctx)
	if err != nil {
		return false, err
	}
	m, refusal, err := s.mergeForApply(ctx, f)
	if err != nil || refusal != nil {
		return refusal != nil, err
	}
	latest, err := s.Fetch(ctx, m.latest)
	return err == nil && len(configfile.Compare(EntriesOf(latest), m.after.Values())) > 0, err
}

// Continues reports whether the file has further changes to a version that was applied from it, and that
// is rolling out. The next version may then replace that rollout without --replace. A held rollout does
// not count, because it waits for a person's decision. Nor does a draft continue anything: the earlier change
// may be another person's, and would be rolled back with it.
func (s *Source) Continues(ctx context.Context) (bool, error) {
	r := s.v.Swarm().OpenRollout(fleetconfig.Component)
	if r == nil || r.StatusValue() != order.Running || s.draft != nil || !s.appliedHere(r.Release.Ref()) {
		return false, nil
	}
	f, err := s.Read(ctx)
	if err != nil {
		return false, err
	}
	open, err := s.Fetch(ctx, r.Release.Ref())
	next, _, _ := s.document(ctx, f) // Prepare reports the problems
	return err == nil && f.BasedOn == r.Release.Counter && !sameDocument(open, next), err
}

// Options adapt [Source.Prepare] to a command.
type Options struct {
	// Check is called if there is something to apply, before the difference is printed. It returns the
	// reason why no rollout can start. It may be nil.
	Check func() error
	// Report makes "nothing to change" the command's result. Otherwise nothing is printed in that case.
	Report bool
	// Overwrite applies the file as it is, without a merge.
	Overwrite bool
}

// A Version is the next version of the settings. It is built, but may not be signed yet.
type Version struct {
	// Shipment has the release and its file. The caller sets the exported fields that it needs.
	Shipment *shipping.Shipment
	// Affected are the robots on which a program gets other values.
	Affected member.Set

	source   *Source
	proposal *proposal
}

// Prepare merges the swarm's latest version into the file, prints how the result differs from the active
// version, and builds the next version. It may ask for the passphrase of an owner key. The result is nil
// if there is nothing to apply.
func (s *Source) Prepare(ctx context.Context, o Options) (*Version, error) {
	p, err := s.propose(ctx, o.Overwrite)
	switch {
	case err != nil:
		return nil, err
	case p.refusal != nil:
		return nil, p.refusal
	case !p.Pending:
		return nil, s.concludeUnchanged(ctx, p, o.Report)
	case o.Report && len(p.unsealable) > 0 && len(p.Changes)+len(p.Joined)+len(p.Modified) == 0: // it would only drop the replaced computers
		return nil, problem.New(api.Refused, sealElsewhere, "%s", p.describeUnsealable())
	}
	if o.Check != nil {
		if err := o.Check(); err != nil {
			return nil, err
		}
	}
	if err := s.saveMerge(ctx, p.merge); err != nil {
		return nil, err
	}
	h := p.history
	if p.Warnings = append(p.Warnings, slices.Concat(h.gaps, h.repeats)...); s.c.JSON {
		s.Warn(p.Warnings)
	} else {
		p.print(s.c)
		s.c.Print("")
	}
	if err := s.v.AwaitQuorum(ctx); err != nil {
		return nil, err
	}
	robots := s.v.Roster.Robots()
	v := &Version{Affected: p.affected(p.active, robots), source: s, proposal: p}
	if h.open != nil {
		v.Affected = v.Affected.Union(p.affected(h.open, robots))
	}
	if v.Shipment, err = s.build(ctx, p); err != nil {
		return nil, err
	}
	v.Shipment.Verify = v.verify
	return v, nil
}

// Document returns the version's entries and robots.
func (v *Version) Document() *fleetconfig.Document { return v.proposal.next }

// verify returns an error if the swarm's settings have changed since the merge, or if the version's number
// has gone to other values. The voters refuse a plan after a still later change, because it names the
// active release and the rollout that it replaces.
func (v *Version) verify(ctx context.Context) error {
	s, rel := v.source, v.Shipment.Release
	if err := s.v.Refresh(ctx); err != nil {
		return err
	}
	signed, taken := s.v.Trust.Release(rel.Component, rel.Version)
	if s.latest() == v.proposal.merge.latest && (!taken || signed.Ref == rel.Ref()) {
		return nil
	}
	return v.overtaken()
}

func (v *Version) overtaken() error {
	return problem.Because(cause.Overtaken, api.Refused, "to merge the changes, run the command again: "+v.source.c.CommandLine,
		"the swarm has received another change in the meantime, so %s was not applied", v.source.Path)
}

// concludeUnchanged handles a proposal without changes. If report is set, it prints the command's result.
func (s *Source) concludeUnchanged(ctx context.Context, p *proposal, report bool) error {
	if err := s.saveMerge(ctx, p.merge); err != nil {
		return err
	}
	if m := p.merge; m.after.BasedOn != m.latest.Counter && s.v.Swarm().SettingsRollout() == nil {
		s.recordVersion(ctx, m.after, m.latest, "")
	}
	if !report {
		s.Warn(p.Warnings)
		return nil
	}
	if len(p.unsealable) > 0 {
		return problem.New(api.Refused, sealElsewhere, "%s", p.describeUnsealable())
	}
	hint, err := s.rollbackHint(ctx)
	if err != nil {
		return err
	}
	if r := s.v.Swarm().SettingsRollout(); r != nil {
		hint = fmt.Sprintf("rollout %d is installing version %s; to stop it, run: starling rollback %[1]d", r.ID, &r.Release)
	}
	return s.c.Result(&p.DiffResult, func() {
		if p.print(s.c); hint != "" {
			s.c.Hint("%s", hint)
		}
	})
}

// Record notes in the file that it was applied as this version. Call it when the rollout has started. A
// failure is only a warning.
func (v *Version) Record(ctx context.Context) {
	v.source.recordVersion(ctx, v.proposal.merge.after, v.Shipment.Release.Ref(), v.source.absolutePath())
}

// recordVersion notes in the source file that the swarm has its values as this version.
func (s *Source) recordVersion(ctx context.Context, applied *configfile.File, version manifest.Ref, appliedFrom string) {
	if s.draft != nil {
		return
	}
	s.storeBase(version, applied.Values(), appliedFrom)
	_, _, err := s.update(ctx, func(f *configfile.File) (*configfile.File, error) {
		if safefile.Missing(s.Path) {
			f = applied
		}
		return f.Rebase(version.Counter)
	})
	if err != nil {
		s.c.Warn("cannot record version %d in %s, so the file will seem out of date: %s", version.Counter, s.Path, problem.Of(err).Reason)
	}
}

// Explain adapts the outcome of signing and rolling out the version, which may be nil, to settings.
func (v *Version) Explain(err error) error {
	s, shipment := v.source, v.Shipment
	if o, ok := errors.AsType[problem.Outcome](err); ok && o.Code == api.Halted {
		s.c.Hint("%s still has the values of version %s; correct them before you run %s again", s.Path, shipment.Release.Version, s.Command("config apply"))
		if names := fleetconfig.Retired(v.proposal.active, v.proposal.next); len(names) > 0 {
			s.c.Warn("the robots keep the earlier value of %s, which version %s was to replace or remove", joinNames(names), shipment.Release.Version)
		}
	}
	if errors.Is(err, trust.ErrTaken) || cause.Of(err).Code == cause.Overtaken {
		return v.overtaken()
	}
	p, ok := errors.AsType[*api.Problem](err)
	if !ok {
		return err
	}
	adapted := *p
	switch why := cause.Of(p); why.Code {
	case cause.SignaturesMissing:
		adapted.Next = cosign.HandOverHint(s.v.Status.Swarm, why.Detail, s.c.CommandLine)
	case cause.ProvenanceMissing:
		adapted.Next = fmt.Sprintf("commit %s to a git repository without other changes, and apply it on a machine whose builder key the plan accepts", s.Path)
	case cause.ShipNeedsQuorum:
		adapted.Next = "when the swarm has quorum (to get one now: starling voters set laptop), run: " + s.c.CommandLine
	default:
		return err
	}
	return &adapted
}
