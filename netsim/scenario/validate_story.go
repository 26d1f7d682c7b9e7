package scenario

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

func (c *checker) story() {
	var last time.Duration
	invited := map[string]bool{}
	for i := range c.s.Story {
		step, path := &c.s.Story[i], fmt.Sprintf("story[%d]", i)
		if step.At != nil {
			c.inTime(path+".at", *step.At)
			if *step.At < last {
				c.fail(path+".at", "%s is earlier than the previous step, at %s: steps must be in chronological order", strict.FormatDuration(*step.At), strict.FormatDuration(last))
			}
			last = max(last, *step.At)
		}
		if step.At != nil && step.After != nil {
			c.fail(path+".after", "a step can have \"at\" or \"after\", but not both")
		}
		if step.Stolen && step.Rotate == nil && step.RemoveOperator == nil && step.RemoveKey == nil {
			c.fail(path+".stolen", "\"stolen\" applies only to \"rotate\", \"remove_operator\" and \"remove_key\"")
		}
		if step.By != "" && c.kinds[step.By] != Operators {
			c.fail(path+".by", "unknown operator %q", step.By)
		}
		if key, _ := step.Action(); key == "" {
			c.failActionCount(path, "step", setKeys(step, stepOptions...), "ship, publish, pause, resume, renew, rollback, halt, clear, leave, return, revoke, skip, label, invite, genesis, voters, rotate, withdraw, backup, restore, remove_operator, add_key, remove_key, merge, repair")
			continue
		}
		c.step(path, step, invited)
		c.operatorsOf(path, step, c.s.Story[:i])
	}
	for i := range c.s.Fleet {
		if g := &c.s.Fleet[i]; g.Late && !invited[g.Name] {
			c.fail(fmt.Sprintf("fleet[%d].late", i), "group %s has \"late: true\", but no step invites it", g.Name)
		}
	}
}

// failActionCount records the problem that no action is set, or that more than one is set.
func (c *checker) failActionCount(path, noun string, keys []string, choice string) {
	if len(keys) == 0 {
		c.fail(path, "the %s has no action: expected one of %s", noun, choice)
		return
	}
	c.fail(path+"."+keys[1], "%s: a %s can have only one action", strings.Join(keys, " and "), noun)
}

func (c *checker) inTime(path string, t time.Duration) {
	if t >= c.s.Duration {
		c.fail(path, "%s is not before the end of the run (%s)", strict.FormatDuration(t), strict.FormatDuration(c.s.Duration))
	}
}

// step checks the action of one step.
func (c *checker) step(path string, step *Step, invited map[string]bool) {
	for key, reason := range map[string]*string{"pause": step.Pause, "resume": step.Resume, "renew": step.Renew, "halt": step.Halt, "clear": step.Clear, "rotate": step.Rotate} {
		if reason != nil {
			c.text(path+"."+key, *reason, maxReason)
		}
	}
	for key, of := range map[string]struct {
		*Pick
		kind string
	}{"leave": {step.Leave, Operators}, "return": {step.Return, Operators}, "revoke": {step.Revoke, Robots}, "retry": {step.Retry, Robots}} {
		if of.Pick != nil {
			c.requireStaticKind(path+"."+key, *of.Pick, of.kind)
		}
	}
	switch {
	case step.Ship != nil:
		c.ship(path+".ship", step.Ship)
	case step.Publish != nil && *step.Publish == "":
		c.fail(path+".publish", "\"publish\" needs a release")
	case step.Withdraw != nil && *step.Withdraw == "":
		c.fail(path+".withdraw", "\"withdraw\" needs a release")
	case step.Skip != nil:
		c.requirePick(path+".skip", *step.Skip)
		if !step.Skip.Truth() {
			c.requireKind(path+".skip", *step.Skip, Robots)
		}
	case step.Rollback != nil:
		c.text(path+".rollback.reason", step.Rollback.Reason, maxReason)
		if only := step.Rollback.Only; only != nil {
			c.requireStaticKind(path+".rollback.only", *only, Robots)
			if step.Rollback.To != "" {
				c.fail(path+".rollback.to", "\"to\" cannot be used with \"only\": each robot returns to its previous release")
			}
		}
	case step.AddKey != nil && !manifest.ValidName(*step.AddKey):
		c.fail(path+".add_key", "\"add_key\" needs the name of the key's holder")
	case step.Label != nil:
		c.requireStaticKind(path+".label.pick", step.Label.Pick, Robots)
		if len(step.Label.Set) == 0 {
			c.fail(path+".label", "\"label\" needs the labels to set")
		}
		c.labels(path+".label.set", step.Label.Set, true)
	case step.Invite != nil:
		c.invite(path+".invite", step.Invite, invited)
	}
}

// operatorsOf checks the operator who runs a step, and the operator to whom it applies.
func (c *checker) operatorsOf(path string, step *Step, earlier []Step) {
	isJob := func(name string) bool {
		return slices.ContainsFunc(c.s.Operators, func(o Operator) bool { return o.Name == name && o.CI })
	}
	key, _ := step.Action()
	if isJob(step.By) && step.Ship == nil {
		c.fail(path+".by", "%s is a CI job, which can only ship", step.By)
	}
	who := cmp.Or(step.Backup, step.Restore, step.Merge, step.Repair, step.RemoveOperator, step.RemoveKey)
	if who == nil {
		return
	}
	switch name, path := who.String(), path+"."+key; {
	case c.kinds[name] != Operators:
		c.fail(path, "expected the name of one operator")
	case step.RemoveKey != nil:
		if !isJob(name) {
			c.fail(path, "%s is not a CI job, so it has no release key", name)
		}
	case step.RemoveOperator != nil:
		if name == cmp.Or(step.By, c.s.Operators[0].Name) {
			c.fail(path, "%s cannot remove itself: name another operator in \"by\"", name)
		}
	case isJob(name) || cmp.Or(step.By, name) != name:
		c.fail(path, "%q applies only to the acting operator's own laptop", key)
	case step.Restore != nil && !slices.ContainsFunc(earlier, func(s Step) bool { return s.Backup != nil && s.Backup.String() == name }):
		c.fail(path, "no earlier step backs up %s: add \"backup: %[1]s\"", name)
	}
}

func (c *checker) invite(path string, in *Invite, invited map[string]bool) {
	if len(in.Groups) == 0 {
		c.fail(path, "\"invite\" needs at least one group")
	}
	for i, name := range in.Groups {
		gp := fmt.Sprintf("%s.groups[%d]", path, i)
		at := slices.IndexFunc(c.s.Fleet, func(g Group) bool { return g.Name == name })
		switch {
		case at < 0:
			c.fail(gp, "unknown group %q", name)
		case !c.s.Fleet[at].Late:
			c.fail(gp, "group %s is present from the start: to invite it, set late: true", name)
		case invited[name]:
			c.fail(gp, "group %s is invited twice", name)
		}
		invited[name] = true
	}
}

// minPlanRate is the lowest transfer rate limit that a plan may set, in bytes per second.
const minPlanRate = 4 << 10

// ship checks p against the rules for real plans.
func (c *checker) ship(path string, p *Ship) {
	switch {
	case p.Version == "":
		c.fail(path+".version", "\"ship\" needs a version")
	case c.refs[p.Version] && c.first(p.Version) && !p.Unchanged:
		c.fail(path+".version", "%s is the release that the robots start with: ship a later release", p.Version)
	}
	if p.WithConfig != "" && (!p.WithConfig.isSettings() || p.Version.isSettings()) {
		c.fail(path+".with_config", "\"with_config\" ships settings with a program: expected a program's release in \"version\", and settings such as fleet-config/1 here")
	}
	if p.Tries > 1 && p.Version.isSettings() {
		c.fail(path+".tries", "\"tries\" applies only to a program's release")
	}
	if p.Unchanged && (p.Version.isSettings() || p.WithConfig != "" || p.Tries > 1) {
		c.fail(path+".unchanged", "\"unchanged\" applies only to a program's release, without \"with_config\" and \"tries\"")
	}
	c.planPicks(path, p)
	c.waves(path+".waves", p.Waves)
	for key, share := range map[string]Share{"canary": p.Canary, "batch": p.Batch.Share, "max_failures_share": p.MaxFailuresShare} {
		if share%1000 != 0 {
			c.fail(path+"."+key, "a percentage in a plan can have at most one decimal place")
		}
	}
	if p.Batch == (Amount{}) || p.Batch.Majority {
		c.fail(path+".batch", "expected a percentage or a number greater than 0")
	}
	c.seconds(path, p)
	if p.HealthyDeadline <= p.MinHealthy {
		c.fail(path+".healthy_deadline", "healthy_deadline %s must exceed min_healthy %s", strict.FormatDuration(p.HealthyDeadline), strict.FormatDuration(p.MinHealthy))
	}
	if p.SilenceDeadline <= p.HealthyDeadline {
		c.fail(path+".silence_deadline", "silence_deadline %s must exceed healthy_deadline %s, or a robot that is rolling back would count as lost", strict.FormatDuration(p.SilenceDeadline), strict.FormatDuration(p.HealthyDeadline))
	}
	if len(p.Floors) > 8 {
		c.fail(path+".floors", "too many entries (%d) under \"floors\": the limit is 8", len(p.Floors))
	}
	for i, f := range p.Floors {
		if !manifest.ValidName(f.Label) || f.Value == "" || len(f.Value) > 64 {
			c.fail(fmt.Sprintf("%s.floors[%d]", path, i), "each entry under \"floors\" needs \"label\", \"value\" and \"min_available\"")
		}
	}
	if p.MaxRate > 0 && p.MaxRate < minPlanRate {
		c.fail(path+".max_rate", "expected 0 (unlimited) or at least 4KiB")
	}
	for i, name := range p.OnlyWhen {
		if !slices.Contains([]string{"charging", "still", "idle"}, name) || slices.Contains(p.OnlyWhen[:i], name) {
			c.fail(fmt.Sprintf("%s.only_when[%d]", path, i), "expected \"charging\", \"still\" or \"idle\", each at most once")
		}
	}
	if p.Window != "" {
		// The date only selects the zone's offsets. The simulator parses the window again.
		if _, err := window.Parse(p.Window, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)); err != nil {
			c.fail(path+".window", "%v", err)
		}
	}
	c.planMetrics(path+".metrics", p.Metrics)
	c.text(path+".waived", p.Waived, maxReason)
	c.text(path+".reason", p.Reason, maxReason)
	if p.DespiteQuarantine && p.Reason == "" {
		c.fail(path+".despite_quarantine", "despite_quarantine needs a reason")
	}
}

// planPicks checks the robot selections of a plan, which have the keys "first", "together" and
// "only".
func (c *checker) planPicks(path string, p *Ship) {
	who := map[string][]string{}
	for key, pick := range map[string]*Pick{"first": p.First, "together": p.Together, "only": p.Only} {
		if pick == nil {
			continue
		}
		c.requireStaticKind(path+"."+key, *pick, Robots)
		who[key] = pick.Choose(0, func(t Term) []string { return c.s.machinesOf(c.machines, t) })
	}
	for _, name := range who["first"] {
		if slices.Contains(who["together"], name) {
			c.fail(path+".first", "%s cannot be in both \"first\" and \"together\": robots that update together go last", name)
		}
	}
	for _, key := range []string{"first", "together"} {
		for _, name := range who[key] {
			if p.Only != nil && !slices.Contains(who["only"], name) {
				c.fail(path+"."+key, "%s is not part of the rollout: \"only\" excludes it", name)
				return
			}
		}
	}
}

// first reports whether robots start with ref, which is the first release of a program.
func (c *checker) first(ref Ref) bool {
	component, _ := ref.Split()
	r, ok := lists.Find(c.s.Releases, func(r Release) bool { return r.Component == component })
	return ok && r.Ref() == ref && !r.IsSettings()
}

func (c *checker) waves(path string, waves []Share) {
	n := len(waves)
	if n == 0 || n > 16 || waves[n-1] != Whole {
		c.fail(path, "expected 1 to 16 increasing percentages, ending with 100%%")
		return
	}
	for i, w := range waves {
		if w == 0 || (i > 0 && w <= waves[i-1]) {
			c.fail(fmt.Sprintf("%s[%d]", path, i), "wave percentages must be above 0%% and must increase")
			return
		}
		if w%1000 != 0 {
			c.fail(fmt.Sprintf("%s[%d]", path, i), "a percentage in a plan can have at most one decimal place")
		}
	}
}

// seconds checks that the plan's durations are whole seconds.
func (c *checker) seconds(path string, p *Ship) {
	strict.Each(p, func(key string, d *time.Duration) {
		if *d%time.Second != 0 {
			c.fail(path+"."+key, "a duration in a plan must be a whole number of seconds")
		}
	})
}
