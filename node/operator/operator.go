package operator

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
)

// An Operator controls a swarm through the API of one of its nodes, normally the operator's own
// node. It holds a snapshot of the swarm that is verified against the root of trust. It is not safe
// for concurrent use.
type Operator struct {
	// Client is the connection to the node.
	Client *api.Client
	// Keys provides the signing key. It may be nil if the Operator only reads and plans.
	Keys Keystore
	// Notify receives progress messages and warnings, one line each. It may be nil.
	Notify func(message string)
	// Warn, unless it is nil, receives the warnings instead of Notify, without the prefix "warning: ".
	Warn func(message string)
	// Images is the directory "images" in the node's state directory, or empty if the node is on another
	// machine. Plans need it to estimate downloads with compression and delta packs.
	Images string

	// These fields are the snapshot of the swarm. Refresh updates all of them, and methods that
	// wait may update Status.
	Status    *node.Status
	Trust     *trust.Set
	Roster    *member.Roster
	RosterRef order.RosterRef

	// startedBy maps open rollouts to the operators who signed their plans. It is empty unless the
	// swarm has several operators.
	startedBy map[uint64]string
}

// Connect returns an Operator with a fresh snapshot. The caller must close the client.
func Connect(ctx context.Context, client *api.Client, keys Keystore) (*Operator, error) {
	v := &Operator{Client: client, Keys: keys}
	return v, v.Refresh(ctx)
}

func (v *Operator) notify(format string, args ...any) {
	if v.Notify != nil {
		v.Notify(fmt.Sprintf(format, args...))
	}
}

func (v *Operator) warn(format string, args ...any) {
	if v.Warn == nil {
		v.notify("warning: "+format, args...)
		return
	}
	v.Warn(fmt.Sprintf(format, args...))
}

// Refresh updates the snapshot from the node, and verifies it.
func (v *Operator) Refresh(ctx context.Context) error {
	var err error
	if v.Status, err = v.Client.Status(ctx); err != nil {
		return err
	}
	if !v.Status.Joined {
		return problem(api.Unreachable, "starling status", "this node has not joined a swarm yet: %s", v.Status.Text)
	}
	if v.Trust, err = v.FetchTrust(ctx); err != nil {
		return err
	}
	data, err := v.Client.Roster(ctx)
	if err != nil {
		return err
	}
	r, e, err := member.OpenRoster(data, v.Status.Swarm, v.Trust.Roles().Roster)
	if err != nil {
		return err
	}
	v.Roster, v.RosterRef = r, order.RosterRef{Epoch: r.Epoch, Digest: e.Digest()}
	v.readStarters(ctx)
	return nil
}

// readStarters fills in startedBy. It skips plans that cannot be fetched quickly.
func (v *Operator) readStarters(ctx context.Context) {
	v.startedBy = map[uint64]string{}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, r := range v.Status.Open() {
		if len(v.Trust.Operator().Keys) == 1 {
			return
		}
		if data, err := v.Client.Document(ctx, join.PlanDocument, r.Plan); err == nil {
			if _, e, err := rollout.OpenPlan(data, v.Status.Swarm, v.Trust.Roles().Plan); err == nil {
				v.startedBy[r.ID] = v.Trust.Holder(e.Signatures[0].Key)
			}
		}
	}
}

// starterPrefix returns a message prefix that names the operator who started a rollout, or "" if
// the operator is unknown.
func (v *Operator) starterPrefix(id uint64) string {
	if v.startedBy[id] == "" {
		return ""
	}
	return v.startedBy[id] + " has already started a rollout: "
}

// FetchTrust returns the node's current trust metadata, verified against the root in Status.
func (v *Operator) FetchTrust(ctx context.Context) (*trust.Set, error) {
	data, err := v.Client.Trust(ctx)
	if err != nil {
		return nil, err
	}
	return v.openTrust(data)
}

func (v *Operator) openTrust(data []byte) (*trust.Set, error) {
	b, err := trust.DecodeBundle(data)
	if err != nil {
		return nil, err
	}
	return trust.Open(v.Status.TrustRoot, b, nil, time.Time{})
}

// CheckBootstrapped returns an error if the swarm has no voters yet, and so cannot decide anything.
func (v *Operator) CheckBootstrapped() error {
	if v.Status.Order == nil {
		return problem(api.NoQuorum, "add robots with starling invite; for a swarm of fewer than four robots, run: starling bootstrap; if robots are rarely on together, run: starling voters set laptop", "the swarm is not bootstrapped yet: %s", v.Status.Quorum.Text)
	}
	return nil
}

// Swarm returns the part of the snapshot that planning needs.
func (v *Operator) Swarm() Swarm { return Swarm{Status: v.Status, Roster: v.Roster} }

// FindRelease returns the entry of a published release in the trust metadata.
func (v *Operator) FindRelease(component, version string) (trust.Listed, error) {
	l, ok := v.Trust.Release(component, version)
	if ok {
		return l, nil
	}
	for _, w := range v.Trust.WithdrawnReleases() {
		if w.Component == component && w.Ref.Version == version {
			return l, withdrawnError(component, version)
		}
	}
	if v.Trust.Removed(component, version) {
		return l, problem(api.Usage, "ship its files with a new --version", "%s %s has been removed from the list of releases", component, version)
	}
	var known []string
	for _, k := range v.Trust.Releases() {
		if k.Component == component {
			known = append(known, k.Ref.Version)
		}
	}
	has := component + " has no signed releases"
	if len(known) > 0 {
		has = "signed versions: " + strings.Join(known, ", ")
	}
	return l, problem(api.Usage, "list releases with starling release ls; to add a release, run: starling release sign FILE.star", "release %s %s not found in swarm %s (%s)", component, version, v.Status.Swarm, has)
}

func withdrawnError(component, version string) error {
	return problem(api.Refused, "choose another release from starling release ls, or ship a new version", "%s %s was withdrawn, and can never be installed again", component, version)
}

// NextCounter returns the lowest counter for a new release of a component. After operators have worked
// apart, the trust metadata may not list the active release.
func (v *Operator) NextCounter(component string) uint64 {
	return max(v.Trust.Counter(component), v.Swarm().Active(component).Counter) + 1
}

// FetchRelease returns a published release and its encoding, verified against the trust metadata.
func (v *Operator) FetchRelease(ctx context.Context, r manifest.Ref) (*manifest.Release, []byte, error) {
	data, err := v.Client.Document(ctx, join.ReleaseDocument, r.Digest.String())
	if err != nil {
		if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == api.Usage {
			err = problem(api.Usage, "starling release import FILE.star", "release %s is signed, but has not been imported on this node: %s", r.Version, p.Reason)
		}
		return nil, nil, err
	}
	rel, err := v.Trust.VerifyRelease(data)
	return rel, data, err
}

// previousVersion returns the version before the active one, or a placeholder, for use in a hint.
func (v *Operator) previousVersion() string {
	for _, s := range v.Status.Components {
		if s.Previous != nil && s.Name != fleetconfig.Component {
			return s.Previous.Version
		}
	}
	return "VERSION"
}

// LatestRollout returns the rollout with this id if it is open or was the last to end, and nil
// otherwise. An id of 0 selects the most recently started rollout.
func LatestRollout(s *node.Status, id uint64) *node.RolloutView {
	all := s.Open()
	if s.Rollout != nil && s.Rollout.Final {
		all = append(all, s.Rollout)
	}
	return lists.First(all, func(r *node.RolloutView) bool { return id == 0 || r.ID == id })
}

// currentRollout returns the rollout with this id from the snapshot. An id of 0 selects the only
// open rollout, or the last rollout if none is open.
func (v *Operator) currentRollout(id uint64) (*node.RolloutView, error) {
	r, o := v.Status.Rollout, v.Status.Order
	if r == nil && o != nil && o.Generation > 1 {
		return nil, problem(api.Usage, "start a rollout with starling rollout start RELEASE; to roll back the active release, run: starling rollback --to "+v.previousVersion(), "no rollout has been started since the swarm was re-bootstrapped (generation %d)", o.Generation)
	}
	if r == nil {
		return nil, problem(api.Usage, "starling rollout start RELEASE", "no rollout has been started in swarm %s yet", v.Status.Swarm)
	}
	if open := v.Status.Open(); id == 0 && len(open) > 1 {
		list := lists.Map(open, func(o *node.RolloutView) string { return fmt.Sprintf("%d (%s %s)", o.ID, o.Component, &o.Release) })
		return nil, problem(api.Usage, fmt.Sprintf("specify the rollout's ID, such as %d", open[0].ID), "%d rollouts are in progress: %s", len(open), strings.Join(list, ", "))
	}
	if found := LatestRollout(v.Status, id); found != nil {
		return found, nil
	}
	return nil, problem(api.Usage, "starling rollout ls", "rollout %d is neither in progress nor the latest rollout, which is %d", id, r.ID)
}

// FindRollout returns the rollout with this id if it is open or the most recent. An id of 0 selects
// the only open rollout, or the last rollout if none is open. FindRollout also searches the node's
// history, because after a restart the status may show only another component's rollout.
func (v *Operator) FindRollout(ctx context.Context, id uint64) (*node.RolloutView, error) {
	r, err := v.currentRollout(id)
	if err == nil || id == 0 {
		return r, err
	}
	d, unknown := v.Client.Rollout(ctx, id)
	if unknown != nil || d.Final {
		return nil, err
	}
	if c := v.Swarm().componentNamed(d.Component); c.Name != "" {
		d.From = c.Active
	}
	return &d.RolloutView, nil
}

// Manifest returns the manifest of an image, verified against its digest.
func (v *Operator) Manifest(ctx context.Context, d manifest.Digest) (*manifest.Manifest, error) {
	data, err := v.Client.Document(ctx, join.ManifestDocument, d.String())
	if err != nil {
		return nil, err
	}
	if manifest.Sum(data) != d {
		return nil, fmt.Errorf("manifest %s from the agent: %w", d.Short(), manifest.ErrDigest)
	}
	return manifest.Decode(data)
}

// FetchPlan returns the verified plan of a rollout.
func (v *Operator) FetchPlan(ctx context.Context, r *node.RolloutView) (p *rollout.Plan, err error) {
	data, err := v.Client.Document(ctx, join.PlanDocument, r.Plan)
	if err == nil {
		p, _, err = rollout.OpenPlan(data, v.Status.Swarm, v.Trust.Roles().Plan)
	}
	if err != nil {
		return nil, fmt.Errorf("read the plan of rollout %d: %w", r.ID, err)
	}
	return p, nil
}

func problem(code api.Code, hint, format string, args ...any) error {
	return &api.Problem{Schema: api.ProblemSchema, Code: code, Reason: fmt.Sprintf(format, args...), Next: hint}
}

// listRobots formats a set of robots for an error.
func listRobots(r *member.Roster, set member.Set) string {
	return human.JoinFirst(r.Names(set), 8, " ")
}

// ended returns the error for a wait that ended because ctx is done. The formatted message should
// describe the state in which the interrupted wait leaves the operation.
func ended(ctx context.Context, format string, args ...any) error {
	p := api.ProblemOf(ctx.Err())
	return problem(p.Code, p.Next, format, args...)
}
