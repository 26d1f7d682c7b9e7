package tree

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/node"
)

// A screen lays out a scene. It does no I/O and reads no clock.
type screen struct {
	style         Style
	width, height int
	scene         Scene
	lastKnown     Scene              // the last scene that contained the rollout
	rollout       *viewmodel.Rollout // the last known state; nil before the first

	selected rowID
	unfolded map[string]bool // by branch name
	top      int             // index of the first visible row
}

const (
	// minRows is the number of tree rows that take priority over everything except the header,
	// prompts and key hints.
	minRows = 4
	// paddedHeight is the minimum screen height for blank lines around the tree.
	paddedHeight = 24
	// hintPrefix introduces the suggested next step, as in the output of other commands.
	hintPrefix = "hint: "
)

// Render renders a scene as static text for a terminal of the given size, without key hints or
// scrolling.
func Render(scene Scene, style Style, width, height int) string {
	s := &screen{style: style, width: width, height: height}
	if s.show(scene); s.rollout == nil {
		return ""
	}
	lines, verdict := slices.Concat(s.header(), s.alerts()), s.verdict(unlimited)
	const prompt = 3 // lines reserved for subsequent output
	for _, r := range s.rows(height - len(lines) - len(verdict) - prompt) {
		lines = append(lines, style.cut(strings.Repeat(" ", gutter)+r.text, width))
	}
	return strings.Join(append(lines, verdict...), "\n") + "\n"
}

func (s *screen) show(scene Scene) {
	if r := scene.Frame.Rollout(scene.Rollout); r != nil {
		s.rollout, s.lastKnown = r, scene
	}
	s.scene = scene
}

// seenAt returns the time at which the scene's data was current.
func (s *screen) seenAt() time.Time {
	if h := s.scene.Frame.Head; h.StaleReason != "" {
		return h.StaleSince
	}
	return s.scene.Frame.Time
}

// header renders the rollout's title and status, and the observing node.
func (s *screen) header() []string {
	st, r, h := s.style, s.rollout, s.scene.Frame.Head
	release := r.To
	if r.From != "" {
		release = r.From + " → " + r.To
	}
	status := "  " + st.mark(r.Mark) + " " + st.sanitize(terms.Status(r.Status))
	if r.Robots > 0 {
		status += "  " + viewmodel.FormatRunning(r.Run, r.Unknown, r.Robots)
	}
	title := st.cut(st.sanitize(fmt.Sprintf("#%d %s %s", r.ID, r.Component, release)), s.width-widthOf(status))
	seen := "as seen by " + h.SeenBy + " at " + clock(s.seenAt())
	if h.StaleReason != "" {
		seen += ", " + age(s.scene.Frame.Time.Sub(h.StaleSince)) + " ago"
	}
	if !r.Final && r.Fetched > r.Run {
		seen += fmt.Sprintf("; downloaded by %d", r.Fetched)
	}
	if all := seen + "; swarm " + h.Swarm; widthOf(all) <= s.width {
		seen = all
	}
	return []string{st.paint(bold, title) + status, st.paint(faint, st.cut(st.sanitize(seen), s.width))}
}

// warnings returns the warnings that the status text and the freeze banner do not already show.
func (s *screen) warnings() []node.HealthProblem {
	return slices.DeleteFunc(slices.Clone(s.scene.Frame.Head.Problems), func(w node.HealthProblem) bool {
		return w.Code == "halted" || w.Code == "rollout_held" && s.rollout.StatusValue() == order.Held
	})
}

// banners renders the notices for stale data and for frozen updates.
func (s *screen) banners() (lines []string) {
	st, h := s.style, s.scene.Frame.Head
	if h.StaleReason != "" {
		lines = st.wrap(alarm, "? ", "data is out of date: "+h.StaleReason, s.width, 2)
	}
	if h.Frozen {
		lines = append(lines, st.wrap(alarm, "! ", strings.TrimSuffix("UPDATES FROZEN: "+h.FreezeReason, ": "), s.width, 2)...)
	}
	return lines
}

// alerts renders the banners and the abbreviated warnings. The explanation panel shows all warnings
// in full.
func (s *screen) alerts() []string {
	st, lines := s.style, s.banners()
	warnings, room := s.warnings(), max(2, s.height/8)
	for i, w := range warnings {
		if i == room-1 && len(warnings) > room {
			return append(lines, st.wrap(yellow, "! ", fmt.Sprintf("%d more warnings; to see all, run: starling status", len(warnings)-i), s.width, 1)...)
		}
		text := w.Text
		if w.Next != "" {
			text += "; " + hintPrefix + w.Next
		}
		lines = append(lines, st.wrap(yellow, "! ", text, s.width, max(1, room/len(warnings)))...)
	}
	return lines
}

// verdict renders the rollout's status and the suggested next command. The parameter most is the
// maximum number of lines for each.
func (s *screen) verdict(most int) []string {
	lines := s.style.wrap(plain, "", s.rollout.Text, s.width, most)
	return append(lines, s.style.wrap(bold, hintPrefix, s.next(), s.width, most)...)
}

func (s *screen) next() string {
	for _, w := range s.scene.Frame.Head.Problems {
		if w.Code == "halted" {
			return w.Next
		}
	}
	return s.rollout.Next
}

// layout returns the lines above the tree, the lines below the tree, and the height that remains
// for the tree. The footer lines in foot are always included.
func (s *screen) layout(foot []string) (above, below []string, room int) {
	above, below = s.header(), foot
	room = s.height - len(above) - len(below)
	take := func(lines []string) []string {
		lines = lines[:min(len(lines), max(0, room-minRows))]
		room -= len(lines)
		return lines
	}
	above = append(above, take(s.alerts())...)
	below = append(take(s.verdict(max(2, s.height/8))), below...)
	below = append(take(s.style.wrap(faint, "", s.scene.Laptop, s.width, 2)), below...)
	if s.height >= paddedHeight {
		above, below = append(above, take([]string{""})...), append(take([]string{""}), below...)
	}
	return above, below, max(room, 0)
}

// tree renders the whole screen with the tree.
func (s *screen) tree(foot []string) []string {
	above, below, room := s.layout(foot)
	rows := s.rows(room)
	at := slices.IndexFunc(rows, func(r row) bool { return s.selected.is(r.id) })
	lines := make([]string, len(rows))
	for i, r := range rows {
		if lines[i] = strings.Repeat(" ", gutter) + r.text; i == at {
			lines[i] = s.style.draw("› ") + r.text
		}
	}
	if at >= 0 { // keep a line free on each side for the scroll indicators
		s.top = max(min(s.top, at-1), at+2-room)
	} else if open := slices.IndexFunc(s.rollout.Stages, func(st viewmodel.Stage) bool { return st.Open }); open >= 0 {
		s.top = slices.IndexFunc(rows, func(r row) bool { return r.id.branch == s.rollout.Stages[open].Name }) - 1
	} else {
		s.top = 0
	}
	return s.fill(slices.Concat(above, s.window(lines, &s.top, room), below[:len(below)-len(foot)]), foot)
}

// window returns the visible part of lines, starting at index *top. The parameter room is the
// maximum number of lines to return. window clamps *top to the valid range. If lines are hidden,
// scroll indicators replace the first and last line.
func (s *screen) window(lines []string, top *int, room int) []string {
	*top = max(0, min(*top, len(lines)-room))
	if len(lines) <= room {
		return lines
	}
	out := slices.Clone(lines[*top : *top+room])
	more := func(arrow string, n int) string {
		return s.style.paint(faint, s.style.draw(fmt.Sprintf("  %s %d more lines", arrow, n+1)))
	}
	if *top > 0 && room > 2 {
		out[0] = more("↑", *top)
	}
	if rest := len(lines) - *top - room; rest > 0 && room > 2 {
		out[room-1] = more("↓", rest)
	}
	return out
}

// fill returns a full screen, with the given lines at the top and the footer lines (foot) at the
// bottom.
func (s *screen) fill(lines, foot []string) []string {
	foot = foot[max(0, len(foot)-s.height):]
	out := make([]string, s.height)
	copy(out, lines)
	copy(out[s.height-len(foot):], foot)
	for i := range out {
		out[i] = s.style.cut(out[i], s.width)
	}
	return out
}

// move moves the selection down by the given number of rows. Moving above the first row selects the
// rollout itself.
func (s *screen) move(by int, foot []string) {
	_, _, room := s.layout(foot)
	spots, at := []rowID{{}}, 0
	for _, r := range s.rows(room) {
		if s.selected.is(r.id) {
			at = len(spots)
		}
		if r.id != (rowID{}) {
			spots = append(spots, r.id)
		}
	}
	s.selected = spots[max(0, min(at+by, len(spots)-1))]
}

// unfold expands or collapses the selected branch.
func (s *screen) unfold(all bool) {
	if s.selected == (rowID{}) {
		return
	}
	if s.unfolded[s.selected.branch] = all; s.selected.count || !all {
		s.selected = rowID{branch: s.selected.branch}
	}
}
