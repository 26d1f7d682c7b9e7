package diagnostics

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/machine/hostpkg"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/model"
)

const packagesFormat = 2

// packagesProtocol queries a robot's system packages. Those of a robot that does not support it remain unknown.
var packagesProtocol = rpc.Method[packagesRequest, packagesResponse]{
	Name: "/starling/packages/2", Format: packagesFormat, MaxRequest: syspkg.MaxBytes + 256, MaxResponse: 2 << 20, Check: checkPackages,
	Fallback: &rpc.Method[packagesRequest, packagesResponse]{
		Name: "/starling/packages/1", Format: 1, MaxRequest: syspkg.MaxBytes + 256, MaxResponse: 1 << 20, Check: checkPackages,
	},
}

type packagesRequest struct {
	Format    uint   `cbor:"0,keyasint"`
	Component string `cbor:"1,keyasint,omitempty"`
	// Record is an encoded syspkg.Record. Without it, the robot uses the records of its own releases.
	Record    []byte `cbor:"2,keyasint,omitempty"`
	Reference bool   `cbor:"3,keyasint,omitempty"` // see hostpkg.Inspect
}

type packagesResponse struct {
	Format   uint              `cbor:"0,keyasint"`
	System   syspkg.System     `cbor:"1,keyasint"`           // for the request's record
	Releases []releasePackages `cbor:"2,keyasint,omitempty"` // if it had none
}

type releasePackages struct {
	Component string        `cbor:"0,keyasint"`
	Version   string        `cbor:"1,keyasint"`
	Record    []byte        `cbor:"2,keyasint"`
	System    syspkg.System `cbor:"3,keyasint"`
}

func checkPackages(a *packagesResponse) error {
	for _, r := range a.Releases {
		if !manifest.ValidName(r.Component) || !manifest.ValidVersion(r.Version) {
			return errors.New("invalid component or version")
		}
		if err := r.System.Check(); err != nil {
			return err
		}
	}
	return a.System.Check()
}

// Packages queries the system packages of robots.
type Packages struct {
	ip    *Inspector
	cache *inventory.Cache
}

// NewPackages returns a Packages that reads the records of images from cache.
func NewPackages(ip *Inspector, cache *inventory.Cache) *Packages { return &Packages{ip, cache} }

// PackagesProtocols lists the protocols that p serves.
func PackagesProtocols(p *Packages) []rpc.Protocol {
	all, slots := []rpc.Protocol{packagesProtocol.Serve(p.handle), packagesProtocol.Fallback.Serve(p.handleFormat1)}, new(rpc.Slots)
	for i := range all {
		all[i].Handler = slots.Serialize(all[i].Handler)
	}
	return all
}

// Query implements node.Packages.Query.
func (p *Packages) Query(ctx context.Context, q *model.PackagesRequest) (*model.PackagesResponse, error) {
	v := p.ip.Cluster.ReadyView()
	if v == nil || v.Roster == nil {
		return nil, nodeerr.ErrNotReady
	}
	var robots []member.Member
	for _, id := range q.Robots {
		m := v.Roster.ByID(id)
		if m == nil {
			return nil, fmt.Errorf("%w: %q", nodeerr.ErrNoMember, id)
		}
		robots = append(robots, *m)
	}
	record, err := p.record(ctx, q)
	if err != nil {
		return nil, err
	}
	out := &model.PackagesResponse{Schema: "starling.packages/v1", Record: syspkg.Record{Packages: []syspkg.Package{}}, Robots: map[member.ID]syspkg.System{}}
	if record == nil {
		return out, nil
	}
	if out.Record, err = syspkg.Decode(record); err != nil {
		return nil, err
	}
	request := packagesRequest{1, q.Component, record, q.Reference}
	if q.Reference {
		if len(robots) != 1 {
			return nil, fmt.Errorf("%w: a reference is a single robot", nodeerr.ErrRequest)
		}
		a, err := packagesProtocol.CallForUser(ctx, p.ip.RPC, &robots[0], request)
		if err == nil {
			out.Robots[robots[0].ID] = a.System
		}
		return out, err
	}
	responses, err := surveyRobots(ctx, p.ip, v, robots, "system packages", func(ctx context.Context, m *member.Member) (*packagesResponse, error) {
		return packagesProtocol.Call(ctx, p.ip.RPC, m.Key, request)
	})
	for id, a := range responses {
		out.Robots[id] = a.System
	}
	return out, err
}

// record returns the encoded record of a request, or nil if its image has none.
func (p *Packages) record(ctx context.Context, q *model.PackagesRequest) ([]byte, error) {
	if q.Record != nil {
		data, err := q.Record.Encode()
		if err != nil {
			return nil, fmt.Errorf("%w: %w", nodeerr.ErrRequest, err)
		}
		return data, nil
	}
	data, err := p.cache.ReadFile(q.Image, syspkg.File, syspkg.MaxBytes)
	if !errors.Is(err, inventory.ErrNotFound) {
		return data, err
	}
	m, err := p.ip.Documents.Manifest(ctx, q.Image)
	if err != nil || !slices.ContainsFunc(m.Entries, func(e manifest.Entry) bool { return e.Path == syspkg.File }) {
		return nil, err
	}
	return nil, fmt.Errorf("%w: this machine does not have the release's image", nodeerr.ErrRequest)
}

// Of implements node.Packages.Of.
func (p *Packages) Of(ctx context.Context, id member.ID) (*model.MemberPackages, error) {
	v := p.ip.Cluster.ReadyView()
	if v == nil || v.Roster == nil || v.Roster.ByID(id) == nil {
		return nil, fmt.Errorf("%w: %q", nodeerr.ErrNoMember, id)
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	a, err := packagesProtocol.CallForUser(ctx, p.ip.RPC, v.Roster.ByID(id), packagesRequest{Format: 1})
	if err != nil {
		return nil, err
	}
	out := &model.MemberPackages{Schema: "starling.member-packages/v1", Releases: []model.ReleasePackages{}}
	for _, r := range a.Releases {
		record, err := syspkg.Decode(r.Record)
		if err != nil {
			return nil, rpc.InvalidResponse(id, err)
		}
		if c := syspkg.Compare(record, r.System); len(c.Packages) > 0 {
			out.Releases = append(out.Releases, model.ReleasePackages{Component: r.Component, Version: r.Version, Comparison: c})
		}
	}
	return out, nil
}

func (p *Packages) handle(ctx context.Context, peer envelope.Key, q *packagesRequest) (*packagesResponse, error) {
	if q.Record == nil {
		return p.ownReleases(ctx)
	}
	if !p.ip.Cluster.IsOperator(peer) { // a record can probe any directory
		return nil, fmt.Errorf("%w: not an operator's node", nodeerr.ErrStranger)
	}
	record, err := syspkg.Decode(q.Record)
	if err != nil {
		return nil, err
	}
	a := &packagesResponse{Format: packagesFormat}
	if r := p.ip.Programs.Named(q.Component); r != nil {
		a.System, err = r.Packages().Inspect(ctx, record, r.Status().Committed.Digest, q.Reference)
	} else {
		a.System, err = hostpkg.Inspect(ctx, record, q.Reference)
	}
	return a, err
}

// handleFormat1 omits the fields that older builds cannot decode.
func (p *Packages) handleFormat1(ctx context.Context, peer envelope.Key, q *packagesRequest) (*packagesResponse, error) {
	a, err := p.handle(ctx, peer, q)
	if err != nil {
		return nil, err
	}
	older := func(s syspkg.System) syspkg.System {
		return syspkg.System{Dpkg: s.Dpkg, Distribution: s.Distribution, Versions: s.Versions, Libraries: s.Libraries, Owners: s.Owners}
	}
	a.Format, a.System = 1, older(a.System)
	for i := range a.Releases {
		a.Releases[i].System = older(a.Releases[i].System)
	}
	return a, nil
}

func (p *Packages) ownReleases(ctx context.Context) (*packagesResponse, error) {
	a := &packagesResponse{Format: packagesFormat}
	for _, r := range p.ip.Programs.Visible() {
		slots, err := r.Packages().InSlots()
		if err != nil {
			return nil, err
		}
		for _, s := range slots {
			system, err := r.Packages().Inspect(ctx, s.Record, s.Release.Digest, false)
			record, invalid := s.Record.Encode()
			if err = errors.Join(err, invalid); err != nil {
				return nil, err
			}
			a.Releases = append(a.Releases, releasePackages{r.Name(), s.Release.Version, record, system})
		}
	}
	return a, nil
}
