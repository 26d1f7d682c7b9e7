package statedir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
)

// identityFiles lists the files that make up the machine's membership. The other files stay with
// the machine: releases, update records, the halt token, the alarm and the history.
var identityFiles = []string{"membership", "raft", "orders", "chain", "certified-state", "carry", "genesis", "roster", "trust", "trust-base", "refusals", "peers", "addresses", "absences", "relays", "reports", "key", "membership" + copySuffix, "key" + copySuffix, "genesis" + copySuffix}

// leavingFile exists while identityFiles are being moved, and names the target directory.
const leavingFile = "leaving"

// formerPrefix, followed by a timestamp, names the directory of an archived identity.
const formerPrefix = "former-"

// maxFormer limits the archived identities. Each holds a key and possibly a voter's log.
const maxFormer = 8

// Leave detaches a state directory from its swarm, so that a cloned or revoked machine can join as
// a new member. Installed programs are not affected. Leave moves the identity into an archive
// directory and returns its path.
func Leave(path string) (kept string, err error) {
	d := Dir(path)
	l, err := d.Lock()
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, l.Unlock()) }()
	if err := d.FinishLeaving(); err != nil { // complete an interrupted earlier attempt
		return "", err
	}
	into := newFormer()
	if err := Save(d.Path(leavingFile), into); err != nil {
		return "", err
	}
	if err := d.FinishLeaving(); err != nil {
		return "", err
	}
	return d.Path(into), d.pruneFormer(into)
}

// newFormer returns a name for a new archive directory.
func newFormer() string { return formerPrefix + time.Now().UTC().Format("20060102T150405.000") }

// FinishLeaving completes a Leave that is in progress or was interrupted by a power cut. An
// unfinished Leave would leave a partial identity behind, which is unusable.
func (d Dir) FinishLeaving() error {
	into, ok, err := Load[string](d.Path(leavingFile))
	if err == nil && !ok {
		return nil
	}
	if err != nil || !filepath.IsLocal(into) { // the marker is damaged, but some files may have moved already
		into = newFormer()
	}
	if err := durable.MkdirAll(d.Path(into), 0o700); err != nil {
		return fmt.Errorf("leave the swarm: %w", err)
	}
	for _, name := range identityFiles {
		if err := os.Rename(d.Path(name), d.Path(into, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("leave the swarm: %w", err)
		}
	}
	if err := errors.Join(durable.SyncDir(d.Path(into)), durable.SyncDir(string(d))); err != nil {
		return err
	}
	return Remove(d.Path(leavingFile))
}

// pruneFormer removes the oldest archived identities if there are more than maxFormer. It always
// keeps the archive given as newest, even if a wrong clock makes that archive look old.
func (d Dir) pruneFormer(newest string) error {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return fmt.Errorf("remove the oldest former memberships: %w", err)
	}
	var all []string // the names sort chronologically
	for _, e := range entries {
		if e.IsDir() && strings.HasPrefix(e.Name(), formerPrefix) && e.Name() != newest {
			all = append(all, e.Name())
		}
	}
	slices.Sort(all)
	var errs []error
	for _, name := range all[:max(0, len(all)+1-maxFormer)] {
		errs = append(errs, os.RemoveAll(d.Path(name)))
	}
	return errors.Join(errs...)
}
