package diagnostics

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/model"
)

const (
	diskSpaceFormat = 1
	// maxDiskSpaceMessageBytes limits the size of the request and the response.
	maxDiskSpaceMessageBytes = 256
)

// diskSpaceProtocol queries whether a robot has enough disk space for an image. The space of a robot
// that does not support it remains unknown.
var diskSpaceProtocol = rpc.Method[diskSpaceRequest, diskSpaceResponse]{
	Name: "/starling/room/1", Format: diskSpaceFormat, MaxRequest: maxDiskSpaceMessageBytes, MaxResponse: maxDiskSpaceMessageBytes,
	Idempotent: true, Check: checkDiskSpace,
}

// maxDiskBytes is larger than any disk, and small enough to add without overflow.
const maxDiskBytes = 1 << 61

type diskSpaceRequest struct {
	Format    uint            `cbor:"0,keyasint"`
	Component string          `cbor:"1,keyasint"`
	Image     manifest.Digest `cbor:"2,keyasint"` // the robot may already have part of the image
	Bytes     uint64          `cbor:"3,keyasint"` // the size of the image
}

type diskSpaceResponse struct {
	Format  uint   `cbor:"0,keyasint"`
	Lack    uint64 `cbor:"1,keyasint"` // bytes that must be freed first; 0 if there is enough space
	Reserve uint64 `cbor:"2,keyasint"` // bytes that images may not use
}

// Room checks the disk space of all online robots for which a release has a variant. The release
// need not be signed yet. Room omits robots that do not respond within a few seconds or do not
// support the request.
func (ip *Inspector) Room(ctx context.Context, rel *manifest.Release) (*model.Room, error) {
	if !ip.Cluster.IsReady() {
		return nil, nodeerr.ErrNotReady
	}
	out := &model.Room{Schema: model.RoomSchema, Component: rel.Component, Version: rel.Version, Robots: []model.RobotRoom{}}
	v := ip.Cluster.View()
	if v.Roster == nil {
		return out, nil
	}
	robots := slices.DeleteFunc(v.Roster.Robots(), func(m member.Member) bool { return rel.For(m.Labels) == nil })
	answers, err := surveyRobots(ctx, ip, v, robots, "disk space", func(ctx context.Context, m *member.Member) (*diskSpaceResponse, error) {
		w := rel.For(m.Labels)
		return diskSpaceProtocol.Call(ctx, ip.RPC, m.Key, diskSpaceRequest{diskSpaceFormat, rel.Component, w.Manifest, w.Bytes})
	})
	if err != nil {
		return nil, err
	}
	for _, m := range robots {
		if a := answers[m.ID]; a != nil {
			out.Robots = append(out.Robots, model.RobotRoom{ID: m.ID, LackBytes: int64(a.Lack), ReserveBytes: int64(a.Reserve)})
		}
	}
	return out, nil
}

func checkDiskSpace(a *diskSpaceResponse) error {
	if a.Lack > maxDiskBytes || a.Reserve > maxDiskBytes {
		return errors.New("node: implausible disk size in the response")
	}
	return nil
}

// handleDiskSpace checks whether the disk has space for an image, and responds with the result. The
// check is the same that a download of the image would run now. It is expensive, because it scans
// the files that would be replaced, so each member may have only one request in progress.
//
// A response also shows that the robot has the component, or would let a release add it.
func (ip *Inspector) handleDiskSpace(ctx context.Context, peer envelope.Key, q *diskSpaceRequest) (*diskSpaceResponse, error) {
	if q.Component == fleetconfig.Component && ip.Programs.RunConfig != nil { // it may not be open yet, and its image is small
		return &diskSpaceResponse{Format: diskSpaceFormat, Reserve: uint64(ip.ReserveBytes)}, nil
	}
	check := func(_ manifest.Digest, bytes int64) error {
		return store.Admit(string(ip.Cluster.Dir), store.WithHeadroom(bytes), ip.ReserveBytes)
	}
	if r, err := ip.Programs.Find(q.Component); err == nil {
		check = r.CheckSpace
	} else if !ip.CanAdd(q.Component) {
		return nil, err
	}
	done, err := ip.RPC.Inspections.Acquire(ctx, peer)
	if err != nil {
		return nil, err
	}
	defer done()
	a := diskSpaceResponse{Format: diskSpaceFormat, Reserve: uint64(ip.ReserveBytes)}
	err = check(q.Image, int64(min(q.Bytes, maxDiskBytes)))
	var full *store.SpaceError
	switch {
	case errors.As(err, &full):
		a.Lack = uint64(full.Lack())
	case err != nil:
		return nil, err
	default:
		ip.Documents.ExpectImage(peer, q.Image)
	}
	return &a, nil
}
