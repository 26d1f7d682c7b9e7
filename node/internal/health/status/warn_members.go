package status

import (
	"cmp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/internal/model"
)

// localDiskCodes lists the warnings about this machine's disk that trackDiskError reads.
var localDiskCodes = []string{"disk_refuses", "disk_full", "disk_reserve"}

// forwarded reports whether other members request the condition's warning. They do not need the
// conditions that they detect from health reports or metrics.
func (c *Condition) forwarded() bool {
	plain := c.Rule != "" && c.find == nil && c.track == nil && c.scope == thisMachine
	return plain && c.Code != "former_component" || slices.Contains(localDiskCodes, c.Code)
}

// OwnWarnings selects the warnings that operators' nodes and base stations request from this node.
func OwnWarnings(s *model.Status) []model.Warning {
	return slices.DeleteFunc(slices.Clone(s.Warnings), func(w model.Warning) bool {
		c := ConditionOf(w.Code)
		return w.About != nil || c == nil || !c.forwarded()
	})
}

// memberWarning returns another member's warning with the given code, or nil. known is false if the
// member has not responded.
func (c *check) memberWarning(w *model.NodeView, code string) (_ *model.Warning, known bool) {
	all, known := c.Monitor.Warnings[string(w.ID)]
	if i := slices.IndexFunc(all, func(x model.Warning) bool { return x.Code == code }); i >= 0 {
		return &all[i], true
	}
	return nil, known
}

// WithTexts gives the warnings that arrived without texts those of their conditions.
func WithTexts(all []model.Warning) []model.Warning {
	plain := strings.NewReplacer("`", "").Replace
	for i := range all {
		if w, c := &all[i], ConditionOf(all[i].Code); c != nil {
			w.Text, w.Next = cmp.Or(w.Text, plain(c.Cause)), cmp.Or(w.Next, plain(c.Remedy))
		}
	}
	return all
}

// trackMemberWarnings raises the alerts that the other members raise for themselves.
func trackMemberWarnings(c *check) {
	for _, w := range c.members {
		switch x, known := c.memberWarning(w, c.condition.Code); {
		case w.Self:
		case x != nil:
			text := string(w.ID) + ": " + x.Text
			c.holds(string(w.ID), x.Code, alertstate.Description{Text: text, Next: "on " + string(w.ID) + ": " + x.Next, Over: "resolved: " + text})
		case !known:
			c.markUnknown(string(w.ID), c.condition.Code)
		}
	}
}
