package tree

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/sight"
	"github.com/starling-swarm/starling/node"
)

// A screen lays a scene out. It does no I/O and reads no clock.
type screen struct {
	style         Style
	width, height int
	scene         Scene
	rollout       *sight.Rollout // as it was last seen; nil before that

	selected spot
	unfolded map[string]bool // branches, by name
	top      int             // the first row that is in sight
}

const (
	// minRows of the tree are in sight before anything else has lines, but for questions and keys.
	minRows = 4
	// airyHeight is that from which on there are empty lines around the tree.
	airyHeight = 24
)

// Picture is a scene as lines for a terminal of this size, without keys and without scrolling.
func Picture(scene Scene, style Style, width, height int) string {
	s := &screen{style: style, width: width, height: height}
	if s.show(scene); s.rollout == nil {
		return ""
	}
	lines, verdict := slices.Concat(s.head(), s.alerts()), s.verdict(whole)
	const prompt = 3 // lines for what is printed after it
	for _, r := range s.rows(height - len(lines) - len(verdict) - prompt) {
		lines = append(lines, style.cut(strings.Repeat(" ", gutter)+r.text, width))
	}
	return strings.Join(append(lines, verdict...), "\n") + "\n"
}

func (s *screen) show(scene Scene) {
	if r := scene.Frame.Rollout(scene.Rollout); r != nil {
		s.rollout = r
	}
	s.scene = scene
}

// seenAt is the time that the scene tells of.
func (s *screen) seenAt() time.Time {
	if h := s.scene.Frame.Head; h.Lost != "" {
		return h.LostAt
	}
	return s.scene.Frame.Time
}

// head says what is on its way, and who sees it.
func (s *screen) head() []string {
	st, r, h := s.style, s.rollout, s.scene.Frame.Head
	release := r.To
	if r.From != "" {
		release = r.From + " → " + r.To
	}
	status := "  " + st.mark(r.Mark) + " " + st.tame(r.Status)
	if r.Robots > 0 {
		status += fmt.Sprintf("  %d/%d run it", r.Run, r.Robots)
	}
	title := st.cut(st.tame(fmt.Sprintf("#%d %s %s", r.ID, r.Component, release)), s.width-widthOf(status))
	seen := "as seen by " + h.SeenBy + " at " + clock(s.seenAt())
	if h.Lost != "" {
		seen += ", " + age(s.scene.Frame.Time.Sub(h.LostAt)) + " ago"
	}
	if !r.Final && r.Fetched > r.Run {
		seen += fmt.Sprintf("; %d have the image", r.Fetched)
	}
	if all := seen + "; swarm " + h.Swarm; widthOf(all) <= s.width {
		seen = all
	}
	return []string{st.paint(bold, title) + status, st.paint(faint, st.cut(st.tame(seen), s.width))}
}

// warnings are those that the verdict and the line of a freeze do not say.
func (s *screen) warnings() []node.Warning {
	return slices.DeleteFunc(slices.Clone(s.scene.Frame.Head.Warnings), func(w node.Warning) bool {
		return w.Code == "halted" || w.Text == s.rollout.Text
	})
}

// standing says if what is shown is old, and if updates are frozen.
func (s *screen) standing() (lines []string) {
	st, h := s.style, s.scene.Frame.Head
	if h.Lost != "" {
		lines = st.wrap(alarm, "? ", "nothing new is seen: "+h.Lost, s.width, 2)
	}
	if h.Frozen {
		lines = append(lines, st.wrap(alarm, "! ", strings.TrimSuffix("UPDATES FROZEN: "+h.FreezeReason, ": "), s.width, 2)...)
	}
	return lines
}

// alerts are what needs a person. The explanation has all warnings in full.
func (s *screen) alerts() []string {
	st, lines := s.style, s.standing()
	warnings, room := s.warnings(), max(2, s.height/8)
	for i, w := range warnings {
		if i == room-1 && len(warnings) > room {
			return append(lines, st.wrap(yellow, "! ", fmt.Sprintf("%d more warnings → starling status", len(warnings)-i), s.width, 1)...)
		}
		text := w.Text
		if w.Next != "" {
			text += " → " + w.Next
		}
		lines = append(lines, st.wrap(yellow, "! ", text, s.width, max(1, room/len(warnings)))...)
	}
	return lines
}

// verdict is where the rollout stands and what to do next, each in at most so many lines.
func (s *screen) verdict(most int) []string {
	lines := s.style.wrap(plain, "", s.rollout.Text, s.width, most)
	return append(lines, s.style.wrap(bold, "→ ", s.next(), s.width, most)...)
}

func (s *screen) next() string {
	for _, w := range s.scene.Frame.Head.Warnings {
		if w.Code == "halted" {
			return w.Next
		}
	}
	if s.rollout.Next == "starling watch" { // that is this
		return ""
	}
	return s.rollout.Next
}

// around are the lines above and below the tree, and how many are left for it. foot is always shown.
func (s *screen) around(foot []string) (above, below []string, room int) {
	above, below = s.head(), foot
	room = s.height - len(above) - len(below)
	take := func(lines []string) []string {
		lines = lines[:min(len(lines), max(0, room-minRows))]
		room -= len(lines)
		return lines
	}
	above = append(above, take(s.alerts())...)
	below = append(take(s.verdict(max(2, s.height/8))), below...)
	if s.height >= airyHeight {
		above, below = append(above, take([]string{""})...), append(take([]string{""}), below...)
	}
	return above, below, max(room, 0)
}

// tree is the whole screen with the tree in it.
func (s *screen) tree(foot []string) []string {
	above, below, room := s.around(foot)
	rows := s.rows(room)
	at := slices.IndexFunc(rows, func(r row) bool { return s.selected.is(r.spot) })
	lines := make([]string, len(rows))
	for i, r := range rows {
		if lines[i] = strings.Repeat(" ", gutter) + r.text; i == at {
			lines[i] = s.style.draw("› ") + r.text
		}
	}
	if at >= 0 { // with a line on either side, which may say what is out of sight
		s.top = max(min(s.top, at-1), at+2-room)
	} else if open := slices.IndexFunc(s.rollout.Stages, func(st sight.Stage) bool { return st.Open }); open >= 0 {
		s.top = slices.IndexFunc(rows, func(r row) bool { return r.spot.branch == s.rollout.Stages[open].Name }) - 1
	} else {
		s.top = 0
	}
	return s.fill(slices.Concat(above, s.window(lines, &s.top, room), below[:len(below)-len(foot)]), foot)
}

// window is so many of the lines from top on, which it keeps within them. Its first and last line say
// how many are out of sight.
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

// fill makes a screen of lines at its top and foot at its bottom.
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

// move selects the row so many below the selected one. Above the first there is the rollout itself.
func (s *screen) move(by int, foot []string) {
	_, _, room := s.around(foot)
	spots, at := []spot{{}}, 0
	for _, r := range s.rows(room) {
		if s.selected.is(r.spot) {
			at = len(spots)
		}
		if r.spot != (spot{}) {
			spots = append(spots, r.spot)
		}
	}
	s.selected = spots[max(0, min(at+by, len(spots)-1))]
}

// unfold gives rows to all robots of the selected branch, or takes them again.
func (s *screen) unfold(all bool) {
	if s.selected == (spot{}) {
		return
	}
	if s.unfolded[s.selected.branch] = all; s.selected.count || !all {
		s.selected = spot{branch: s.selected.branch}
	}
}
