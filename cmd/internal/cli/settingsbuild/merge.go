package settingsbuild

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// maxConflicts is the number of conflicts that an error lists, without --verbose.
const maxConflicts = 20

// A merge is the source file, combined in memory with the swarm's latest version.
type merge struct {
	before, after *configfile.File
	latest        manifest.Ref
	theirs        []fleetconfig.Entry // of latest
	conflicts     []configfile.Conflict
	// unknownBase is the reason why the file's base cannot be used, or empty.
	unknownBase string
	// abandoned is set if the base is newer than latest, because it was rolled back or did not complete.
	abandoned bool
	// own is set if the base was applied from this file, and no other operator can have rolled it back.
	own bool
}

// taken returns the changes that the merge makes to the file.
func (m *merge) taken() []fleetconfig.Change {
	return configfile.Compare(m.before.Values(), m.after.Values())
}

// merge combines a file with the latest version. Conflicting entries keep the file's values, unless
// takeTheirs is set.
func (s *Source) merge(ctx context.Context, f *configfile.File, takeTheirs bool) (*merge, error) {
	m := &merge{before: f, after: f, latest: s.latest()}
	listed, known := s.v.Trust.Release(fleetconfig.Component, strconv.FormatUint(f.BasedOn, 10))
	stored := s.readBase(f.BasedOn)
	replaced := known && stored != nil && stored.Release != listed.Ref.Digest      // two operators have used the number while apart
	if f.BasedOn == m.latest.Counter && !replaced || !known && m.latest.IsZero() { // the latter is a file from another swarm
		return m, nil
	}
	doc, err := s.Fetch(ctx, m.latest)
	if err != nil {
		return nil, err
	}
	m.theirs = EntriesOf(doc)
	var base []fleetconfig.Entry
	if replaced {
		m.unknownBase = fmt.Sprintf("another operator has applied a different version %d", f.BasedOn)
	} else if known {
		if base, err = s.chooseBase(ctx, m, listed.Ref); err != nil {
			return nil, err
		}
	} else if f.BasedOn > 0 {
		m.unknownBase = fmt.Sprintf("this laptop's node does not know version %d", f.BasedOn)
	}
	m.after, m.conflicts, err = f.Merge(configfile.Merge{
		Base: base, BaseUnknown: m.unknownBase != "", Theirs: m.theirs, Version: m.latest.Counter, TakeTheirs: takeTheirs, Robots: s.v.Roster.Robots(),
	})
	return m, err
}

// chooseBase returns the base for a file that builds on the given version. It sets the fields of m that
// describe the base.
func (s *Source) chooseBase(ctx context.Context, m *merge, version manifest.Ref) ([]fleetconfig.Entry, error) {
	all, err := s.v.SettingsRollouts(ctx)
	if err != nil {
		return nil, err
	}
	var failed *node.RolloutView
	if i := slices.IndexFunc(all, func(r node.RolloutView) bool { return r.Release.Digest == version.Digest }); i >= 0 {
		if r := &all[i]; r.StatusValue() == order.Reverted || r.StatusValue() == order.RollingOff {
			failed = r
		}
	}
	automatic := failed != nil && !failed.Code().IsManualRollback()
	m.abandoned = version.Counter > m.latest.Counter
	m.own = s.appliedHere(version) && (automatic || len(s.v.Trust.Operator().Keys) == 1)
	if m.own && failed != nil && !m.abandoned {
		version = failed.From.Ref() // the changes of the failed version are unapplied edits again
	}
	entries, err := s.baseEntries(ctx, version)
	if err != nil {
		m.unknownBase = fmt.Sprintf("version %s cannot be read (%s)", version.Version, problem.Of(err).Reason)
	}
	return entries, ctx.Err()
}

// mergeForApply returns the merge whose result an apply would roll out. The refusal is the reason why
// that result must not be applied, or nil.
//
// A rollback does not change the file that was applied, so that its author can correct it. No other
// file may restore the values that were rolled back, unless the user has chosen to keep them.
func (s *Source) mergeForApply(ctx context.Context, f *configfile.File) (m *merge, refusal, err error) {
	if m, err = s.merge(ctx, f, false); err != nil {
		return nil, nil, err
	}
	if !m.abandoned || !m.own && m.unknownBase != "" {
		return m, s.conflictError(m), nil
	}
	var names []string
	for _, d := range m.taken() {
		if !configfile.Resealed(d) {
			names = append(names, d.Name)
		}
	}
	if m.after = f; m.own || len(names) == 0 {
		return m, nil, nil
	}
	return m, problem.New(api.Refused, fmt.Sprintf("to drop these changes and keep your other edits, run: %s; to keep them, run: %s; then apply again", s.Command("config pull"), s.Command("config pull --ours")),
		"%s is based on settings version %d, which was rolled back or did not complete, and still has its changes to %s", s.Path, f.BasedOn, joinNames(names)), nil
}

// joinNames lists the distinct names of variables.
func joinNames(names []string) string {
	return human.JoinFirst(slices.Compact(slices.Sorted(slices.Values(names))), MaxNames, ", ")
}

// conflictError lists the conflicts of a merge. It returns nil if there are none.
func (s *Source) conflictError(m *merge) error {
	if len(m.conflicts) == 0 {
		return nil
	}
	why := fmt.Sprintf("both have changed these values since version %d", m.before.BasedOn)
	switch {
	case m.unknownBase != "":
		why = fmt.Sprintf("%s, so it is unknown which side has changed these values", m.unknownBase)
	case m.before.BasedOn == 0:
		why = "the file is based on no version, and these values differ"
	}
	lines := lists.Map(m.conflicts, func(c configfile.Conflict) string { return "  " + describeConflict(c, s.c.Verbose) })
	if !s.c.Verbose {
		lines = human.Shorten(lines, maxConflicts)
	}
	return problem.New(api.Refused, fmt.Sprintf("nothing was changed; to use the swarm's values for these, run: %s; to keep the file's values, run: %s", s.Command("config pull --theirs"), s.Command("config pull --ours")),
		"%s conflicts with settings version %d of the swarm: %s:\n%s", s.Path, m.latest.Counter, why, strings.Join(lines, "\n"))
}

func describeConflict(c configfile.Conflict, full bool) string {
	secret := c.Ours != nil && c.Ours.Secret != nil || c.Theirs != nil && c.Theirs.Secret != nil
	value := func(e *fleetconfig.Entry) string {
		switch {
		case e == nil:
			return "not set"
		case secret: // a setting may have the same value as the secret
			return "(secret)"
		}
		return (&Change{Action: Added, New: &e.Value}).Values(full)
	}
	e := cmp.Or(c.Ours, c.Theirs)
	text := fmt.Sprintf("%s for %s: %s in the file, %s in the swarm", e.Name, e.Scope, value(c.Ours), value(c.Theirs))
	if c.Theirs != nil && c.Theirs.Scope.String() != e.Scope.String() {
		text += " for " + c.Theirs.Scope.String()
	}
	return text
}

// saveMerge writes the result of a merge to the file, and lists the changes.
func (s *Source) saveMerge(ctx context.Context, m *merge) error {
	if m.after == m.before {
		return nil
	}
	_, _, err := s.update(ctx, func(f *configfile.File) (*configfile.File, error) {
		if !bytes.Equal(f.Data, m.before.Data) {
			return nil, problem.New(api.Refused, "run the command again", "%s was edited while it was being merged", s.Path)
		}
		return m.after, nil
	})
	if err != nil {
		return err
	}
	s.storeBase(m.latest, m.theirs, "")
	if taken := m.taken(); len(taken) > 0 && s.c.JSON {
		s.c.Note("Merged settings version %d into %s", m.latest.Counter, s.Path)
	} else if len(taken) > 0 {
		s.c.Print("Merged settings version %d into %s:", m.latest.Counter, s.Path)
		PrintChanges(s.c, changesOf(taken))
	}
	return nil
}

// outdated warns if the swarm has a version that the file does not build on.
func (s *Source) outdated(f *configfile.File) []string {
	if f.BasedOn >= s.latest().Counter {
		return nil
	}
	base := fmt.Sprintf("version %d", f.BasedOn)
	if f.BasedOn == 0 {
		base = "no version"
	}
	return []string{fmt.Sprintf("%s is out of date: it is based on %s, but the swarm has version %s. The next apply merges them; to merge them now, run: %s",
		s.Path, base, s.latest().Version, s.Command("config pull"))}
}

// pullBackupFile is the file, in the swarm's directory, that has the source file as it was before the last
// pull that discarded values.
const pullBackupFile = "fleet-config.before-pull.yaml"

// A Resolution selects the side that wins a conflict.
type Resolution int

// The resolutions. With Refuse, a conflict is an error.
const (
	Refuse Resolution = iota
	Ours
	Theirs
)

// Pull merges the swarm's latest version into the file, and prints what has changed. It creates the file
// if it does not exist.
func (s *Source) Pull(ctx context.Context, resolution Resolution) error {
	var m *merge
	discards, created := false, safefile.Missing(s.Path)
	_, _, err := s.update(ctx, func(f *configfile.File) (_ *configfile.File, err error) {
		if m, err = s.merge(ctx, f, resolution == Theirs); err != nil {
			return nil, err
		}
		corrected := m.abandoned && m.unknownBase == "" // the conflicts are corrections of the failed values
		switch {
		case resolution == Refuse && len(m.conflicts) > 0 && !corrected:
			return nil, s.conflictError(m)
		case resolution == Ours && m.abandoned:
			m.after, err = f.Rebase(m.latest.Counter)
			return m.after, err
		}
		if discards = m.abandoned && len(m.taken()) > 0 || resolution == Theirs && len(m.conflicts) > 0; discards {
			if err := safefile.Write(s.home.Path(pullBackupFile), f.Data, 0o600); err != nil {
				return nil, fmt.Errorf("keep a copy of %s: %w", s.Path, err)
			}
		}
		return m.after, nil
	})
	if err != nil {
		return err
	}
	latest, err := s.Fetch(ctx, m.latest)
	if err != nil {
		return err
	}
	s.storeBase(m.latest, EntriesOf(latest), "")
	taken := m.taken()
	if created {
		taken = configfile.Compare(nil, m.after.Values())
	}
	s.printEdit(&EditResult{Schema: EditSchema, File: s.Path, Changes: changesOf(taken)})
	if discards {
		s.c.Note("The earlier contents of the file are in %s", s.home.Path(pullBackupFile))
	}
	if len(configfile.Compare(EntriesOf(latest), m.after.Values())) > 0 {
		s.c.Hint("the file has unapplied changes; to see them, run: %s", s.Command("config diff"))
	}
	return nil
}
