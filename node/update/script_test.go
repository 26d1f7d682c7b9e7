package update

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// A script drives one Updater. Each input line is an event. Responses refer to the last action of
// their kind, and a Save is acknowledged immediately.
type script struct {
	t     *testing.T
	now   time.Time
	u     *Updater
	disk  Record
	full  bool
	ops   map[string]uint32 // of the last action of each kind
	given map[string]uint32 // Op of the action before that, usually abandoned
	out   strings.Builder
	since time.Time
}

func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &script{t: t, now: epoch, since: epoch, ops: map[string]uint32{}, given: map[string]uint32{}}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.out.Reset()
			lines := []string{d.Cmd}
			for _, a := range d.CmdArgs {
				lines[0] += " " + a.String()
			}
			if d.Input != "" {
				lines = append(lines, strings.Split(d.Input, "\n")...)
			}
			for _, line := range lines {
				s.line(strings.Fields(line))
			}
			if s.out.Len() == 0 {
				return "nothing\n"
			}
			return s.out.String()
		})
	})
}

func (s *script) line(f []string) {
	rest := strings.Join(f[1:], " ")
	has := func(word string) bool { return strings.Contains(" "+rest+" ", " "+word+" ") }
	switch f[0] {
	case "robot": // robot [v1]: new, or running v1 from slot a
		s.disk = NewRecord("app")
		if len(f) > 1 {
			n, _ := strconv.ParseUint(f[1][1:], 10, 64)
			s.disk = Baseline("app", A, content(f[1], n))
		}
		s.u = New(s.disk, Config{})
	case "restart": // restart link=a mark=a running=a, or stopped
		e := Restarted{Lost: has("lost"), Anew: has("anew")}
		if has("stopped") {
			e.Stopped = byHand
		}
		for _, w := range f[1:] {
			k, v, _ := strings.Cut(w, "=")
			slot, _ := ParseSlot(v)
			switch k {
			case "link":
				e.Linked, e.Link = true, slot
			case "mark":
				e.Marked, e.Mark = true, slot
			case "running":
				e.Running, e.Slot = true, slot
			}
		}
		s.u = New(s.disk, Config{})
		s.step(e)
	case "trial", "commit": // trial v2 rollout=1: runs all earlier steps without output
		said := s.out.String()
		for _, l := range []string{"wanted " + rest + " arm", "fetched", "staged", "granted", "activated"} {
			s.line(strings.Fields(l))
		}
		if f[0] == "commit" {
			s.line([]string{"well"})
			s.advance("1m")
			s.line([]string{"commit-done"})
		}
		s.out.Reset()
		s.out.WriteString(said)
	case "wanted": // wanted v2 rollout=1 arm waits never back hand local known active healthy=20s within=5m image=v1
		n, _ := strconv.ParseUint(f[1][1:], 10, 64)
		w := Wanted{Release: release(f[1], n), Variant: variant(f[1]), MayArm: has("arm"), KnownGood: has("known"), MinHealthy: time.Minute, HealthyDeadline: 10 * time.Minute}
		w.Unrelated, w.Paired, w.Unconfigured = has("unrelated"), has("paired"), has("unconfigured")
		if w.ByHand, w.IgnoreGate = has("hand"), has("local"); w.ByHand {
			w.Kind, w.Reason = Revert, "drifts"
		}
		if has("back") {
			w.Kind = Revert
		}
		if has("active") {
			w.Kind = CatchUp
		}
		if has("waits") {
			w.Waits = "waits for models 2.1, runs 2.0"
		}
		if has("never") {
			w.Waits, w.Variant = "needs models 2.1, and runs no models", nil
		}
		for _, a := range f[2:] {
			if v, ok := strings.CutPrefix(a, "rollout="); ok {
				w.Rollout, _ = strconv.ParseUint(v, 10, 64)
			}
			if v, ok := strings.CutPrefix(a, "replaces="); ok {
				w.Replaces, _ = strconv.ParseUint(v, 10, 64)
			}
			if v, ok := strings.CutPrefix(a, "image="); ok {
				w.Variant = variant(v)
			}
			if v, ok := strings.CutPrefix(a, "healthy="); ok {
				w.MinHealthy, _ = time.ParseDuration(v)
			}
			if v, ok := strings.CutPrefix(a, "within="); ok {
				w.HealthyDeadline, _ = time.ParseDuration(v)
			}
		}
		s.step(w)
	case "quietly": // quietly staged: runs a line without output
		said := s.out.String()
		s.line(f[1:])
		s.out.Reset()
		s.out.WriteString(said)
	case "advance":
		s.advance(rest)
	case "doubt":
		s.u.SetDoubt(rest == "on")
	case "untested":
		s.u.SetUntested(rest == "on")
	case "disk":
		s.full = rest == "full"
	case "status":
		fmt.Fprintln(&s.out, s.u.Status())
	case "late": // late staged: responds to the second-to-last action of its kind
		s.ops, s.given = s.given, s.ops
		e := s.event(f[1], strings.Join(f[2:], " "), has)
		s.ops, s.given = s.given, s.ops
		s.step(e)
	default:
		s.step(s.event(f[0], rest, has))
	}
}

// byHand is a driver's message for a payload that a technician has stopped.
const byHand = "stopped by hand: systemctl start nav"

func (s *script) event(name, rest string, has func(string) bool) Event {
	switch name {
	case "unwanted":
		return Unwanted{rest}
	case "back":
		return Back{Reason: rest, ByHand: has("hand"), OrEmpty: has("empty"), SkipPrevious: has("empty")}
	case "fetched":
		return FetchDone{s.ops["fetch"]}
	case "progress":
		n, _ := strconv.ParseUint(rest, 10, 16)
		return Progress{s.ops["fetch"], uint16(n)}
	case "fetch-failed":
		return FetchFailed{Op: s.ops["fetch"], Err: rest, Space: has("space")}
	case "staged":
		return StageDone{s.ops["stage"]}
	case "stage-failed":
		return StageFailed{Op: s.ops["stage"], Err: rest, Damaged: has("damaged"), Later: has("later")}
	case "granted":
		return Granted{s.ops["arm"]}
	case "refused":
		return Refused{Op: s.ops["arm"], Reason: rest, Turn: has("turn")}
	case "turn-ended":
		return TurnEnded{s.ops["arm"]}
	case "retry": // retry v2
		return Retry{Release: release(rest, 0).Digest, Reason: "retry requested by laptop"}
	case "activated":
		return Activated{s.ops["act"]}
	case "activate-failed":
		return ActivateFailed{Op: s.ops["act"], Err: rest, Later: strings.HasPrefix(rest, "later"), Unable: has("masked")}
	case "stopped":
		return Stopped{s.ops["act"]}
	case "commit-done":
		return CommitDone{s.ops["commit"]}
	case "commit-failed":
		return CommitFailed{s.ops["commit"], rest}
	case "well":
		return Probe{OK: true}
	case "unwell":
		return Probe{Reason: rest}
	case "exited":
		slot, err := ParseSlot(rest[:1])
		require.NoError(s.t, err)
		return PayloadExited{Slot: slot, Reason: "exit status 1", Again: has("again"), Excused: has("excused")}
	case "off": // an external stop or start
		return PayloadStopped{byHand}
	case "on":
		slot, err := ParseSlot(rest)
		require.NoError(s.t, err)
		return PayloadStarted{slot}
	case "stop": // a manual request to stop or start
		return StopAsked{"stopped by hand: starling program start"}
	case "start":
		return StartAsked{}
	case "restart-asked":
		return RestartAsked{}
	case "leaving":
		return Leaving{SwitchReboots: has("reboots")}
	case "gate":
		if rest == "open" {
			return GateOpen{}
		}
		return GateClosed{Hold: rest == "held", Reason: "airborne"}
	}
	s.t.Fatalf("no event %q", name)
	return nil
}

// advance moves the time forward and sends a Tick at each Deadline.
func (s *script) advance(by string) {
	d, err := time.ParseDuration(by)
	require.NoError(s.t, err)
	end := s.now.Add(d)
	for {
		next := s.u.Deadline()
		if next.IsZero() || next.After(end) {
			break
		}
		s.now = next
		s.step(Tick{})
	}
	s.now = end
}

func (s *script) step(e Event) {
	actions := s.u.Step(s.now, e)
	require.NoError(s.t, s.u.check())
	saved := false
	for _, a := range actions {
		fmt.Fprintf(&s.out, "+%v %s\n", s.now.Sub(s.since), a)
		switch a := a.(type) {
		case Save:
			if s.full {
				s.step(SaveFailed{"no space left on device"})
				return
			}
			s.disk, saved = a.Record, true
		case Fetch:
			s.asked("fetch", a.Op)
		case Stage:
			s.asked("stage", a.Op)
		case Arm:
			s.asked("arm", a.Op)
		case Switch:
			s.asked("act", a.Op)
		case Start:
			s.asked("act", a.Op)
		case Stop:
			s.asked("act", a.Op)
		case Commit:
			s.asked("commit", a.Op)
		}
	}
	if saved {
		s.step(Saved{})
	}
}

func (s *script) asked(kind string, op uint32) { s.given[kind], s.ops[kind] = s.ops[kind], op }

// runningV1 returns a script whose robot runs v1.
func runningV1(t *testing.T) *script {
	s := &script{t: t, now: epoch, since: epoch, ops: map[string]uint32{}, given: map[string]uint32{}}
	return s.play("robot v1", "restart link=a mark=a running=a")
}

func (s *script) play(lines ...string) *script {
	for _, l := range lines {
		s.line(strings.Fields(l))
	}
	return s
}

// A disk that damages every download is no fault of the release, and must not cause endless downloads.
func TestRepeatedlyDamagedDownloadsDeferTheUpdate(t *testing.T) {
	s := runningV1(t).play("wanted v2 rollout=1 arm")
	for range MaxTransitions {
		if s.u.Status().Phase == member.Fetching {
			s.play("fetched", "stage-failed damaged")
		}
	}
	require.Contains(t, s.u.Status().Reason, "gave up on v2")
	require.Equal(t, member.Deferred, s.u.Status().Result)
}

func TestStatusShowsTheMostImportantCause(t *testing.T) {
	const next = "wanted v3 rollout=2 arm never"
	for want, lines := range map[string][]string{
		"no space":       {"trial v2 rollout=1", "unwell camera", "activated", "retry v2", "wanted v2 rollout=1 active arm", "stage-failed later no space"},
		"by the swarm":   {"commit v2 rollout=1", "back by the swarm", next},
		"runs no models": {"commit v2 rollout=1", next},
	} {
		require.Contains(t, runningV1(t).play(lines...).u.Status().Reason, want)
	}
}

// The trial's clock is paused, so a Tick at its deadline would only lead to another one.
func TestAStoppedTrialHasNoDeadline(t *testing.T) {
	require.Zero(t, runningV1(t).play("trial v2 rollout=1", "off", "advance 1h").u.Deadline())
}

// The plan sets MinHealthy and HealthyDeadline. The defaults are 1 and 15 minutes.
func TestPlanSetsTheTrialDurations(t *testing.T) {
	for plan, want := range map[string][2]string{"healthy=20s within=5m": {"20s", "5m"}, "healthy=0s within=0s": {"1m", "15m"}} {
		for i, end := range []member.Phase{member.Committed, member.Reverting} {
			s := runningV1(t).play("trial v2 rollout=1 " + plan)
			if end == member.Committed {
				s.step(Probe{OK: true})
			}
			all, err := time.ParseDuration(want[i])
			require.NoError(t, err)
			s.advance((all - time.Second).String())
			require.Equal(t, member.Trial, s.u.Record().Phase, plan)
			s.advance("1s")
			require.Equal(t, end, s.u.Record().Phase, plan)
		}
	}
}

// TestDeadlineIsAlwaysInTheFuture keeps the driver from spinning: a deadline is never now.
func TestDeadlineIsAlwaysInTheFuture(t *testing.T) {
	w := newWorld(t, -1, false).withBaseline()
	w.order = func() []Event { return []Event{wants("v2", 2, 1)} }
	for range 200 {
		w.round()
		d := w.u.Deadline()
		require.True(t, d.IsZero() || d.After(w.now), "deadline %v at %v", d, w.now)
	}
	require.Equal(t, member.Committed, w.u.Record().Phase)
}

func TestRecordRefusesDamage(t *testing.T) {
	rec := Baseline("app", A, content("v1", 1))
	whole := rec.Encode()
	for i := range whole {
		bad := append([]byte(nil), whole...)
		bad[i] ^= 0x10
		_, err := DecodeRecord(bad)
		require.Error(t, err, "byte %d flipped", i)
		_, err = DecodeRecord(whole[:i])
		require.ErrorIs(t, err, ErrDamaged, "cut at %d", i)
	}
	rec.Phase, rec.Into = member.Trial, A
	_, err := DecodeRecord(rec.Encode())
	require.ErrorIs(t, err, ErrInvalid)
}

// After damage the robot falls back to an older copy. A newer build's record must not look like damage.
func TestRecordWithAValidChecksumMayBeUnreadable(t *testing.T) {
	rec := Baseline("app", A, content("v1", 1))
	body := append(canonical.Encode(&rec), 0)
	sum := manifest.Sum(body)
	_, err := DecodeRecord(append(sum[:checksumBytes:checksumBytes], body...))
	require.ErrorIs(t, err, ErrDamaged)

	rec.Format++
	_, err = DecodeRecord(rec.Encode())
	require.ErrorIs(t, err, canonical.ErrFuture)
	require.NotErrorIs(t, err, ErrDamaged)
}

func TestRecordRefusesInvalidValues(t *testing.T) {
	for name, change := range map[string]func(*Record){
		"component":            func(r *Record) { r.Component = "../app" },
		"phase":                func(r *Record) { r.Phase = Phase(member.Phases) },
		"result":               func(r *Record) { r.Result = member.Failed + 1 },
		"kind":                 func(r *Record) { r.Kind = Revert + 1 },
		"current slot":         func(r *Record) { r.Current = B + 1 },
		"committed slot":       func(r *Record) { r.Committed = B + 1 },
		"target slot":          func(r *Record) { r.Into = B + 1 },
		"slot state":           func(r *Record) { r.Slots[B].State = Whole + 1 },
		"variant":              func(r *Record) { r.Slots[B].Variant = strings.Repeat("x", 33) },
		"driver":               func(r *Record) { r.Slots[B].Driver = "../driver" },
		"many arguments":       func(r *Record) { r.Slots[B].Run = make([]string, 33) },
		"long argument":        func(r *Record) { r.Slots[B].Run = []string{strings.Repeat("x", 257)} },
		"incomplete commit":    func(r *Record) { r.Slots[A].State = Dirty },
		"no committed slot":    func(r *Record) { r.HasCommitted = false },
		"trial of empty slot":  func(r *Record) { r.Phase, r.Into = member.Trial, B },
		"attempts":             func(r *Record) { r.Attempts = MaxAttempts + 1 },
		"transitions":          func(r *Record) { r.Transitions = MaxTransitions + 1 },
		"failures":             func(r *Record) { r.Failed = make([]Failure, MaxFailed+1) },
		"length of the reason": func(r *Record) { r.Reason = strings.Repeat("x", member.MaxReason+1) },
	} {
		rec := Baseline("app", A, content("v1", 1))
		require.NoError(t, rec.Check())
		change(&rec)
		_, err := DecodeRecord(rec.Encode())
		require.ErrorIs(t, err, ErrInvalid, name)
	}
}

func TestOneLine(t *testing.T) {
	for in, want := range map[string]string{
		"plain":              "plain",
		"two\nlines \t here": "two lines here",
		"bad \xff utf8":      "bad ? utf8",
	} {
		require.Equal(t, want, oneLine(in))
	}
	long := shortText(cause.Text(strings.Repeat("ä", 100)))
	require.LessOrEqual(t, len(long), member.MaxReason)
	require.True(t, strings.HasSuffix(long, "ä..."))
}
