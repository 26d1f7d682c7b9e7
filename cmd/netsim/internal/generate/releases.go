package generate

import (
	"fmt"
	"slices"
)

// A ship is a rollout that the story starts.
type ship struct {
	release string
	bad     bool   // the rollout will probably fail
	keys    string // additional keys of its plan
}

const (
	variantsPercent = 12
	metricsPercent  = 8
)

// badBehaviour is a program that fails soon enough for a short run to show it.
const badBehaviour = "<crash-at-start|crash-after <2s|20s>|unhealthy-after <2s|30s>|slow-leak 30s|wrong-platform|fails-after-reboot>"

// releases writes the releases, and decides which of them the story ships.
func (d *draft) releases() {
	d.words["size"], d.words["bad"] = "<8KiB|64KiB|300KiB>", badBehaviour
	if d.hasBadPeer() { // several pieces, so that robots download from each other
		d.words["size"] = "2MiB"
	}
	if d.hasRadios() && d.profile().name == "narrow" {
		d.words["size"] = "8KiB"
	}
	if d.has("metrics", metricsPercent) {
		d.line("metrics: [{name: error_m, every: 2s<|, usual: 5, spread: 2%, noise: 5%>}]")
	}
	d.line("releases:")
	mayHaveSettings := !d.hasFault("bad_write") // the simulator reads their state from the robot's disk
	pair := mayHaveSettings && d.has("pair", 8)
	if pair {
		d.line(`  - {version: "1.0", size: 8KiB, rejects: NEW}`)
	} else {
		d.line(`  - {version: "1.0", size: 8KiB<|, installed: true>}`)
	}
	count := 1 + d.rng.IntN(3)/2
	if d.has("many-rollouts", 10) {
		count = 3
	}
	for i := range count {
		d.program(fmt.Sprint("1.", i+1), i == 0 && pair)
	}
	if d.has("two-components", 15) {
		d.line(`  - {component: nav, version: "1.0", size: 8KiB}`)
		d.line(`  - {component: nav, version: "1.1", size: $size<|||, behaviour: $bad>}`)
		d.ships = slices.Insert(d.ships, d.between(0, len(d.ships)), ship{release: "nav/1.1"})
	}
	if pair || mayHaveSettings && d.has("settings", 18) {
		d.settings(pair)
	}
}

// program writes a release of the component app. A paired release needs settings that the previous
// release rejects.
func (d *draft) program(version string, paired bool) {
	s, keys := ship{release: version}, ""
	if d.has("bad-release", 35) && d.rng.IntN(3) > 0 {
		s.bad, keys = true, ", behaviour: <$bad|$bad|$bad|fails-on $model>"
	}
	if d.has("late-illness", 5) && !s.bad {
		keys = ", behaviour: unhealthy-after 40s"
	}
	if d.has("metrics", metricsPercent) {
		s.keys += ", metrics: <error_m|error_m=+10%>"
		keys += "<|, changes: [{metric: error_m, <times: 3|gone: true|diverges: true><|, model: $model>}]>"
	}
	if paired {
		s.keys += ", with_config: fleet-config/3"
		keys += ", requires: NEW"
	}
	keys += d.keys(
		option{"variants", variantsPercent, "variants: [{model: mk1}<|, {model: mk2<|, size: 16KiB|, behaviour: $bad>}>]"},
		option{"shared", 15, "shared: <50|90>%"},
	)
	d.line(fmt.Sprintf("  - {version: %q, size: $size%s}", version, keys))
	d.ships = append(d.ships, s)
}

// settings writes versions of the settings. The third is the other half of the paired release.
func (d *draft) settings(pair bool) {
	d.words["scope"] = "<||, labels: {model: $model}|, labels: {model: $model}|, component: app>"
	common := d.expand(`{name: ID, value: <"{n}"|fleet>}<|, {name: TOKEN, value: hidden, secret: true}>`)
	d.line(`  - {component: fleet-config, version: "1", settings: [` + common + `]}`)
	d.ships = slices.Insert(d.ships, 0, ship{release: "fleet-config/1"})
	if pair {
		d.line(`  - {component: fleet-config, version: "3", settings: [` + common + `, {name: NEW, value: "1"}]}`)
		return
	}
	second, behaviour := ship{release: "fleet-config/2"}, ""
	if second.bad = d.has("bad-settings", 25); second.bad {
		behaviour = ", behaviour: <crash-at-start|crash-after 2s|unhealthy-after 2s>"
	}
	d.line(`  - {component: fleet-config, version: "2", settings: [` + common + `, {name: SPEED, value: "2"$scope` + behaviour + `}]}`)
	d.ships = slices.Insert(d.ships, d.between(1, len(d.ships)), second)
}
