package robotconfig

import (
	"context"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// reviewRetryDelay is the time between attempts to read the active version.
const reviewRetryDelay = time.Minute

// A Reviewer compares the active fleet configuration with the roster, on an operator's node or a base
// station. It reads each version once, so that computing a status stays cheap.
type Reviewer struct {
	Cluster *cluster.State
	// Fetch returns the encoded document of a version. It may have to download it.
	Fetch func(ctx context.Context, version string) ([]byte, error)
	// Changed is called after each new result.
	Changed func()

	result atomic.Pointer[ConfigReview]

	// The inputs of the result, owned by Run.
	release manifest.Ref
	doc     *fleetconfig.Document
	roster  manifest.Digest
}

// Result returns the latest review, or nil if the swarm has no active configuration.
func (rv *Reviewer) Result() *ConfigReview { return rv.result.Load() }

// Run keeps the result current until ctx ends.
func (rv *Reviewer) Run(ctx context.Context) error {
	for {
		v := rv.Cluster.View()
		var retry <-chan time.Time
		if !rv.review(ctx, v) {
			retry = time.After(reviewRetryDelay)
		}
		if !v.Await(ctx, retry) {
			return nil
		}
	}
}

// review updates the result if its inputs have changed. It returns false if the document is unavailable.
func (rv *Reviewer) review(ctx context.Context, v *verified.View) bool {
	var active manifest.Ref
	if v.Roster != nil && v.Order != nil && v.Order.Component(fleetconfig.Component) != nil {
		active = v.Order.Component(fleetconfig.Component).Active
	}
	if active.IsZero() {
		rv.release = active
		if rv.result.Swap(nil) != nil {
			rv.Changed()
		}
		return true
	}
	if active == rv.release && v.RosterRef.Digest == rv.roster {
		return true
	}
	defer rv.Changed()
	if active != rv.release {
		rv.release = manifest.Ref{}
		data, err := rv.Fetch(ctx, active.Version)
		if err == nil {
			rv.doc, err = fleetconfig.Decode(data)
		}
		if err != nil {
			rv.result.Store(&ConfigReview{Version: active.Version, Err: err})
			return false
		}
	}
	robots := v.Roster.Robots()
	rv.release, rv.roster = active, v.RosterRef.Digest
	rv.result.Store(&ConfigReview{Version: active.Version, Stale: rv.doc.Review(v.Roster), Outdated: rv.doc.Outdated(robots), Namesakes: namesakes(rv.doc, v.Roster)})
	return true
}

// numberedName matches the names that robots get if their own is taken.
var numberedName = regexp.MustCompile(`^(.+)-(?:[2-9]|[1-9][0-9])$`)

func namesakes(doc *fleetconfig.Document, roster *member.Roster) (out []Namesake) {
	configured := map[member.ID]bool{}
	for i := range doc.Entries {
		configured[member.ID(doc.Entries[i].Robot)] = true
	}
	for _, m := range roster.Robots() {
		if name := numberedName.FindStringSubmatch(string(m.ID)); name != nil && !configured[m.ID] {
			if earlier := roster.ByID(member.ID(name[1])); earlier != nil && configured[earlier.ID] && earlier.JoinedAt < m.JoinedAt {
				out = append(out, Namesake{Earlier: earlier, Later: m.ID})
			}
		}
	}
	return out
}

// A ConfigReview compares the active fleet configuration with the swarm's current robots.
type ConfigReview struct {
	Version   string
	Err       error // why the version cannot be read; the other fields are empty then
	Stale     []fleetconfig.StaleSecret
	Outdated  []string // see fleetconfig.Document.Outdated
	Namesakes []Namesake
}

// A Namesake is a robot without settings of its own, whose name suggests that it has joined with the name of
// a robot that has some. A reflashed r4 joins as r4-2.
type Namesake struct {
	Earlier *member.Member
	Later   member.ID
}
