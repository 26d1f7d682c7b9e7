package join

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
)

// keptInvites is the number of invites above which a book removes expired ones, oldest first. A
// robot that presents a removed invite is refused with Unknown.
const keptInvites = 256

// A Book stores the operator's invites and their uses, with one file per invite in a directory. It
// is not safe for concurrent use, but another process may call List and Withdraw.
type Book struct {
	dir string
}

// An Entry is one invite with its uses so far.
type Entry struct {
	Invite Invite         `json:"invite"`
	Used   []envelope.Key `json:"used"`
	// Withdrawn is the time at which the invite was withdrawn, or zero.
	Withdrawn time.Time `json:"withdrawn,omitzero"`
	// Replaces, if not empty, is the member name that the invite's single robot receives. Wished is
	// the name that this robot requested.
	Replaces member.ID `json:"replaces,omitempty"`
	Wished   string    `json:"wished,omitempty"`
	// Start is the swarm's generation at the last use. Earlier is the number of keys in Used that
	// date from earlier generations.
	Start   uint32 `json:"start,omitempty"`
	Earlier int    `json:"earlier,omitempty"`
	// Applicant is set when the person who has used an operator's invite has sent their keys.
	Applicant *Applicant `json:"applicant,omitempty"`
}

// UsedEarlier reports whether a robot used the invite before the swarm's last re-bootstrap.
func (e *Entry) UsedEarlier(robot envelope.Key) bool {
	i := slices.Index(e.Used, robot)
	return i >= 0 && i < e.Earlier
}

// Refusal returns the refusal that a new robot would get for this invite, or None.
func (e *Entry) Refusal(now time.Time) Refusal {
	switch {
	case !e.Withdrawn.IsZero():
		return Withdrawn
	case now.After(e.Invite.Expires):
		return ExpiredAt
	case len(e.Used) >= e.Invite.Uses:
		return UsedUp
	}
	return None
}

// OpenBook opens the book in dir, creating the directory if necessary.
func OpenBook(dir string) (*Book, error) {
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open the invite store: %w", err)
	}
	return &Book{dir: dir}, nil
}

func (b *Book) file(id string) string { return filepath.Join(b.dir, id+".json") }

// Add stores a new invite. The invite must not be distributed before Add has succeeded.
func (b *Book) Add(i *Invite) error {
	if err := b.save(&Entry{Invite: *i}); err != nil {
		return err
	}
	return b.trim(time.Now())
}

// ids returns the IDs of all entries in order, and the number of files in the book's directory.
func (b *Book) ids() (ids []string, files int, err error) {
	all, err := os.ReadDir(b.dir)
	if err != nil {
		return nil, 0, fmt.Errorf("read the invite store: %w", err)
	}
	for _, f := range all {
		if id, ok := strings.CutSuffix(f.Name(), ".json"); ok {
			ids = append(ids, id)
		}
	}
	return ids, len(all), nil
}

// trim removes expired and unreadable invites while the book has more than keptInvites.
func (b *Book) trim(now time.Time) error {
	ids, files, err := b.ids()
	if err != nil || files <= keptInvites {
		return err
	}
	type past struct {
		path string
		at   time.Time
	}
	var over []past
	for _, id := range ids {
		if e, err := b.load(id); err != nil {
			over = append(over, past{path: b.file(id)})
		} else if now.After(e.Invite.Expires) {
			over = append(over, past{b.file(id), e.Invite.Expires})
		}
	}
	slices.SortStableFunc(over, func(x, y past) int { return x.at.Compare(y.at) })
	var errs []error
	for _, p := range over[:min(len(over), files-keptInvites)] {
		errs = append(errs, os.Remove(p.path))
	}
	return errors.Join(errs...)
}

// Entries lists all invites, in the order of their ids.
func (b *Book) Entries() ([]Entry, error) {
	ids, _, err := b.ids()
	if err != nil {
		return nil, err
	}
	var out []Entry
	for _, id := range ids {
		e, err := b.load(id)
		if err != nil {
			return nil, err
		}
		out = append(out, *e)
	}
	return out, nil
}

// Use verifies a request from the robot with this key, and stores the use before it returns the
// invite. A robot that retries after a lost response is not counted twice.
func (b *Book) Use(r *Request, robot envelope.Key, now time.Time) (*Invite, Refusal, error) {
	e, why, err := b.UseEntry(r, robot, now)
	if e == nil {
		return nil, why, err
	}
	return &e.Invite, why, err
}

// UseEntry is like Use, but returns the invite's whole entry.
func (b *Book) UseEntry(r *Request, robot envelope.Key, now time.Time) (*Entry, Refusal, error) {
	return b.UseIn(0, r, robot, now)
}

// UseIn is like UseEntry, and also records the swarm's current generation, so that UsedEarlier can
// recognize uses from before a re-bootstrap. Uses before the swarm was first bootstrapped count as
// uses in generation 1.
func (b *Book) UseIn(generation uint32, r *Request, robot envelope.Key, now time.Time) (*Entry, Refusal, error) {
	if strings.ContainsAny(r.Invite, "/\\.") {
		return nil, Unknown, nil
	}
	unlock, err := b.lock()
	if err != nil {
		return nil, Unknown, err
	}
	defer unlock()
	e, err := b.load(r.Invite)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, Unknown, nil
	}
	if err != nil {
		return nil, Unknown, err
	}
	if !e.Invite.Proves(r, robot) {
		return nil, Unknown, nil
	}
	if generation > 0 && generation != max(e.Start, 1) {
		e.Start, e.Earlier = generation, len(e.Used)
	}
	if slices.Contains(e.Used, robot) {
		return e, None, nil
	}
	if why := e.Refusal(now); why != None {
		return nil, why, nil
	}
	e.Used = append(e.Used, robot)
	if e.Replaces != "" {
		e.Wished = r.Name
	}
	if err := b.save(e); err != nil {
		return nil, Unknown, err
	}
	return e, None, nil
}

func (b *Book) load(id string) (*Entry, error) {
	data, err := os.ReadFile(b.file(id))
	if err != nil {
		return nil, fmt.Errorf("read invite %s: %w", id, err)
	}
	var e Entry
	if err := json.Unmarshal(data, &e); err != nil {
		return nil, fmt.Errorf("read invite %s: %w", id, err)
	}
	return &e, e.Invite.check()
}

func (b *Book) save(e *Entry) error {
	data, err := json.MarshalIndent(e, "", "  ")
	if err != nil {
		return fmt.Errorf("write invite %s: %w", e.Invite.ID, err)
	}
	return durable.WriteFile(b.file(e.Invite.ID), data, 0o600)
}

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
