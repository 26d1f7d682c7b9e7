package netsim

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// addSites adds the scenario's sites to the network, and records where each machine starts.
func (w *World) addSites() error {
	w.connections = map[string]scenario.Connection{}
	for _, m := range w.scenario.Machines() {
		w.connections[m.Name] = w.scenario.ConnectionOf(m)
	}
	for _, s := range w.scenario.World.Sites {
		if err := w.net.AddSite(fabric.Site{Name: s.Name, NAT: s.NAT, Rate: float64(s.Rate), RoundTrip: s.RoundTrip, MTU: int(s.MTU)}); err != nil {
			return err
		}
	}
	return nil
}

// connect moves a host behind its own NAT router, or else to a site. The site "" is the backbone.
func connect(h *fabric.Host, site string, nat bool) error {
	if nat {
		return h.MoveBehindNAT()
	}
	return h.MoveToSite(site)
}

// firstSite returns the site at which a machine starts, or the zero value.
func (w *World) firstSite(machine string) scenario.Site {
	sites := w.scenario.World.Sites
	return lists.First(sites, func(s scenario.Site) bool { return s.Name == w.connections[machine].Site })
}

// startsBehindNAT reports whether one machine starts behind a NAT router that another is not behind.
func (w *World) startsBehindNAT(machine, other string) bool {
	site := w.firstSite(machine)
	return w.connections[machine].NAT || site.NAT && site != w.firstSite(other)
}

// withSiteLabel returns the labels for a machine's invite. It adds the label "site" if the machine's
// site requires that.
func (w *World) withSiteLabel(machine string, labels map[string]string) map[string]string {
	site := w.firstSite(machine)
	if !site.Label {
		return labels
	}
	all := map[string]string{"site": site.Name}
	maps.Copy(all, labels)
	return all
}

// slowestUplink returns the lowest rate of any uplink, or the given rate if that is lower. Rates are
// in bits per second.
func (w *World) slowestUplink(rate float64) float64 {
	for _, s := range w.scenario.World.Sites {
		if s.Rate > 0 {
			rate = min(rate, float64(s.Rate))
		}
	}
	return rate
}

// idleSites describes each site whose uplink carried no traffic.
func idleSites(uplinks []Uplink) (list []string) {
	for i, u := range uplinks {
		if len(u.Out) == 0 {
			list = append(list, fmt.Sprintf("world.sites[%d] (%s) had no effect: no traffic crossed its uplink; put machines both inside and outside it", i, u.Site))
		}
	}
	return list
}

// uplinkDown disconnects a site from the rest of the network until the fault ends.
func (w *World) uplinkDown(_ context.Context, f *scenario.Fault, _ []string) (func(), error) {
	w.truth.note("netsim", "uplink", "site %s is disconnected", f.UplinkDown.Site)
	return w.apply(fabric.UplinkDown{Site: f.UplinkDown.Site})
}

// relocate connects machines to another network. When the fault ends, they return to the network on
// which they started.
func (w *World) relocate(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	var failed error
	w.eachMachine(names, func(m *machine) { failed = errors.Join(failed, connect(m.host, f.Relocate.Site, f.Relocate.NAT)) })
	return func() {
		w.eachMachine(names, func(m *machine) {
			if err := connect(m.host, w.connections[m.name].Site, w.connections[m.name].NAT); err != nil {
				w.truth.note(m.name, "relocate", "cannot return: %v", err)
			}
		})
	}, failed
}
