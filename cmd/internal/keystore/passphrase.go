package keystore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/phrase"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/api"
)

// A sealedFile is a passphrase-protected key file.
type sealedFile struct {
	name             string
	path             string // with symlinks resolved, so that a key on removable media stays there
	oldData, newData []byte
}

// sealedFiles returns the passphrase-protected key files of h, or an error if there are none.
// operator.key comes last, so that during a passphrase change it keeps the old passphrase until all
// other files have been rewritten.
func (s *Store) sealedFiles(h swarmdir.Dir) ([]*sealedFile, error) {
	entries, err := os.ReadDir(h.Path("keys"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the keys: %w", err)
	}
	var files, last []*sealedFile
	for _, f := range keyFiles(h, entries) {
		if f.path, err = filepath.EvalSymlinks(f.path); errors.Is(err, fs.ErrNotExist) {
			s.Warn("%s links to a missing file, which keeps its old passphrase. When the file is available, run: starling key passwd", f.name)
			continue
		}
		if err == nil {
			f.oldData, err = ReadFile(f.path)
		}
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", f.name, err)
		}
		switch _, role, err := trust.PublicOf(f.oldData); {
		case err != nil:
			return nil, fmt.Errorf("nothing was changed: %s: %w", f.path, err)
		case role == trust.RoleBuilder || role == trust.RoleRobot: // used unattended, so it has no passphrase
			s.keepPrivate(f.path)
		case f.name == "operator.key":
			last = append(last, f)
		default:
			files = append(files, f)
		}
	}
	if files = append(files, last...); len(files) == 0 {
		return nil, problem.New(api.Refused, "on the operator's laptop, run: "+s.CommandLine, "%s contains no passphrase-protected keys", h.Path("keys"))
	}
	return files, nil
}

// keyFiles returns the key files among the entries of the directory keys/. If a key file is a
// symbolic link, a pending key rotation stores the replacement key next to the link's target.
// keyFiles returns such replacement keys too.
func keyFiles(h swarmdir.Dir, entries []fs.DirEntry) (all []*sealedFile) {
	for _, e := range entries {
		name := e.Name()
		if strings.HasPrefix(name, ".") || filepath.Ext(strings.TrimSuffix(name, ".next")) != ".key" {
			continue
		}
		all = append(all, &sealedFile{name: name, path: h.Path("keys", name)})
		if role, is := strings.CutSuffix(name, ".key"); is && e.Type()&fs.ModeSymlink != 0 {
			if next := h.NextKeyFile(role); !safefile.Missing(next) && filepath.Dir(next) != safefile.Resolve(h.Path("keys")) {
				all = append(all, &sealedFile{name: next, path: next})
			}
		}
	}
	return all
}

// nextPassphrase returns the new passphrase from the given file, from the environment, or from a
// prompt. Before prompting, it decrypts the given key file. A wrong old passphrase is thus detected
// before the user types the new passphrase.
func (s *Store) nextPassphrase(file string, first *sealedFile) (p []byte, err error) {
	given := os.Getenv("STARLING_NEW_PASSPHRASE")
	switch {
	case file != "":
		if p, err = phrase.ReadFile(file); err != nil {
			return nil, fmt.Errorf("read the new passphrase: %w", err)
		}
		p = phrase.Normalize(p)
	case given != "":
		p = []byte(given)
	case !s.Interactive:
		return nil, problem.New(api.Usage, "set STARLING_NEW_PASSPHRASE, or use --new-passphrase-file", "cannot prompt for the new passphrase: no terminal")
	default:
		if _, err := s.unseal(first.path, first.oldData, nil); err != nil {
			return nil, err
		}
		if p, err = s.AskNew("New passphrase"); err != nil {
			return nil, err
		}
	}
	return p, CheckLength(p)
}

// reseal writes the re-encrypted key files. If another command has changed any of the files since
// they were read, it writes nothing.
func (s *Store) reseal(ctx context.Context, h swarmdir.Dir, files []*sealedFile) (done []string, err error) {
	if ctx.Err() != nil {
		return nil, problem.Declined()
	}
	lock := flock.New(h.Path("passwd.lock"))
	defer lock.Close() //nolint:errcheck // nothing is written to it
	if _, err := lock.TryLockContext(ctx, 50*time.Millisecond); err != nil {
		return nil, fmt.Errorf("wait for another \"starling key passwd\" to finish: %w", err)
	}
	for _, f := range files {
		if data, err := ReadFile(f.path); err != nil || !bytes.Equal(data, f.oldData) {
			return nil, problem.New(api.Refused, "run the command again with the current passphrase: "+s.CommandLine, "nothing was changed: another command modified %s at the same time", f.name)
		}
	}
	for _, f := range files {
		if err := safefile.Write(f.path, f.newData, 0o600); err != nil {
			return nil, problem.New(api.Failed, "fix the problem, then run the command again: "+s.CommandLine, "%v (files that already use the new passphrase: %s)", err, cmp.Or(strings.Join(done, ", "), "none"))
		}
		s.keepPrivate(f.path)
		done = append(done, f.name)
	}
	return done, nil
}

// ChangePassphrase encrypts all keys in h with a new passphrase, and returns the names of their
// files. If a file path is given, the new passphrase is read from that file. Otherwise it comes
// from the environment or the terminal.
func (s *Store) ChangePassphrase(ctx context.Context, h swarmdir.Dir, file string) ([]string, error) {
	files, err := s.sealedFiles(h)
	if err != nil {
		return nil, err
	}
	p, err := s.nextPassphrase(file, files[len(files)-1])
	if err != nil {
		return nil, err
	}
	for _, f := range slices.Backward(files) { // open all before writing any
		k, err := s.unseal(f.path, f.oldData, p)
		if err != nil {
			return nil, err
		}
		if f.newData, err = trust.SealKey(k.Key, k.role, p); err != nil {
			return nil, err
		}
	}
	return s.reseal(ctx, h, files)
}
