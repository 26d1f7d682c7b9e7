package join

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/async"
)

// ErrBookBusy means that another process is writing to the book. The caller should retry.
var ErrBookBusy = errors.New("join: another process is writing to the invite store")

// lock prevents other processes from changing entries, so that a use and a withdrawal cannot
// overwrite each other. It does not block.
func (b *Book) lock() (unlock func(), err error) {
	l := flock.New(b.dir, flock.SetFlag(os.O_RDONLY))
	if alone, err := l.TryLock(); err == nil && !alone {
		return nil, ErrBookBusy
	}
	// If directories cannot be locked, as on NFS, continue without the lock so that robots can
	// still join.
	return func() { _ = l.Close() }, nil // open for reading only
}

// List is like Entries, but does not fail on an unreadable entry. The second result holds the IDs
// of the unreadable entries. No robot can join with such an entry.
func (b *Book) List() (entries []Entry, damaged []string, err error) {
	ids, _, err := b.ids()
	if err != nil {
		return nil, nil, err
	}
	for _, id := range ids {
		if e, err := b.load(id); err == nil {
			entries = append(entries, *e)
		} else if !errors.Is(err, fs.ErrNotExist) {
			damaged = append(damaged, id)
		}
	}
	return entries, damaged, nil
}

// Withdraw invalidates an invite and returns its entry. It may be called while a node uses the
// book, and waits for the lock. For a damaged entry, it removes the file and returns nil. The error
// wraps fs.ErrNotExist if there is no such invite.
func (b *Book) Withdraw(ctx context.Context, id string, now time.Time) (*Entry, error) {
	if strings.ContainsAny(id, "/\\.") {
		return nil, fmt.Errorf("invite %q: %w", id, fs.ErrNotExist)
	}
	unlock, err := b.lock()
	for ; err != nil; unlock, err = b.lock() {
		if !async.Sleep(ctx, 10*time.Millisecond) {
			return nil, errors.Join(err, ctx.Err())
		}
	}
	defer unlock()
	e, err := b.load(id)
	if _, unread := errors.AsType[*fs.PathError](err); unread {
		return nil, err
	}
	if err != nil {
		return nil, os.Remove(b.file(id))
	}
	return e, b.withdraw(e, now)
}

func (b *Book) withdraw(e *Entry, now time.Time) error {
	if !e.Withdrawn.IsZero() {
		return nil
	}
	if e.Withdrawn = now.UTC().Truncate(time.Second); e.Invite.Expires.After(e.Withdrawn) {
		e.Invite.Expires = e.Withdrawn // older builds check only the expiry
	}
	return b.save(e)
}

// AddReplacing is like Add, for an invite whose robot takes over the given name. It withdraws
// earlier invites for that name that are still usable, and returns their IDs.
func (b *Book) AddReplacing(i *Invite, name member.ID, now time.Time) (withdrawn []string, err error) {
	unlock, err := b.lock()
	if err != nil {
		return nil, err
	}
	defer unlock()
	all, _, err := b.List()
	if err != nil {
		return nil, err
	}
	withdrawn = []string{}
	for _, e := range all {
		if e.Replaces == name && e.Refusal(now) == None {
			if err := b.withdraw(&e, now); err != nil {
				return nil, err
			}
			withdrawn = append(withdrawn, e.Invite.ID)
		}
	}
	if err := b.save(&Entry{Invite: *i, Replaces: name}); err != nil {
		return nil, err
	}
	return withdrawn, b.trim(now)
}

// Overruled reports whether the robot with this key was denied the given name when it joined. That
// happens if the robot requested the name but joined with an invite for a replacement. Such an
// invite assigns the name of the replaced member.
func (b *Book) Overruled(robot envelope.Key, name string) (bool, error) {
	all, _, err := b.List()
	for _, e := range all {
		if e.Replaces != "" && string(e.Replaces) != name && e.Wished == name && len(e.Used) > 0 && e.Used[0] == robot {
			return true, nil
		}
	}
	return false, err
}
