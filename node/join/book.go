package join

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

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
	if err := os.MkdirAll(dir, 0o700); err != nil {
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
	for _, k := range e.Used {
		if k == robot {
			return e, None, nil
		}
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
