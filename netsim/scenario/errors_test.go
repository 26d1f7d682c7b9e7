package scenario

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// base is a valid scenario. Each test case adds one invalid line to it.
const base = `name: base
about: Nothing happens.
duration: 10m
fleet: [{name: cart, count: 4, model: a}, {name: new, late: true}]
releases: [{version: "1.0"}, {version: "1.1"}]
`

const invited = "story: [{at: 1m, invite: {groups: new}}]\n"

// wrong lists invalid lines and their expected errors. A ^ marks the position of the error. Without
// one, the expected error includes the line and column.
var wrong = []struct{ name, line, want string }{
	{"unknown key", `^sede: 4`, `unknown field "sede"; did you mean seed?`},
	{"wrong type", `seed: ^many`, `expected a non-negative whole number, got "many"`},
	{"routing", `world: {routing: ^flood}`, `"flood": expected none, mesh or star`},
	{"star without hub", `world: ^{routing: star}`, `"routing: star" requires "hub", the name of the central machine`},
	{"hub without star", `world: {hub: ^cart-1}`, `"hub" requires "routing: star", but routing is mesh`},
	{"voters", `world: {voters: {count: ^9}}`, `9 is out of range: expected 1 to 7`},
	{"idle link", `world: {links: [^{from: cart-1, to: all}]}`, `this link has no effect: set latency, jitter, rate, queue, loss or mtu`},
	{"link of truth", `world: {links: [^{from: leader, to: all, loss: 1%}]}`, `the endpoints of a link must be fixed: select them by name, kind or label instead of "leader"`},
	{"rate", `world: {links: [{from: cart-1, to: all, rate: ^2000}]}`, `"2000" is not a rate: write 2Mbit/s, 250kbit/s or 200KiB/s`},
	{"operators", `operators: ^[]`, `found 0 operators: expected 1 to 4`},
	{"job first", `operators: [{name: job, ci: ^true}]`, `the first operator creates the swarm, so it cannot be a CI job`},
	{"no backup", `story: [{restore: ^operator}, {invite: {groups: new}}]`, `no earlier step backs up operator: add "backup: operator"`},
	{"backup of a robot", `story: [{backup: ^cart-1}, {invite: {groups: new}}]`, `expected the name of one operator`},
	{"key of a laptop", `story: [{remove_key: ^operator}, {invite: {groups: new}}]`, `operator is not a CI job, so it has no release key`},
	{"own removal", `story: [{remove_operator: ^operator}, {invite: {groups: new}}]`, `operator cannot remove itself: name another operator in "by"`},
	{"operator's name", `operators: [{name: ^leader}]`, `"leader" is a reserved word in selectors: choose another name`},
	{"two of a name", "operators: [{name: cart-2}]", `4:16: duplicate machine name "cart-2"`},
	{"base radio", `base: {count: 1, radio: ^bluetooth}`, `"bluetooth": expected lan, wifi, wifi-mesh, tactical, lte, satellite or xbee-900`},
	{"unknown site", `base: {count: 1, site: ^north}`, `unknown site "north": list it under world.sites`},
	{"duplicate site", `world: {sites: [{name: a}, {name: ^a}]}`, `duplicate site "a"`},
	{"small MTU", `world: {sites: [{name: a, mtu: ^40}]}`, `IP requires an MTU of at least 68B`},
	{"site and NAT", `operators: [{name: o, site: a, nat: ^true}]` + "\nworld: {sites: [{name: a}]}", `"nat" gives a machine its own router: remove "site", or set "nat: true" on the site instead`},
	{"mesh behind NAT", `base: {count: 1, nat: true, radio: ^wifi-mesh}`, `radio wifi-mesh cannot reach a router or another site: use lan, wifi, lte or satellite`},
	{"range of an access point", `base: {count: 1, radio: wifi, range: ^50}`, `radio wifi always reaches the access point of its site: remove "range"`},
	{"too few sites", `base: {count: 1, per_site: ^true}`, `"per_site" needs a site for each base station, but world.sites lists 0`},
	{"unknown uplink", `faults: [{from: 1m, uplink_down: {site: ^a}}]`, `unknown site "a": list it under world.sites`},
	{"no uplink", `faults: [{from: 1m, uplink_down: ^{}}]`, `"uplink_down" needs "site"`},
	{"unknown destination", `faults: [{at: 1m, pick: cart-1, relocate: {site: ^a}}]`, `unknown site "a": list it under world.sites`},
	{"NAT timeout", `world: {nat_timeout: ^1m}`, `"nat_timeout" has no effect: no machine or site has "nat: true"`},
	{"copies without sites", `expect: {link_copies: ^1.1}`, `"link_copies" limits the uplinks of sites: define world.sites`},
	{"airtime without radios", `expect: {airtime_ratio: ^1.1}`, `"airtime_ratio" needs robots with a shared radio, such as wifi or wifi-mesh`},
	{"nothing metered", `expect: {metered_per_month: ^1MB}`, `"metered_per_month" needs a machine with "metered: true"`},
	{"short metered run", `expect: {metered_per_month: ^1MB}` + "\nbase: {count: 1, metered: true}", `"metered_per_month" needs "to_the_end: true" and a duration of more than 20m`},
	{"no freeze", `expect: {freeze_within: ^5s}`, `"freeze_within" needs a story step that freezes updates`},
	{"unrecorded warnings", `expect: {warnings: ^none}`, `"warnings" needs "record_warnings: true" under "world"`},
	{"two places", `base: {count: 1, place: ^{at: [0, 0], circle: {center: [0, 0], radius: 1}}}`, `at and circle: a group can have only one kind of placement`},
	{"point", `operators: [{name: o, at: ^[1]}]`, `expected a point of 2 or 3 numbers, [x, y] or [x, y, z], found 1`},

	{"no action", `story: [^{at: 1m}]`, `the step has no action: expected one of ship, publish, pause, resume, renew, rollback, halt, clear, leave, return, revoke, skip, label, invite, genesis, voters, rotate, withdraw, backup, restore, remove_operator, add_key, remove_key, merge, repair`},
	{"two actions", `story: [{pause: x, halt: ^y}]`, `pause and halt: a step can have only one action`},
	{"at and after", `story: [{at: 1m, after: ^joined, halt: y}]`, `a step can have "at" or "after", but not both`},
	{"backwards", `story: [{at: 2m, halt: y}, {at: ^1m, clear: y}]`, `1m is earlier than the previous step, at 2m: steps must be in chronological order`},
	{"after the end", `story: [{at: ^10m, halt: y}]`, `10m is not before the end of the run (10m)`},
	{"no event", `story: [{after: ^lunch, halt: y}]`, `unknown event "lunch": expected one of joined, leader, halted, voters-changed, stable, or one of these followed by a release: published, safe-to-leave, started, canary, wave, soak, held, done, expired, aborted, rolled-back, in-quarantine, fetching, fetched, staging, staged, armed, trial, committed, reverting, reverted`},
	{"event of what", `story: [{after: ^done, halt: y}]`, `event "done" needs a release, as in done 1.1`},
	{"event of another", `story: [{after: ^done 1.7, halt: y}]`, `release 1.7 is not listed under "releases"`},
	{"event with a bad delay", `story: [{after: ^done 1.1 + soon, halt: y}]`, `invalid delay "soon" after +: expected a duration such as 5s`},
	{"by whom", `story: [{by: ^cart-1, halt: y}]`, `unknown operator "cart-1"`},
	{"leaving robot", `story: [{leave: ^cart-1}]`, `cart-1 is not of kind operator`},
	{"revoked leader", `story: [{revoke: ^leader}]`, `"leader" is known only during the run: select machines by name`},
	{"revoked by chance", `story: [{revoke: ^random 1}]`, `"random 1" is a random selection: select machines by name`},
	{"skipped operator", `story: [{skip: ^operator}]`, `operator is not of kind robot`},
	{"skipped stranger", `story: [{skip: ^cart-9}]`, `no machine matches "cart-9": the last robot of that group is cart-4`},
	{"preferred by chance", `world: {voters: {prefer: ^2 of robots}}`, `"random 2" is a random selection: select machines by name`},
	{"invited guest", `story: [{invite: {groups: ^cart}}]`, `group cart is present from the start: to invite it, set late: true`},
	{"label", `story: [{label: {pick: cart-1, set: {model: ^b}}}]`, `label "model" is reserved`},
	{"ship what", `story: [{ship: {version: ^"1.9"}}]`, `release 1.9 is not listed under "releases"`},
	{"ship the first", `story: [{ship: {version: ^"1.0"}}]`, `1.0 is the release that the robots start with: ship a later release`},
	{"waves fall", `story: [{ship: {version: "1.1", waves: [50%, ^20%, 100%]}}]`, `wave percentages must be above 0% and must increase`},
	{"waves end", `story: [{ship: {version: "1.1", waves: ^[50%]}}]`, `expected 1 to 16 increasing percentages, ending with 100%`},
	{"share", `story: [{ship: {version: "1.1", canary: ^7}}]`, `invalid percentage "7": expected a value up to 100%, such as 5% or 0.25%`},
	{"fine share", `story: [{ship: {version: "1.1", canary: ^0.25%}}]`, `a percentage in a plan can have at most one decimal place`},
	{"fine time", `story: [{ship: {version: "1.1", soak: ^1500ms}}]`, `a duration in a plan must be a whole number of seconds`},
	{"deadlines", `story: [{ship: ^{version: "1.1", min_healthy: 2m, silence_deadline: 4m}}]`, `healthy_deadline 1m must exceed min_healthy 2m`},
	{"no batch", `story: [{ship: {version: "1.1", batch: ^0}}]`, `expected a percentage or a number greater than 0`},
	{"on fail", `story: [{ship: {version: "1.1", on_wave_fail: ^pray}}]`, `"pray": expected revert or hold`},
	{"first by chance", `story: [{ship: {version: "1.1", first: ^random 2}}]`, `"random 2" is a random selection: select machines by name`},
	{"first and together", `story: [{ship: {version: "1.1", first: ^cart-1, together: cart-1 cart-2}}]`, `cart-1 cannot be in both "first" and "together": robots that update together go last`},
	{"first and left out", `story: [{ship: {version: "1.1", first: ^cart-1, only: cart-2}}]`, `cart-1 is not part of the rollout: "only" excludes it`},
	{"together and left out", `story: [{ship: {version: "1.1", together: ^cart-1 cart-2, only: cart-2}}]`, `cart-1 is not part of the rollout: "only" excludes it`},
	{"only a laptop", `story: [{ship: {version: "1.1", only: ^operator}}]`, `operator is not of kind robot`},
	{"no reason", `story: [{ship: {version: "1.1", despite_quarantine: ^true}}]`, `despite_quarantine needs a reason`},

	{"endless lock", `faults: [{from: 1m, pick: cart-1, hold_lock: ^{}}]`, `"hold_lock" needs "for" with a duration of at most 24h`},
	{"shifts of voters", `faults: [{from: 1m, pick: voters, shifts: ^{}}]`, `the groups of shifts are formed before the run, so "pick" cannot be "voters": select machines by name, group or label`},
	{"one shift", `faults: [{from: 1m, pick: cart, shifts: ^{size: 4}}]`, `the shifts have no effect: select more than 4 machines, or set "gap"`},
	{"long overlap", `faults: [{from: 1m, pick: cart, shifts: {length: 1m, overlap: ^1m}}]`, `"overlap" must be less than "length"`},
	{"gap and overlap", `faults: [{from: 1m, pick: cart, shifts: {gap: 1m, overlap: ^1m}}]`, `shifts can have a gap or an overlap, but not both`},
	{"repeated shifts", `faults: [{every: 2m, for: 1m, pick: cart, shifts: ^{}}]`, `shifts repeat by themselves: remove "every" and "spread"`},
	{"fault without action", `faults: [^{at: 1m, pick: leader}]`, `the fault has no action: expected one of partition, clog, swizzle, loss, bandwidth, delay, duplicate, reorder, garble, mtu, uplink_down, crash, power_cut, restart, new_address, relocate, pause, slow_cpu, clock, disk_full, bad_write, behave, out_of_memory, stop_program, hold_lock, lie, move_voters, switch_off, shifts, move, race`},
	{"two faults in one", `faults: [{at: 1m, pick: leader, crash: {}, restart: ^{}}]`, `crash and restart: a fault can have only one action`},
	{"when", `faults: [^{pick: leader, crash: {}}]`, `the fault has no start: set "at", "from", "every" or "when"`},
	{"twice when", `faults: [{at: 1m, every: ^2m, pick: leader, crash: {}}]`, `at and every: a fault can have only one start`},
	{"whom", `faults: [^{at: 1m, crash: {}}]`, `crash needs "pick" to select the machines`},
	{"nobody to pick", `faults: [{at: 1m, pick: ^all, partition: {shares: [50%]}, for: 1m}]`, `partition applies to the whole swarm: remove "pick"`},
	{"how long", `faults: [^{at: 1m, pick: all, clog: {}}]`, `clog needs a duration: set "for"`},
	{"a long moment", `faults: [{at: 1m, for: ^1m, pick: leader, crash: {}}]`, `crash is instantaneous: remove "for"`},
	{"from a moment", `faults: [{from: ^1m, pick: leader, crash: {}}]`, `crash is instantaneous: use "at" instead of "from"`},
	{"jitter", `faults: [{every: 1m, jitter: ^1m, pick: leader, crash: {}}]`, `"jitter" (1m) must be less than "every" (1m), to keep the occurrences in order`},
	{"jitter of one", `faults: [^{at: 1m, jitter: 1s, pick: leader, crash: {}}]`, `"jitter" and "times" require "every"`},
	{"overlap", `faults: [{every: 1m, for: ^2m, pick: leader, clog: {}}]`, `"for" (2m) exceeds "every" (1m): the fault would start again before it ends`},
	{"too often", `faults: [{every: ^1ms, pick: leader, crash: {}}]`, `repeating the fault every 1ms is too frequent for a run of 10m`},
	{"never", `faults: [{every: ^20m, pick: leader, crash: {}}]`, `the first occurrence would be at 20m, but the run ends at 10m`},
	{"stranger", `faults: [{at: 1m, pick: ^cart-9, crash: {}}]`, `no machine matches "cart-9": the last robot of that group is cart-4`},
	{"without its dash", `faults: [{at: 1m, pick: ^cart2, crash: {}}]`, `no machine matches "cart2": did you mean cart-2?`},
	{"misspelt kind", `faults: [{at: 1m, pick: ^leadr, crash: {}}]`, `no machine matches "leadr": did you mean leader?`},
	{"phase of a stranger", `faults: [{when: ^trial 1.1 on crat-2, pick: cart-2, crash: {}}]`, `no machine matches "crat-2": did you mean cart-2?`},
	{"phase of a group", `faults: [{when: ^trial 1.1 on cart, pick: cart-2, crash: {}}]`, `expected one robot after "on", but cart is not a robot`},
	{"stage of a robot", `faults: [{when: ^wave 1.1 on cart-2, pick: cart-2, crash: {}}]`, `event "wave" applies to the whole swarm; the events that can name a robot are fetching, fetched, staging, staged, armed, trial, committed, reverting, reverted`},
	{"model", `faults: [{at: 1m, pick: ^model=z, crash: {}}]`, `no machine matches "model=z": did you mean model=a?`},
	{"label of nobody", `faults: [{at: 1m, pick: ^site=z, crash: {}}]`, `"site=z" selects no machine`},
	{"too many", `faults: [{at: 1m, pick: ^random 9, crash: {}}]`, `"random 9": not enough matching machines (only 5)`},
	{"of whom", `faults: [{at: 1m, pick: ^3 of, crash: {}}]`, `"3 of": nothing follows "of": expected names, kinds, label=value or an amount (3, 25%, majority), optionally with "of" and "but"`},
	{"random what", `faults: [{at: 1m, pick: ^random cart-1, crash: {}}]`, `"random cart-1": "random" needs an amount, as in random 3 or random 25% of voters`},
	{"but whom", `faults: [{at: 1m, pick: ^all but, crash: {}}]`, `"all but": nothing follows "but": expected names, kinds, label=value or an amount (3, 25%, majority), optionally with "of" and "but"`},
	{"phase", `faults: [{at: 1m, pick: ^phase=sleeping, crash: {}}]`, `"phase=sleeping": unknown phase "sleeping": expected one of idle, fetching, fetched, staging, staged, armed, trial, committed, reverting, reverted`},
	{"shares above all", `faults: [{at: 1m, for: 1m, partition: {shares: [60%, ^50%]}}]`, `each share must be above 0% and below 100%, and their sum at most 100%`},
	{"two cuts", `faults: [{at: 1m, for: 1m, partition: ^{x: 1, y: 2}}]`, `a partition needs exactly one of the keys shares, groups, x, y, circle`},
	{"no loss", `faults: [{at: 1m, for: 1m, pick: all, loss: ^{}}]`, `rate is 0%, so the fault has no effect`},
	{"no delay", `faults: [{at: 1m, for: 1m, pick: all, delay: ^{}}]`, `the delay has no effect: set "add" or "jitter"`},
	{"step", `faults: [{at: 1m, pick: all, crash: {step: ^app/lunch}}]`, `invalid step "app/lunch": expected COMPONENT/PHASE, where PHASE is one of activated, fetching, fetched, staging, staged, armed, trial, committed, reverting, reverted`},
	{"step of a laptop", `faults: [{at: 1m, pick: operator, crash: {step: ^app/trial}}]`, `"step" applies only to robots, but "operator" is not a robot`},
	{"release on a laptop", `faults: [{at: 1m, for: 1m, pick: operator, behave: ^{as: crash-at-start}}]`, `this fault applies only to robots, but "operator" is not a robot`},
	{"right clock", `faults: [{at: 1m, pick: all, clock: ^{}}]`, `the clock fault has no effect: set "jump" or "drift_ppm"`},
	{"nowhere", `faults: [{at: 1m, pick: all, move: ^{}}]`, `"move" needs exactly one of "to" and "by"`},
	{"lie", `faults: [{from: 1m, pick: all, lie: {how: ^fibs}}]`, `"fibs": expected corrupt, stall, false-have, stale-certificate, forged-membership, forged-health, lying-voter, captured-leader, last-term or stranger-raft`},
	{"picked stranger", `faults: [{from: 1m, pick: ^all, lie: {how: stranger-raft}}]`, `lie applies to the whole swarm: remove "pick"`},
	{"alone in a race", `faults: [{at: 1m, race: ^[ship 1.1, rollback 1.1]}]`, `2 commands for 1 operator: a race has at most one command per operator`},
	{"racing verb", `faults: [{at: 1m, race: ^jump 1.1}]`, `unknown command "jump" in a race: expected one of ship, publish, pause, resume, rollback, renew`},
	{"behaviour", `faults: [{at: 1m, pick: all, behave: {as: ^crash-after}}]`, `invalid behaviour "crash-after": expected ok, crash-at-start, crash-after 30s, unhealthy-after 2s, slow-leak 5m, wrong-platform, fails-on MODEL or fails-after-reboot`},

	{"invariant", `expect: {safety: ^luck}`, `unknown invariant "luck": expected one of all, none` + invariantNames()},
	{"all and more", `expect: {safety: [^all, one-leader]}`, `all cannot be combined with other values`},
	{"except without all", `expect: {safety: one-leader, except: ^one-order}`, `"except" requires "safety: all"`},
	{"converges too late", `expect: {converge_within: ^11m}`, `11m is after the end of the run (10m)`},
	{"active and reverted", `expect: {active: ^"1.1", reverted: "1.1"}`, `release 1.1 cannot be under both "active" and "reverted"`},
	{"two active", `expect: {active: ["1.0", ^"1.1"]}`, `"active" needs exactly one release for each component that it lists`},
	{"first reverted", `expect: {reverted: ^"1.0"}`, `"1.0" cannot be rolled back: name a release that has an earlier release of the same component`},
	{"share out of service", `expect: {max_out_of_service: ^few}`, `invalid amount "few": expected a number up to 5000, a percentage such as 25%, or majority`},
}

func TestErrorsShowLineAndColumn(t *testing.T) {
	for _, c := range wrong {
		t.Run(c.name, func(t *testing.T) {
			before, after, marked := strings.Cut(c.line, "^")
			want := c.want
			if marked {
				want = fmt.Sprintf("6:%d: %s", len(before)+1, c.want)
			}
			text := base + before + after + "\n"
			if !strings.HasPrefix(before, "story") {
				text += invited
			}
			s, err := Parse("x.yaml", []byte(text))
			require.Nil(t, s)
			require.ErrorIs(t, err, ErrScenario)
			var p *strict.Problem
			require.ErrorAs(t, err, &p)
			got := []string{}
			for line := range strings.SplitSeq(err.Error(), "\n") {
				if rest, ok := strings.CutPrefix(line, "x.yaml:"); ok && !strings.Contains(line, `"late: true", but no step invites it`) {
					got = append(got, rest)
				}
			}
			require.Equal(t, []string{want}, got, "%v", err)
			require.Contains(t, err.Error(), " | "+p.Source+"\n      | "+strings.Repeat(" ", p.Column-1)+"^")
		})
	}
	_, err := Parse("x.yaml", []byte(base+invited))
	require.NoError(t, err)
}

func TestEmptyFileSaysWhatIsMissing(t *testing.T) {
	_, err := Parse("x.yaml", nil)
	for _, want := range []string{"name is missing", `"about" is missing`, `"fleet" is missing`, `"releases" is missing`} {
		require.ErrorContains(t, err, want)
	}
}

func TestSizeWithoutAUnitGetsAHint(t *testing.T) {
	const hint = "a number without a unit counts bytes"
	sized := func(size string) error {
		_, err := Parse("x.yaml", []byte(strings.Replace(base, `"1.1"}`, `"1.1", size: `+size+"}", 1)+invited))
		return err
	}
	require.ErrorContains(t, sized("20"), "20B is out of range: expected 1KiB to 4GiB; "+hint)
	require.ErrorContains(t, sized("5GiB"), "out of range")
	require.NotContains(t, sized("5GiB").Error(), hint)
}

func TestErrorsOfAWholeFileMatchGolden(t *testing.T) {
	in, err := os.ReadFile("testdata/bad.yaml")
	require.NoError(t, err)
	_, err = Parse("bad.yaml", in)
	require.Error(t, err)
	golden(t, "testdata/bad.txt", []byte(err.Error()+"\n"))
}

func TestValidateOfAScenarioMadeInGoNamesPaths(t *testing.T) {
	s := &Scenario{Name: "made", About: "In Go.", Fleet: []Group{{Name: "cart"}}, Releases: []Release{{Version: "1"}}}
	s.Defaults()
	require.NoError(t, s.Validate())
	require.Equal(t, "operator", s.Operators[0].Name)
	again, err := Parse("made", s.Print())
	require.NoError(t, err)
	require.Equal(t, s, again)

	s.Faults = []Fault{{Crash: &Crash{}}}
	s.Expect.Active = []Ref{"3"}
	err = s.Validate()
	require.EqualError(t, err, "scenario: expect.active[0]: release 3 is not listed under \"releases\"\nscenario: faults[0]: the fault has no start: set \"at\", \"from\", \"every\" or \"when\"\nscenario: faults[0]: crash needs \"pick\" to select the machines")
	require.True(t, errors.Is(err, ErrScenario))
}
