package scenario

import (
	"fmt"
	"slices"
)

func (c *checker) world() {
	w := &c.s.World
	if w.Area.X < 0 || w.Area.Y < 0 || w.Area.Z != 0 {
		c.fail("world.area", "the area is a rectangle from [0, 0] to [x, y], in metres")
	}
	switch {
	case w.Routing == "star" && w.Hub == "":
		c.fail("world.hub", "a star needs a machine in its middle: set hub")
	case w.Routing == "star" && c.kinds[w.Hub] == "":
		c.fail("world.hub", "no machine is called %q", w.Hub)
	case w.Routing != "star" && w.Hub != "":
		c.fail("world.hub", "a hub is for routing star; this is %s", w.Routing)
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
			c.fail(path, "this link changes nothing: set latency, jitter, rate, queue, loss or mtu")
		}
		if l.MTU != nil && *l.MTU >= 64 && *l.MTU < 68 {
			c.fail(path+".mtu", "IP needs 68B at least")
		}
		for _, p := range []Pick{l.From, l.To} {
			if p.Truth() || p.Amount != nil {
				c.fail(path, "a link lies between the same machines all the time: pick by name, kind or label, not %q", p.String())
			}
		}
	}
}

func (c *checker) rates(path, radio string, down Rate) {
	if down != 0 && slices.Contains([]string{"wifi-mesh", "tactical", "xbee-900"}, radio) {
		c.fail(path+".down", "%s is one channel for both directions: give its rate as up", radio)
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
			c.fail("world.voters.prefer", "%s cannot be preferred: robots and base machines vote that are there at the start", m.Name)
			return
		}
	}
}
