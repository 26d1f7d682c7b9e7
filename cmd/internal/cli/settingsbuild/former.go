package settingsbuild

import (
	"context"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/gossip/member"
)

// document returns the document that gives a file's entries to the swarm's robots. The values of a robot that
// has been removed stay in it, because a replacement may join under that name. former names those robots. Any
// other unknown name is a problem, as is the old name of a robot that was renamed.
func (s *Source) document(ctx context.Context, f *configfile.File) (doc *fleetconfig.Document, former []string, problems configfile.Problems) {
	robots := s.v.Roster.Robots()
	if doc, problems = f.Document(robots); len(problems) == 0 {
		return doc, nil, nil
	}
	latest, err := s.Fetch(ctx, s.latest())
	if err != nil {
		latest = nil // the problems remain, and the caller reports the error of its own download
	}
	for _, p := range problems {
		if p.UnknownRobot != "" && s.wasRemoved(latest, p.UnknownRobot) {
			former = append(former, p.UnknownRobot)
		}
	}
	if len(former) == 0 {
		return doc, nil, problems
	}
	doc, problems = f.Document(slices.Concat(robots, lists.Map(former, func(name string) member.Member { return member.Member{ID: member.ID(name)} })))
	doc.Robots = doc.Robots[:len(robots)]
	return doc, former, problems
}

// wasRemoved reports whether the name, which no robot has, belonged to a robot that is no member any more.
func (s *Source) wasRemoved(latest *fleetconfig.Document, name string) bool {
	if slices.ContainsFunc(s.v.Roster.Members, func(m member.Member) bool { return m.Revoked && m.Role == member.Robot && string(m.ID) == name }) {
		return true
	}
	return slices.ContainsFunc(EntriesOf(latest), func(e fleetconfig.Entry) bool { return e.Robot == name }) &&
		!slices.ContainsFunc(latest.Robots, func(r fleetconfig.Robot) bool { return r.Name == name && s.v.Roster.ByKey(r.Key) != nil })
}

// describeFormer returns a warning for each removed robot that still has values. A draft gets none, because
// the values do no harm, and its user has no file to clean up.
func (s *Source) describeFormer(former []string) []string {
	if s.draft != nil {
		return nil
	}
	return lists.Map(former, func(name string) string {
		return fmt.Sprintf("%s is no longer a member, and its values are kept for a replacement; to remove them, run: %s", name, s.Command("config unset --all --only "+human.ShellQuote(name)))
	})
}
