package generate

import (
	"fmt"
	"slices"
)

// Apart is the feature of scenarios in which two or three operators act without seeing each other.
const Apart = "apart"

const (
	actSeconds     = 20  // between two commands of operators who are apart
	reunionSeconds = 60  // for members to find each other again
	checkSeconds   = 720 // for the deadlines of the invariants after the reunion
	finalSeconds   = 480 // for the last rollout and its deadlines
	tries          = 22  // more than an order lists as blocked
	triesSeconds   = 6 * tries
)

// The keys of two plans: with one canary, and with the flag --now.
const (
	briefPlan = "brief: true, soak: 2s, min_healthy: 2s, waves: [100%], batch: 100%, install_deadline: 30s"
	nowPlan   = "brief: true, soak: 0s, min_healthy: 3s, waves: [100%], batch: 100%, install_deadline: 30s, " +
		"canary: 0%, canary_min: 0, prefetch: all, max_failures: 0, on_wave_fail: revert, replace: true"
)

// apartSteps lists the steps that only an apartStory has. Each is a feature of the same name.
var apartSteps = []string{"withdraw", "restore", "remove_operator", "add_key", "remove_key"}

// An apartStory has one or two separations, a reunion, and a last rollout that must reach all robots. Its
// steps have fixed times, so that they match the faults that separate the machines. The last rollout would
// repair a wrong state, so it waits until the invariants are decided.
type apartStory struct {
	*draft
	now       int      // seconds
	laptops   []string // the operators who can act
	lost      string   // the laptop that will be restored or removed, or ""
	versions  int      // 1.1 to 1.versions have been shipped
	bad       []int    // the versions that fail
	settings  int      // fleet-config/1 to fleet-config/settings have been shipped
	newcomers int
	used      map[string]int // how often each kind of command has been drawn
	cuts      []string       // the faults
}

// apart writes a scenario with the feature Apart.
func (d *draft) apart() {
	a := &apartStory{draft: d, now: 30, laptops: []string{"laptop", "second"}, used: map[string]int{}}
	if d.has("three-operators", 30) {
		a.laptops = append(a.laptops, "third")
	}
	d.line("operators:")
	for _, name := range a.laptops {
		d.line("  - {name: " + name + "}")
	}
	if a.hasJob() {
		d.line("  - {name: ci, ci: true}")
	}
	d.line("story:")
	a.begin()
	for range 1 + d.rng.IntN(4)/3 {
		d.rng.Shuffle(len(a.laptops), func(i, j int) { a.laptops[i], a.laptops[j] = a.laptops[j], a.laptops[i] })
		if d.rng.IntN(2) == 0 {
			a.partition()
		} else {
			a.takeTurns()
		}
	}
	a.reunite()
	a.declare()
}

func (a *apartStory) hasJob() bool      { return a.has("ci", 20) || a.losesJobKey() }
func (a *apartStory) losesJobKey() bool { return a.has("remove_key", 20) }
func (a *apartStory) restores() bool    { return a.has("restore", 20) }
func (a *apartStory) removes() bool     { return a.has("remove_operator", 20) && !a.restores() }

// do writes a step, and lets some seconds pass.
func (a *apartStory) do(by, action string, seconds int) {
	a.line(fmt.Sprintf("  - {at: %ds, by: %s, %s, timeout: 10s}", a.now, by, action))
	a.now += seconds
}

// nextShip returns the action that ships a new version with the given keys.
func (a *apartStory) nextShip(keys string) string {
	a.versions++
	return fmt.Sprintf(`ship: {version: "1.%d", %s}`, a.versions, keys)
}

// randomShip is like nextShip, for a random plan and a version that may fail.
func (a *apartStory) randomShip() string {
	keys := briefPlan
	if a.has("now", 35) {
		keys = oneOf(briefPlan, nowPlan, nowPlan)
	}
	if a.has("only", 35) {
		keys += "<|, only: <cart-1|cart-3|cart-2 cart-3>>"
	}
	if a.has("bad-release", 30) && a.rng.IntN(2) == 0 {
		a.bad = append(a.bad, a.versions+1)
	}
	return a.nextShip(keys)
}

// begin writes the steps that all operators see.
func (a *apartStory) begin() {
	if a.restores() || a.removes() {
		a.lost = a.expand(oneOf(a.laptops...))
	}
	if a.restores() {
		a.do(a.lost, "backup: "+a.lost, 5)
	}
	if a.has("common-release", 50) {
		a.do(oneOf(a.laptops...), a.randomShip(), 2*actSeconds)
	}
}

// partition splits the robots between two laptops, whose operators both act.
func (a *apartStory) partition() {
	from, away, home := a.now, a.laptops[0], a.laptops[1:]
	a.now += actSeconds
	a.mayTakeOver(away, 75)
	a.mayTakeOver(home[0], 40)
	for range a.between(1, 3) {
		a.act(a.expand(oneOf(home...)))
		a.act(away)
	}
	a.cuts = append(a.cuts, fmt.Sprintf("at: %ds, for: %ds, partition: {groups: [%s<| cart-3| cart-3 cart-5| cart-2 cart-3>]}", from, a.now-from, away))
	a.now += a.between(1, reunionSeconds)
}

// takeTurns lets each operator act while the other laptops are off. Robots may be off too.
func (a *apartStory) takeTurns() {
	for _, name := range a.laptops[1:] {
		a.do(name, "leave: "+name, 3)
	}
	for i, name := range a.laptops {
		from := a.now
		if a.now += 5; i > 0 {
			a.do(name, "return: "+name, actSeconds)
		}
		a.mayTakeOver(name, 20+50*min(i, 1))
		for range a.between(1, 2) {
			a.act(name)
		}
		if i > 0 {
			a.cuts = append(a.cuts, fmt.Sprintf("at: %ds, for: %ds, pick: <cart|cart|cart but cart-3>, switch_off: {}", from, a.now-from))
			a.now += a.between(0, 1) * 2 * actSeconds
		}
		a.do(name, "leave: "+name, 5)
	}
	for _, name := range a.laptops {
		a.do(name, "return: "+name, a.between(1, actSeconds))
	}
}

// mayTakeOver makes a laptop the voter, in the given percentage of cases.
func (a *apartStory) mayTakeOver(name string, percent int) {
	if a.rng.IntN(100) < percent {
		a.do(name, "voters: {pick: "+name+"}", actSeconds/2)
	}
}

// act writes one random command of an operator.
func (a *apartStory) act(by string) {
	kinds := []string{"ship", "ship", "ship", "label", "voters"}
	offer := func(kind string, possible bool) {
		if possible {
			kinds = append(kinds, kind, kind)
		}
	}
	offer("rollback", a.versions > 0)
	offer("revoke", a.used["revoke"] < 2)
	offer("invite", by != a.lost && a.newcomers < 2) // the invites of a lost laptop stop working
	offer("job", a.hasJob())
	offer("withdraw", a.has("withdraw", 35) && a.versions > 0)
	offer("rotate", a.has("rotate", 10) && by != a.lost) // a backup would have the old key
	offer("remove", a.removes() && by != a.lost && a.used["remove"] == 0)
	offer("restore", a.restores() && by == a.lost && a.used["restore"] == 0)
	offer("rollback-only", a.has("only", 35) && a.versions > 0)
	offer("unchanged", a.has("unchanged", 25))
	offer("tries", a.has("tries", 8) && a.used["tries"] == 0)
	offer("settings", a.has("settings", 25))
	offer("pin", a.has("pin", 20))
	offer("halt", a.has("halt", 20))
	offer("add_key", a.has("add_key", 20))
	for range 2 {
		offer("remove_key", a.losesJobKey() && a.used["job"] > 0 && a.used["remove_key"] == 0)
	}
	offer("job", a.losesJobKey() && a.used["job"] == 0)
	a.command(by, a.expand(oneOf(kinds...)))
}

// command writes a command of the given kind.
func (a *apartStory) command(by, kind string) {
	switch a.used[kind]++; kind {
	case "ship":
		a.do(by, a.randomShip(), a.between(actSeconds/2, 2*actSeconds))
	case "job":
		a.do("ci", a.randomShip(), 2*actSeconds)
	case "tries": // another robot has a selection that must outlast them
		a.do(by, a.nextShip(nowPlan+", only: cart-<2|3>"), actSeconds)
		a.bad = append(a.bad, a.versions+1)
		a.do(by, a.nextShip(fmt.Sprintf("%s, only: cart-1, tries: %d", nowPlan, tries)), triesSeconds)
	case "unchanged":
		a.do(by, fmt.Sprintf(`ship: {version: "1.%d", unchanged: true, %s<|, only: cart-<1|3>>}`, a.between(max(0, a.versions-1), a.versions), nowPlan), actSeconds)
	case "settings":
		a.settings++
		a.do(by, fmt.Sprintf("ship: {version: fleet-config/%d, %s}", a.settings, briefPlan), 2*actSeconds)
	case "remove_key": // the two commands of the manual
		stolen := a.expand("<|, stolen: true|, stolen: true>")
		a.do(by, "remove_operator: ci"+stolen, actSeconds)
		a.do(by, "remove_key: ci"+stolen, actSeconds)
	case "invite":
		a.newcomers++
		a.do(by, fmt.Sprintf("invite: {groups: new%d}", a.newcomers), actSeconds)
	default:
		a.do(by, map[string]string{
			"label":         "label: {pick: cart-<1|2|3>, set: {<zone|shelf>: " + by + "}}",
			"voters":        "voters: {<|pick: " + by + "|pick: cart-<1|3>>}",
			"rollback":      "rollback: {reason: wrong}",
			"rollback-only": "rollback: {only: cart-<1|2|3>}",
			"pin":           fmt.Sprintf(`label: {pick: cart-<1|2|3>, set: {pin.app: "1.%d"}}`, a.between(0, a.versions)),
			"halt":          "halt: check",
			"add_key":       fmt.Sprint("add_key: signer", a.used[kind]),
			"revoke":        "revoke: cart-<4|5>",
			"withdraw":      fmt.Sprintf(`withdraw: "1.%d"`, a.between(0, a.versions)),
			"rotate":        "rotate: routine<|, stolen: true>",
			"remove":        "remove_operator: " + a.lost + "<|, stolen: true>",
			"restore":       "restore: " + a.lost,
		}[kind], actSeconds)
	}
}

// reunite writes the steps after the last separation.
func (a *apartStory) reunite() {
	if a.restores() && a.used["restore"] == 0 {
		a.command(a.lost, "restore")
	}
	if a.removes() {
		a.laptops = slices.DeleteFunc(a.laptops, func(name string) bool { return name == a.lost })
	}
	a.now += reunionSeconds
	by := a.laptops[0]
	a.merge()
	if a.lost != "" || a.used["revoke"] > 1 { // the quorum may be lost for good
		a.do(by, "voters: {<|pick: "+by+">}", actSeconds)
		a.merge()
	}
	if a.used["halt"] > 0 {
		a.do(by, "clear: checked", actSeconds)
	}
	a.line(fmt.Sprintf("  - {after: stable, merge: %s, timeout: %ds}", by, checkSeconds))
	a.now += checkSeconds
	if a.used["pin"] > 0 {
		a.line(fmt.Sprintf(`  - {by: %s, label: {pick: cart-1 cart-2 cart-3, set: {pin.app: ""}}}`, by))
	}
	a.line(fmt.Sprintf("  - {by: %s, %s}", by, a.nextShip(briefPlan+", replace: true")))
}

// merge lets each operator sign the merge that the status may request. Only the loss of a member may need
// further commands.
func (a *apartStory) merge() {
	step := "merge: "
	if a.lost != "" || a.used["revoke"] > 0 {
		step = "repair: "
	}
	for _, name := range a.laptops {
		a.do(name, step+name, actSeconds/2)
	}
}

// declare writes the machines, releases and faults that the story uses.
func (a *apartStory) declare() {
	a.line(fmt.Sprintf("duration: %ds", a.now+finalSeconds))
	a.line("until_stable: true")
	a.line("fleet:\n  - {name: cart, count: 5}")
	for i := range a.newcomers {
		a.line(fmt.Sprintf("  - {name: new%d, count: 1, late: true}", i+1))
	}
	a.line("releases:")
	for i := range a.versions + 1 {
		behaviour := ""
		if slices.Contains(a.bad, i) {
			behaviour = ", behaviour: <crash-at-start|crash-after 1s>"
		}
		a.line(fmt.Sprintf(`  - {version: "1.%d", size: 8KiB%s}`, i, behaviour))
	}
	for i := range a.settings {
		a.line(fmt.Sprintf(`  - {component: fleet-config, version: "%d", settings: [{name: SPEED, value: "%[1]d"}]}`, i+1))
	}
	a.line("faults:")
	for _, f := range a.cuts {
		a.line("  - {" + f + "}")
	}
	a.line(fmt.Sprintf(`expect: {active: "1.%d"}`, a.versions))
}
