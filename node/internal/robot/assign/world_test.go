package assign

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/update"
)

// A world is one robot in a swarm, and a driver without I/O. It is built from these lines, in which a
// version is also the release counter, and "settings" is the component of the fleet configuration:
//
//	swarm [frozen] [alarm] [outdated] [unwritable] [no-order]
//	order COMPONENT [active=V] [blocked=V,V] [selected=V] [floor=V]
//	rollout COMPONENT release=V from=V [open] [held] [rolling-back] [carries=V] [unavailable]
//	        [only=me|others]
//	release COMPONENT version=V [over=V,V] [needs=COMPONENT/V] [withdrawn] [no-variant] [unavailable]
//	robot COMPONENT [runs=V] [phase=P release=V] [pinned[=V]] [failed=V] [by-hand] [before=V] [staged=V]
//	request COMPONENT [to=V] [local]
//
// readPairing lists more keys for a robot with settings.
type world struct {
	Facts
	t         *testing.T
	specs     map[manifest.Digest]*manifest.Release
	plan      *rollout.Plan
	withdrawn []manifest.Digest
	lost      []manifest.Digest // documents that no member has
	steps     []string          // what the driver has done
}

const me = member.Index(1)

var planDigest = manifest.Sum([]byte("plan"))

type line struct {
	kind, component string
	args            map[string]string
}

func parseLine(text string) line {
	words := strings.Fields(text)
	l := line{kind: words[0], args: map[string]string{}}
	if words = words[1:]; l.kind != "swarm" {
		l.component, words = componentName(words[0]), words[1:]
	}
	for _, word := range words {
		key, value, _ := strings.Cut(word, "=")
		l.args[key] = cmp.Or(value, "true")
	}
	return l
}

func componentName(short string) string {
	return strings.Replace(short, "settings", fleetconfig.Component, 1)
}

func (l line) has(key string) bool { return l.args[key] != "" }

func (l line) ref(key string) manifest.Ref { return ref(l.component, l.args[key]) }

func (l line) list(key string) []string {
	return strings.FieldsFunc(l.args[key], func(r rune) bool { return r == ',' })
}

func ref(component, version string) manifest.Ref {
	counter, err := strconv.ParseUint(version, 10, 64)
	if err != nil {
		return manifest.Ref{}
	}
	return manifest.Ref{Version: version, Counter: counter, Digest: manifest.Sum([]byte(component + version))}
}

func (w *world) Withdrawn(d manifest.Digest) bool { return slices.Contains(w.withdrawn, d) }

func (w *world) ByVersion(component, version string) (manifest.Ref, bool) {
	return ref(component, version), true
}

func (w *world) ByCounter(component string, counter uint64) (manifest.Ref, bool) {
	return ref(component, fmt.Sprint(counter)), true
}

func newWorld(t *testing.T, text string) *world {
	w := &world{t: t, specs: map[manifest.Digest]*manifest.Release{}}
	w.Facts = Facts{Level: rollout.ApartLevel, Labels: map[string]string{}, MaxIntermediate: 4, Configurable: true}
	w.Order, w.Catalog = &order.Order{Level: rollout.ApartLevel}, w
	var robots []line
	for text := range strings.Lines(text) {
		if strings.TrimSpace(text) == "" {
			continue
		}
		switch l := parseLine(text); l.kind {
		case "swarm":
			w.readSwarm(l)
		case "order":
			w.readOrder(l)
		case "rollout":
			w.readRollout(l)
		case "release":
			w.readRelease(l)
		case "robot":
			robots = append(robots, l)
			w.readRobot(l)
		case "request":
			w.readRequest(l)
		default:
			t.Fatalf("unknown line: %s", text)
		}
	}
	for _, l := range robots {
		if c := w.named(l.component); w.Settings != nil && slices.Contains(w.Programs, c) {
			w.readPairing(c, l)
		}
	}
	return w
}

func (w *world) readSwarm(l line) {
	if w.Halted, w.Unwritable = w.Halted || l.has("frozen"), w.Unwritable || l.has("unwritable"); l.has("frozen") {
		w.HaltReason = "fire"
	}
	switch {
	case l.has("alarm"):
		w.Alarm = "two states"
	case l.has("outdated"):
		w.Level--
	case l.has("no-order"):
		w.Order = nil
	}
}

func (w *world) readOrder(l line) {
	w.Order.Components = append(w.Order.Components, order.Component{Name: l.component, Active: l.ref("active"), Floor: l.ref("floor").Counter})
	for _, version := range l.list("blocked") {
		w.Order.Quarantine = append(w.Order.Quarantine, ref(l.component, version).Digest)
	}
	if l.has("selected") {
		w.Selections = append(w.Selections, rollout.Selection{Component: l.component, Release: l.ref("selected"), Robots: member.Set{}.With(int(me))})
	}
}

func (w *world) readRollout(l line) {
	r := &order.Rollout{ID: 5, Component: l.component, Release: l.ref("release"), From: l.ref("from"), Status: order.Running, Plan: planDigest}
	if r.Fetch = r.Fetch.With(int(me)); l.has("open") {
		r.Open, r.Opened = r.Fetch, r.Fetch
	}
	if l.has("held") {
		r.Status = order.Held
	} else if l.has("rolling-back") {
		r.Status = order.RollingOff
	}
	if l.has("unavailable") {
		w.lost = append(w.lost, planDigest)
	}
	w.Order.Rollout, w.Order.Rollouts = r, r.ID
	w.plan = &rollout.Plan{MinHealthySeconds: 60, Settings: ref(fleetconfig.Component, l.args["carries"])}
	switch l.args["only"] {
	case "me":
		w.plan.Choice.Only = r.Fetch
	case "others":
		r.Fetch = member.Set{}.With(int(me) + 1)
		w.plan.Choice.Only = r.Fetch
	}
}

func (w *world) readRelease(l line) {
	r := l.ref("version")
	rel := w.release(l.component, r)
	if rel.From = l.list("over"); l.has("no-variant") {
		rel.Variants = nil
	}
	if component, version, ok := strings.Cut(l.args["needs"], "/"); ok {
		rel.Needs = []manifest.Need{{Component: componentName(component), Counter: ref(component, version).Counter}}
	}
	if l.has("withdrawn") {
		w.withdrawn = append(w.withdrawn, r.Digest)
	}
	if l.has("unavailable") {
		w.lost = append(w.lost, r.Digest)
	}
	w.specs[r.Digest] = rel
}

func (w *world) release(component string, r manifest.Ref) *manifest.Release {
	return cmp.Or(w.specs[r.Digest], &manifest.Release{Component: component, Version: r.Version, Counter: r.Counter, Variants: []manifest.Variant{{Name: "all"}}})
}

func (w *world) readRobot(l line) {
	runs := l.ref("runs")
	c := &Component{
		Standing:  Standing{Robot: me, Name: l.component, Runs: runs, Outdated: w.Order != nil && w.outdated()},
		Committed: runs, CommittedName: cmp.Or(runs.Version, "nothing"), Installed: !runs.IsZero(),
		Phase: member.Committed, Release: cmp.Or(l.ref("release"), runs), Before: l.ref("before"), RolledBackByHand: l.has("by-hand"), Added: l.has("added"),
	}
	c.Last = update.Wanted{Release: c.Release, Variant: &manifest.Variant{}, MayArm: true}
	for p := range member.Phase(member.Phases) {
		if p.String() == l.args["phase"] {
			c.Phase = p
		}
	}
	if failed := l.ref("failed"); !failed.IsZero() {
		c.Phase, c.Release, c.Attempt.Reverted, c.Failed = member.Reverted, failed, failed.Digest, []manifest.Digest{failed.Digest}
	}
	if c.Phase >= member.Fetching && c.Phase <= member.Trial {
		c.Attempt.Underway = c.Release.Digest
	}
	if l.has("no-source") {
		c.Attempt.Unavailable = c.Release.Digest
	}
	if l.has("pinned") {
		c.Pin = &member.Pin{Version: cmp.Or(l.ref("pinned").Version, runs.Version)}
	}
	switch l.component {
	case manifest.AgentComponent:
		w.Agent = c
	case fleetconfig.Component:
		w.Settings = &Settings{Component: *c, Linked: runs.Digest, Staged: []manifest.Ref{runs}}
		w.readSettings(l)
	default:
		w.Programs = append(w.Programs, c)
	}
}

func (w *world) readRequest(l line) {
	c := w.named(l.component)
	m, err := w.Accept(c, Request{Version: l.args["to"], Local: l.has("local")})
	refusal, refused := errors.AsType[*Refusal](err)
	switch {
	case refused:
		w.steps = append(w.steps, fmt.Sprintf("refused: %s: %s", refusal.Rule, refusal))
	case m.To == c.Committed:
		w.steps = append(w.steps, "the request ends the update")
	case m.To == c.Before:
		m.Variant, c.Manual = &manifest.Variant{}, m
	default:
		c.Manual = m
	}
}

// settle carries out the steps of a component's assignment, as the driver does, and returns the final one.
func (w *world) settle(name string) Assignment {
	w.Documents = Documents{map[manifest.Digest]*manifest.Release{}, map[manifest.Digest]*rollout.Plan{}, map[manifest.Digest]error{}}
	for range 20 {
		a := Decide(&w.Facts)[name]
		switch d := a.Missing.Digest(); {
		case !d.IsZero() && w.Unavailable[d] == nil:
			w.fetch(a.Missing)
		case a.Prepare != nil:
			w.prepare(a.Prepare)
		default:
			return a
		}
	}
	w.t.Fatalf("the decision for %s does not settle: %q", name, w.steps)
	return Assignment{}
}

func (w *world) fetch(d Document) {
	switch {
	case slices.Contains(w.lost, d.Digest()):
		w.Unavailable[d.Digest()] = errors.New("no member has it")
		w.steps = append(w.steps, "a fetch fails")
	case d.Plan.IsZero():
		w.Releases[d.Digest()] = w.release("app", d.Release)
	default:
		w.Plans[d.Plan] = w.plan
	}
}

func (w *world) prepare(p *Preparation) {
	require.False(w.t, w.Unwritable)
	for _, retry := range p.Retries {
		c := w.named(retry.Component)
		c.Failed = slices.DeleteFunc(slices.Clone(c.Failed), func(d manifest.Digest) bool { return d == retry.Release })
		w.steps = append(w.steps, retry.Component+": "+retry.Reason)
	}
	c := w.named(p.Program)
	if !slices.Equal(c.Pairs.Overrides, p.Pairs.Overrides) {
		w.steps = append(w.steps, fmt.Sprintf("store %d overrides of %s", len(p.Pairs.Overrides), c.Name))
	}
	if p.Restart {
		w.steps = append(w.steps, "restart "+c.Name)
	}
	c.Pairs = p.Pairs
}

// switches returns the release that an event lets a component switch to now.
func switches(e update.Event) (manifest.Ref, bool) {
	w, ok := e.(update.Wanted)
	return w.Release, ok && w.MayArm && w.Variant != nil && w.Waits == "" && !w.Unconfigured
}
