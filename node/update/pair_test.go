package update

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/pair"
)

// A pairWorld is a robot whose program and settings both run version v1, and both have the target v2.
// The two share their effects, so that one crash interrupts both.
type pairWorld struct {
	program, settings *world
	table             pair.Table // on disk
	sent              [2]Wanted  // to the program and to the settings, since the last boot
	starts            []string   // of the program, as "release with settings"
}

func newPairWorld(t *testing.T, cutAt int, power bool, b behaviour) *pairWorld {
	p := &pairWorld{program: newWorld(t, cutAt, power).withBaseline(), settings: newWorld(t, -1, false).withBaseline()}
	p.settings.shares = p.program
	p.program.behaves[variant("v2").Manifest] = b
	p.program.onStart = func(s Slot) { p.starts = append(p.starts, p.pairIn(s)) }
	p.boot()
	return p
}

func (p *pairWorld) boot() {
	p.program.boot()
	p.settings.boot()
	p.sent = [2]Wanted{}
}

func versionIn(w *world, s Slot) string {
	if w.image[s] == variant("v2").Manifest {
		return "v2"
	}
	return "v1"
}

func pairOf(program, settings string) pair.Pair {
	return pair.Pair{Release: release(program, 0).Digest, Settings: pair.Settings{Document: manifest.Sum([]byte(settings)), Values: settings}}
}

// pairIn returns the release in a slot of the program, and the values that it would start with now.
func (p *pairWorld) pairIn(s Slot) string {
	version := versionIn(p.program, s)
	return version + " with " + p.table.Effective(pairOf(version, versionIn(p.settings, p.settings.link))).Values
}

// decide does the work of the node: it stores the overrides, and then sends both targets.
func (p *pairWorld) decide() {
	program, settings := wants("v2", 2, 1), wants("v2", 2, 1)
	r, s := p.program.u.Record(), p.settings.u.Record()
	joint := r.Phase == member.Armed || r.Phase == member.Trial || r.Phase == member.Reverting
	switch {
	case s.Slots[B].State != Whole:
		program.Unconfigured, joint = true, true
	case !joint:
		from := pairOf(versionIn(p.program, r.Committed), versionIn(p.settings, s.Committed))
		var table pair.Table
		if table, joint = p.table.Prepare(from, pairOf("v2", "v2")); fmt.Sprint(table) != fmt.Sprint(p.table) {
			p.program.effect()
			p.table = table
			p.program.effect()
		}
	}
	if joint {
		settings.WaitsCode, settings.Waits = cause.AwaitsProgram, "app v2"
	}
	for i, w := range []*world{p.program, p.settings} {
		if e := [2]Wanted{program, settings}[i]; fmt.Sprint(e, e.Unconfigured) != fmt.Sprint(p.sent[i], p.sent[i].Unconfigured) {
			p.sent[i] = e
			w.later(e)
		}
	}
}

// round lets both state machines handle their pending events, or else advances the time.
func (p *pairWorld) round() {
	defer func() {
		switch c := recover().(type) {
		case nil:
		case cut:
			if c.power {
				p.program.running, p.settings.running = false, false
			}
			p.boot()
		default:
			panic(c)
		}
	}()
	idle := len(p.program.queue)+len(p.settings.queue) == 0
	for _, w := range []*world{p.program, p.settings} {
		if idle || len(w.queue) > 0 {
			w.round()
		}
	}
	p.decide()
}

// TestCrashDuringAJointSwitch interrupts the switch of a release and its settings before and after every
// effect, and then an effect of the recovery. The program never gets the other release's values.
func TestCrashDuringAJointSwitch(t *testing.T) {
	slowtest.Skip(t)
	const old, next = "v1 with v1", "v2 with v2"
	for _, s := range []struct {
		name string
		behaviour
		starts []string // without a crash
		ends   string
	}{
		{"good", behaviour{}, []string{next}, next},
		{"fails its trial", behaviour{exits: true}, []string{next, old}, old},
		{"crash loop after the commit", behaviour{later: 30 * time.Second}, []string{next, next, next, next, next, old}, old},
	} {
		t.Run(s.name, func(t *testing.T) {
			run := func(first, second int, power bool) *pairWorld {
				p, context := newPairWorld(t, first, power, s.behaviour), fmt.Sprintf("cut at effect %d and %d later, power %v", first, second, power)
				for w := p.program; w.now.Before(epoch.Add(8 * time.Minute)); {
					if p.round(); w.fired && w.cutAt == first && second > 0 {
						w.cutAt = first + second
					}
					if w.running && len(p.starts) > 0 && p.starts[len(p.starts)-1] != p.pairIn(w.slot) {
						t.Fatalf("%s: the program runs %s, but would be restarted as %s", context, p.starts[len(p.starts)-1], p.pairIn(w.slot))
					}
				}
				p.program.settled(context)
				p.settings.settled(context)
				require.Subset(t, []string{old, next}, p.starts, context)
				require.Equal(t, s.ends, p.pairIn(p.program.slot), context)
				if s.ends == next {
					require.Equal(t, "v2", p.settings.runs(), context)
				}
				return p
			}
			uncut := run(-1, 0, false)
			require.Equal(t, s.starts, uncut.starts)
			for first := 1; first <= uncut.program.effects; first++ {
				require.True(t, run(first, 0, true).program.fired)
				run(first, 0, false)
				run(first, 1+first%7, first%2 == 0)
			}
		})
	}
}
