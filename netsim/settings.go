package netsim

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
	planning "github.com/starling-swarm/starling/node/operator"
)

// A settingsVersion is the content of one release of the settings. It also computes the values that
// each program should get. That computation is deliberately independent of package fleetconfig.
type settingsVersion struct {
	doc      *fleetconfig.Document
	settings []scenario.Setting
	numbers  map[string]int // by name: the robots that were members when the release was built

	mu     sync.Mutex
	labels map[string]map[string]string // guarded by mu: by robot, as they were when first needed
}

// releaseToPublish returns the named release. Settings are built only now, because they depend on
// the swarm's members.
func (o *operator) releaseToPublish(ctx context.Context, name scenario.Ref) (*release, error) {
	r, err := o.w.releaseNamed(name)
	specs := o.w.scenario.Releases
	i := slices.IndexFunc(specs, func(s scenario.Release) bool { return s.Ref() == name && s.IsSettings() })
	if err == nil || i < 0 {
		return r, err
	}
	n, err := o.activeNode()
	if err != nil {
		return nil, err
	}
	if r, err = o.w.buildSettings(ctx, &specs[i], n.View()); err != nil {
		return nil, fmt.Errorf("build %s: %w", name, err)
	}
	return r, nil
}

// buildSettings seals and signs a release of the settings, as "starling config apply" does.
func (w *World) buildSettings(ctx context.Context, s *scenario.Release, v *node.View) (*release, error) {
	version, err := w.newSettingsVersion(s.Settings, v)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(w.dir, "src", s.Component+"-"+s.Version)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	variant, err := planning.ConfigVariant(version.doc, dir)
	if err != nil {
		return nil, err
	}
	data, err := version.doc.Encode()
	if err != nil {
		return nil, err
	}
	out := &release{spec: s, settings: version, star: dir + ".star", files: map[string]map[string][]byte{"": {fleetconfig.File: data}}}
	out.source = bundle.Spec{Component: s.Component, Version: s.Version, Counter: w.nextCounter(s.Component), Fallbacks: w.fallbacks(s.Component), Variants: []bundle.VariantSpec{variant}}
	return out, w.addRelease(ctx, out)
}

func isBadSetting(s scenario.Setting) bool { return s.Behaviour.Kind != scenario.OK }

// newSettingsVersion makes the sealed document for the robots in v.
func (w *World) newSettingsVersion(settings []scenario.Setting, v *node.View) (*settingsVersion, error) {
	x := &settingsVersion{settings: settings, numbers: map[string]int{}, labels: map[string]map[string]string{}}
	robots, fleet := v.Roster.Robots(), w.scenario.Who(scenario.Term{Key: "robots"})
	for _, m := range robots {
		x.numbers[string(m.ID)], x.labels[string(m.ID)] = slices.Index(fleet, string(m.ID))+1, m.Labels
	}
	var entries []fleetconfig.Entry
	for _, s := range settings {
		for _, e := range x.entriesOf(s, robots) {
			if s.Secret {
				var err error
				if e.Secret, err = w.secretFor(e.Value); err != nil {
					return nil, err
				}
				e.Value = ""
			}
			entries = append(entries, e)
		}
	}
	var err error
	if x.doc, err = fleetconfig.New(entries, robots); err != nil {
		return nil, err
	}
	return x, x.doc.Seal(func(s *fleetconfig.Secret) (string, error) { return s.Open(w.owner) }, w.activeSettings(v))
}

// entriesOf returns the entries of the document for one setting.
func (x *settingsVersion) entriesOf(s scenario.Setting, robots []member.Member) (all []fleetconfig.Entry) {
	if !isPerRobot(s) {
		return []fleetconfig.Entry{{Name: s.Name, Value: s.Value, Labels: s.Labels, Component: s.Component}}
	}
	for _, m := range robots {
		if name := string(m.ID); lists.HasAll(m.Labels, s.Labels) {
			all = append(all, fleetconfig.Entry{Name: s.Name, Value: x.valueOn(name, s), Robot: name, Component: s.Component})
		}
	}
	return all
}

// secretFor encrypts a value to the owner. An unchanged value keeps its identity, as it does in the
// operator's file, so that it does not count as a change.
func (w *World) secretFor(value string) (*fleetconfig.Secret, error) {
	s, err := fleetconfig.NewSecret(value, []envelope.Key{envelope.KeyOf(w.owner)})
	if err == nil {
		s.ID = strconv.FormatUint(w.random("secret", value).number(), 36)
	}
	return s, err
}

// activeSettings returns the document of the active settings, or nil.
func (w *World) activeSettings(v *node.View) *fleetconfig.Document {
	if v.Order == nil || v.Order.Component(fleetconfig.Component) == nil {
		return nil
	}
	if r := w.release(v.Order.Component(fleetconfig.Component).Active.Digest); r != nil {
		return r.settings.doc
	}
	return nil
}

// affectedBy returns the robots whose values a release changes. It is empty for a program's release.
func (w *World) affectedBy(r *release, v *node.View) (set member.Set) {
	if r.settings == nil {
		return nil
	}
	for _, c := range fleetconfig.Changes(w.activeSettings(v), r.settings.doc, v.Roster.Robots()) {
		set = set.With(int(c.Robot))
	}
	return set
}

// appliedTo returns the settings that a program should get, by name, with the values for its robot.
// The result unsealed is true if a secret is missing because the robot has joined later.
func (x *settingsVersion) appliedTo(p *payload) (applied map[string]scenario.Setting, unsealed bool) {
	_, wasMember := x.numbers[p.r.name]
	won, labels := map[string]scenario.Setting{}, x.labelsOf(p.r)
	for _, s := range slices.SortedStableFunc(slices.Values(x.settings), func(a, b scenario.Setting) int { return precedence(a) - precedence(b) }) {
		if lists.HasAll(labels, s.Labels) && (s.Component == "" || s.Component == p.component) && (wasMember || !isPerRobot(s)) {
			s.Value = x.valueOn(p.r.name, s)
			won[s.Name] = s
		}
	}
	all := len(won)
	maps.DeleteFunc(won, func(_ string, s scenario.Setting) bool { return s.Secret && !wasMember })
	return won, len(won) < all
}

func (x *settingsVersion) labelsOf(r *robot) map[string]string {
	x.mu.Lock()
	defer x.mu.Unlock()
	if v := r.lastView(); x.labels[r.name] == nil && v != nil && v.Me() != nil {
		x.labels[r.name] = v.Me().Labels
	}
	return x.labels[r.name]
}

func (x *settingsVersion) valueOn(robot string, s scenario.Setting) string {
	return strings.ReplaceAll(s.Value, scenario.RobotNumber, strconv.Itoa(x.numbers[robot]))
}

func isPerRobot(s scenario.Setting) bool { return strings.Contains(s.Value, scenario.RobotNumber) }

// precedence is higher for a setting that overrides another.
func precedence(s scenario.Setting) (rank int) {
	switch {
	case isPerRobot(s):
		rank = 4
	case len(s.Labels) > 0:
		rank = 2
	}
	if s.Component != "" {
		rank++
	}
	return rank
}
