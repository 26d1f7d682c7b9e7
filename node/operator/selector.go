package operator

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// A Selector selects robots either by name or by labels. The zero value means that no selection was
// made. A list or map that is empty but not nil is invalid, as is a label without a value.
type Selector struct {
	Names  []string
	Labels map[string]string // a robot must have all of them
}

// ParseSelector parses "r03,r11" or "site=yard,model=mk1". Empty text yields the zero value,
// so the caller must reject it where a selection is required.
func ParseSelector(text string) (s Selector, err error) {
	const want = "a label such as site=north, or robot names such as r03,r11"
	switch {
	case strings.Contains(text, "="):
		if s.Labels, err = human.Labels(text); err != nil {
			return Selector{}, err
		}
		if key, ok := s.emptyLabel(); ok {
			return Selector{}, &human.Error{Text: text, Why: "has no value for label " + key, Write: want}
		}
		if emptyItem.MatchString(text) { // each label narrows the selection, so a lost label widens it
			return Selector{}, &human.Error{Text: text, Why: "has an empty item", Write: want}
		}
		return s, nil
	case strings.ContainsAny(text, "%％"):
		return s, &human.Error{Text: text, Why: "is a percentage", Write: want}
	}
	for name := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		if name = human.Word(name); name != "" {
			s.Names = append(s.Names, name)
		}
	}
	if text != "" && s.IsZero() {
		return s, &human.Error{Text: text, Why: "names no robot", Write: want}
	}
	slices.Sort(s.Names)
	s.Names = slices.Compact(s.Names)
	return s, nil
}

// emptyItem matches a comma that no item follows.
var emptyItem = regexp.MustCompile(`,\s*(,|$)`)

// emptyLabel returns the key of a label without a value. It would select every robot that lacks
// the label.
func (s Selector) emptyLabel() (key string, found bool) {
	for _, key := range slices.Sorted(maps.Keys(s.Labels)) {
		if strings.TrimSpace(s.Labels[key]) == "" {
			return key, true
		}
	}
	return "", false
}

// IsZero reports whether s is unset.
func (s Selector) IsZero() bool { return len(s.Labels) == 0 && len(s.Names) == 0 }

// String formats s in the syntax that [ParseSelector] accepts.
func (s Selector) String() string {
	if len(s.Labels) > 0 {
		return human.FormatLabels(s.Labels)
	}
	return strings.Join(s.Names, ",")
}

// matches reports whether s selects by labels, and labels contains all of them.
func (s Selector) matches(labels map[string]string) bool {
	return len(s.Labels) > 0 && lists.HasAll(labels, s.Labels)
}

// Select returns the robots that sel selects, or an empty set if sel is the zero value. It returns
// an error if sel is invalid, a name is unknown or no robot has the labels. The error text starts with purpose,
// such as "--only".
func (s Swarm) Select(purpose string, sel Selector) (selected member.Set, err error) {
	if key, ok := sel.emptyLabel(); ok {
		return nil, problem(api.Usage, "labels in use: "+s.LabelsInUse(), "%s %s: label %s has no value", purpose, sel, key)
	}
	if sel.IsZero() && (sel.Names != nil || sel.Labels != nil) {
		return nil, problem(api.Usage, "specify robots or labels, or use the zero Selector", "%s: the selection is empty", purpose)
	}
	for _, name := range sel.Names {
		m := s.robot(name)
		if m == nil {
			return nil, problem(api.Usage, "starling node ls", "%s %s: there is no robot named %s", purpose, sel, name)
		}
		selected = selected.With(int(m.Index))
	}
	for _, m := range s.Roster.Robots() {
		if sel.matches(m.Labels) {
			selected = selected.With(int(m.Index))
		}
	}
	if selected.Count() == 0 && !sel.IsZero() {
		return nil, problem(api.Usage, "labels in use: "+s.LabelsInUse(), "%s %s: no robot has this label", purpose, sel)
	}
	return selected, nil
}
