package generate

import "slices"

// faults holds a template for each fault, without its start. Each feature is the key of the fault.
//
// A fault is permanent only if it takes a machine away, because the liveness invariants assume that
// the remaining machines work.
var faults = []option{
	{"partition", 20, "$for, partition: {<shares: [<50%|30%|30%, 30%>]|groups: [$machines]|groups: [$machines]|<x|y>: 30|circle: {center: [20, 10], radius: 25}><|||, one_way: true>}"},
	{"clog", 4, "$for, $pick, clog: {$ends}"},
	{"swizzle", 4, "$for, pick: $machines, swizzle: {gap: <1s|3s>}"},
	{"loss", 8, "$for, $pick, loss: {rate: <10|30|70>%, burst: <1|5>, $ends}"},
	{"bandwidth", 4, "$for, $pick, bandwidth: {factor: <2|10>%, $ends}"}, // at lower rates, its queue outlasts the fault by minutes
	{"delay", 4, "$for, $pick, delay: {add: <200ms|2s>, jitter: <0s|300ms>, $ends}"},
	{"duplicate", 3, "$for, $pick, duplicate: {rate: <10|50>%, $ends}"},
	{"reorder", 3, "$for, $pick, reorder: {rate: 30%, by: <20ms|1s>, $ends}"},
	{"garble", 3, "$for, $pick, garble: {rate: <2|20>%, $ends}"},
	{"mtu", 3, "$for, $pick, mtu: {bytes: <576|1000|1280>B, $ends}"},
	{"uplink_down", 3, "$for, uplink_down: {site: <depot|home>}"},
	{"crash", 15, "<$pick, crash: {restart: $down}|$pick, crash: {restart: $down}|pick: $robots, crash: {restart: $down, $step}|pick: $victim, crash: {}>"},
	{"power_cut", 15, "<$pick, power_cut: {restart: $down<|, torn: true>}|pick: $robots, power_cut: {restart: $down, $step<|, torn: true>}|pick: $victim, power_cut: {}>"},
	{"restart", 12, "$pick, restart: {down: $down<|, program_first: 500ms>}"},
	{"new_address", 4, "pick: <$robot|leader|$server|random 2>, new_address: {}"},
	{"relocate", 3, "$for, pick: <$robot|laptop>, relocate: {<site: depot|site: home|nat: true|>}"},
	{"pause", 4, "$for, $pick, pause: {}"},
	{"slow_cpu", 3, "$for, $pick, slow_cpu: {factor: <2|8>}"},
	{"clock", 5, "$pick, <clock: {jump: <|-><30s|10m|2h>}|$for, clock: {drift_ppm: <|->50000}>"},
	{"disk_full", 5, "$for, $pick, disk_full: {<free: <0B|16KiB>|free: 1GiB, inodes: 5>}"},
	{"bad_write", 3, "$for, pick: $robot, bad_write: {kind: <torn|lost|flipped>, rate: <2|20>%}"},
	{"behave", 6, "$for, pick: $robots, behave: {as: $bad<|, release: \"1.1\">}"},
	{"out_of_memory", 4, "pick: $robots, out_of_memory: {}"},
	{"stop_program", 5, "$for, pick: $robots, stop_program: {}"},
	{"hold_lock", 8, "$for, pick: <$robots|robots>, hold_lock: {}"},
	{"lie", 10, "$lie"},
	{"move_voters", 3, "move_voters: {count: <1|2>}"},
	{"switch_off", 12, "<$for, $pick|$for, $pick|pick: $victim>, switch_off: {<|silent: true>}"},
	{"shifts", 3, "for: 3m, pick: cart, shifts: {size: <1|2|3>, length: <30s|1m>, <gap: 10s|overlap: 15s><|, silent: true>}"},
	{"move", 3, "$for, pick: $robots, move: {<to: [400, 0]|by: [<100|5000>, 0]>, speed: <50|500>}"},
	{"race", 3, "race: [<ship $latest|publish $latest|pause $release|rollback $release>, <ship $release|resume $release|renew $release|rollback $release>]"},
}

// hasFault reports whether the scenario has the fault with the given key.
func (d *draft) hasFault(key string) bool {
	i := slices.IndexFunc(faults, func(o option) bool { return o.feature == key })
	return d.has("fault:"+key, faults[i].percent)
}

// faults writes one or two faults of each enabled kind.
func (d *draft) faults() {
	d.words["pick"] = "pick: $machines<||||, spread: 10s>"
	d.words["victim"] = "<$robot|leader|random 1 of followers|random 1 of canaries>"
	d.words["down"] = "<1s|5s|30s|90s>"
	d.words["ends"] = "direction: <both|both|in|out><||, to: <leader|laptop|$robot>>"
	d.words["step"] = "step: app/<fetching|fetched|staging|staged|armed|activated|trial|committed|reverting|reverted>"
	d.words["lie"] = d.lie()
	var list []string
	if d.hasLongAbsence() {
		list = append(list, "at: 45s, <|for: 8m, >pick: <$robot|50% of robots but voters|robots but voters>, switch_off: {<|silent: true>}")
	}
	for _, o := range faults {
		if !d.hasFault(o.feature) {
			continue
		}
		count := d.between(1, 2)
		single := slices.Contains(singleFaults, o.feature)
		if single {
			count = 1
		}
		for range count {
			d.words["release"] = d.ships[d.rng.IntN(len(d.ships))].release
			start := d.start(single)
			if o.feature == "lie" && d.hasBadPeer() { // before the downloads begin
				start = "when: published $release, timeout: 2m"
			}
			if o.feature == "new_address" && d.hasSites() { // after members behind NAT have learnt a second address
				start = "when: joined + $absence, timeout: 8m"
			}
			list = append(list, d.expand(start+", "+o.template))
		}
	}
	d.line("faults: [")
	for _, f := range list {
		d.line("  {" + f + "},")
	}
	d.line("  ]")
}

// singleFaults lists the faults that occur once. A swarm tolerates only one compromised voter, and the
// others repeat by themselves or add up.
var singleFaults = []string{"lie", "shifts", "move_voters", "clock"}

// start returns the template for the start of a fault, and defines the word for a matching duration.
func (d *draft) start(single bool) string {
	d.words["for"] = "for: <3s|15s|40s|$absence>"
	switch {
	case d.hasLongAbsence():
		return "when: $event, timeout: 8m"
	case d.has("repeats", 15) && !single:
		d.words["for"] = "for: <3s|15s>"
		return "from: <15|40>s, every: 25s, jitter: <0s|5s>, times: <3|8>"
	}
	return "<when: $event, timeout: 2m|when: $event, timeout: 2m|when: joined, timeout: 2m|at: <5|15|30|45|60|90>s>"
}

// lie returns the template of the fault "lie".
func (d *draft) lie() string {
	switch {
	case d.hasBadPeer():
		return "for: 90s, pick: <$robot|random 2 but voters|$robot>, lie: {how: <corrupt|corrupt|stall|false-have><||, rate: 50%>}"
	case d.has("bad-voter", 40):
		return "for: 90s, pick: <random 1 of followers, lie: {how: <lying-voter|lying-voter|last-term>}|leader, lie: {how: captured-leader}>"
	}
	return "$for, <pick: $robot, lie: {how: <stale-certificate|forged-membership|forged-health|forged-health>}|lie: {how: stranger-raft}>"
}

// hasBadPeer reports whether a compromised robot obstructs downloads.
func (d *draft) hasBadPeer() bool { return d.hasFault("lie") && d.has("bad-peer", 40) }
