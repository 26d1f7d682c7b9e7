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
	// explainEvery is the refresh interval of an open explanation.
	explainEvery = 2 * time.Second
	// explainTimeout limits the request for an explanation.
	explainTimeout = 10 * time.Second
)

// A panel replaces the tree and explains the state of the rollout or of one robot.
type panel struct {
	robot string // empty for the rollout, whose explanation is in the frames
	top   int

	loading     bool
	requestedAt time.Time // in frame time
	answer      *node.Explanation
	err         error
}

// explainResult is the message with the response for a panel, which may have been closed since.
type explainResult struct {
	panel  *panel
	answer *node.Explanation
	err    error
}

// refresh requests the open panel's explanation if it is due.
func (m *model) refresh() tea.Cmd {
	p, now := m.panel, m.scene.Frame.Time
	if p == nil || p.robot == "" || p.loading || now.Sub(p.requestedAt).Abs() < explainEvery {
		return nil
	}
	p.loading, p.requestedAt = true, now
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(m.ctx, explainTimeout)
		defer cancel()
		answer, err := m.view.Explain(ctx, p.robot)
		return explainResult{p, answer, err}
	}
}

// explanation renders the whole screen, with the explanation panel p in place of the tree.
func (s *screen) explanation(p *panel, foot []string) []string {
	above := append(s.header(), s.banners()...)
	above = append(above, "")
	room := max(0, s.height-len(above)-len(foot))
	return s.fill(slices.Concat(above, s.window(s.panelLines(p), &p.top, room)), foot)
}

func (s *screen) panelLines(p *panel) (lines []string) {
	st := s.style
	add := func(text string, details []string, next string) {
		lines = append(lines, st.wrap(plain, "", text, s.width, unlimited)...)
		for _, d := range details {
			lines = append(lines, st.wrap(plain, "  - ", d, s.width, unlimited)...)
		}
		lines = append(lines, st.wrap(bold, hintPrefix, next, s.width, unlimited)...)
	}
	switch {
	case p.robot == "":
		add(s.rollout.Text, append(slices.Clone(s.rollout.Details), s.scene.Frame.Head.Quorum), s.next())
		for _, w := range s.warnings() {
			lines = append(lines, "")
			lines = append(lines, st.wrap(yellow, "! ", w.Text, s.width, unlimited)...)
			for _, effect := range w.Consequences {
				lines = append(lines, st.wrap(plain, "  - ", effect.Text, s.width, unlimited)...)
			}
			lines = append(lines, st.wrap(bold, hintPrefix, w.Next, s.width, unlimited)...)
		}
	case p.err != nil:
		problem := api.ProblemOf(p.err)
		add("cannot explain the state of "+p.robot+": "+problem.Reason, nil, problem.Next)
	case p.answer == nil:
		add("loading the state of "+p.robot+"…", nil, "")
	default:
		details := p.answer.Details
		if p.answer.Until != "" {
			details = append([]string{"waiting until " + p.answer.Until}, details...)
		}
		add(p.answer.Text, details, p.answer.NextStep())
		lines = append(lines, st.wrap(faint, "", p.robot+" as seen by "+string(p.answer.SeenBy)+" at "+clock(p.answer.Time), s.width, unlimited)...)
	}
	return lines
}
