package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A PackageGroup holds the robots of a plan whose system packages differ from the tested ones in the same way.
type PackageGroup struct {
	Robots   []string `json:"robots"`
	Canaries []string `json:"canaries"`
	// Differences is empty for the robots that have all recorded versions.
	Differences []string `json:"differences"`
	// Defers reports that the robots defer the release. Command installs what they lack, and may be empty.
	Defers  bool   `json:"defers"`
	Command string `json:"command,omitempty"`

	members     member.Set
	unversioned bool // the release lacks the tested version of a package
}

// shownDifferences is the number of differences in the description of a group.
const shownDifferences = 4

// String returns text such as "r3, r7: libproj25 9.1.1, tested with 9.3.0".
func (g PackageGroup) String() string {
	same := "as tested"
	if g.unversioned {
		same = "no known difference, but some tested versions are not recorded"
	}
	return g.names() + ": " + cmp.Or(strings.Join(human.Shorten(g.Differences, shownDifferences), "; "), same)
}

func (g PackageGroup) names() string { return strings.Join(human.Shorten(g.Robots, 8), ", ") }

// A packageSurvey compares the system packages of all robots with those of a release.
type packageSurvey struct {
	groups      []PackageGroup // the largest first
	silent      member.Set     // robots that did not respond
	constrained bool           // older robots defer the release
	problem     error          // why some robots were not queried
}

// surveyPackages queries the robots once per variant. star is the release's file, if it is not published.
func surveyPackages(ctx context.Context, v *Operator, rel *manifest.Release, star string) (s packageSurvey) {
	if fleetconfig.IsRelease(rel) || isAgent(rel) {
		return s
	}
	requests, responses := make([]node.PackagesRequest, len(rel.Variants)), make([]*node.PackagesResponse, len(rel.Variants))
	var g errgroup.Group
	for i, variant := range rel.Variants {
		q := &requests[i]
		q.Component, q.Image = rel.Component, variant.Manifest
		for _, m := range v.Roster.Robots() {
			if rel.For(m.Labels) == &rel.Variants[i] {
				q.Robots = append(q.Robots, m.ID)
			}
		}
		g.Go(func() (err error) {
			if star != "" {
				q.Record, err = readImage(star, variant.Manifest, bundle.Packages)
			}
			if err == nil && len(q.Robots) > 0 && (star == "" || !q.Record.IsEmpty()) {
				responses[i], err = v.Client.QueryPackages(ctx, q)
			}
			return err
		})
	}
	s.problem = g.Wait()
	for i, a := range responses {
		if a != nil && !a.Record.IsEmpty() {
			s.add(v.Roster, requests[i].Robots, a)
		}
	}
	slices.SortStableFunc(s.groups, func(a, b PackageGroup) int { return b.members.Count() - a.members.Count() })
	return s
}

// readImage applies read to an image of a .star file.
func readImage[T any](star string, image manifest.Digest, read func(bundle.Held) (T, error)) (*T, error) {
	b, err := bundle.Open(star)
	if err != nil {
		return nil, err
	}
	defer b.Close() //nolint:errcheck // open for reading only
	img, err := b.Image(image)
	if err != nil {
		return nil, err
	}
	r, err := read(img)
	return &r, err
}

func (s *packageSurvey) add(roster *member.Roster, robots []member.ID, a *node.PackagesResponse) {
	s.constrained = s.constrained || a.Record.Constrains()
	for _, id := range robots {
		index := int(roster.ByID(id).Index)
		system, responded := a.Robots[id]
		if len(a.Record.Packages)+len(system.Undefined) == 0 {
			continue // the image needs only the runtime libraries, which have no tested version
		}
		if !responded {
			s.silent = s.silent.With(index)
			continue
		}
		c := syspkg.Compare(a.Record, system)
		g := PackageGroup{Defers: len(c.Blocking().Packages) > 0, Command: c.Command()}
		g.unversioned = slices.ContainsFunc(a.Record.Packages, func(p syspkg.Package) bool { return p.Version == "" && !p.Optional })
		if g.Defers {
			c = c.Blocking()
		}
		g.Differences = append([]string{}, c.Differences()...)
		i := slices.IndexFunc(s.groups, func(other PackageGroup) bool { return slices.Equal(other.Differences, g.Differences) })
		if i < 0 {
			i, s.groups = len(s.groups), append(s.groups, g)
		}
		s.groups[i].members = s.groups[i].members.With(index)
	}
}

// partition returns the robots that should go last, and the groups that need a canary.
func (s *packageSurvey) partition() (unready member.Set, groups []member.Set) {
	unready = s.silent
	for _, g := range s.groups {
		if g.Defers {
			unready = unready.Union(g.members)
		} else {
			groups = append(groups, g.members)
		}
	}
	return unready, groups
}

func intersect(a, b member.Set) member.Set { return a.Minus(a.Minus(b)) }

// groupsIn returns the groups, reduced to the robots of a plan.
func (s *packageSurvey) groupsIn(roster *member.Roster, p *rollout.Preview) (out []PackageGroup) {
	for _, g := range s.groups {
		if g.members = intersect(g.members, participants(p)); g.members.Count() > 0 {
			g.Robots, g.Canaries = roster.Names(g.members), append([]string{}, roster.Names(intersect(g.members, p.Canaries))...)
			out = append(out, g)
		}
	}
	return out
}

// warnings names the robots of a plan that will defer the release, that differ, that no canary represents, or
// that were not compared.
func (s *packageSurvey) warnings(roster *member.Roster, p *rollout.Preview) (out []string) {
	var untested member.Set
	var differing []string
	for _, g := range s.groupsIn(roster, p) {
		if g.Defers {
			remedy := "run there: " + g.Command
			if g.Command == "" {
				remedy = "install the libraries there, or build the release on that distribution"
			}
			out = append(out, fmt.Sprintf("the release will be deferred by %s; %s", g, remedy))
			continue
		}
		if len(g.Differences) > 0 {
			differing = append(differing, g.Robots...)
		}
		if len(g.Canaries) == 0 && p.Canaries.Count() > 0 {
			untested = untested.Union(intersect(g.members, inWaves(p)))
		}
	}
	if len(differing) > 0 {
		out = append(out, fmt.Sprintf("the system packages of %s are not the tested ones; to list them, run: starling node show %s", human.JoinFirst(differing, 8, " "), differing[0]))
	}
	if untested.Count() > 0 {
		out = append(out, fmt.Sprintf("no canary has the same system packages as %s; consider adding one of these robots to --canary", listRobots(roster, untested)))
	}
	if silent := intersect(s.silent, participants(p)); silent.Count() > 0 {
		then := "an older version does not check them"
		if s.constrained {
			then = "an older version defers this release"
		}
		out = append(out, fmt.Sprintf("the system packages of %s were not compared (offline, or an older version of Starling); %s", listRobots(roster, silent), then))
	}
	if s.problem != nil {
		out = append(out, "the system packages were not compared, but robots still check them before they switch: "+api.ProblemOf(s.problem).Reason)
	}
	return out
}

func inWaves(p *rollout.Preview) (robots member.Set) {
	for _, s := range p.Stages {
		if s.Stage == order.Wave {
			robots = robots.Union(s.Robots)
		}
	}
	return robots
}

// minAddedCanaries, or a tenth of the robots if that is more, limits the canaries that are added for groups.
// Otherwise a fleet in which every robot differs would update all at once.
const minAddedCanaries = 8

// coverGroups adds a canary for each of p.Groups that has none, unless the user has chosen the canaries.
func (p *Planner) coverGroups(plan *rollout.Plan, x rollout.Extract, preview *rollout.Preview) (*rollout.Preview, error) {
	if !p.namesRobots() || !p.Selection.Canaries.IsZero() || preview.Canaries.Count() == 0 {
		return preview, nil
	}
	canaries, most := slices.Clone(preview.Canaries), preview.Canaries.Count()+max(minAddedCanaries, preview.Robots/10)
	available := inWaves(preview).Minus(p.unavailable(plan.Component))
	for _, group := range p.Groups {
		if intersect(group, canaries).Count() > 0 || canaries.Count() == most {
			continue
		}
		candidates := intersect(group, available)
		names, err := p.drawCanaries(plan.Component, slices.DeleteFunc(slices.Clone(p.Swarm.Roster.Robots()), func(m member.Member) bool { return !candidates.Has(int(m.Index)) }), 1)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			canaries = canaries.With(int(p.Swarm.Roster.ByID(member.ID(name)).Index))
		}
	}
	if canaries.Count() == preview.Canaries.Count() {
		return preview, nil
	}
	plan.CanaryMin = uint16(canaries.Count())
	p.keepCanaries(plan, x, canaries)
	return p.divide(plan, x)
}
