package netsim

import (
	"cmp"
	"encoding/hex"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/netsim/report"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// report collects the observations of the run and analyzes them. All machines have stopped.
func (w *World) report(behind []Left, without map[string][]Left) *Report {
	digest, traffic, x := w.net.Digest(), w.net.Traffic(), w.observer
	r := &Report{
		Schema: ReportSchema, Scenario: w.scenario.Name, Seed: w.seed, Digest: hex.EncodeToString(digest[:8]) + w.trace.Digest()[:16],
		Virtual: time.Since(Start).Seconds(), Nodes: len(w.machines()), Robots: len(w.allRobots()),
		Violations: w.breaches(), Unmet: append([]string{}, w.unmet()...), Untold: w.unfinishedSteps(),
		Bytes: byClass(traffic), Machines: w.machineTraffic(traffic), SeedSent: x.seedSent(), Seeding: w.seedings(without), Behind: behind,
		Hints: append([]string{}, slices.Concat(clone(w, &w.lateSteps), w.earlyFaults(), w.lateFaults())...),
	}
	r.Uplinks, r.AirtimeUse, r.Warnings = w.transfers.uplinks(traffic), w.transfers.airtime(w, traffic), w.warnings.lasting()
	r.Reached = w.reached.sorted()
	w.truth.mu.Lock()
	r.OutOfService, r.Switches = w.truth.maxOut, append([]Switch{}, w.truth.switches...)
	w.truth.mu.Unlock()

	facts := report.Facts{
		Scenario: w.scenario, Expect: w.expect, Notes: w.truth.since(0), Timeline: w.timeline, Cells: traffic.Cells,
		Plans: map[uint64]*rollout.Plan{}, Targets: w.releaseTargets(), Downloaded: x.downloaded,
		Freezes: clone(w, &w.freezes),
		Frozen:  slices.ContainsFunc(w.allRobots(), func(r *robot) bool { v := x.seen[&r.machine].view; return v != nil && v.Halted }),
	}
	x.mu.Lock()
	rollouts, asked := maps.Clone(x.rollouts), maps.Clone(x.commandTimes)
	facts.Reached = maps.Clone(x.reached)
	x.mu.Unlock()
	r.Rollouts = []RolloutResult{}
	for _, id := range slices.Sorted(maps.Keys(rollouts)) {
		facts.Plans[id] = x.planOf(id)
		result := w.result(rollouts[id])
		result.Asked, result.Flags = asked[rollouts[id].Plan].Seconds(), planFlags(facts.Plans[id])
		result.Without = append([]Left{}, without[result.Release]...)
		r.Rollouts = append(r.Rollouts, result)
	}
	r.Answers = slices.Concat(w.neverJoined(), w.neverShipped(r))

	report.Analyze(r, facts)
	r.Idle = append(w.idleFaults(), slices.Concat(w.links.idle(), idleSites(r.Uplinks), w.otherVoters(r.Voters))...)
	return r
}

// result describes a rollout from its last observed state and the timeline.
func (w *World) result(last *order.Rollout) RolloutResult {
	ref := w.refOf(last.Component, last.Release.Version)
	x := RolloutResult{
		ID: last.ID, Release: string(ref), Status: last.Status.String(), Stage: format.Stage(last), Reason: w.nameRobots(last.Reason),
		Touched: w.touched(ref), Unwanted: slices.Contains(w.expect.Reverted, ref),
	}
	x.Steps, x.Canaries = w.timeline.Rollout(last.ID)
	for i := range x.Steps {
		x.Steps[i].Reason = w.nameRobots(x.Steps[i].Reason)
	}
	return x
}

// classes maps the ports of a node to traffic classes.
var classes = map[uint16]string{7946: "gossip", bulkPort: "bulk", 7948: "control"}

// bulkPort is the port that carries images.
const bulkPort = 7947

// byClass returns the bytes sent by all machines, by traffic class.
func byClass(t fabric.Traffic) map[string]uint64 {
	sum := map[string]uint64{"gossip": 0, "bulk": 0, "control": 0}
	for _, h := range t.Hosts {
		for port, c := range h.Ports {
			sum[cmp.Or(classes[port], "other")] += c.SentBytes
		}
	}
	return sum
}

// machineTraffic returns all machines with the bytes that each has sent and received.
func (w *World) machineTraffic(t fabric.Traffic) []Machine {
	ports := map[string]map[uint16]fabric.Count{}
	for _, h := range t.Hosts {
		ports[h.Name] = h.Ports
	}
	list := []Machine{}
	for _, m := range w.machines() {
		model := ""
		if r := w.robotNamed(m.name); r != nil {
			model = r.model
		}
		sent, received := bytesByClass(ports[m.name])
		list = append(list, Machine{Name: m.name, Model: model, Sent: sent, Received: received, Metered: w.connections[m.name].Metered})
	}
	return list
}

// bytesByClass sums the counters of ports by traffic class.
func bytesByClass(ports map[uint16]fabric.Count) (sent, received map[string]uint64) {
	sent, received = map[string]uint64{}, map[string]uint64{}
	for port, c := range ports {
		class := cmp.Or(classes[port], "other")
		sent[class] += c.SentBytes
		received[class] += c.ReceivedBytes
	}
	return sent, received
}

// touched returns the robots that ever ran a release.
func (w *World) touched(ref scenario.Ref) []string {
	names := []string{}
	rel, err := w.releaseNamed(ref)
	if err != nil {
		return names
	}
	for _, p := range w.payloads() {
		if slices.Contains(w.truth.stateOf(p).Ran, rel.Digest()) {
			names = append(names, p.r.name)
		}
	}
	return names
}

// releaseTargets returns the set of robots that should run each release.
func (w *World) releaseTargets() map[string]map[string]bool {
	goals := map[string]map[string]bool{}
	for _, rel := range w.built() {
		set := map[string]bool{}
		for _, r := range w.allRobots() {
			if rel.fits(r.model) && !w.observer.isRevoked(r.name) {
				set[r.name] = true
			}
		}
		goals[string(rel.spec.Ref())] = set
	}
	return goals
}

// nameRobots returns a rollout's reason in its display wording, with robot names in place of roster
// indexes.
func (w *World) nameRobots(reason string) string {
	for _, m := range w.machines() {
		if v := m.lastView(); v != nil && v.Roster != nil {
			return rollout.Named(reason, v.Roster)
		}
	}
	return rollout.Named(reason, nil)
}

// transfers measures the cost of distributing the releases that the story publishes. It attributes
// all traffic on the bulk port to them, from the first publication to the end of the run.
type transfers struct {
	mu       sync.Mutex
	releases []*release     // guarded by mu: the published programs
	before   fabric.Traffic // guarded by mu: the counters at the first publication
}

// begin records that a release is about to be published. Settings are ignored, because they are too
// small to compare with.
func (t *transfers) begin(network *fabric.Net, r *release) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.settings != nil || slices.Contains(t.releases, r) {
		return
	}
	if t.releases = append(t.releases, r); len(t.releases) == 1 {
		t.before = network.Traffic()
	}
}

// newShare returns the share of a release that robots do not have from the previous release.
func (r *release) newShare() float64 { return 1 - r.spec.Shared.Float() }

// uplinks returns the traffic of each site. One copy is the new data of all variants of the releases.
func (t *transfers) uplinks(now fabric.Traffic) (list []Uplink) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var oneCopy float64
	for _, r := range t.releases {
		for _, v := range r.Variants {
			oneCopy += float64(v.Bytes) * r.newShare()
		}
	}
	for i, u := range now.Uplinks {
		x := Uplink{Site: u.Site}
		if x.Out, x.In = bytesByClass(u.Ports); oneCopy > 0 {
			x.Copies = float64(u.Ports[bulkPort].StreamPayload()-t.before.Uplinks[i].Ports[bulkPort].StreamPayload()) / oneCopy
		}
		list = append(list, x)
	}
	return list
}

// airtime returns the use of shared channels, or nil if there was none. The reference is one copy
// for each robot that has downloaded a release.
func (t *transfers) airtime(w *World, now fabric.Traffic) *AirtimeUse {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all, reference time.Duration
	for _, d := range now.Airtime {
		all += d
	}
	if all == 0 {
		return nil
	}
	for _, rel := range t.releases {
		for _, r := range w.allRobots() {
			if _, has := w.observer.downloaded[string(rel.spec.Ref())][r.name]; has {
				reference += r.host.Radio().Airtime(int64(float64(rel.spec.Bytes(r.model)) * rel.newShare()))
			}
		}
	}
	use := &AirtimeUse{Total: all.Seconds()}
	if reference > 0 {
		use.Images = (now.Airtime[bulkPort] - t.before.Airtime[bulkPort]).Seconds()
		use.Ratio = use.Images / reference.Seconds()
	}
	return use
}
