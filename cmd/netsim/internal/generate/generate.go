// Package generate draws random scenarios for "netsim sweep --generate".
//
// Each seed enables a few features, such as one kind of network, two kinds of steps and three kinds
// of faults, and uses only those. A scenario with every feature at once would rarely get far, because
// faults mask each other (Groce et al., "Swarm Testing", ISSTA 2012).
//
// The parts of a scenario are YAML templates; see [draft.expand]. The result passes through
// scenario.Parse, so it is an ordinary scenario.
package generate

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/netsim/scenario"
)

// maxDrafts limits the attempts for one seed. A draft is discarded if its random parts contradict
// each other, for example if a selector matches no robot.
const maxDrafts = 50

// A Generator draws scenarios. The zero value draws every kind of fault.
type Generator struct {
	// Inexact omits the faults that need a netsim build with exact replay. See [ExactFaults].
	Inexact bool
}

// ExactFaults lists the keys of the faults that only a netsim build with exact replay can inject.
var ExactFaults = []string{"clock", "disk_full", "bad_write"}

// omits reports whether no scenario may have the feature.
func (g Generator) omits(feature string) bool {
	key, isFault := strings.CutPrefix(feature, "fault:")
	return g.Inexact && isFault && slices.Contains(ExactFaults, key)
}

// Scenario returns the scenario of a seed. It has the named features in addition to those that the
// seed draws; see [Coverage.Steer]. The same arguments always give the same scenario.
func (g Generator) Scenario(seed uint64, features ...string) (s *scenario.Scenario, err error) {
	for attempt := range uint64(maxDrafts) {
		if s, err = scenario.Parse("generated", []byte(g.write(seed, attempt, features))); err == nil {
			return s, nil
		}
	}
	return nil, fmt.Errorf("generate the scenario of seed %d with features %v: %w", seed, features, err)
}

// write returns one attempt at the YAML text of a scenario.
func (g Generator) write(seed, attempt uint64, features []string) string {
	d := &draft{omits: g.omits, seed: seed, forced: features, rng: rand.New(rand.NewPCG(seed, attempt)), words: map[string]string{}}
	d.line("name: generated")
	d.line(fmt.Sprintf("about: Generated from seed %d.", seed))
	d.line(fmt.Sprintf("seed: %d", seed))
	if slices.Contains(features, Apart) || len(features) == 0 && d.has(Apart, 10) { // it ignores most features
		d.apart()
		return d.text.String()
	}
	d.world()
	d.releases()
	d.story()
	d.faults()
	return d.text.String()
}

// A draft is a scenario that is being written.
type draft struct {
	omits  func(feature string) bool
	seed   uint64
	forced []string // features that are enabled regardless of the seed
	rng    *rand.Rand
	words  map[string]string // the templates that $name stands for
	text   strings.Builder
	ships  []ship // the releases that the story ships, in order
}

// has reports whether the scenario has a feature, which the given percentage of all seeds enables.
// The result does not depend on the attempt, so discarded drafts do not make a feature rarer.
func (d *draft) has(feature string, percent int) bool {
	if d.omits(feature) {
		return false
	}
	h := fnv.New64a()
	h.Write([]byte(feature))
	return slices.Contains(d.forced, feature) || rand.New(rand.NewPCG(d.seed, h.Sum64())).IntN(100) < percent
}

// An option is a template that belongs to a feature.
type option struct {
	feature  string
	percent  int
	template string
}

// enabled returns the options whose features the scenario has.
func (d *draft) enabled(all []option) []option {
	return slices.DeleteFunc(slices.Clone(all), func(o option) bool { return !d.has(o.feature, o.percent) })
}

// keys joins the templates of the enabled options, each preceded by a comma.
func (d *draft) keys(all ...option) (text string) {
	for _, o := range d.enabled(all) {
		text += ", " + o.template
	}
	return text
}

// between returns a number from least to most.
func (d *draft) between(least, most int) int { return least + d.rng.IntN(most-least+1) }

// line expands a template and appends it to the scenario.
func (d *draft) line(template string) { d.text.WriteString(d.expand(template) + "\n") }

// expand replaces each $name with the word of that name, and each <a|b|c> with one of its
// alternatives. Words and alternatives are templates too.
func (d *draft) expand(template string) string {
	for {
		if at := strings.IndexByte(template, '$'); at >= 0 {
			rest := strings.TrimLeft(template[at+1:], "abcdefghijklmnopqrstuvwxyz")
			name := template[at+1 : len(template)-len(rest)]
			word, ok := d.words[name]
			if !ok {
				panic("generate: a template uses the undefined word $" + name)
			}
			template = template[:at] + word + rest
			continue
		}
		end := strings.IndexByte(template, '>')
		if end < 0 {
			return template
		}
		start := strings.LastIndexByte(template[:end], '<')
		choices := strings.Split(template[start+1:end], "|")
		template = template[:start] + choices[d.rng.IntN(len(choices))] + template[end+1:]
	}
}

// oneOf returns a template that expands to one of the choices.
func oneOf(choices ...string) string { return "<" + strings.Join(choices, "|") + ">" }
