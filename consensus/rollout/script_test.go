package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// TestScripts runs the scripts in testdata/scripts. Every document is signed and goes through the
// log as bytes. See play for the commands. After "swarm level=5 versus=4", each command runs at
// both levels, and both outputs are shown if they differ.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/scripts", func(t *testing.T, path string) {
		p := &scriptRunner{t: t}
		var older *scriptRunner
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			p.d = d
			out := p.play()
			if d.Cmd == "swarm" {
				if older = nil; d.HasArg("versus") {
					older = &scriptRunner{t: t, d: d}
					older.play()
					older.g.at(uint(p.num("versus", 0)))
				}
			} else if older != nil {
				older.d = d
				if was := older.play(); was != out {
					return fmt.Sprintf("level %d: %s\nlevel %d: %s", older.g.state.Level, was, p.g.state.Level, out)
				}
			}
			return out
		})
	})
}

// scriptRunner holds the state of one running script.
type scriptRunner struct {
	t *testing.T
	d *datadriven.TestData
	g *rig
}

// play runs one command and returns its output.
func (p *scriptRunner) play() string {
	switch p.d.Cmd {
	case "swarm":
		p.g = newRig(p.t, p.num("robots", 10), p.num("voters", 4), p.num("models", 1))
		p.g.at(uint(p.num("level", 1)))
		return ""
	case "bench":
		for _, i := range p.robots() {
			p.g.roster.Members[i].Labels["role"] = "hil"
		}
		p.g.state.Roster = p.g.rosterRef()
		return ""
	case "release":
		return p.release()
	case "plan":
		return p.plan()
	case "installed":
		require.NoError(p.t, p.start())
		p.g.finish()
		return Explain(p.g.state.Order())
	case "start":
		return p.result(p.start())
	case "releases":
		return p.releases()
	case "report":
		return p.result(p.g.observe(p.reports()...))
	case "commit":
		return p.result(p.g.observe(p.g.commitsOf(p.of(), uint32(p.num("healthy", 0)), p.robots()...)...))
	case "advance":
		p.g.pass(int64(p.num("after", 0)))
		return p.result(p.g.advance())
	case "offline": // offline [ROBOT…] is an advance with a new list of offline robots
		p.g.offline = setOf(p.robots()...)
		return p.result(p.g.advance())
	case "cohorts":
		var all [][]int
		for _, c := range p.g.state.Rollout.Cohorts {
			all = append(all, c.All())
		}
		return fmt.Sprint(all)
	case "armed": // whether a voter may permit the robot's switch
		return fmt.Sprint(p.g.state.HasArmed(p.g.state.Rollout.ID, p.robots()[0]))
	case "wait":
		p.g.pass(int64(p.num("for", 0)))
		return ""
	case "dusk": // an hour without decisions, then an advance
		p.g.now += 3600
		return p.result(p.g.advance())
	case "pause", "resume", "rollback", "renew", "skip":
		return p.intent(Verb(p.d.Cmd))
	case "finish":
		p.g.finish()
		return p.state()
	case "target": // target ROBOT runs=VERSION
		runs := p.g.releases[p.vals("runs")[0]]
		t := p.g.state.Selections.Target(p.g.state.Order(), p.robots()[0], runs.Component, runs.Ref())
		return fmt.Sprintf("%s: %s, may %s", t.Cause, version(t.Release), t.May)
	case "selections":
		var all []string
		for _, e := range p.g.state.Selections {
			all = append(all, fmt.Sprint(e.Release.Version, e.Robots.All()))
		}
		return strings.Join(all, " ")
	case "if_lost": // if_lost ROBOT… forecasts the status after the silence deadline
		status, known := p.g.state.StatusIfLost(p.g.state.Rollouts, setOf(p.robots()...))
		return fmt.Sprint(status, known)
	case "order": // whether the last decision made a new order
		return fmt.Sprintf("new: %t", p.g.state.OrderIndex == p.g.state.Index)
	case "awaits":
		return p.awaits()
	case "verdict":
		return p.verdict()
	case "explain":
		return strings.Join(p.g.state.ExplainState(), "\n")
	case "state":
		return p.state()
	}
	return "unknown command"
}

// start: start VERSION [settings=VERSION]
func (p *scriptRunner) start() error {
	if v := p.vals("settings"); v != nil {
		return p.g.apply(p.g.startOf(p.word(0), p.g.carrying(v[0])))
	}
	return p.g.apply(p.g.startOf(p.word(0)))
}

// releases lists the active and the blocked releases.
func (p *scriptRunner) releases() string {
	o := p.g.state.Order()
	var active, blocked []string
	for _, c := range o.Components {
		active = append(active, c.Name+" "+version(c.Active))
	}
	for _, v := range slices.Sorted(maps.Keys(p.g.releases)) {
		if o.Quarantined(p.g.releases[v].Digest()) {
			blocked = append(blocked, v)
		}
	}
	return fmt.Sprintf("active: %s; blocked: %v", strings.Join(active, ", "), blocked)
}

// result formats an error, or else the rollout's status.
func (p *scriptRunner) result(err error) string {
	if err != nil {
		return "refused: " + err.Error()
	}
	return p.state()
}

// state formats the status message and the non-empty robot sets.
func (p *scriptRunner) state() string {
	s := p.g.state
	out := Explain(s.Order())
	r := s.Rollout
	if r == nil {
		return out
	}
	for _, set := range []struct {
		name string
		set  member.Set
	}{{"open", r.Open}, {"opened", r.Opened}, {"deferred", r.Deferred}, {"excused", r.Excused}} {
		if len(set.set) > 0 {
			out += fmt.Sprintf("\n  %s: %v", set.name, set.set.All())
		}
	}
	if c := s.component("app"); r.Status.Final() && c != nil {
		out += fmt.Sprintf("\n  active %s, previous %s, floor %d, %d blocked", version(c.Active), version(c.Previous), c.Floor, len(s.blockedDigests()))
	}
	for _, r := range s.Beside {
		out += "\n  beside: " + Explain(s.withRollout(r).Order())
	}
	return out
}

func version(r manifest.Ref) string {
	if r.IsZero() {
		return "none"
	}
	return r.Version
}

// word returns the i-th argument that has no value.
func (p *scriptRunner) word(i int) string {
	for _, a := range p.d.CmdArgs {
		if len(a.Vals) == 0 {
			if i == 0 {
				return a.Key
			}
			i--
		}
	}
	return ""
}

// vals returns the values of an argument, or nil if it is absent.
func (p *scriptRunner) vals(key string) []string {
	for _, a := range p.d.CmdArgs {
		if a.Key == key {
			return a.Vals
		}
	}
	return nil
}

func (p *scriptRunner) num(key string, def int) int {
	if v := p.vals(key); v != nil {
		n, err := strconv.Atoi(v[0])
		require.NoError(p.t, err, p.d.Pos)
		return n
	}
	return def
}

// robots returns the numeric arguments. "open" and "opened" expand to those sets.
func (p *scriptRunner) robots() []member.Index {
	var out []member.Index
	for _, a := range p.d.CmdArgs {
		if i, err := strconv.Atoi(a.Key); err == nil && len(a.Vals) == 0 {
			out = append(out, member.Index(i))
		}
		switch a.Key {
		case "open":
			out = append(out, members(p.g.state.Rollout.Open)...)
		case "opened":
			out = append(out, members(p.g.state.Rollout.Opened)...)
		}
	}
	return out
}

// release: release VERSION counter=N [from=V,…] [fallbacks=V,…] [floor=N]
func (p *scriptRunner) release() string {
	p.g.release(p.word(0), uint64(p.num("counter", 1)), func(r *manifest.Release) {
		if c := p.vals("component"); c != nil {
			r.Component = c[0]
		}
		r.From = p.vals("from")
		for _, v := range p.vals("fallbacks") {
			r.Fallbacks = append(r.Fallbacks, p.g.releases[v].Ref())
		}
		r.SecurityFloor = uint64(p.num("floor", 0))
		for _, c := range p.vals("needs") {
			r.Format, r.Needs = manifest.ReleaseFormat, append(r.Needs, manifest.Need{Component: c, Counter: uint64(p.num("needed", 1))})
		}
	})
	return ""
}

// plan changes the plan for the next start.
func (p *scriptRunner) plan() string {
	for _, a := range p.d.CmdArgs {
		c := p.g.plan.Choice
		if set, found := map[string]*member.Set{"first": &c.First, "last": &c.Last, "only": &c.Only, "together": &c.Together, "fixed": &c.Fixed, "substitutes": &c.Substitutes}[a.Key]; found {
			*set = nil
			for _, v := range a.Vals {
				i, err := strconv.Atoi(v)
				require.NoError(p.t, err, p.d.Pos)
				*set = union(*set, setOf(member.Index(i)))
			}
			c.Generation = 1
			p.g.plan.Choose(c)
			continue
		}
		f, found := planFields[a.Key]
		require.True(p.t, found, "%s: %s", p.d.Pos, a.Key)
		n := 0
		if len(a.Vals) > 0 {
			n, _ = strconv.Atoi(a.Vals[0])
		}
		f(p.g, n)
	}
	return ""
}

var planFields = map[string]func(*rig, int){
	"canary_min":    func(g *rig, n int) { g.plan.CanaryMin = uint16(n) },
	"canary_share":  func(g *rig, n int) { g.plan.CanaryPermille = uint16(n) },
	"canary_limit":  func(g *rig, n int) { g.plan.CanaryGate.MaxFailures = uint16(n) },
	"canary_holds":  func(g *rig, n int) { g.plan.CanaryGate.OnPass = Hold },
	"wave_limit":    func(g *rig, n int) { g.plan.WaveGate.MaxFailures = uint16(n) },
	"wave_reverts":  func(g *rig, n int) { g.plan.WaveGate.OnFail = Revert },
	"install":       func(g *rig, n int) { g.plan.InstallDeadlineSeconds = uint32(n) },
	"batch_max":     func(g *rig, n int) { g.plan.BatchMax = uint16(n) },
	"batch_share":   func(g *rig, n int) { g.plan.BatchPermille = uint16(n) },
	"one_wave":      func(g *rig, n int) { g.plan.Waves = []uint16{1000} },
	"sim":           func(g *rig, n int) { g.plan.Sim = true },
	"hil":           func(g *rig, n int) { g.plan.HIL = true },
	"lease":         func(g *rig, n int) { g.plan.LeaseSeconds = uint32(n) },
	"lost_holds":    func(g *rig, n int) { g.plan.OnOperatorLost = Hold },
	"lost_finishes": func(g *rig, n int) { g.plan.OnOperatorLost = FinishHold },
	"expires":       func(g *rig, n int) { g.plan.Expires = g.now + int64(n) },
	"despite":       func(g *rig, n int) { g.plan.DespiteQuarantine, g.plan.Reason = true, "fixed by configuration" },
	"floor":         func(g *rig, n int) { g.plan.Floors = []Floor{{Label: "model", Value: "mk1", MinAvailable: uint16(n)}} },
	"replaces":      func(g *rig, n int) { g.plan.Choose(Choice{Generation: 1, Replaces: uint64(n)}) },
	"anybody":       func(g *rig, n int) { g.plan.Choose(Choice{}) },
	"silence_holds": func(g *rig, n int) { g.plan.HoldOnSilence() },
	"seed":          func(g *rig, n int) { g.plan.Seed[0] = byte(n) },
}

// reports: report ROBOT… [of=ROLLOUT] phase=trial [result=failed] [healthy=N] [boot=N] [leaving]
// [locked] [before=N] [reason=a-b-c] [about=VERSION] [old]. Without "old", a robot in trial or committed runs the
// release.
func (p *scriptRunner) reports() [][]byte {
	var out [][]byte
	for _, i := range p.robots() {
		out = append(out, p.g.healthOf(p.of(), i, func(h *member.Health) {
			if v := p.vals("about"); v != nil {
				h.Component, h.Release = p.g.releases[v[0]].Component, p.g.releases[v[0]].Digest()
			}
			for ph := member.Idle; int(ph) < member.Phases; ph++ {
				if v := p.vals("phase"); v != nil && v[0] == ph.String() {
					h.Phase = ph
				}
			}
			for r := member.Unknown; r <= member.Failed; r++ {
				if v := p.vals("result"); v != nil && v[0] == r.String() {
					h.Result = r
				}
			}
			if (h.Phase == member.Trial || h.Phase == member.Committed) && !p.d.HasArg("old") {
				h.Running = h.Release
			}
			h.Healthy, h.Boot, h.Leaving = uint32(p.num("healthy", 0)), uint64(p.num("boot", 1)), p.d.HasArg("leaving")
			h.SetHealthyBefore(uint32(p.num("before", 0)))
			h.Held = p.d.HasArg("locked")
			if v := p.vals("reason"); v != nil {
				h.Reason = strings.ReplaceAll(v[0], "-", " ")
			}
		}))
	}
	return out
}

// of returns the rollout that a command names. The default is the one that orders show.
func (p *scriptRunner) of() *Rollout {
	for _, r := range p.g.state.unfinishedRollouts() {
		if r.ID == uint64(p.num("of", 0)) {
			return r
		}
	}
	return p.g.state.Rollout
}

func (p *scriptRunner) intent(v Verb) string {
	in := Intent{Verb: v, Rollout: uint64(p.num("of", int(p.g.state.Rollouts)))}
	if v == VerbSkip {
		in.Robots = new(setOf(p.robots()...))
	}
	if to := p.vals("to"); to != nil {
		in.To = p.g.releases[to[0]].Ref()
	}
	if why := p.vals("reason"); why != nil {
		in.Reason = strings.ReplaceAll(why[0], "-", " ")
	}
	return p.result(p.g.apply(&Decision{Kind: KindIntent, Intent: p.g.intent(in)}))
}

// awaits: awaits ROBOT lists the robots that it is waiting for in a batch that switches together.
func (p *scriptRunner) awaits() string {
	set, waits, open := p.g.state.Awaits(p.g.state.Rollout.ID, p.robots()[0])
	switch {
	case !open:
		return "its batch"
	case !waits:
		return "nobody: it may switch"
	case len(set) == 0:
		return "the log"
	}
	return robots(set)
}

// verdict: verdict sim|hil [failed], a signed report on the release.
func (p *scriptRunner) verdict() string {
	rep := Report{Format: 1, Stage: order.Sim, Release: p.g.state.Rollout.Plan.Release.Digest, Passed: !p.d.HasArg("failed"), By: "bench 1", Runs: 20, Summary: "20 scenarios"}
	if p.d.HasArg("hil") {
		rep.Stage = order.HIL
	}
	data := rep.Seal(envelope.TrustScope(p.g.state.TrustRoot)).Sign(testKey("bench")).Encode()
	return p.result(p.g.apply(&Decision{Kind: KindReport, Report: data}))
}
