package configcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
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
}

// readHistory reads the versions since the active one. It warns if p repeats one that was rolled back.
func (s *session) readHistory(ctx context.Context, p *proposal) (*history, error) {
	rollouts, err := s.v.Client.Rollouts(ctx)
	if err != nil {
		return nil, err
	}
	h, active := &history{earlier: []*fleetconfig.Document{p.active}}, s.v.Swarm().Active(fleetconfig.Component)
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
			if slices.ContainsFunc(p.next.Entries, func(e fleetconfig.Entry) bool { return e.Secret != nil }) {
				p.Warnings = append(p.Warnings, fmt.Sprintf("version %s is not available, so robots that received a secret only from it are not recorded: %s", l.Ref.Version, problem.Of(err).Reason))
			}
			continue
		}
		if h.earlier = append(h.earlier, doc); l.Ref == s.latest() {
			h.open = doc
		}
		if blocked && len(configfile.Compare(doc.Entries, p.next.Entries)) == 0 {
			p.Warnings = append(p.Warnings, "these are the values of version "+l.Ref.Version+", which WAS ROLLED BACK")
		}
	}
	return h, nil
}
