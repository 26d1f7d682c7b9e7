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

// keptInvites is how many invites a book holds before those go that count no longer, the
// first to expire first. A robot with one of them hears that nobody knows it.
const keptInvites = 256

// A Book is the operator's invites and who used them: one file each, in a
// directory. It is not safe for concurrent use, but another process may List and Withdraw.
type Book struct {
	dir string
}

// An Entry is one invite with its uses so far.
type Entry struct {
	Invite Invite         `json:"invite"`
	Used   []envelope.Key `json:"used"`
	// Withdrawn is when it was taken back; zero is not.
	Withdrawn time.Time `json:"withdrawn,omitzero"`
	// Replaces is the name that its one robot gets, whatever that has Wished; empty is none.
	Replaces member.ID `json:"replaces,omitempty"`
	Wished   string    `json:"wished,omitempty"`
	// Start is the generation of the swarm at the last use, and Earlier how many of Used came in those before.
	Start   uint32 `json:"start,omitempty"`
	Earlier int    `json:"earlier,omitempty"`
}

// UsedEarlier reports whether a robot's use was counted before the swarm was last started anew.
func (e *Entry) UsedEarlier(robot envelope.Key) bool {
	i := slices.Index(e.Used, robot)
	return i >= 0 && i < e.Earlier
}

// Refusal is what a robot that has not used the invite would be told.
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

// OpenBook uses dir, which is made if it is not there.
func OpenBook(dir string) (*Book, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open the book of invites: %w", err)
	}
	return &Book{dir: dir}, nil
}

func (b *Book) file(id string) string { return filepath.Join(b.dir, id+".json") }

// Add writes a new invite down. Only then may it be handed out.
func (b *Book) Add(i *Invite) error {
	if err := b.save(&Entry{Invite: *i}); err != nil {
		return err
	}
	return b.trim(time.Now())
}

// trim removes invites that have expired, or that cannot be read, while there are too many.
func (b *Book) trim(now time.Time) error {
	files, err := os.ReadDir(b.dir)
	if err != nil {
		return fmt.Errorf("read the book of invites: %w", err)
	}
	if len(files) <= keptInvites {
		return nil
	}
	type past struct {
		path string
		at   time.Time
	}
	var over []past
	for _, f := range files {
		id, ok := strings.CutSuffix(f.Name(), ".json")
		if !ok {
			continue
		}
		if e, err := b.load(id); err != nil {
			over = append(over, past{path: b.file(id)})
		} else if now.After(e.Invite.Expires) {
			over = append(over, past{b.file(id), e.Invite.Expires})
		}
	}
	slices.SortStableFunc(over, func(x, y past) int { return x.at.Compare(y.at) })
	var errs []error
	for _, p := range over[:min(len(over), len(files)-keptInvites)] {
		errs = append(errs, os.Remove(p.path))
	}
	return errors.Join(errs...)
}

// Entries lists all invites, in the order of their ids.
func (b *Book) Entries() ([]Entry, error) {
	files, err := os.ReadDir(b.dir)
	if err != nil {
		return nil, fmt.Errorf("read the book of invites: %w", err)
	}
	var out []Entry
	for _, f := range files {
		if id, ok := strings.CutSuffix(f.Name(), ".json"); ok {
			e, err := b.load(id)
			if err != nil {
				return nil, err
			}
			out = append(out, *e)
		}
	}
	return out, nil
}

// Use checks a request of the robot with this key and writes the use down before
// it returns the invite. A robot that asks again, because it did not hear the
// answer, is not counted twice.
func (b *Book) Use(r *Request, robot envelope.Key, now time.Time) (*Invite, Refusal, error) {
	e, why, err := b.UseEntry(r, robot, now)
	if e == nil {
		return nil, why, err
	}
	return &e.Invite, why, err
}

// UseEntry is Use, and returns all that the book has of the invite.
func (b *Book) UseEntry(r *Request, robot envelope.Key, now time.Time) (*Entry, Refusal, error) {
	return b.UseIn(0, r, robot, now)
}

// UseIn is UseEntry in a generation of the swarm, for UsedEarlier. The time before the first counts as the first.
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
