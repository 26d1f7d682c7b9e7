package tree

import (
	"fmt"
	"strings"
	"testing"
	"unicode"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"
	"github.com/stretchr/testify/require"
)

func modelOf(s Scene, style Style, width, height int) *model {
	m := &model{screen: screen{style: style, width: width, height: height, unfolded: map[string]bool{}}}
	m.Update(s)
	return m
}

func (m *model) presses(keys string) {
	for _, k := range keys {
		m.Update(tea.KeyPressMsg{Code: k, Text: strings.Trim(string(k), " ")})
	}
}

// At every size, the output fills the screen exactly and contains no control sequences except
// colours. It has the same text without colours, and shows the freeze key or its prompt.
func TestEveryScreenFits(t *testing.T) {
	for name, scene := range map[string]Scene{"small": small(), "held": held(), "older": older(), "done": done(), "hostile": hostile()} {
		for _, size := range [][2]int{{1, 1}, {20, 3}, {60, 8}, {61, 24}, {250, 70}} {
			for _, ascii := range []bool{false, true} {
				width, height := size[0], size[1]
				with, without := modelOf(scene, Style{ASCII: ascii, Colour: true}, width, height), modelOf(scene, Style{ASCII: ascii}, width, height)
				for _, keys := range []string{"", "eG", "ejj G", "h"} {
					with.presses(keys)
					without.presses(keys)
					lines, where := without.lines(), fmt.Sprint(name, size, ascii, keys)
					require.Len(t, lines, height, where)
					for i, coloured := range with.lines() {
						require.Equal(t, strings.TrimRight(lines[i], " "), strings.TrimRight(ansi.Strip(coloured), " "), where)
						require.LessOrEqual(t, max(widthOf(lines[i]), ansi.StringWidth(lines[i])), width, where)
						require.False(t, strings.ContainsFunc(lines[i], func(r rune) bool { return !unicode.IsPrint(r) || ascii && r > '~' }), "%s: %q", where, lines[i])
					}
					if width >= MinWidth {
						require.Regexp(t, `^\[h\] freeze|^\[y\] yes`, lines[height-1], where)
					}
				}
			}
		}
	}
}

func TestEveryRobotCanBeSelected(t *testing.T) {
	m := modelOf(large(), Style{}, 60, 12)
	seen := map[string]bool{}
	for was := (rowID{branch: "none"}); m.selected != was; {
		was = m.selected
		if m.presses("j"); !m.unfolded[m.selected.branch] {
			m.presses(" ")
		}
		if name := m.selected.robot; name != "" {
			require.Regexp(t, `(?m)^›.* `+name+` `, strings.Join(m.lines(), "\n"))
			seen[name] = true
		}
	}
	require.Len(t, seen, 200)
}

func TestTheSelectionStaysWithItsRobot(t *testing.T) {
	m := modelOf(large(), Style{}, 80, 24)
	m.presses("jjjjj")
	require.Equal(t, "r079", m.selected.robot)
	m.Update(swarm(200)) // a scene in which the robot needs no attention
	require.Regexp(t, `(?m)^›.* r079 +is ready`, strings.Join(m.lines(), "\n"))
}

func TestViewStaysOnARolloutThatLeavesTheFrames(t *testing.T) {
	m, next := modelOf(small(), Style{}, 80, 24), small()
	next.Frame.Rollout(18).ID = 19
	m.Update(next)
	require.Contains(t, m.lines()[0], "#18 ")
	next.Rollout = 19
	m.Update(next)
	require.Contains(t, m.lines()[0], "#19 ")
}

func TestNeedsASCII(t *testing.T) {
	for env, want := range map[[3]string]bool{{}: true, {"", "", "de_DE.UTF-8"}: false, {"C", "", "de_DE.UTF-8"}: true, {"", "C.utf8", "C"}: false, {"", "", "de_DE.ISO-8859-1"}: true} {
		require.Equal(t, want, NeedsASCII(func(k string) string {
			return map[string]string{"LC_ALL": env[0], "LC_CTYPE": env[1], "LANG": env[2]}[k]
		}), env)
	}
}

func BenchmarkScreen(b *testing.B) {
	m := modelOf(large(), Style{Colour: true}, 120, 40)
	for b.Loop() {
		m.lines()
	}
}
