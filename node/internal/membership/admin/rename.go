package admin

import (
	"context"
	"fmt"
	"regexp"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const (
	// RenameProtocol carries a member's request for a new name. The response is the assigned name.
	RenameProtocol = "/starling/rename/1"
	// MaxNameBytes limits the size of the request and the response.
	MaxNameBytes = 32
)

// HasName reports whether id equals name, or is name followed by the numeric suffix that a member
// gets when its requested name is already taken.
func HasName(id member.ID, name string) bool {
	return string(id) == name || regexp.MustCompile(`^`+regexp.QuoteMeta(human.Clip(name, 27))+`-\d+$`).MatchString(string(id))
}

// handleRename renames the requesting member. The caller has already checked that peer is a member.
func (ad *Service) handleRename(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	id, err := ad.rename(ctx, peer, string(request))
	return []byte(id), err
}

// rename signs a roster in which the member with the given key has the given name. If the name is
// taken, it adds a numeric suffix.
func (ad *Service) rename(ctx context.Context, key envelope.Key, name string) (id member.ID, err error) {
	if !manifest.ValidName(name) {
		return "", fmt.Errorf("%w: invalid name %q", model.ErrRequest, name)
	}
	err = ad.Do(ctx, func(ctx context.Context, v *verified.View) error {
		m := v.Roster.ByKey(key)
		if m == nil {
			return fmt.Errorf("%w: %s", model.ErrNoMember, key.Short())
		}
		if id = m.ID; HasName(id, name) {
			return nil
		}
		if stays, err := ad.Book.Overruled(key, name); stays || err != nil { // older builds request it even after replacing a member
			return err
		}
		next := nextRoster(v.Roster)
		id = freeName(v.Roster, name)
		next.Members[m.Index].ID = id
		if err := ad.SignRoster(ctx, v, next); err != nil {
			return err
		}
		ad.Log.Info("member renamed", "member", id, "before", m.ID)
		ad.History.Record(model.Event{Kind: "renamed", Member: string(id), Text: fmt.Sprintf("%s was renamed to %s", m.ID, id)})
		return nil
	})
	return id, err
}
