package generate

import (
	"slices"
	"strings"
)

// steps holds the steps that can follow the start of a rollout. A template with several lines also
// ends what its first line began. Each feature but rollback-only is the key of the step.
var steps = []option{
	{"publish", 4, "$soon, publish: $latest"},
	{"pause", 10, "$during, pause: check\n$soon, resume: checked"},
	{"resume", 20, "after: held $release, resume: approved"},
	{"renew", 4, "$during, renew: present"},
	{"rollback", 15, `$during, rollback: {<reason: wrong|reason: wrong|to: "1.0">}`},
	{"halt", 10, "$during, halt: check\n$soon, clear: checked"},
	{"leave", 10, "after: <safe-to-leave $release|$event>, leave: laptop\n$soon, return: laptop"},
	{"revoke", 8, "$during, revoke: $robot"},
	{"skip", 8, "$during, skip: <$robot|canaries|cohort>"},
	{"rollback-only", 6, "after: <done|committed> $release + <0s|5s>, rollback: {only: $robot}<|\n$soon, retry: robots>"},
	{"retry", 6, "after: <reverted|done> $release, retry: $robot"},
	{"label", 8, `$during, label: {pick: $robot, set: {<zone: b|zone: ""|pin.app: "1.0">}}`},
	{"invite", 10, "$during, invite: {groups: newcomer<|, over: 20s>}"},
	{"genesis", 6, "$during, genesis: {<|voters: <1|3|4>>}"},
	{"voters", 8, "$during, voters: {pick: <laptop|$robot|random 2|robots but cart-1>}<|\n$soon, voters: {}>"},
	{"rotate", 8, "$during, rotate: routine<|, stolen: true>"},
}

// hasStep reports whether the story has the step with the given key.
func (d *draft) hasStep(key string) bool {
	return slices.ContainsFunc(d.enabled(steps), func(o option) bool { return o.feature == key })
}

// stepFeature returns the features that produce a step, or "" if every scenario has the step.
func stepFeature(key string) string {
	switch key {
	case "ship":
		return ""
	case "clear":
		return "halt"
	case "return":
		return "leave"
	case "merge":
		return Apart
	case "backup":
		key = "restore"
	}
	if slices.Contains(apartSteps, key) {
		return Apart + " " + key
	}
	return key
}

// selections holds the keys of a plan that select robots. A plan has at most one of them, because
// random selections would often contradict each other.
var selections = []option{
	{"first", 8, "first: $robot"},
	{"only", 8, "only: <model=$model|cart-1 cart-2|robots but $robot>"},
	{"together", 8, "together: <cart-1 cart-2|cart-1 cart-2|model=$model>"},
}

// planKeys holds the optional keys of a plan.
var planKeys = []option{
	{"canaries", 25, "<canary: 0%, canary_min: 0|canary: 30%|canary_min: 2<|, canary_max_failures: 1>>"},
	{"batch", 40, "batch: <1|2|50%|100%>"},
	{"floors", 6, "floors: [{label: zone, value: a, min_available: 1}]"},
	{"failures", 20, "<max_failures: <0|2>|max_failures_share: 30%>"},
	{"on-fail", 20, "<on_canary_fail: hold|on_wave_fail: revert>"},
	{"on-silence", 15, "on_silence: <hold|fail>"},
	{"soaks", 20, "<wave_soak: 1s|final_soak: 30s|exposure: 30s|min_healthy: <2s|15s>>"},
	{"short-deadlines", 20, "healthy_deadline: 30s, silence_deadline: 40s"},
	{"prefetch", 15, "prefetch: <stage|all>"},
	{"limits", 8, "<max_rate: 32KiB|max_rate: 32KiB|only_when: idle>"},
	{"window", 5, "window: <06:02-09:00|05:00-06:01> UTC"},
	{"expires", 5, "expires: <20s|1m>"},
	{"lease", 6, "lease: <10s|40s><|, on_operator_lost: <hold|hold|advance>>"},
	{"hold-after", 6, "hold_after: <canary|wave>"},
	{"waived", 3, "waived: no bench"},
}

// story writes the operators' steps. Every step has a timeout, so a step whose event never occurs, or
// that the swarm refuses, does not block the others.
func (d *draft) story() {
	d.words["latest"] = d.ships[len(d.ships)-1].release
	d.words["soon"] = "after: leader + <2s|10s|40s>"
	d.words["event"] = "<started|canary|wave|wave|fetching|staged|armed|trial|committed|done> $release<|| + 1s| + 5s>"
	d.words["during"] = "after: $event"
	after := map[int][]option{} // by the index of the ship
	for _, o := range d.enabled(steps) {
		i := d.rng.IntN(len(d.ships))
		after[i] = append(after[i], o)
	}
	d.line("story:")
	start := "after: joined + <0s|5s|20s>"
	if d.hasLongAbsence() {
		start = "at: 7m"
	}
	for i, s := range d.ships {
		d.words["release"] = s.release
		d.ship(start, s)
		d.rng.Shuffle(len(after[i]), func(a, b int) { after[i][a], after[i][b] = after[i][b], after[i][a] })
		for _, o := range after[i] {
			var by []string
			for step := range strings.Lines(d.expand(o.template)) {
				by = append(by, d.step(strings.TrimSpace(step)))
			}
			if o.feature == "halt" && by[0] != by[1] { // operators act concurrently, so the colleague may have cleared too early
				d.line("  - {after: leader + 40s, clear: checked" + by[0] + ", timeout: $timeout}")
			}
		}
		start = "after: done " + s.release
		if s.bad {
			start = "after: <rolled-back|in-quarantine> " + s.release
			if d.has("allow-blocked", 20) {
				d.ship(start, ship{release: s.release, keys: s.keys + ", despite_quarantine: true, reason: repaired"})
			}
		}
		if i+1 < len(d.ships) && d.has("overlap", 25) {
			start = "after: <canary|wave|trial> " + s.release
			if component(s.release) == component(d.ships[i+1].release) {
				d.ships[i+1].keys += "<|, replace: true|, replace: true>"
			}
		}
	}
}

// component returns the prefix of a release's name that identifies its component.
func component(release string) string { return release[:strings.IndexByte(release, '/')+1] }

func (d *draft) ship(start string, s ship) {
	const always = ", brief: true, soak: <2s|10s|20s>, waves: <[100%]|[50%, 100%]|[20%, 50%, 100%]>, install_deadline: <30s|2m>"
	if list := d.enabled(selections); len(list) > 0 {
		s.keys += ", " + list[d.rng.IntN(len(list))].template
	}
	d.step(start + ", ship: {version: $release" + always + s.keys + d.keys(planKeys...) + "}")
}

// step writes a step, and returns the keys that name its operator.
func (d *draft) step(template string) (by string) {
	template, by = d.expand(template), d.expand("$by")
	d.line("  - {" + template + by + ", timeout: $timeout}")
	return by
}
