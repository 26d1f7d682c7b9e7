package settingsbuild

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
)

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
