package confirmed

import (
	"maps"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Program identifies one component on one robot.
type Program struct{ Robot, Component string }

// An Update is a command that changes the release of a program.
type Update struct {
	Command string // for messages, such as "ship on laptop"

	runs    manifest.Ref      // zero until the command has succeeded; guarded by Updates.mu, like earlier
	earlier []manifest.Digest // the releases that the program has left
}

// Updates holds the last Update of each program. If its command succeeds, the program must not return to
// an earlier release until another command concerns it. The zero value is ready to use, and is safe for
// concurrent use.
type Updates struct {
	mu   sync.Mutex
	last map[Program]*Update
}

// Request records a command for a program, which replaces the earlier command.
func (us *Updates) Request(p Program, u Update) *Update {
	us.mu.Lock()
	defer us.mu.Unlock()
	if us.last == nil {
		us.last = map[Program]*Update{}
	}
	us.last[p] = &u
	return &u
}

// Confirm records that the command has succeeded. The program runs a release, and has left the earlier ones.
func (us *Updates) Confirm(u *Update, runs manifest.Ref, earlier []manifest.Digest) {
	us.mu.Lock()
	defer us.mu.Unlock()
	u.runs, u.earlier = runs, earlier
}

// End records a command that may change the release of the matching programs.
func (us *Updates) End(matches func(Program) bool) {
	us.mu.Lock()
	defer us.mu.Unlock()
	maps.DeleteFunc(us.last, func(p Program, _ *Update) bool { return matches(p) })
}

// UndoneBy returns the update that a switch of a program undoes, or nil.
func (us *Updates) UndoneBy(p Program, from, to manifest.Ref) *Update {
	us.mu.Lock()
	defer us.mu.Unlock()
	if u := us.last[p]; u != nil && u.runs == from && to != from && slices.Contains(u.earlier, to.Digest) {
		return u
	}
	return nil
}
