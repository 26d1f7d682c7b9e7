package configcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
)

// historyTimeout bounds the time spent on versions that no member may have any more.
const historyTimeout = 10 * time.Second

// A history holds what the next version needs to know about earlier ones.
type history struct {
	newest uint64                // the highest signed version
	unused bool                  // that version has never been rolled out
	open   *fleetconfig.Document // the version that is being rolled out, or nil
	// earlier are the active version and the newer ones that robots may have received.
	earlier []*fleetconfig.Document
	// repeats has a warning for each version that was rolled back and whose values the file still has.
	repeats []string
	// gaps has a warning for each version that may have delivered secrets and cannot be read.
	gaps []string
}

// readHistory reads the versions since the active one. It compares them with the next document.
func (s *session) readHistory(ctx context.Context, current, next *fleetconfig.Document) (*history, error) {
	rollouts, err := s.v.Client.Rollouts(ctx)
	if err != nil {
		return nil, err
	}
	h, active := &history{earlier: []*fleetconfig.Document{current}}, s.v.Swarm().Active(fleetconfig.Component)
	limited, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	for _, l := range slices.Backward(s.v.Trust.Releases()) {
		if l.Component != fleetconfig.Component {
			continue
		}
		blocked, err := s.v.IsBlocked(ctx, l.Ref.Digest)
		if err != nil {
			return nil, err
		}
		used := blocked || l.Ref.Counter <= active.Counter || slices.ContainsFunc(rollouts.Rollouts, func(r node.RolloutView) bool { return r.Release.Digest == l.Ref.Digest })
		if l.Ref.Counter > h.newest {
			h.newest, h.unused = l.Ref.Counter, !used
		}
		if !used || l.Ref.Counter <= active.Counter {
			continue
		}
		doc, err := s.v.FetchConfig(limited, l.Ref)
		if err != nil {
			if slices.ContainsFunc(next.Entries, func(e fleetconfig.Entry) bool { return e.Secret != nil }) {
				h.gaps = append(h.gaps, fmt.Sprintf("cannot read the earlier version %s (%s). Some robots may have received secrets from it. "+
					"If you revoke such a robot later, starling status may not list those secrets for rotation. "+
					"To avoid this, switch on a robot or laptop that has version %[1]s before you apply; otherwise rotate all secrets after a revocation", l.Ref.Version, problem.Of(err).Reason))
			}
			continue
		}
		if h.earlier = append(h.earlier, doc); l.Ref == s.latest() {
			h.open = doc
		}
		if blocked && keepsChanges(entriesOf(current), doc.Entries, next.Entries) {
			h.repeats = append(h.repeats, fmt.Sprintf("%s still has the values of version %s, which was rolled back; if a value was the cause, correct it before you apply the file", s.path, l.Ref.Version))
		}
	}
	return h, nil
}

// keepsChanges reports whether next has all the changes that lead from active to failed.
func keepsChanges(active, failed, next []fleetconfig.Entry) bool {
	variable := func(d fleetconfig.Change) [2]string { return [2]string{d.Name, cmp.Or(d.New, d.Old).Scope.String()} }
	changed := map[[2]string]bool{}
	for _, d := range configfile.Compare(active, failed) {
		changed[variable(d)] = true
	}
	corrects := func(d fleetconfig.Change) bool {
		return len(changed) == 0 || changed[variable(d)] && !configfile.Resealed(d)
	}
	return !slices.ContainsFunc(configfile.Compare(failed, next), corrects)
}

// rollbackHint returns the hint for a file that equals the active version, if the last rollout of the
// settings was rolled back. Otherwise it returns "".
func (s *session) rollbackHint(ctx context.Context) (string, error) {
	all, err := s.v.Client.Rollouts(ctx)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(all.Rollouts, func(r node.RolloutView) bool { return r.Component == fleetconfig.Component }) // newest first
	if i < 0 || all.Rollouts[i].StatusValue() != order.Reverted {
		return "", nil
	}
	return fmt.Sprintf("version %s was rolled back, and the file no longer has its changes, so there is nothing to apply; "+
		"starling status reports an automatic rollback for 24 hours, or until the next version is rolled out", &all.Rollouts[i].Release), nil
}
