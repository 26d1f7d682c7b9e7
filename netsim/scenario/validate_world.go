package scenario

import (
	"fmt"
	"slices"
)

func (c *checker) world() {
	w := &c.s.World
	if w.Area.X < 0 || w.Area.Y < 0 || w.Area.Z != 0 {
		c.fail("world.area", "expected [x, y] in metres, not negative: the area is the rectangle from [0, 0] to that point")
	}
	switch {
	case w.Routing == "star" && w.Hub == "":
		c.fail("world.hub", "\"routing: star\" requires \"hub\", the name of the central machine")
	case w.Routing == "star" && c.kinds[w.Hub] == "":
		c.fail("world.hub", "unknown machine %q", w.Hub)
	case w.Routing != "star" && w.Hub != "":
		c.fail("world.hub", "\"hub\" requires \"routing: star\", but routing is %s", w.Routing)
	}
	c.voters()
	c.rates("base", c.s.Base.Radio, c.s.Base.Down)
	for i, o := range c.s.Operators {
		c.rates(fmt.Sprintf("operators[%d]", i), o.Radio, o.Down)
	}
	for i := range c.s.Fleet {
		c.rates(fmt.Sprintf("fleet[%d]", i), c.s.Fleet[i].Radio, c.s.Fleet[i].Down)
	}
	for i := range w.Links {
		l, path := &w.Links[i], fmt.Sprintf("world.links[%d]", i)
		c.requirePick(path+".from", l.From)
		c.requirePick(path+".to", l.To)
		if len(setKeys(l, "from", "to", "one_way")) == 0 {
			c.fail(path, "this link has no effect: set latency, jitter, rate, queue, loss or mtu")
		}
		if l.MTU != nil && *l.MTU >= 64 && *l.MTU < 68 {
			c.fail(path+".mtu", "IP requires an MTU of at least 68B")
		}
		for _, p := range []Pick{l.From, l.To} {
			if p.Truth() || p.Amount != nil {
				c.fail(path, "the endpoints of a link must be fixed: select them by name, kind or label instead of %q", p.String())
			}
		}
	}
}

func (c *checker) rates(path, radio string, down Rate) {
	if down != 0 && isSharedRadio(radio) {
		c.fail(path+".down", "radio %s uses one channel for both directions: set its rate with \"up\" only", radio)
	}
}

func (c *checker) voters() {
	v := c.s.World.Voters
	if v.Prefer == nil || !c.requireStatic("world.voters.prefer", *v.Prefer) {
		return
	}
	preferred := v.Prefer.Choose(0, func(t Term) []string { return c.s.machinesOf(c.machines, t) })
	for _, m := range c.machines {
		if slices.Contains(preferred, m.Name) && (m.Kind == Operators || m.Kind == Robots && c.s.Fleet[m.Group].Late) {
			c.fail("world.voters.prefer", "%s cannot be a preferred voter: expected a robot or base station that is present at the start", m.Name)
			return
		}
	}
}
