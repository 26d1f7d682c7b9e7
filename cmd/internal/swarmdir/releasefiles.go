package swarmdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/filetime"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
)

const (
	// receiptDir has a receipt for each .star file that ship wrote to its default path. A receipt
	// holds the file's size and modification time. A file without a matching receipt may be the
	// user's, and is never removed.
	receiptDir = "shipped"
	// maxWaiting limits the kept files of one component's releases that may yet be rolled out.
	// Releases that only go to a test bench would otherwise accumulate.
	maxWaiting = 8
)

// partialFile matches the temporary file that a killed build leaves.
var partialFile = regexp.MustCompile(`^\.(.+\.star)\.[0-9]+$`)

// A ReleaseFile is a .star file in a swarm directory.
type ReleaseFile struct {
	Path  string    `json:"path"`
	Bytes int64     `json:"bytes"`
	Since time.Time `json:"since"`
	// Managed is true if ship wrote the file to its default path. Other files are never removed.
	Managed bool `json:"managed"`
	// Needed explains why a managed file is kept. If it is empty, the file may be removed.
	Needed string `json:"needed,omitempty"`
}

func receiptOf(info fs.FileInfo) string {
	return fmt.Sprintf("%d %d\n", info.Size(), info.ModTime().UnixNano())
}

func (h Dir) isManaged(info fs.FileInfo) bool {
	receipt, err := os.ReadFile(h.Path(receiptDir, info.Name()))
	return err == nil && string(receipt) == receiptOf(info)
}

// DefaultReleaseFile returns the path where ship writes a release unless the user names one. Call
// record after each write to the file, so that it is removed when it is obsolete. If the user has a
// file at that path, record does nothing.
func (h Dir) DefaultReleaseFile(component, version string) (path string, record func() error) {
	name := component + "-" + version + ".star"
	path = h.Path(name)
	if info, err := os.Lstat(path); err == nil && !h.isManaged(info) {
		return path, func() error { return nil }
	}
	return path, func() error {
		info, err := os.Lstat(path)
		if err != nil {
			return err
		}
		if err := durable.MkdirAll(h.Path(receiptDir), 0o700); err != nil {
			return err
		}
		return safefile.Write(h.Path(receiptDir, name), []byte(receiptOf(info)), 0o600)
	}
}

// ReleaseFiles lists the .star files in the directory, oldest first. The parameter signed is the
// node's list of releases.
func (h Dir) ReleaseFiles(signed []node.ReleaseView) ([]ReleaseFile, error) {
	entries, err := os.ReadDir(string(h))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the release files: %w", err)
	}
	files := []ReleaseFile{}
	for _, e := range entries {
		if filepath.Ext(e.Name()) != ".star" || !e.Type().IsRegular() {
			continue
		}
		if info, err := e.Info(); err == nil { // otherwise another command has just removed it
			files = append(files, ReleaseFile{Path: h.Path(e.Name()), Bytes: info.Size(), Since: filetime.Modified(info).UTC(), Managed: h.isManaged(info)})
		}
	}
	slices.SortStableFunc(files, func(a, b ReleaseFile) int { return a.Since.Compare(b.Since) })
	waiting := map[string]int{}
	for i, f := range slices.Backward(files) {
		if !f.Managed {
			continue
		}
		b, err := bundle.Open(f.Path)
		if err != nil {
			files[i].Needed = "unknown: " + err.Error()
			continue
		}
		files[i].Needed = whyKept(b.Release(), signed, waiting)
		if err := b.Close(); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// whyKept returns why the file of a release is kept, or "". The map waiting counts, by component,
// the newer files whose releases may yet be rolled out.
func whyKept(rel *manifest.Release, signed []node.ReleaseView, waiting map[string]int) string {
	var own, active node.ReleaseView // zero if there is no such release
	digest := rel.Digest()
	for _, r := range signed {
		if r.Digest == digest {
			own = r
		}
		if r.Component == rel.Component && r.Active {
			active = r
		}
	}
	switch {
	case own.InUse != "":
		return own.InUse
	case active.Active && active.InUse == "":
		return "unknown: the agent is an older version; restart it"
	case own.Quarantined || rel.Counter <= active.Counter:
		return ""
	}
	waiting[rel.Component]++
	if waiting[rel.Component] <= maxWaiting || len(own.Held) < len(own.Variants) { // or it is the only copy
		return "not rolled out to all robots yet"
	}
	return ""
}

// RemoveReleaseFiles removes those of the files that are managed and not needed, and returns them.
// It also removes what killed builds have left. With dryRun it removes nothing.
func (h Dir) RemoveReleaseFiles(files []ReleaseFile, dryRun bool) ([]ReleaseFile, error) {
	removed := []ReleaseFile{}
	for _, f := range files {
		if !f.Managed || f.Needed != "" {
			continue
		}
		if !dryRun {
			if err := errors.Join(removeIfExists(f.Path+".draft"), removeIfExists(f.Path)); err != nil {
				return removed, fmt.Errorf("remove an obsolete release file: %w", err)
			}
		}
		removed = append(removed, f)
	}
	if dryRun {
		return removed, nil
	}
	return removed, h.sweepReleaseFiles()
}

// sweepReleaseFiles removes receipts without a file, and temporary files that no build is writing.
func (h Dir) sweepReleaseFiles() error {
	var errs []error
	receipts, _ := os.ReadDir(h.Path(receiptDir)) // missing until the first release is shipped
	for _, e := range receipts {
		if filepath.Ext(e.Name()) == ".star" && safefile.Missing(h.Path(e.Name())) {
			errs = append(errs, removeIfExists(h.Path(receiptDir, e.Name())))
		}
	}
	entries, _ := os.ReadDir(string(h)) // ReleaseFiles reports an unreadable directory
	for _, e := range entries {
		if m := partialFile.FindStringSubmatch(e.Name()); m != nil {
			errs = append(errs, safefile.Replacing(h.Path(m[1]), safefile.HiddenPrefix, func() error { return nil }))
		}
	}
	return errors.Join(errs...)
}

func removeIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
