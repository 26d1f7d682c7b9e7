package report

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/netsim/internal/format"
)

// A Warning is a warning that a node's status showed for a minute or longer. The code "offline" means
// that a laptop or base station showed a running member as offline.
type Warning struct {
	From    float64 `json:"from"`
	Machine string  `json:"machine"`
	Code    string  `json:"code"`
	Text    string  `json:"text"`
}

// A warningGroup is the first warning with a code, and all machines that showed that code.
type warningGroup struct {
	Warning
	machines []string
}

func (g *warningGroup) summary() string {
	return fmt.Sprintf("%s on %s from %s: %s", g.Code, format.Names(g.machines), format.Seconds(g.From), g.Text)
}

// warningGroups groups the warnings by code, oldest first.
func (r *Report) warningGroups() (list []*warningGroup) {
	byCode := map[string]*warningGroup{}
	for _, w := range r.Warnings {
		g := byCode[w.Code]
		if g == nil {
			g = &warningGroup{Warning: w}
			byCode[w.Code], list = g, append(list, g)
		}
		g.machines = lists.AppendNew(g.machines, w.Machine)
	}
	return list
}

func (r *Report) textWarnings(b *strings.Builder) {
	for _, g := range r.warningGroups() {
		fmt.Fprintf(b, "  warning %s\n", g.summary())
	}
}
