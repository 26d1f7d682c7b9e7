package scenario

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// A Site is a local network with its own subnet and access point. An uplink, such as a VPN tunnel,
// connects it to the backbone, which is the network of all machines that are at no site. Traffic
// between two sites crosses both uplinks.
type Site struct {
	Name string `yaml:"name"`
	// NAT puts the site behind one masquerading router. Nothing outside can dial its machines.
	NAT bool `yaml:"nat"`
	// Rate is the rate of each direction of the uplink, RoundTrip the time that the uplink adds to a
	// round trip, and MTU the size of its largest packet. Zero means no limit and no delay.
	Rate      Rate          `yaml:"rate"`
	RoundTrip time.Duration `yaml:"round_trip" max:"1m"`
	MTU       Bytes         `yaml:"mtu" max:"64KiB"`
	// Label gives the robots and base stations that start at the site the label site=Name, unless
	// their group sets that label.
	Label bool `yaml:"label"`
}

// keySite is the label that names a member's site. In a Pick, it also selects the robots that have no
// such label and start at that site.
const keySite = "site"

// A Connection describes where a machine is connected to the network at the start of the run, and
// what its configuration declares about that.
type Connection struct {
	// Site names an entry of World.Sites. Empty means the backbone.
	Site string `yaml:"site"`
	// NAT puts each machine alone behind its own masquerading router, as on a cellular network.
	NAT bool `yaml:"nat"`
	// OutboundOnly and Metered set the fields of node.Config with these names.
	OutboundOnly bool `yaml:"outbound_only"`
	Metered      bool `yaml:"metered"`
}

// ConnectionOf returns the Connection of m.
func (s *Scenario) ConnectionOf(m Machine) Connection {
	switch m.Kind {
	case Operators:
		return s.Operators[m.Group].Connection
	case Robots:
		return s.Fleet[m.Group].Connection
	}
	c := s.Base.Connection
	if s.Base.PerSite && m.Index < len(s.World.Sites) {
		c.Site = s.World.Sites[m.Index].Name
	}
	return c
}

// UplinkDown is a fault that blocks all traffic into and out of a site.
type UplinkDown struct {
	Site string `yaml:"site"`
}

// Relocate is a fault that connects machines to another network, where they get another address.
// Site and NAT are as in Connection. The machines return after the fault's duration (For).
type Relocate struct {
	Site string `yaml:"site"`
	NAT  bool   `yaml:"nat"`
}

// accessPointRadio is the radio of the clients of an access point.
const accessPointRadio = "wifi"

// rangedRadios reach only neighbours with the same radio.
var rangedRadios = []string{"wifi-mesh", "tactical", "xbee-900"}

// isSharedRadio reports whether machines with a radio share one channel.
func isSharedRadio(radio string) bool {
	return radio == accessPointRadio || slices.Contains(rangedRadios, radio)
}

// radioOf returns the name of the radio of m.
func (s *Scenario) radioOf(m Machine) string {
	switch m.Kind {
	case Operators:
		return s.Operators[m.Group].Radio
	case Robots:
		return s.Fleet[m.Group].Radio
	}
	return s.Base.Radio
}

// sites checks the sites and everything that refers to them.
func (c *checker) sites() {
	s := c.s
	for i, site := range s.World.Sites {
		path := fmt.Sprintf("world.sites[%d]", i)
		c.name(path+".name", site.Name)
		if slices.ContainsFunc(s.World.Sites[:i], func(o Site) bool { return o.Name == site.Name }) {
			c.fail(path+".name", "duplicate site %q", site.Name)
		}
		if site.MTU != 0 && site.MTU < 68 {
			c.fail(path+".mtu", "IP requires an MTU of at least 68B")
		}
	}
	for i, g := range s.Fleet {
		c.connection(fmt.Sprintf("fleet[%d]", i), g.Connection, g.Radio, g.Range, g.Down)
	}
	for i, o := range s.Operators {
		c.connection(fmt.Sprintf("operators[%d]", i), o.Connection, o.Radio, o.Range, o.Down)
	}
	c.connection("base", s.ConnectionOf(Machine{Kind: Bases}), s.Base.Radio, s.Base.Range, s.Base.Down)
	if s.Base.PerSite && s.Base.Site != "" {
		c.fail("base.per_site", "\"per_site\" cannot be combined with \"site\"")
	} else if s.Base.PerSite && s.Base.Count > len(s.World.Sites) {
		c.fail("base.per_site", "\"per_site\" needs a site for each base station, but world.sites lists %d", len(s.World.Sites))
	}
	for i := range s.Faults {
		c.siteFault(fmt.Sprintf("faults[%d]", i), &s.Faults[i])
	}
	if s.World.NATTimeout > 0 && !s.hasNAT() {
		c.fail("world.nat_timeout", "\"nat_timeout\" has no effect: no machine or site has \"nat: true\"")
	}
}

func (s *Scenario) hasNAT() (found bool) {
	strict.Each(s, func(_ string, x *Site) { found = found || x.NAT })
	strict.Each(s, func(_ string, x *Relocate) { found = found || x.NAT })
	return found || slices.ContainsFunc(s.Machines(), func(m Machine) bool { return s.ConnectionOf(m).NAT })
}

// connection checks the keys that attach a group of machines to the network.
func (c *checker) connection(path string, x Connection, radio string, radioRange float64, down Rate) {
	if down != 0 && isSharedRadio(radio) {
		c.fail(path+".down", "radio %s uses one channel for both directions: set its rate with \"up\" only", radio)
	}
	if c.destination(path, x.Site, x.NAT) {
		c.routable(path+".radio", radio)
	}
	if radio == accessPointRadio && radioRange != 0 {
		c.fail(path+".range", "radio %s always reaches the access point of its site: remove \"range\"", radio)
	}
}

// destination checks the keys "site" and "nat". It reports whether they differ from the backbone.
func (c *checker) destination(path, site string, nat bool) bool {
	switch {
	case site != "" && !slices.ContainsFunc(c.s.World.Sites, func(o Site) bool { return o.Name == site }):
		c.fail(path+".site", "unknown site %q: list it under world.sites", site)
	case site != "" && nat:
		c.fail(path+".nat", "\"nat\" gives a machine its own router: remove \"site\", or set \"nat: true\" on the site instead")
	}
	return site != "" || nat
}

// routable checks that a radio works away from the backbone, and reports whether it does.
func (c *checker) routable(path, radio string) bool {
	if slices.Contains(rangedRadios, radio) {
		c.fail(path, "radio %s cannot reach a router or another site: use lan, wifi, lte or satellite", radio)
		return false
	}
	return true
}

// siteFault checks the faults that refer to sites.
func (c *checker) siteFault(path string, f *Fault) {
	if f.UplinkDown != nil && !c.destination(path+".uplink_down", f.UplinkDown.Site, false) {
		c.fail(path+".uplink_down", "\"uplink_down\" needs \"site\"")
	}
	if f.Relocate == nil || !c.destination(path+".relocate", f.Relocate.Site, f.Relocate.NAT) || f.Pick == nil {
		return
	}
	moved := Pick{Of: f.Pick.Of, But: f.Pick.But}.Choose(0, func(t Term) []string { return c.s.machinesOf(c.machines, t) })
	for _, m := range c.machines {
		if slices.Contains(moved, m.Name) && !c.routable(path+".pick", c.s.radioOf(m)) {
			return
		}
	}
}
