package main

import (
	"bytes"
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
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/phrase"
	"github.com/starling-swarm/starling/node/api"
)

// resealed is what key passwd did.
type resealed struct {
	Schema string   `json:"schema"`
	Files  []string `json:"files"` // in the order in which they were written
}

func (c *cli) keyPasswd() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "passwd",
		Short: "Change the passphrase of the keys on this laptop",
		Long: `Seal all keys in the folder keys under a new passphrase, which is asked for twice. The keys
stay the same, and no robot needs to know.

If it is cut short each file has the old passphrase or the new one, and the same command
finishes the job. Backups and copies of the files keep the passphrase that they have: if
somebody may have a copy and its passphrase, a new passphrase does not lock them out.`,
		Example: `  starling key passwd
  starling key passwd --passphrase-file old.txt --new-passphrase-file new.txt
  starling key passwd --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return c.passwd(cmd.Context(), file) },
	}
	cmd.Flags().StringVar(&file, "new-passphrase-file", "", "`file` with the new passphrase (default $STARLING_NEW_PASSPHRASE, or ask twice)")
	return cmd
}

// A sealedFile is one of keys/ that has a passphrase.
type sealedFile struct {
	name     string
	path     string // behind links: a key that lives on a stick stays there
	was, now []byte
}

func (c *cli) passwd(ctx context.Context, file string) error {
	h, err := c.home()
	if err != nil {
		return err
	}
	files, err := c.sealedFiles(h)
	if err != nil {
		return err
	}
	p, err := c.nextPassphrase(file, files[len(files)-1])
	if err != nil {
		return err
	}
	for _, f := range slices.Backward(files) { // all are opened before one is written
		k, err := c.unsealWith(f.path, f.was, p)
		if err != nil {
			return err
		}
		if f.now, err = trust.SealKey(k.key, k.role, p); err != nil {
			return err
		}
	}
	out := resealed{Schema: "starling.passwd/v1"}
	if out.Files, err = c.reseal(ctx, h, files); err != nil {
		return err
	}
	return c.answer(out, func() {
		c.say("the new passphrase opens %s", strings.Join(out.Files, ", "))
		c.say("Backups, and copies of these files, keep the passphrase that they have.")
	})
}

// sealedFiles are at least one. operator.key is the last: while it has the old passphrase, there is work left.
func (c *cli) sealedFiles(h home) ([]*sealedFile, error) {
	entries, err := os.ReadDir(h.path("keys"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the keys: %w", err)
	}
	var files, last []*sealedFile
	for _, f := range keyFiles(h, entries) {
		if f.path, err = filepath.EvalSymlinks(f.path); errors.Is(err, fs.ErrNotExist) {
			c.note("warning: %s leads to a file that is not there, which keeps its passphrase; when it is back: starling key passwd", f.name)
			continue
		}
		if err == nil {
			f.was, err = readKeyFile(f.path)
		}
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", f.name, err)
		}
		switch _, role, err := trust.PublicOf(f.was); {
		case err != nil:
			return nil, fmt.Errorf("nothing was changed: %s: %w", f.path, err)
		case role == trust.RoleBuilder || role == trust.RoleRobot: // used with nobody near
			c.keepPrivate(f.path)
		case f.name == "operator.key":
			last = append(last, f)
		default:
			files = append(files, f)
		}
	}
	if files = append(files, last...); len(files) == 0 {
		return nil, problem(api.Refused, "on the operator's laptop: "+c.typed, "%s holds no key with a passphrase", h.path("keys"))
	}
	return files, nil
}

// keyFiles are the keys among the entries of keys/, and the next ones of those that are kept behind links.
func keyFiles(h home, entries []fs.DirEntry) (all []*sealedFile) {
	for _, e := range entries {
		name := e.Name()
		if strings.HasPrefix(name, ".") || filepath.Ext(strings.TrimSuffix(name, ".next")) != ".key" {
			continue
		}
		all = append(all, &sealedFile{name: name, path: h.path("keys", name)})
		if role, is := strings.CutSuffix(name, ".key"); is && e.Type()&fs.ModeSymlink != 0 {
			if next := h.nextKeyFile(role); !missing(next) && filepath.Dir(next) != behindLinks(h.path("keys")) {
				all = append(all, &sealedFile{name: next, path: next})
			}
		}
	}
	return all
}

// nextPassphrase is the new one. Who types it has opened first before, and so not typed in vain.
func (c *cli) nextPassphrase(file string, first *sealedFile) (p []byte, err error) {
	given := os.Getenv("STARLING_NEW_PASSPHRASE")
	switch _, canAsk := c.terminal(); {
	case file != "":
		if p, err = phrase.ReadFile(file); err != nil {
			return nil, fmt.Errorf("read the new passphrase: %w", err)
		}
		p = phrase.Meant(p)
	case given != "":
		p = []byte(given)
	case !canAsk:
		return nil, problem(api.Usage, "set STARLING_NEW_PASSPHRASE, or name a file with --new-passphrase-file", "there is no terminal to ask for the new passphrase on")
	default:
		if _, _, err := c.unseal(first.path, first.was); err != nil {
			return nil, err
		}
		if p, err = c.askNew("New passphrase"); err != nil {
			return nil, err
		}
	}
	return p, longEnough(p)
}

// reseal replaces the files, unless another command has changed one since it was read.
func (c *cli) reseal(ctx context.Context, h home, files []*sealedFile) (done []string, err error) {
	if ctx.Err() != nil {
		return nil, notDone()
	}
	lock := flock.New(h.path("passwd.lock"))
	defer lock.Close() //nolint:errcheck // nothing is written to it
	if _, err := lock.TryLockContext(ctx, 50*time.Millisecond); err != nil {
		return nil, fmt.Errorf("wait for another starling key passwd: %w", err)
	}
	for _, f := range files {
		if data, err := readKeyFile(f.path); err != nil || !bytes.Equal(data, f.was) {
			return nil, problem(api.Refused, "again, with the passphrase that it has now: "+c.typed, "another command has changed %s meanwhile; this one has changed nothing", f.name)
		}
	}
	for _, f := range files {
		if err := writeFile(f.path, f.now, 0o600); err != nil {
			return nil, problem(api.Failed, "when that is mended, the same again: "+c.typed, "%v; the new passphrase opens so far: %s", err, orDash(strings.Join(done, ", ")))
		}
		c.keepPrivate(f.path)
		done = append(done, f.name)
	}
	return done, nil
}
