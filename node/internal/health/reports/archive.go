package reports

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const (
	archiveFile = "reports"
	// maxArchivedComponents allows for the reports on the settings and the feature level.
	maxArchivedComponents = member.MaxComponents + 2
)

// An Archive keeps the last reports of other members across restarts, because a fleet that is mostly
// off never reports to one run of a node. It serves two purposes:
//
//   - While a higher feature level is available, it preserves the levels that members support.
//   - On a laptop or base station of a swarm with intermittent power, it preserves what robots run.
//
// Archived reports never enter Health, so no rollout decision depends on them.
type Archive struct {
	Cluster *cluster.State
	Health  *Table
	Log     *slog.Logger

	saved string // the result of summarize for the file

	mu     sync.Mutex // guards loaded after Load
	loaded []archived // from earlier runs, or from a Sharer
}

// An archived is a report, and the time at which it arrived.
type archived struct {
	Sealed []byte    `json:"report"`
	At     time.Time `json:"received"`

	health *member.Health
	signer envelope.Key
}

// Load reads the reports of earlier runs. Call it before the node is ready.
func (a *Archive) Load(v *verified.View) {
	all, _, err := statedir.Load[[]archived](a.Cluster.Dir.Path(archiveFile))
	if err != nil {
		a.Log.Warn("cannot read the last reports of offline members; they are unknown until they report again", "err", err)
	}
	for _, r := range all {
		if r.health, _, err = member.OpenHealth(r.Sealed, v.Swarm, v.KeyOf); err == nil { // otherwise its member was revoked
			r.signer = v.KeyOf(r.health.Robot)
			a.loaded = append(a.loaded, r)
		}
	}
	a.saved = summarize(v, a.loaded)
}

func (r archived) key() reportKey { return reportKey{r.health.Robot, r.health.Component} }

// add archives a report, unless there is a newer one of that component, or one of a later boot. It
// ignores the components of a robot beyond maxArchivedComponents.
func (a *Archive) add(r archived) {
	a.mu.Lock()
	defer a.mu.Unlock()
	rival := func(x archived) bool {
		return x.key() == r.key() || x.health.Robot == r.health.Robot && x.health.Boot != r.health.Boot
	}
	others := 0
	for _, x := range a.loaded {
		switch {
		case x.signer != r.signer:
		case !rival(x):
			others++
		case x.health.Sequence >= r.health.Sequence:
			return
		}
	}
	if others < maxArchivedComponents {
		a.loaded = append(slices.DeleteFunc(a.loaded, rival), r)
	}
}

// earlier returns the archived reports of the members that have sent no later report to this node.
func (a *Archive) earlier(v *verified.View) []archived {
	a.mu.Lock()
	all := slices.Clone(a.loaded)
	a.mu.Unlock()
	return slices.DeleteFunc(all, func(r archived) bool {
		live, reported := a.Health.latest(r.health.Robot)
		_, at := a.Health.LastHeard(r.health.Robot)
		return reported && (live.Sequence >= r.health.Sequence || at.After(r.At)) || v.KeyOf(r.health.Robot) != r.signer
	})
}

// all returns the last reports of all other members, sorted by member.
func (a *Archive) all(v *verified.View) []archived {
	all, outdated := a.earlier(v), map[reportKey]bool{}
	for _, r := range all {
		outdated[r.key()] = true
	}
	for _, r := range a.Health.All() {
		if _, at, _ := a.Health.Newest(r.Robot, r.Component); r.Robot != v.Self && !outdated[reportKey{r.Robot, r.Component}] {
			all = append(all, archived{Sealed: r.Sealed, At: at, health: &r.Health})
		}
	}
	slices.SortStableFunc(all, func(x, y archived) int { return int(x.health.Robot) - int(y.health.Robot) })
	return all
}

// Earlier returns the last reports of the members that have not reported since this node started.
func (a *Archive) Earlier(v *verified.View) (out []member.Report) {
	for _, r := range a.earlier(v) {
		if _, reported := a.Health.latest(r.health.Robot); !reported {
			out = append(out, member.Report{Health: *r.health, Sealed: r.Sealed})
		}
	}
	return out
}

// LastKnown returns the reports to display: those of Health, and the archived reports of offline
// robots. The caller must not modify the result.
func (a *Archive) LastKnown(v *verified.View, members map[member.Index]gossip.Member) *Table {
	if !keepsStates(v) {
		return a.Health
	}
	offline := slices.DeleteFunc(a.earlier(v), func(r archived) bool {
		g, seen := members[r.health.Robot]
		return seen && g.State <= gossip.Suspect
	})
	if len(offline) == 0 {
		return a.Health
	}
	t := a.Health.clone()
	for _, r := range offline {
		t.mergeAt(r.health, r.Sealed, r.At)
	}
	return t
}

// Run saves the reports after each significant change, and when ctx ends.
func (a *Archive) Run(ctx context.Context) error {
	tick := time.NewTicker(a.Cluster.Timing.SaveAddresses)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
		if err := a.save(a.Cluster.View(), ctx.Err() != nil); err != nil {
			a.Log.Warn("cannot save the last reports of other members; retrying", "err", err)
		}
	}
	return nil
}

// save updates the file. If final is true, it also records the times of unchanged reports.
func (a *Archive) save(v *verified.View, final bool) (err error) {
	var all []archived
	if keepsStates(v) || v.Order != nil && v.Order.Level < a.Cluster.Level() {
		all = a.all(v)
	}
	summary, path := summarize(v, all), a.Cluster.Dir.Path(archiveFile)
	switch {
	case summary == a.saved && !(final && keepsStates(v)):
	case len(all) == 0:
		err = statedir.Remove(path)
	default:
		err = statedir.Save(path, all)
	}
	if err == nil {
		a.saved = summary
	}
	return err
}

// summarize returns the fields of the reports whose change is worth a write to flash storage.
func summarize(v *verified.View, all []archived) string {
	var b strings.Builder
	states := keepsStates(v)
	for _, r := range all {
		h := r.health
		if fmt.Fprintln(&b, h.Robot, h.Component, h.Level); states {
			fmt.Fprintln(&b, h.Running, h.Release, h.Phase, h.Result, h.Program())
		}
	}
	return b.String()
}

// keepsStates reports whether this node preserves what offline robots run.
func keepsStates(v *verified.View) bool {
	me := v.Me()
	return me != nil && me.Role != member.Robot && policy.ExpectsPowerCuts(v.Roster, v.Electorate)
}
