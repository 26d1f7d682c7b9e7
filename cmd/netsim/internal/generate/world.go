package generate

import "fmt"

// A profile holds the times that depend on the nodes' timing profile.
type profile struct {
	name string
	// duration covers the story, the faults and then the longest deadline of a liveness invariant.
	// Most runs end much earlier.
	duration string
	timeout  string // of a step
	absence  string // after this time, all members consider an unreachable robot offline
}

var meshProfile = profile{"mesh", "55m", "90s", "3m"}

func (d *draft) profile() profile {
	switch {
	case d.hasLongAbsence():
	case d.isLargeSwarm():
		if d.has("profile-mesh", 20) || d.hasRadios() { // the faster timers would saturate a shared radio
			return meshProfile
		}
	case d.has("profile-local", 2): // its short timers make a run expensive
		return profile{"local", "20m", "30s", "40s"}
	case d.has("profile-narrow", 6):
		return profile{"narrow", "70m", "4m", "6m"}
	case d.has("profile-mesh", 20):
		return meshProfile
	}
	return profile{"lan", "35m", "45s", "90s"}
}

// isLargeSwarm reports whether the swarm has at least 64 robots. From that size on, a robot reports to
// only one voter, and nodes send no extra packets to save time. The percentage makes up for the scenarios
// of [Apart], which are always small.
func (d *draft) isLargeSwarm() bool { return d.has("large-swarm", 11) }

// hasSites reports whether the network has sites and NAT routers.
func (d *draft) hasSites() bool {
	return d.has("sites", 10) || d.hasFault("uplink_down") || d.hasFault("relocate")
}

// hasRadios reports whether all machines use a radio with a limited range.
func (d *draft) hasRadios() bool {
	return !d.hasSites() && (d.has("radios", 10) || d.hasFault("move"))
}

// hasTugs reports whether the fleet has a second model.
func (d *draft) hasTugs() bool {
	return d.has("tugs", 40) || d.has("variants", variantsPercent) || d.hasSites()
}

// world writes the machines and their network.
func (d *draft) world() {
	p := d.profile()
	d.words["timeout"], d.words["absence"] = p.timeout, p.absence
	d.line("duration: " + p.duration)
	d.line("until_stable: true")

	carts, tugs, bases := d.between(4, 6), 0, 0
	switch {
	case d.isLargeSwarm():
		carts = d.between(65, 72)
	case d.has("large-fleet", 6):
		carts = d.between(8, 11)
	case d.has("small-fleet", 12):
		carts = d.between(2, 3)
	}
	if d.hasTugs() {
		tugs, carts = d.between(1, 2), max(2, carts-1)
	}
	if d.has("base", 20) {
		bases = d.between(1, 2)
	}
	d.selectors(carts, tugs, bases)
	world := d.network() + d.voters(carts+tugs+bases) + d.keys(
		option{"control-limit", 4, "control: <16KiB|64KiB>"},
		option{"inner-addresses", 4, "inner_addresses: true"},
		option{"warnings", 3, "record_warnings: true"},
		option{"links", 10, "links: [{from: $robot, to: all, <latency: <20ms|150ms>, jitter: <0s|10ms>|rate: <1|5>Mbit/s, queue: 64KiB|loss: <1|5>%|mtu: 1280B><|, one_way: true>}]"},
	)
	d.line("world: {profile: " + p.name + world + "}")

	device := d.keys(option{"slow-device", 12, "device: {<slow: <4|20>|hash: 64KiB|flash: 64KiB|receive: 64KiB>, switch: <100ms|2s>, boot: <2s|20s>}"})
	d.line("fleet:")
	d.line(fmt.Sprintf("  - {name: cart, count: %d, model: mk1, labels: {zone: a}$link$place$motion%s}", carts, device))
	if tugs > 0 {
		d.line(fmt.Sprintf("  - {name: tug, count: %d, model: mk2, labels: {zone: <a|b>}$link$remote$place$motion}", tugs))
	}
	if d.hasStep("invite") {
		d.line("  - {name: newcomer, count: <1|2>, model: mk1, labels: {zone: a}, late: true$link$place}")
	}
	if bases > 0 {
		d.line(fmt.Sprintf("base: {count: %d$link$place$station}", bases))
	}
	d.line("operators:")
	d.line("  - {name: laptop$link$laptop<|||, start: 2s>}")
	d.words["by"] = ""
	if d.has("two-operators", 10) || d.hasFault("race") {
		d.line("  - {name: second$link}")
		d.words["by"] = "<|, by: second>"
	}
}

// selectors defines the words that select machines.
func (d *draft) selectors(carts, tugs, bases int) {
	var robots []string
	for i := range carts {
		robots = append(robots, fmt.Sprint("cart-", i+1))
	}
	for i := range tugs {
		robots = append(robots, fmt.Sprint("tug-", i+1))
	}
	d.words["robot"], d.words["model"], d.words["server"] = oneOf(robots...), "mk1", "laptop"
	if tugs > 0 {
		d.words["model"] = "<mk1|mk2>"
	}
	if bases > 0 {
		d.words["server"] = "<laptop|base-1>"
	}
	d.words["robots"] = "<$robot|$robot|random 2|50%|robots|model=$model|canaries|cohort|phase=<staged|trial>|running=1.1>"
	d.words["machines"] = "<$robots|$robots|$robots|leader|leader|random 1 of followers|majority of voters|voters|robots but leader|$server|all>"
}

// network defines the words that connect machines, and returns the matching keys of "world".
func (d *draft) network() (world string) {
	for _, word := range []string{"link", "remote", "place", "motion", "station", "laptop"} {
		d.words[word] = ""
	}
	d.words["point"] = "[<0|20|40|60|80>, <0|20|40>]"
	switch {
	case d.hasSites():
		d.words["link"] = ", radio: <lan|lan|wifi>"
		d.words["remote"] = ", <site: depot|site: depot|site: home|nat: true|nat: true, metered: true|outbound_only: true>"
		d.words["station"] = "<|, per_site: true|, site: depot|, nat: true|, outbound_only: true|, metered: true>"
		d.words["laptop"] = "<|||, site: depot>"
		if d.has("relayed-laptop", 30) { // it cannot detect that a founding member is behind NAT
			d.words["laptop"] = ", <metered|outbound_only>: true"
			d.words["remote"] = ", <site: depot|outbound_only: true|outbound_only: true, site: home|outbound_only: true, nat: true>"
			d.words["station"] = "<|, site: depot|, outbound_only: true|, metered: true>"
		}
		return ", sites: [{name: depot<|, rate: 5Mbit/s, round_trip: 80ms|, mtu: 1380B><|, label: true>}, {name: home, nat: true}]<|, nat_timeout: 1m>"
	case d.hasRadios():
		// All places are within range of each other, so only faults partition the swarm.
		radio := d.expand("<wifi-mesh|wifi-mesh, range: 200|tactical>")
		if d.profile().name == "narrow" {
			radio = "xbee-900"
		}
		d.words["link"], d.words["laptop"] = ", radio: "+radio, ", at: $point"
		d.words["place"] = ", place: {<at: $point|area: {$span}|line: {$span}|grid: {$span, columns: 2}|circle: {center: [40, 20], radius: 20}>}"
		d.words["span"] = "from: [0, <0|10>], to: [40, 30]"
		d.words["motion"] = "<|, mobility: {<random_waypoint: {speed: <1|3>, pause: 10s}|patrol: {points: [[0, 0], [40, 10]], speed: 2}|waypoints: [{at: 2m, to: [30, 10]}]>}>"
		return ", area: [80, 40]<||, routing: none|, routing: star, hub: cart-1>"
	case d.has("mixed-links", 20) && d.profile().name != "local":
		d.words["link"] = ", radio: <lan|wifi|lte|lte, up: 2Mbit/s, down: 20Mbit/s|satellite>"
	}
	return ""
}

// voters returns the key "voters" of a world with n machines that can vote.
func (d *draft) voters(n int) string {
	switch {
	case n < 4:
		return fmt.Sprintf(", voters: {count: %d}", d.between(1, n))
	case d.has("voter-count", 15):
		return fmt.Sprintf(", voters: {count: %d<|, prefer: $robot>}", d.between(1, min(n, 7)))
	}
	return ""
}

// hasLongAbsence reports whether robots go offline well before the first rollout.
func (d *draft) hasLongAbsence() bool { return d.has("long-absence", 6) }
