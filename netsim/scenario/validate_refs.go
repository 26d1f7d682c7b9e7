package scenario

import (
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

func (c *checker) releases() {
	seen := map[string]bool{}
	for i := range c.s.Releases {
		r, path := &c.s.Releases[i], fmt.Sprintf("releases[%d]", i)
		if !manifest.ValidName(r.Component) {
			c.fail(path+".component", "invalid component %q: expected 1 to 32 characters from a-z 0-9 . - _", r.Component)
		}
		if !manifest.ValidVersion(r.Version) {
			c.fail(path+".version", "invalid version %q: expected 1 to 32 letters, digits and . + - _, starting with a letter or digit", r.Version)
		}
		if c.refs[r.Ref()] {
			c.fail(path+".version", "duplicate release %s", r.Ref())
		}
		c.refs[r.Ref()] = true
		if !seen[r.Component] && r.Shared > 0 {
			c.fail(path+".shared", "%s is the first release of its component, so it has no previous release to share data with", r.Ref())
		}
		if seen[r.Component] && r.Installed {
			c.fail(path+".installed", "only the first release of a component can have \"installed: true\": list %s first, or ship it", r.Ref())
		}
		seen[r.Component] = true
		c.variants(path, r)
		c.settings(path, r)
	}
}

func (c *checker) variants(path string, r *Release) {
	if m := r.Behaviour.Model; m != "" && !c.hasModel(m) {
		c.fail(path+".behaviour", "no group has model %q", m)
	}
	seen := map[string]bool{}
	for i, v := range r.Variants {
		vp := fmt.Sprintf("%s.variants[%d]", path, i)
		if !c.hasModel(v.Model) {
			c.fail(vp+".model", "no group has model %q", v.Model)
		}
		if seen[v.Model] {
			c.fail(vp+".model", "duplicate variant for model %q", v.Model)
		}
		seen[v.Model] = true
		if v.Behaviour != nil && v.Behaviour.Kind == FailsOn {
			c.fail(vp+".behaviour", "a variant already applies to one model: use crash-at-start instead of fails-on")
		}
	}
}

func (c *checker) hasModel(m string) bool {
	return slices.ContainsFunc(c.s.Fleet, func(g Group) bool { return g.Model == m })
}

func (c *checker) hasGroup(name string) bool {
	return slices.ContainsFunc(c.s.Fleet, func(g Group) bool { return g.Name == name })
}

// references checks that every referenced release and machine exists.
func (c *checker) references() {
	strict.Each(c.s, func(path string, r *Ref) { c.listed(path, *r) })
	strict.Each(c.s, func(path string, w *Condition) {
		c.listed(path, w.Release)
		switch {
		case w.Robot == "" || c.kinds[w.Robot] == Robots:
		case c.hasGroup(w.Robot) || c.kinds[w.Robot] != "":
			c.fail(path, "expected one robot after \"on\", but %s is not a robot", w.Robot)
		default:
			c.fail(path, "no machine matches %q%s", w.Robot, c.suggestion(Term{Key: w.Robot}))
		}
	})
	strict.Each(c.s, func(path string, w *Word) { c.listed(path, w.Release) })
	strict.Each(c.s, c.pick)
}

// listed checks that r is empty or names a release of the scenario, and reports whether this is so.
func (c *checker) listed(path string, r Ref) bool {
	ok := r == "" || c.refs[r]
	if !ok {
		c.fail(path, "release %s is not listed under \"releases\"", r)
	}
	return ok
}

// pick checks that p can match at least one machine.
func (c *checker) pick(path string, p *Pick) {
	if p.IsZero() {
		return
	}
	for _, t := range slices.Concat(p.Of, p.But) {
		switch {
		case t.Truth():
			if t.Key == keyRunning && !c.listed(path, Ref(t.Value)) {
				return
			}
		case t.Value == "" && slices.Contains(staticWords, t.Key), t.Value == "" && (c.kinds[t.Key] != "" || c.hasGroup(t.Key)):
		case t.Value == "", t.Key == keyModel && !c.hasModel(t.Value), t.Key == keyGroup && !c.hasGroup(t.Value):
			c.fail(path, "no machine matches %q%s", t, c.suggestion(t))
			return
		}
	}
	if p.Truth() {
		return
	}
	all := Pick{Of: p.Of, But: p.But}.Choose(0, func(t Term) []string { return c.s.machinesOf(c.machines, t) })
	if len(all) == 0 {
		if !c.labelled(p) {
			c.fail(path, "%q selects no machine", p.String())
		}
	} else if p.Amount != nil && p.Amount.Count > len(all) {
		c.fail(path, "%q: not enough matching machines (only %d)", p.String(), len(all))
	}
}

// suggestion returns a hint for a term that matches no machine, or "" if it has none. The caller
// appends the hint to its error message.
func (c *checker) suggestion(t Term) string {
	words := slices.Concat(staticWords, runtimeWords)
	for _, g := range c.s.Fleet {
		if t.Value == "" && strings.HasPrefix(t.Key, g.Name+"-") && strings.Trim(t.Key[len(g.Name)+1:], "0123456789") == "" {
			return fmt.Sprintf(": the last robot of that group is %s-%d", g.Name, g.Count)
		}
		words = append(words, g.Name, keyGroup+"="+g.Name, keyModel+"="+g.Model)
	}
	for _, m := range c.machines {
		words = append(words, m.Name)
	}
	// For "cart3", prefer "cart-3" to "cart", which has the same edit distance.
	if dashed := strings.TrimRight(t.Key, "0123456789"); c.kinds[dashed+"-"+t.Key[len(dashed):]] != "" {
		words = []string{dashed + "-" + t.Key[len(dashed):]}
	}
	if word := human.Nearest(t.String(), words); word != "" {
		return fmt.Sprintf(": did you mean %s?", word)
	}
	return ""
}

// labelled reports whether p refers to a label that the story sets later.
func (c *checker) labelled(p *Pick) bool {
	for _, step := range c.s.Story {
		if step.Label == nil {
			continue
		}
		for _, t := range p.Of {
			if v, is := step.Label.Set[t.Key]; is && v == t.Value {
				return true
			}
		}
	}
	return false
}

// requirePick checks that p is set.
func (c *checker) requirePick(path string, p Pick) {
	if p.IsZero() {
		c.fail(path, "\"pick\" is missing: select at least one machine")
	}
}

// requireStatic checks that p depends neither on run-time state nor on a random sample, and reports
// whether this is so.
func (c *checker) requireStatic(path string, p Pick) bool {
	switch {
	case p.Truth():
		c.fail(path, "%q is known only during the run: select machines by name", p.String())
	case p.Amount != nil:
		c.fail(path, "%q is a random selection: select machines by name", p.String())
	default:
		return true
	}
	return false
}

// requireStaticKind checks that p is set, and statically selects machines of the given kind.
func (c *checker) requireStaticKind(path string, p Pick, kind string) {
	c.requirePick(path, p)
	if c.requireStatic(path, p) {
		c.requireKind(path, p, kind)
	}
}

// requireKind checks that p selects only machines of the given kind.
func (c *checker) requireKind(path string, p Pick, requireKind string) {
	for _, name := range (Pick{Of: p.Of, But: p.But}).Choose(0, func(t Term) []string { return c.s.machinesOf(c.machines, t) }) {
		if c.kinds[name] != requireKind {
			c.fail(path, "%s is not of kind %s", name, strings.TrimSuffix(requireKind, "s"))
			return
		}
	}
}
