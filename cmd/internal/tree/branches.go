package tree

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/gossip/member"
)

// A branch holds a stage and its robots, or the robots that are in no known stage. Each robot is in
// exactly one branch.
type branch struct {
	name   string
	stage  *viewmodel.Stage // nil for the branch of the other robots
	robots []*robot         // most urgent first
}

// others is the name of the branch for robots that are in no known stage.
const others = "other robots"

func (b *branch) open() bool { return b.stage != nil && b.stage.Open }

// A robot is the state of a member with respect to one rollout.
type robot struct {
	name     string
	mark     viewmodel.Mark
	text     string
	since    time.Time // when it went offline; zero if it is online
	fetching bool
	progress int  // per mille
	turn     bool // its batch is open
	missing  bool
	shown    bool // it has its own row instead of only being counted
}

// branchesOf builds the branches of the tree by assigning the robots in s to the stages of r. If a
// robot belongs to several stages, the stage that is in progress takes precedence.
func branchesOf(s Scene, r *viewmodel.Rollout) []*branch {
	members := make(map[string]*viewmodel.Member, len(s.Frame.Members))
	for _, m := range s.Frame.Members {
		members[m.Name] = m
	}
	take := func(b *branch, names, batch []string) {
		for _, name := range names {
			if m := members[name]; m != nil {
				delete(members, name)
				one := robotOf(m, r.Component)
				one.turn, one.missing = slices.Contains(batch, name), slices.Contains(s.Missing, name)
				b.robots = append(b.robots, one)
			}
		}
		slices.SortStableFunc(b.robots, moreUrgent)
	}
	all := make([]*branch, len(r.Stages))
	for i := range r.Stages {
		if all[i] = (&branch{name: r.Stages[i].Name, stage: &r.Stages[i]}); all[i].open() {
			take(all[i], r.Stages[i].Robots, r.Stages[i].Batch)
		}
	}
	for _, b := range all {
		if !b.open() && !b.stage.All {
			take(b, b.stage.Robots, nil)
		}
	}
	var names []string
	for _, m := range s.Frame.Members {
		if m.Program(r.Component) != nil || m.Robot && len(m.Programs) == 0 {
			names = append(names, m.Name)
		}
	}
	rest := &branch{name: others}
	if take(rest, names, nil); len(rest.robots) > 0 {
		all = append(all, rest)
	}
	return all
}

func robotOf(m *viewmodel.Member, component string) *robot {
	out := &robot{name: m.Name, mark: m.Mark, text: m.Text}
	switch p := m.Program(component); {
	case m.Mark == viewmodel.Offline:
		out.since = m.Since
	case p != nil:
		out.mark, out.text, out.fetching, out.progress = p.Mark, p.Text, p.PhaseValue() == member.Fetching, int(p.Progress)
	default: // the member's mark belongs to another component
		out.mark = viewmodel.Idle
	}
	return out
}

// urgency ranks a robot by how much attention it needs. A lower value is more urgent. A robot needs
// attention if its value is below the constant calm.
func (r *robot) urgency() int {
	at := slices.Index(byUrgency, r.mark)
	switch {
	case r.mark == viewmodel.Failed:
		return 0
	case r.missing || r.turn && r.mark != viewmodel.Done:
		return at
	case r.mark == viewmodel.Offline || r.mark == viewmodel.Busy:
		return len(byUrgency) + at
	}
	return calm + at
}

const calm = 12 // twice the number of marks

func moreUrgent(a, b *robot) int { return cmp.Compare(a.urgency(), b.urgency()) }

// selectVisible marks the robots that get their own row. The robots of unfolded branches always do.
// The parameter rows limits the number of other robots.
//
// It starts with the selected robot, the failed and missing robots, and the urgent robots of the
// open stage. It then considers three groups in order: the rest of the open stage, the urgent
// robots of other stages, and all remaining robots. A group is added only if it fits entirely.
// Robots without a row are shown as a count, which is more informative than an arbitrary sample of
// similar robots.
func selectVisible(all []*branch, rows int, selected string, unfolded map[string]bool) {
	var first, quiet, elsewhere, everybody []*robot
	anyOpen := slices.ContainsFunc(all, func(b *branch) bool { return b.open() && len(b.robots) > 0 })
	for _, b := range all {
		for _, r := range b.robots {
			switch urgent := r.urgency() < calm; {
			case unfolded[b.name]:
				r.shown = true
			case r.mark == viewmodel.Failed || r.missing || urgent && (b.open() || !anyOpen):
				first = append(first, r)
			case b.open():
				quiet = append(quiet, r)
			case urgent:
				elsewhere = append(elsewhere, r)
			}
			everybody = append(everybody, r)
			if r.name == selected && !r.shown {
				r.shown = true
				rows--
			}
		}
	}
	slices.SortStableFunc(first, moreUrgent)
	for i, some := range [][]*robot{first, quiet, elsewhere, everybody} {
		some = slices.DeleteFunc(some, func(r *robot) bool { return r.shown })
		if i == 0 {
			some = some[:min(len(some), max(rows, 0))]
		}
		if len(some) <= rows {
			rows -= len(some)
			for _, r := range some {
				r.shown = true
			}
		}
	}
}
