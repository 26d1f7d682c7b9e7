package tree

import (
	"context"
	"slices"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// explainEvery is how often an explanation that is being read is asked for again.
	explainEvery = 2 * time.Second
	// explainTime is how long the node has for it.
	explainTime = 10 * time.Second
)

// A panel stands in the tree's place, and says why the rollout or a robot stands as it does.
type panel struct {
	robot string // empty for the rollout, whose explanation the frames have
	top   int

	asking  bool
	askedAt time.Time // by the frames' clock
	answer  *node.Explanation
	err     error
}

// explained is the answer for a panel, which may have been closed since.
type explained struct {
	panel  *panel
	answer *node.Explanation
	err    error
}

// refresh asks for the open panel's explanation if that is due.
func (m *model) refresh() tea.Cmd {
	p, now := m.panel, m.scene.Frame.Time
	if p == nil || p.robot == "" || p.asking || now.Sub(p.askedAt).Abs() < explainEvery {
		return nil
	}
	p.asking, p.askedAt = true, now
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(m.ctx, explainTime)
		defer cancel()
		answer, err := m.view.Explain(ctx, p.robot)
		return explained{p, answer, err}
	}
}

// explanation is the whole screen with a panel in it.
func (s *screen) explanation(p *panel, foot []string) []string {
	above := append(s.head(), s.standing()...)
	above = append(above, "")
	room := max(0, s.height-len(above)-len(foot))
	return s.fill(slices.Concat(above, s.window(s.panelLines(p), &p.top, room)), foot)
}

func (s *screen) panelLines(p *panel) (lines []string) {
	st := s.style
	say := func(text string, details []string, next string) {
		lines = append(lines, st.wrap(plain, "", text, s.width, whole)...)
		for _, d := range details {
			lines = append(lines, st.wrap(plain, "  - ", d, s.width, whole)...)
		}
		lines = append(lines, st.wrap(bold, "→ ", next, s.width, whole)...)
	}
	switch {
	case p.robot == "":
		say(s.rollout.Text, append(slices.Clone(s.rollout.Details), s.scene.Frame.Head.Quorum), s.next())
		for _, w := range s.warnings() {
			lines = append(lines, "")
			lines = append(lines, st.wrap(yellow, "! ", w.Text, s.width, whole)...)
			lines = append(lines, st.wrap(bold, "→ ", w.Next, s.width, whole)...)
		}
	case p.err != nil:
		problem := api.ProblemOf(p.err)
		say(p.robot+" cannot be explained: "+problem.Reason, nil, problem.Next)
	case p.answer == nil:
		say("asking about "+p.robot+"…", nil, "")
	default:
		say(p.answer.Text, p.answer.Details, p.answer.Next)
		lines = append(lines, st.wrap(faint, "", p.robot+" as seen by "+string(p.answer.SeenBy)+" at "+clock(p.answer.Time), s.width, whole)...)
	}
	return lines
}
