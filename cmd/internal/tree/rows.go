package tree

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/gossip/member"
)

// A row is a line of the tree.
type row struct {
	id   rowID // zero if the row cannot be selected
	text string
}

// A rowID identifies a selectable row. A selection stays on its robot while rows are added and
// removed.
type rowID struct {
	branch, robot string
	count         bool // the summary row of a branch's folded robots
}

// is reports whether two IDs refer to the same row. A robot's row stays the same when the robot
// moves to another branch.
func (a rowID) is(b rowID) bool {
	return a != rowID{} && (a == b || a.robot != "" && a.robot == b.robot)
}

const (
	// minRobots is the number of robots that are shown on even the smallest screen. The tree then
	// scrolls.
	minRobots = 3
	// maxName limits the width of a robot's name, in columns.
	maxName = 20
	// gutter is the width of the left margin, which holds the selection marker.
	gutter = 2
)

// rows renders the tree with as many robots as fit into the given number of lines.
func (s *screen) rows(lines int) []row {
	for robots := max(lines, minRobots); ; {
		all := branchesOf(s.scene, s.rollout)
		selectVisible(all, robots, s.selected.robot, s.unfolded)
		rows := s.rowsOf(all)
		chosen := lists.Count(rows, func(r row) bool { return r.id.robot != "" && !s.unfolded[r.id.branch] })
		if len(rows) <= lines || robots == minRobots {
			return rows
		}
		over := len(rows) - lines - len(all) // each branch may drop its summary row
		robots = max(minRobots, min(robots, chosen)-max(1, over))
	}
}

// columns holds the column widths that align the rows of a tree.
type columns struct{ stage, count, robot int }

func (s *screen) rowsOf(all []*branch) (rows []row) {
	var col columns
	for _, b := range all {
		col.stage, col.count = max(col.stage, widthOf(s.style.sanitize(b.name))), max(col.count, len(b.count()))
		for _, r := range b.robots {
			if r.shown {
				col.robot = min(maxName, max(col.robot, widthOf(s.style.sanitize(r.name))))
			}
		}
	}
	for i, b := range all {
		fork, trunk := "├─ ", "│  "
		if i == len(all)-1 {
			fork, trunk = "└─ ", "   "
		}
		rows = append(rows, s.branchRows(b, col, fork, trunk)...)
	}
	return rows
}

// count formats how many of a stage's robots run the release.
func (b *branch) count() string {
	switch {
	case b.stage == nil:
		return fmt.Sprint(len(b.robots))
	case len(b.stage.Robots) == 0:
		return ""
	case b.stage.Unknown > 0 && b.stage.Run == 0:
		return fmt.Sprintf("?/%d", len(b.stage.Robots))
	}
	return fmt.Sprintf("%d/%d", b.stage.Run, len(b.stage.Robots))
}

func (s *screen) branchRows(b *branch, col columns, fork, trunk string) []row {
	st, width := s.style, s.width-gutter
	lines := func(text string) string { return st.paint(faint, st.draw(text)) }
	var shown, folded []*robot
	for _, r := range b.robots {
		if r.shown {
			shown = append(shown, r)
		} else {
			folded = append(folded, r)
		}
	}
	mark, attrs, rule := " ", plain, ""
	if b.stage != nil {
		mark, rule = st.mark(b.stage.Mark), b.stage.Rule
	}
	if b.open() {
		attrs = bold
	}
	at := rowID{branch: b.name}
	head := lines(fork) + mark + " " + s.name(at, attrs, b.name, col.stage) + fmt.Sprintf("  %*s", col.count, b.count())
	if left := s.soakLeft(b); left > 0 {
		head += "  " + st.paint(bold, "soaking, "+countdown(left)+" left")
	}
	counted := len(folded) > 0 && (len(shown) > 0 || b.open()) // they get a summary row
	if !counted {
		if b.stage != nil { // the stage's count covers the others
			folded = slices.DeleteFunc(folded, func(r *robot) bool { return r.urgency() >= calm })
		}
		if len(folded) > 0 {
			head += "  " + s.tally(folded, width-widthOf(head)-2)
		}
	}
	var below []string
	switch text := st.sanitize(rule); {
	case widthOf(head)+2+widthOf(text) <= width:
		head += "  " + st.paint(faint, text)
	case b.open() || s.unfolded[b.name]:
		below = st.wrap(faint, "  ", rule, width-2*widthOf(trunk), unlimited)
	case width-widthOf(head) > maxName:
		head += "  " + st.paint(faint, st.cut(text, width-widthOf(head)-2))
	}
	rows := []row{{at, strings.TrimRight(head, " ")}}
	twig := "   "
	if len(shown) > 0 || counted {
		twig = "│  "
	}
	for _, line := range below {
		rows = append(rows, row{text: lines(trunk+twig) + line})
	}
	for i, r := range shown {
		if twig = "├─ "; i == len(shown)-1 && !counted {
			twig = "└─ "
		}
		at := rowID{branch: b.name, robot: r.name}
		rows = append(rows, row{at, lines(trunk+twig) + st.mark(r.mark) + " " + s.name(at, plain, r.name, col.robot) + "  " + s.robotText(r)})
	}
	if counted {
		at, more := rowID{branch: b.name, count: true}, fmt.Sprintf("%d more", len(folded))
		if len(shown) == 0 {
			more = fmt.Sprintf("all %d", len(folded))
		}
		text := lines(trunk+"└─ ") + s.name(at, plain, more, len(more)) + ": "
		rows = append(rows, row{at, text + s.tally(folded, width-widthOf(text))})
	}
	return rows
}

// name renders the name of a row at the given width, highlighted if it is selected.
func (s *screen) name(at rowID, attrs ansi.Style, name string, width int) string {
	if s.selected.is(at) {
		attrs = inverse
	}
	return s.style.paint(attrs, s.style.fit(s.style.sanitize(name), width))
}

func (s *screen) soakLeft(b *branch) time.Duration {
	if b.stage == nil || b.stage.SoakEnds.IsZero() {
		return 0
	}
	return b.stage.SoakEnds.Sub(s.seenAt())
}

func (s *screen) robotText(r *robot) string {
	text := s.style.sanitize(r.text)
	switch {
	case r.fetching:
		return s.style.bar(r.progress, min(20, s.width/6)) + "  " + text
	case !r.since.IsZero():
		return text + " (for " + age(s.seenAt().Sub(r.since)) + ")"
	}
	return text
}

// tally renders the number of robots for each status symbol. It adds a label to each symbol if the
// result fits into width.
func (s *screen) tally(robots []*robot, width int) string {
	n := map[viewmodel.Mark]int{}
	for _, r := range robots {
		n[r.mark]++
	}
	var long, short []string
	for _, m := range byUrgency {
		if n[m] > 0 {
			long = append(long, fmt.Sprintf("%s %d %s", s.style.mark(m), n[m], marks[m].words))
			short = append(short, fmt.Sprintf("%s %d", s.style.mark(m), n[m]))
		}
	}
	if text := strings.Join(long, "  "); widthOf(text) <= width {
		return text
	}
	return strings.Join(short, "  ")
}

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
