package demo

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Summary is the result of the demo, according to the robots' own records.
type Summary struct {
	Schema string `json:"schema"`
	Robots int    `json:"robots"`
	// Running maps each robot's name to its version and digest, such as "1.1 9f86d081884c".
	Running       map[string]string  `json:"running"`
	Voters        []string           `json:"voters"`
	Leaders       []string           `json:"leaders"`   // in order of election
	Killed        []string           `json:"killed"`    // the nodes that were killed during the rollout of 1.1
	SeedSent      map[string]float64 `json:"seed_sent"` // how often the operator's node sent each image of 1.1
	TouchedByBad  []string           `json:"touched_by_bad"`
	Explain       string             `json:"explain"`
	HeldFor       string             `json:"held_for"` // why 1.2.1 was held
	JoinSeconds   float64            `json:"join_seconds"`
	ShipSeconds   float64            `json:"ship_seconds"`
	RevertSeconds float64            `json:"revert_seconds"`
	TotalSeconds  float64            `json:"total_seconds"`
	Phases        []demoPhase        `json:"phases"` // all robots' phase changes for 1.1, oldest first
	Facts         []demoFact         `json:"facts"`
}

// A demoPhase records that a robot entered a phase of 1.1.
type demoPhase struct {
	Seconds float64 `json:"seconds"` // since the demo began
	Robot   string  `json:"robot"`
	Phase   string  `json:"phase"`
}

// A demoFact is one claim about the demo, and whether it was true.
type demoFact struct {
	Fact string `json:"fact"`
	Held bool   `json:"held"`
	Seen string `json:"seen"`
}

// noteSeeds records how many times the operator's node uploaded each image of 1.1.
func (d *demo) noteSeeds(s *node.Status) {
	d.summary.SeedSent = map[string]float64{}
	for _, seed := range s.Seeds {
		if seed.Release.Version == "1.1" {
			d.summary.SeedSent[seed.Variant] = seed.SentRatio
		}
	}
}

// records holds one robot's status and event history.
type records struct {
	status *node.Status
	events []node.Event
}

// summarize fetches every robot's records, checks the outcome against them and prints the summary.
func (d *demo) summarize(ctx context.Context) error {
	all := map[string]records{}
	for _, name := range d.order {
		rec, err := d.fetchRecords(ctx, d.robots[name])
		if err != nil {
			return fmt.Errorf("get the status and events of %s: %w", name, err)
		}
		all[name] = rec
	}
	d.summary.TotalSeconds = time.Since(d.began).Seconds()
	d.gather(all)
	d.check(all)
	d.printSummary()
	return nil
}

func (d *demo) fetchRecords(ctx context.Context, r *demoRobot) (records, error) {
	c := api.Dial(r.socket)
	defer c.Close()
	s, err := c.Status(ctx)
	if err != nil {
		return records{}, err
	}
	rec := records{status: s}
	for h, err := range c.Events(ctx, 0) {
		if err != nil {
			return rec, err
		}
		if h.Event == nil {
			continue
		}
		rec.events = append(rec.events, *h.Event)
		if h.Event.Number >= s.LastEvent {
			break
		}
	}
	return rec, nil
}

// gather fills in the summary from the robots' records.
func (d *demo) gather(all map[string]records) {
	d.summary.Running = map[string]string{}
	var elections []demoPhase
	for name, rec := range all {
		if here := rec.status.Here; len(here) > 0 && here[0].Running != nil {
			d.summary.Running[name] = here[0].Running.Version + " " + here[0].Running.Digest.Short()
		}
		for _, e := range rec.events {
			if e.Kind == "phase" && e.Release == "1.1" {
				d.summary.Phases = append(d.summary.Phases, demoPhase{e.Time.Sub(d.began).Seconds(), name, e.Phase})
			}
			if e.Kind == "leader" {
				elections = append(elections, demoPhase{Seconds: e.Time.Sub(d.began).Seconds(), Robot: name})
			}
			if e.Kind == "phase" && e.Release == "1.2" && ran(e.Phase) && !slices.Contains(d.summary.TouchedByBad, name) {
				d.summary.TouchedByBad = append(d.summary.TouchedByBad, name)
			}
		}
	}
	byTime := func(a, b demoPhase) int {
		return cmp.Or(cmp.Compare(a.Seconds, b.Seconds), cmp.Compare(a.Robot, b.Robot))
	}
	slices.SortFunc(d.summary.Phases, byTime)
	slices.SortFunc(elections, byTime)
	for _, e := range elections {
		d.summary.Leaders = append(d.summary.Leaders, e.Robot)
	}
	d.summary.Leaders = slices.Compact(d.summary.Leaders)
	slices.Sort(d.summary.TouchedByBad)
}

// ran reports whether a robot in this phase has started the release.
func ran(phase string) bool {
	return slices.Contains([]string{member.Trial.String(), member.Committed.String(), member.Reverting.String(), member.Reverted.String()}, phase)
}

// check compares the expected outcome with the robots' records, and adds the result of each check
// to the summary.
func (d *demo) check(all map[string]records) {
	fact := func(held bool, what, seen string, args ...any) {
		d.summary.Facts = append(d.summary.Facts, demoFact{what, held, fmt.Sprintf(seen, args...)})
	}
	s := d.rolledBack
	bad := cmp.Or(s.Rollout, &node.RolloutView{Status: "none", Stage: "none"})
	digests, took, on11 := map[string]bool{}, 0, 0
	for _, name := range d.order {
		runs := d.summary.Running[name]
		if digests[runs] = true; strings.HasPrefix(runs, "1.1 ") {
			on11++
		}
		if slices.ContainsFunc(all[name].events, func(e node.Event) bool {
			return e.Kind == "phase" && e.Release == "1.1" && e.PhaseValue() == member.Committed
		}) {
			took++
		}
	}
	fact(took == d.o.Robots, "every robot installed 1.1 and passed its health check", "%d of %d robots", took, d.o.Robots)
	fact(on11 == d.o.Robots && len(digests) == 1, "every robot now runs 1.1, with the same digest", "%s", strings.Join(slices.Sorted(maps.Keys(digests)), ", "))
	fact(len(d.summary.Killed) == 3, "the operator's node, a downloading robot and the leader were killed", "%s", strings.Join(d.summary.Killed, ", "))
	fact(len(d.summary.Leaders) >= 2, "a new leader was elected", "%s", strings.Join(d.summary.Leaders, " → "))
	fact(bad.Release.Version == "1.2" && bad.StatusValue() == order.Reverted, "1.2 was rolled back automatically", "status: %s", terms.Status(bad.Status))
	fact(bad.StageValue() == order.Canary, "the rollout of 1.2 stopped before the first wave", "stage: %s", terms.Stage(bad.Stage, 0))
	fact(len(d.summary.TouchedByBad) > 0 && subset(d.summary.TouchedByBad, bad.Opened), "only canaries ran 1.2",
		"ran on %s; canaries: %s", strings.Join(d.summary.TouchedByBad, ", "), strings.Join(bad.Opened, ", "))
	fact(slices.ContainsFunc(s.Quarantine, func(r node.ReleaseName) bool { return r.Version == "1.2" }), "1.2 is blocked from further rollouts", "blocked releases: %d", len(s.Quarantine))
	fact(d.summary.Explain != "" && bad.Code() == cause.RolloutGateFailed, `"starling rollout explain" gives the cause of the rollback`, "see step 3")
	d.checkWorse(all, fact)
	d.checkSharing(fact)
}

// checkSharing checks that the operator's node uploaded fewer copies of each image than the robots
// needed, so that the rest came from other robots. The number depends on the computer: a seed repeats
// pieces while robots forward them slowly, which they do if the processors are busy.
func (d *demo) checkSharing(fact func(held bool, what, seen string, args ...any)) {
	for i, model := range demoModels {
		if copies, ok := d.summary.SeedSent[model]; ok {
			robots := (d.o.Robots + 1 - i) / len(demoModels)
			fact(copies < float64(robots), "robots downloaded the "+model+" image of 1.1 from each other",
				"the operator's node uploaded %.2f copies for %d robots", copies, robots)
		}
	}
}

func subset(a, b []string) bool {
	return !slices.ContainsFunc(a, func(x string) bool { return !slices.Contains(b, x) })
}

// printSummary prints the summary as text.
func (d *demo) printSummary() {
	u := &d.summary
	d.heading("Summary, checked against the robots' own records")
	passed := 0
	for _, f := range u.Facts {
		mark := "FAILED"
		if f.Held {
			mark = "ok"
			passed++
		}
		d.write("  %-6s  %s (%s)\n", mark, f.Fact, f.Seen)
	}
	d.write("\n%d of %d checks passed. The demo took %.1fs: %.1fs to join, %.1fs to ship 1.1, %.1fs to roll back 1.2.\n",
		passed, len(u.Facts), u.TotalSeconds, u.JoinSeconds, u.ShipSeconds, u.RevertSeconds)
}

// verdict returns an error that names the first failed check, or nil if all checks passed.
func (d *demo) verdict() error {
	for _, f := range d.summary.Facts {
		if !f.Held {
			return fmt.Errorf("a check of the demo failed: expected that %s (observed: %s)", f.Fact, f.Seen)
		}
	}
	return nil
}
