package planflags

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/buildverify"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/planopts"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// Flags holds the flags of a plan as the user has typed them.
type Flags struct {
	Cmd *cobra.Command // the command that defines the flags
	// BenchReason is the plan's reason in a bench test. It includes Reason.
	BenchReason  string
	File         string // a YAML file with further flags; empty is none
	Component    string
	Metrics      string
	Reason       string
	AllowBlocked bool
	Demand       buildverify.Demand
	selectionFlags

	canary, waves, batch                   string
	canaryMin, canaryFailures, maxFailures uint16
	soak, robotHours, expires, lease       string
	maxRate, onlyWhen, window              string
	onSilence, holdAfter                   string
	floors                                 []string
	now, quick, careful, sim, benchResult  bool
	waived                                 string
	soakValue                              soakFlag

	swarm  *node.Status      // see PlanFor; nil if unknown
	lines  map[string]string // the position of each flag in File, such as field.yaml:3
	narrow bool              // see Affect
	noKeys bool              // File was read, and sets nothing
}

// Define defines the flags on cmd.
func (k *Flags) Define(cmd *cobra.Command) {
	k.Cmd = cmd
	f, d := cmd.Flags(), rollout.DefaultPlan()
	usual := optionTexts(&d)
	if f.Lookup("component") == nil {
		f.StringVar(&k.Component, "component", manifest.DefaultComponent, "component to update")
	}
	f.BoolVar(&k.now, "now", false, "update all online robots at once, without canaries or soak times (the default in a development swarm); other flags override this preset")
	f.BoolVar(&k.quick, "quick", false, "use short soak times and deadlines, for testing (minutes instead of days); other flags override this preset")
	f.BoolVar(&k.careful, "careful", false, "use long soak times and small waves, and hold for approval after the canaries; other flags override this preset")
	f.StringVar(&k.canary, "canary", cli.FormatPermille(int(d.CanaryPermille)), "robots that update first: a percentage, names (r03,r11) or a label (site=yard); 0% with --canary-min 0 disables canaries")
	f.Uint16Var(&k.canaryMin, "canary-min", d.CanaryMin, "minimum number of canaries")
	f.Uint16Var(&k.canaryFailures, "canary-max-failures", d.CanaryGate.MaxFailures, "number of canary failures to tolerate")
	k.selectionFlags.flags(cmd)
	k.Requires = releasebuild.RequiresFlag(cmd)
	k.soak, k.soakValue.time = usual["soak"], &k.soak
	f.Var(&k.soakValue, "soak", "time for which each canary must stay healthy before the waves start")
	f.StringVar(&k.Metrics, "metrics", "", "hold the rollout if one of these metrics rises by 20%, or changes by the given limit: path_error_m,cpu_percent=+50%,speed_mps=-10%")
	f.StringVar(&k.robotHours, "robot-hours", fmt.Sprint(d.CanaryGate.ExposureSeconds/3600), "total healthy time required across all canaries, in hours or as a duration such as 90m (10 times the value of --soak if only that flag is set, and 0 if the swarm expects power cuts)")
	f.StringVar(&k.waves, "waves", usual["waves"], "cumulative percentages of robots to update in each wave")
	f.String("wave-soak", usual["wave-soak"], "time for which each robot of a wave must stay healthy before the next stage")
	f.String("final-soak", usual["final-soak"], "time for which all robots must stay healthy before the rollout completes")
	f.Uint16Var(&k.maxFailures, "max-failures", d.WaveGate.MaxFailures, "number of robot failures to tolerate per wave; the default is also limited to 5% of the wave")
	f.StringVar(&k.batch, "batch", cli.FormatPermille(int(d.BatchPermille)), "maximum robots to update at the same time: a percentage or a number")
	f.StringArrayVar(&k.floors, "floor", nil, "keep at least N robots with a label in service, as `LABEL=VALUE:N` (can be repeated)")
	f.String("min-healthy", usual["min-healthy"], "time for which a robot must be healthy in its trial before it commits the release")
	f.String("healthy-deadline", usual["healthy-deadline"], "roll back a robot that has not passed its trial within this time")
	f.String("silence-deadline", usual["silence-deadline"], "count a robot as failed if it stops reporting for this time during its update; must exceed --healthy-deadline")
	f.StringVar(&k.onSilence, "on-silence", "auto", "action when a robot stops reporting during its update: hold (wait until it returns), fail (after --silence-deadline), or auto (hold if the swarm expects power cuts)")
	f.String("install-deadline", usual["install-deadline"], "defer a robot to a later batch if it is not ready to update within this time")
	f.String("prefetch", usual["prefetch"], "robots that may download ahead of their update: stage (the current stage), next (also the next stage) or all")
	f.StringVar(&k.maxRate, "max-rate", "", "limit each node's image uploads and downloads during the rollout: a `RATE` such as 200KiB/s, or up=RATE,down=RATE,peer=RATE")
	f.StringVar(&k.onlyWhen, "only-when", "", "download only while a robot meets all of the listed conditions: charging, still, idle")
	f.StringVar(&k.window, "window", "", "activate the release only at these times, such as \"Mon-Fri 22:00-05:00 Europe/Berlin\"; downloads and rollbacks do not wait")
	f.StringVar(&k.expires, "expires", "14d", "time after which the plan expires and no further updates start")
	f.StringVar(&k.lease, "lease", "0s", "time for which the rollout continues without contact with the operator; 0s means until the plan expires")
	f.String("on-operator-lost", usual["on-operator-lost"], "action when --lease expires: advance, hold, or finish (complete the stage, then hold)")
	f.String("on-canary-fail", usual["on-canary-fail"], "action when the canary stage fails: rollback or hold")
	f.String("on-wave-fail", usual["on-wave-fail"], "action when a wave fails: rollback or hold")
	f.StringVar(&k.holdAfter, "hold-after", "", "hold the rollout for approval after this stage: canary or wave")
	f.BoolVar(&k.sim, "sim", false, "require a signed simulation result before any robot updates")
	f.BoolVar(&k.benchResult, "bench-result", false, "require a signed bench test result, from robots with the label role=hil or from an external test bench")
	f.StringVar(&k.waived, "waived", "", "reason for skipping the simulation or bench test, recorded in the plan")
	f.BoolVar(&k.AllowBlocked, "allow-blocked", false, "roll out a release that is blocked after a rollback (requires --reason)")
	f.StringVar(&k.Reason, "reason", "", "reason for the rollout, recorded in the plan")
	k.Demand.Define(cmd)
	cli.AliasFlags(cmd, map[string]string{
		"bench": "quick", "watch": "soak", "wave-watch": "wave-soak", "final-watch": "final-soak", "watch-in-use": "soak-in-use",
		"exposure": "robot-hours", "hil": "bench-result", "despite-quarantine": "allow-blocked",
	})
}

// optionTexts returns the times, choices and waves of p as flag values, by flag name.
func optionTexts(p *rollout.Plan) map[string]string {
	waves := lists.Map(p.Waves, func(w uint16) string { return cli.FormatPermille(int(w)) })
	all := map[string]string{"waves": strings.Join(waves, ",")}
	for _, t := range planopts.Times(p) {
		all[t.Name] = human.FormatDuration(time.Duration(*t.Seconds) * time.Second)
	}
	for _, c := range planopts.Choices(p) {
		all[c.Name] = c.Word
	}
	return all
}

// Plan returns the plan that the flags request, without a release or robots.
func (k *Flags) Plan(now time.Time) (*rollout.Plan, error) {
	p := rollout.DefaultPlan()
	k.moveSoakMetrics() // for --soak on the command line
	if err := k.LoadFile(k.File); err != nil {
		return nil, err
	}
	k.moveSoakMetrics() // for soak in the plan file
	f, r := k.Cmd.Flags(), &reader{err: k.preset(), lines: k.lines}
	p.Component = k.Component
	k.checkGiven(r, f)
	switch k.parse(r, k.canary); {
	case k.Canaries.IsZero():
		p.CanaryPermille, p.CanaryMin = r.permille("--canary", k.canary), k.canaryMin
	case len(k.Canaries.Names) > 0:
		p.CanaryPermille, p.CanaryMin = 0, uint16(len(k.Canaries.Names))
	default:
		p.CanaryMin = k.canaryMin
	}
	for _, t := range planopts.Times(&p) {
		*t.Seconds = r.seconds("--"+t.Name, f.Lookup(t.Name).Value.String())
	}
	for _, c := range planopts.Choices(&p) {
		text := f.Lookup(c.Name).Value.String()
		if err := c.Set(human.Word(text)); err != nil {
			r.failValue("--"+c.Name, text, err.Error())
		}
	}
	p.CanaryGate.MaxFailures = k.canaryFailures
	p.CanaryGate.ExposureSeconds = uint64(r.robotHours(k.robotHours))
	if f.Changed("soak") && !f.Changed("robot-hours") && !k.quick && !k.now {
		p.CanaryGate.ExposureSeconds = planopts.ExposurePerSoak * uint64(p.CanaryGate.SoakSeconds)
		if k.isIntermittent() || k.hasSettingsDefaults() {
			p.CanaryGate.ExposureSeconds = 0
		}
	}
	permille := p.WaveGate.MaxFailuresPermille
	if f.Changed("max-failures") {
		permille = 0
	}
	planopts.Tolerate(&p, k.maxFailures, permille)
	p.Waves = r.waves(k.waves)
	if r.err == nil {
		r.err = checkWaves(k.waves, p.Waves)
	}
	r.batch(&p, k.batch)
	p.LeaseSeconds = r.seconds("--lease", k.lease)
	k.OnSilence = choose(r, "--on-silence", k.onSilence, map[string]operator.Silence{"auto": operator.SilenceDefault, "fail": operator.SilenceFails, "hold": operator.SilenceHolds})
	if stage := human.Word(k.holdAfter); stage != "" && !planopts.HoldAfter(&p, stage) {
		r.failValue("--hold-after", k.holdAfter, "canary or wave")
	}
	for _, f := range k.floors {
		p.Floors = append(p.Floors, r.floors(f)...)
	}
	p.Limit(r.transfer(k.maxRate, k.onlyWhen))
	p.Restrict(r.updateWindow(k.window, f.Changed("window"), now))
	p.Watch(r.metrics(k.Metrics))
	p.Sim, p.HIL, p.Waived, p.DespiteQuarantine = k.sim, k.benchResult, k.waived, k.AllowBlocked
	p.Reason = cmp.Or(k.BenchReason, legacy.OperatorText(k.Reason))
	p.Created = now.Unix()
	p.Expires = p.Created + int64(r.seconds("--expires", k.expires))
	k.checkLimits(r, &p)
	if _, err := rand.Read(p.Seed[:]); err != nil {
		return nil, fmt.Errorf("generate the plan's random seed: %w", err)
	}
	return &p, r.err
}

// maxReasonBytes is the limit that rollout.Plan.Check sets for Reason and Waived.
const maxReasonBytes = 200

// checkLimits rejects values that rollout.Plan.Check rejects in any swarm. It runs before a build and
// before a plan file is written, and names the flag.
func (k *Flags) checkLimits(r *reader, p *rollout.Plan) {
	for _, c := range []struct {
		flag, unit string
		n, limit   int
	}{
		{"--floor", "rules", len(p.Floors), rollout.MaxFloors},
		{"--metrics", "metrics", len(p.Metrics), rollout.MaxWatched},
		{"--reason", "bytes", len(p.Reason), maxReasonBytes},
		{"--waived", "bytes", len(p.Waived), maxReasonBytes},
	} {
		if c.n > c.limit {
			r.fail(c.flag, fmt.Sprintf("(%d %s): the limit is %d", c.n, c.unit, c.limit))
		}
	}
	for _, c := range []struct {
		name string
		zero bool
	}{
		{"batch", p.BatchPermille == 0 && p.BatchMax == 0},
		{"expires", p.Expires == p.Created},
		{"min-healthy", p.MinHealthySeconds == 0},
		{"install-deadline", p.InstallDeadlineSeconds == 0},
	} {
		if c.zero {
			r.failValue("--"+c.name, k.Cmd.Flags().Lookup(c.name).Value.String(), "a value above 0")
		}
	}
}

// quickDefaults are the flag defaults with --quick. The plan has the same stages as in production,
// but each is as short as possible: six robots update in about three minutes.
var quickDefaults = map[string]string{
	"soak": "1m", "robot-hours": "0", "wave-soak": "10s", "final-soak": "10s",
	"min-healthy": "10s", "healthy-deadline": "3m", "silence-deadline": "5m", "install-deadline": "10m",
}

// carefulDefaults are the flag defaults with --careful, for robots that a bad release could damage
// or that are hard to reach. Canaries soak for a working day, and the rollout then waits for
// approval.
var carefulDefaults = map[string]string{
	"canary-min": "2", "soak": "12h", "robot-hours": "48", "hold-after": "canary",
	"waves": "5%,10%,25%,50%,100%", "batch": "10%", "wave-soak": "4h", "final-soak": "72h", "expires": "30d",
}

// intermittentDefaults are the flag defaults in a swarm that expects power cuts. They suit robots that
// are on for about ten minutes a day: a wave passes within one such period, and the canaries in two.
var intermittentDefaults = map[string]string{
	"soak": "15m", "robot-hours": "0", "wave-soak": "3m", "final-soak": "15m", "expires": "30d",
}

// settingsDefaults are the flag defaults for a version of the settings. A wrong value usually fails at
// once, and a change is often urgent. The rollout takes about half an hour in a fleet of any size.
var settingsDefaults = map[string]string{
	"soak": "5m", "robot-hours": "0", "waves": "25%,100%", "wave-soak": "2m", "final-soak": "5m", "install-deadline": "10m",
}

// narrowDefaults amend settingsDefaults for a version that changes at most one robot. That robot's trial is the
// only test there is, and the next person's change has to wait for the end of the rollout.
var narrowDefaults = map[string]string{"soak": "0s", "waves": "100%", "batch": "100%", "wave-soak": "0s", "final-soak": "0s"}

// Affect names the robots on which a version of the settings changes a value.
func (k *Flags) Affect(robots member.Set) { k.Affected, k.narrow = robots, robots.Count() <= 1 }

// ForSettings makes k the flags of a rollout of the settings, and shows their defaults in the help.
func (k *Flags) ForSettings() {
	k.Component = fleetconfig.Component
	for name, value := range settingsDefaults {
		k.Cmd.Flags().Lookup(name).DefValue = value
	}
	k.Cmd.Flags().Lookup("robot-hours").Usage = "total healthy time required across all canaries, in hours or as a duration such as 90m"
}

func (k *Flags) hasSettingsDefaults() bool {
	return k.Component == fleetconfig.Component && !k.quick && !k.careful
}

// PlanFor returns the plan that the flags request, with the defaults and the time that suit the swarm.
func (k *Flags) PlanFor(c *cli.Env, v *operator.Operator) (*rollout.Plan, error) {
	now, err := cli.PlanTime(v, c)
	if err != nil {
		return nil, err
	}
	k.swarm = v.Status
	k.Immediate(c)
	return k.Plan(now)
}

func (k *Flags) isIntermittent() bool {
	return k.swarm != nil && k.swarm.Order != nil && k.swarm.IntermittentPower
}

// preset applies the swarm's defaults and those of --now, --quick, --careful and --together to the flags that
// were not set.
func (k *Flags) preset() error {
	defaults := map[string]string{}
	if k.isIntermittent() {
		maps.Copy(defaults, intermittentDefaults)
	}
	if k.hasSettingsDefaults() {
		maps.Copy(defaults, settingsDefaults)
	}
	if k.hasSettingsDefaults() && k.narrow {
		maps.Copy(defaults, narrowDefaults)
	}
	// Below IntermittentLevel, only deadlines keep a batch from waiting for an offline robot. From
	// RecoveryLevel on, a short install deadline is harmless, because a slow robot gets an extra turn.
	byDeadlines := k.isIntermittent() && k.swarm.Order.Level < feature.BypassOffline && k.swarm.Order.Level >= feature.ExtraTurns
	if byDeadlines {
		defaults["soak"], defaults["final-soak"], defaults["silence-deadline"] = "5m", "3m", "2h"
	}
	switch {
	case k.quick && k.careful:
		return problem.Usage("--quick and --careful cannot be used together")
	case k.now && (k.quick || k.careful):
		return problem.Usage("--now cannot be used together with --quick or --careful")
	case k.now:
		maps.Copy(defaults, quickDefaults)
		maps.Copy(defaults, nowDefaults)
	case k.quick:
		maps.Copy(defaults, quickDefaults)
	case k.careful:
		maps.Copy(defaults, carefulDefaults)
	}
	if k.together != "" { // download early, and allow time for the whole group to become ready
		if defaults["prefetch"] = "all"; !k.quick && !k.now {
			defaults["install-deadline"] = "24h"
		}
	} else if byDeadlines {
		defaults["install-deadline"] = "30s"
	}
	for name, value := range defaults {
		if f := k.Cmd.Flags().Lookup(name); !f.Changed {
			if err := f.Value.Set(value); err != nil {
				return err
			}
		}
	}
	return nil
}

// NotePreset explains --quick or --careful, if one is set. It also warns if the plan file sets nothing.
func NotePreset(c *cli.Env, k *Flags) {
	k.warnOfNoKeys(c)
	switch {
	case c.Show != nil: // the page describes the presets where they are chosen
	case k.quick:
		c.Note("Using --quick: canaries soak for only %s. This shows whether the release starts, not whether it is stable. Omit --quick in production.", k.soak)
	case k.careful:
		c.Note("Using --careful: canaries soak for %s, then the rollout is held until you run starling rollout resume. The batch size is %s.", k.soak, k.batch)
	}
}

// selectionFlags are the flags that select the robots of a plan.
type selectionFlags struct {
	operator.Selection // complete after parse

	Requires       *releasebuild.Requirements // capabilities that the robots' drivers must have
	only, together string
}

func (w *selectionFlags) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&w.only, "only", "", "update only these robots: a label (site=north) or names (r03,r11); the others keep their release until a later rollout includes them")
	f.StringVar(&w.together, "together", "", "update these robots last and simultaneously, once all of them are ready: a label (site=hall-1) or names")
	f.BoolVar(&w.Replace, "replace", false, "replace the component's rollout in progress; its canaries get this release first")
	f.BoolVar(&w.InUse, "soak-in-use", false, "count soak time only while a robot is working: its update lock is locked or, if it has no lock, it does not report charging")
}

// parse parses the flags into robot selectors. canary is the value of --canary, which is ignored
// here if it is a percentage instead of a selector.
func (w *selectionFlags) parse(r *reader, canary string) {
	if isShare(canary) {
		canary = ""
	}
	w.Only, w.Together, w.Canaries = r.selector("--only", w.only), r.selector("--together", w.together), r.selector("--canary", canary)
}

// checkGiven rejects a selector flag that was given without a value, as by an unset shell variable.
func (w *selectionFlags) checkGiven(r *reader, f *pflag.FlagSet) {
	for _, name := range []string{"only", "together"} {
		if flag := f.Lookup(name); flag.Changed && flag.Value.String() == "" {
			r.fail("--"+name, "(empty): specify robot names (r03,r11) or a label (site=north), or omit the flag")
		}
	}
}

// CheckSigned rejects the flags that select robots or times. They cannot change a plan that is signed.
func (k *Flags) CheckSigned() error {
	for _, name := range []string{"only", "together", "canary", "floor", "window", "on-silence"} {
		if k.Cmd.Flags().Changed(name) {
			return problem.New(api.Usage, "sign a new plan: starling rollout plan RELEASE --"+name+" VALUE -o FILE",
				"--%s cannot change a signed plan", name)
		}
	}
	return nil
}

func (r *reader) selector(flag, text string) operator.Selector {
	s, err := operator.ParseSelector(text)
	r.failParse(flag, err, "")
	return s
}

// isShare reports whether text is meant as a percentage, even if it lacks the percent sign.
func isShare(text string) bool {
	_, err := strconv.ParseFloat(text, 64) // not human.Number: 1,2 names two robots
	return err == nil || strings.ContainsAny(text, "%％") && !strings.Contains(text, "=")
}
