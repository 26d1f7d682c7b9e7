package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/schedule"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/images/maintenance"
	"github.com/starling-swarm/starling/node/internal/images/transfer"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// maxNames limits the members or releases that one sentence lists.
const maxNames = 4

// A Checker determines whether the swarm still depends on this node.
type Checker struct {
	Swarm
	RPC      *rpc.Client
	Transfer *transfer.Service
	Images   *maintenance.Images
	Log      *slog.Logger
}

// A station is a base station's response.
type station struct {
	name   string
	images []imageState // by target; nil without a response
	absent string       // why images is nil, as the predicate of a sentence
}

// Departure reports whether this node may go offline. It considers the current releases of which this
// node has an image. Leaving is safe if all of the following hold:
//
//   - The voters have accepted this node's trust metadata and roster. They have the plans of open
//     rollouts, because a plan is part of the decision that starts its rollout.
//   - The other online voters have a quorum without this node, or no rollout or robot needs one.
//   - Each image that a robot has yet to install is complete on a base station or on enough robots.
//   - If a base station is working, one also has the delta packs, and the variants that no robot has.
func (c *Checker) Departure(ctx context.Context) (*model.Departure, error) {
	v := c.Cluster.ReadyView()
	if v == nil {
		return nil, nodeerr.ErrNotReady
	}
	out := &model.Departure{Schema: model.DepartureSchema, Missing: c.unpublished(v)}
	targets := c.heldTargets(v)
	stations := c.queryStations(ctx, v, targets)
	var releases, holders, causes []string
	for i, t := range targets {
		holder, missing, why := c.check(v, t, i, stations)
		if missing != "" {
			if out.Missing = append(out.Missing, missing); causes == nil {
				causes = why // they are usually the same for all images
			}
		} else if holder != "" {
			releases, holders = append(releases, t.component+" "+t.release.Version), append(holders, holder)
		}
	}
	building := slices.ContainsFunc(c.Images.Works().Works, func(w model.Work) bool { return w.Kind == "pack" })
	if building && slices.ContainsFunc(stations, func(s station) bool { return s.images != nil }) {
		out.Missing = append(out.Missing, "a delta pack is still being built")
	}
	out.Missing = append(out.Missing, neededAsVoter(v, c.Cluster.MayBeOnlineAt, len(releases) > 0)...)
	slices.Sort(holders)
	switch holders = slices.Compact(holders); {
	case len(out.Missing) > 0:
		out.Text = strings.Join(append([]string{human.JoinFirst(out.Missing, maxNames, "; ")}, causes...), "; ")
	case len(releases) == 0:
		out.Safe, out.Text = true, "no robot needs an image from this node"
	case len(holders) == 1 && holders[0] != theRobots:
		out.Safe, out.Text = true, holders[0]+" has a complete copy of "+human.JoinFirst(slices.Compact(releases), maxNames, ", ")
	default:
		out.Safe, out.Text = true, strings.Join(holders, " and ")+" have a complete copy of "+human.JoinFirst(slices.Compact(releases), maxNames, ", ")
	}
	return out, ctx.Err()
}

// unpublished lists the changes on this node that the voters have not accepted yet.
func (c *Checker) unpublished(v *verified.View) []string {
	if v.Order == nil || v.Trust == nil {
		return []string{"the swarm is not bootstrapped yet"}
	}
	missing := []string{}
	if v.Trust.Ref() != v.Order.Trust && v.MayPropose() {
		missing = append(missing, "the voters have not accepted the newest trust metadata yet")
	}
	if c.Cluster.Docs.DescendsFrom(v.Roster, v.RosterRef, v.Order.Roster) {
		missing = append(missing, "the voters have not accepted the newest member list yet")
	}
	return missing
}

// neededAsVoter lists what would stop because this node is offline as a voter. robotsPending is true
// if some robot has yet to install a release, for which it needs a voter's permission.
func neededAsVoter(v *verified.View, online func(member.Index) bool, robotsPending bool) []string {
	if v.Order == nil {
		return nil
	}
	r, voters := v.Order.Rollout, len(v.Electorate.Voters)
	others := lists.Count(v.Electorate.Voters, func(w order.Voter) bool { return w.Member != v.Self && online(w.Member) })
	switch open := r != nil && (r.Status == order.Running || r.Status == order.Held); {
	case open && v.Order.Index == 0:
		return []string{fmt.Sprintf("the new voters have not received rollout %d yet", r.ID)}
	case open && v.IsVoter() && others < order.Quorum(voters):
		return []string{fmt.Sprintf("rollout %d needs this node as a voter", r.ID)}
	case robotsPending && v.IsVoter() && voters == 1:
		return []string{"this node is the only voter, and robots need a voter to update"}
	}
	return nil
}

// heldTargets returns the targets that robots may download from this node. An open rollout replaces
// the active release of its component.
func (c *Checker) heldTargets(v *verified.View) []target {
	all := c.targets(v)
	return slices.DeleteFunc(slices.Clone(all), func(t target) bool {
		replaced := t.purpose == active && slices.ContainsFunc(all, func(o target) bool { return o.purpose == rollingOut && o.component == t.component })
		return replaced || t.purpose == rollbackTarget || !c.Images.Cache.Complete(t.image)
	})
}

// queryStations requests the state of the targets from all base stations.
func (c *Checker) queryStations(ctx context.Context, v *verified.View, targets []target) []station {
	if len(targets) == 0 {
		return nil
	}
	queries := lists.Map(targets, func(t target) query { return query{t.image, c.servedNotice(v, t)} })
	bases := slices.DeleteFunc(slices.Clone(v.Roster.Members), func(m member.Member) bool { return m.Role != member.Base || m.Revoked || m.Index == v.Self })
	ctx, cancel := context.WithTimeout(ctx, c.Cluster.Timing.Call/2)
	defer cancel()
	out := make([]station, len(bases))
	var requests sync.WaitGroup
	for i, m := range bases {
		s := &out[i]
		if s.name, s.absent = string(m.ID), "is offline"; !c.Cluster.MayBeOnline(m.Key) {
			continue
		}
		requests.Go(func() {
			var err error
			switch s.images, err = requestStates(ctx, c.RPC, m.Key, queries); {
			case errors.Is(err, p2p.ErrRefused):
				s.absent = "runs an older version of Starling, which stores no releases"
			case err != nil:
				c.Log.Debug("cannot query a base station", "member", m.ID, "err", err)
				s.absent = "does not respond"
			default:
				s.absent = "stores no releases"
			}
		})
	}
	requests.Wait()
	return out
}

// servedNotice returns the signed notice of the delta pack for t, or nil if this node serves no such pack.
func (c *Checker) servedNotice(v *verified.View, t target) []byte {
	data, err := c.Cluster.Docs.Get(join.DeltaDocument, delta.Name(t.oldImage, t.image))
	if err != nil {
		return nil
	}
	if notice, err := inventory.OpenNotice(v, data, t.oldImage, t.image); err != nil || !c.Images.Cache.Complete(notice.Pack) {
		return nil
	}
	return data
}

// theRobots stands for the robots as the holder of an image.
const theRobots = "the robots"

// check returns either the holder of the image of t, or what is missing, or nothing if the image is not
// needed. causes explains why base stations lack a missing image. i is the index of t in their responses.
func (c *Checker) check(v *verified.View, t target, i int, stations []station) (holder, missing string, causes []string) {
	var downloading string // what a working base station still lacks
	for _, s := range stations {
		if s.images == nil {
			causes = append(causes, s.name+" "+s.absent)
			continue
		}
		switch x := s.images[i]; {
		case x.Progress == 1000 && (!x.Pending || x.Problem != ""):
			return s.name, "", nil
		case x.Problem != "":
			causes = append(causes, s.name+": "+x.Problem)
		case x.Progress == 1000:
			downloading = s.name + " is downloading the delta pack for " + t.name()
		default:
			downloading = fmt.Sprintf("%s has downloaded %d%% of %s", s.name, x.Progress/10, t.name())
		}
	}
	rel := c.Cluster.Releases.Get(t.release.Digest)
	if rel == nil {
		return "", "the document of " + t.name() + " cannot be read", nil
	}
	waiting, copied := c.waitingRobots(v, t, rel), c.robotsHave(v, t, rel)
	switch {
	case downloading != "" && (!copied || c.servedNotice(v, t) != nil) && (t.purpose != intermediate || len(waiting) > 0):
		return "", downloading, nil
	case copied && (t.purpose == rollingOut || len(waiting) > 0):
		return theRobots, "", nil
	case len(waiting) == 0:
		return "", "", nil
	}
	return "", "the robots do not have a complete copy of " + t.name() + " yet (needed by " + human.JoinFirst(waiting, maxNames, ", ") + ")", causes
}

// robotsHave reports whether enough online robots report a complete, unmodified image. One robot is
// enough while no other member is downloading the image from this node.
func (c *Checker) robotsHave(v *verified.View, t target, rel *manifest.Release) bool {
	copies := 0
	for _, r := range c.Health.All() {
		m := v.Roster.At(r.Robot)
		if !c.Cluster.MayBeOnlineAt(r.Robot) || m == nil || m.Revoked || r.Leaving {
			continue
		}
		runs := r.Running == t.release.Digest && !r.Modified()
		downloaded := r.Release == t.release.Digest && r.Phase >= member.Fetched && r.Phase <= member.Armed
		if variant := rel.For(m.Labels); (runs || downloaded) && variant != nil && variant.Manifest == t.image {
			copies++
		}
	}
	stats, _ := c.Transfer.Exchange.Stats(t.image)
	return copies >= schedule.SafeCopies || copies > 0 && stats.Takers == 0
}
