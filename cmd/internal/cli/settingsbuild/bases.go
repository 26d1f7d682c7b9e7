package settingsbuild

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
)

const (
	// basesDir is the directory, in the swarm's directory, that has one file for each base.
	basesDir = "fleet-config.bases"
	// maxBases bounds these files. The lowest versions are removed first.
	maxBases = 8
)

// A base is this laptop's copy of a version that a source file builds on. Nodes keep only recent versions,
// but a file may be unused for much longer. Without the copy, a merge has more conflicts.
type base struct {
	Release manifest.Digest `json:"release"`
	// AppliedFrom is the absolute path of the file that was applied as this version. It is empty if the
	// version was only pulled.
	AppliedFrom string              `json:"applied_from,omitempty"`
	Entries     []fleetconfig.Entry `json:"entries"`
}

func (s *Source) basePath(version uint64) string {
	return s.home.Path(basesDir, strconv.FormatUint(version, 10))
}

// absolutePath identifies the source file on this laptop.
func (s *Source) absolutePath() string {
	path, _ := filepath.Abs(s.Path) // empty only if the working directory is gone
	return safefile.Resolve(cmp.Or(path, s.Path))
}

// storedBase returns the copy of a version, or nil if it is missing or damaged.
func (s *Source) storedBase(version manifest.Ref) *base {
	if b := s.readBase(version.Counter); b != nil && b.Release == version.Digest {
		return b
	}
	return nil
}

func (s *Source) readBase(counter uint64) *base {
	var b base
	if data, err := os.ReadFile(s.basePath(counter)); err != nil || json.Unmarshal(data, &b) != nil {
		return nil
	}
	return &b
}

// appliedHere reports whether this laptop has applied the source file as the given version.
func (s *Source) appliedHere(version manifest.Ref) bool {
	b := s.storedBase(version)
	return b != nil && b.AppliedFrom == s.absolutePath()
}

// baseEntries returns the entries of a version, from the copy or from the swarm.
func (s *Source) baseEntries(ctx context.Context, version manifest.Ref) ([]fleetconfig.Entry, error) {
	if b := s.storedBase(version); b != nil {
		return b.Entries, nil
	}
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	doc, err := s.v.FetchConfig(ctx, version)
	return EntriesOf(doc), err
}

// storeBase keeps a copy of a version. A failure is only a warning.
func (s *Source) storeBase(version manifest.Ref, entries []fleetconfig.Entry, appliedFrom string) {
	if version.IsZero() || appliedFrom == "" && s.storedBase(version) != nil {
		return
	}
	data, err := json.Marshal(base{version.Digest, appliedFrom, entries})
	if err = cmp.Or(err, durable.MkdirAll(s.home.Path(basesDir), 0o700)); err == nil {
		err = errors.Join(safefile.Write(s.basePath(version.Counter), data, 0o600), s.pruneBases())
	}
	if err != nil {
		s.c.Warn("cannot keep a copy of version %s for later merges: %v", version.Version, err)
	}
}

func (s *Source) pruneBases() error {
	files, err := os.ReadDir(s.home.Path(basesDir))
	var versions []uint64
	for _, f := range files {
		if n, err := strconv.ParseUint(f.Name(), 10, 64); err == nil {
			versions = append(versions, n)
		}
	}
	slices.Sort(versions)
	for _, n := range versions[:max(len(versions)-maxBases, 0)] {
		err = errors.Join(err, os.Remove(s.basePath(n)))
	}
	return err
}
