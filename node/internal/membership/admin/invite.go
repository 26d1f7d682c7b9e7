package admin

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

const (
	// DefaultInviteLife is how long an invite is valid by default.
	DefaultInviteLife = time.Hour
	// MaxInviteLife limits how long an invite is valid, because an invite is a credential.
	MaxInviteLife = 30 * 24 * time.Hour
)

// An InviteRequest holds the settings of a new invite.
type InviteRequest struct {
	// Labels are assigned to the robots that join with the invite.
	Labels map[string]string `json:"labels"`
	// Uses is how many robots may use the invite. Zero means one.
	Uses int `json:"uses"`
	// Seconds is how long the invite is valid. Zero means DefaultInviteLife.
	Seconds int64 `json:"seconds"`
	// Role is "robot" (or empty) or "base".
	Role   string `json:"role"`
	NoVote bool   `json:"no_vote"`
	// Addresses are the host:port addresses at which robots reach this node's bulk listener. If it
	// is empty, the node detects its own addresses.
	Addresses []string `json:"addresses"`
}

// Invite creates an invite, stores it in Book and returns it.
func (ad *Service) Invite(ctx context.Context, r InviteRequest) (*join.Invite, error) {
	var out *join.Invite
	err := ad.Do(ctx, func(_ context.Context, v *verified.View) error {
		i, err := ad.newInvite(v, r)
		if err != nil {
			return err
		}
		out = i
		return ad.Book.Add(i)
	})
	return out, err
}

func (ad *Service) newInvite(v *verified.View, r InviteRequest) (*join.Invite, error) {
	if err := v.CheckClock(); err != nil {
		return nil, err
	}
	if err := checkOrdinaryLabels(r.Labels); err != nil {
		return nil, err
	}
	life := cmp.Or(time.Duration(r.Seconds)*time.Second, DefaultInviteLife)
	if r.Seconds < 0 || r.Seconds > int64(MaxInviteLife/time.Second) {
		return nil, fmt.Errorf("%w: invalid invite lifetime of %.1f days: expected more than 0 and at most %d days", model.ErrRequest, life.Hours()/24, MaxInviteLife/(24*time.Hour))
	}
	role := member.Robot
	switch r.Role {
	case "", member.Robot.String():
	case member.Base.String():
		role = member.Base
	default:
		return nil, fmt.Errorf(`%w: invalid role %q: expected "robot" or "base"`, model.ErrRequest, r.Role)
	}
	if len(r.Addresses) == 0 {
		if r.Addresses = append(ad.RelayAddresses(), ad.Discovery.InviteAddresses(v)...); len(r.Addresses) == 0 {
			return nil, fmt.Errorf("%w: this machine has no network connection, so robots cannot reach it; connect it to the robots' network, or specify an address", model.ErrRequest)
		}
	}
	for _, a := range r.Addresses {
		if _, _, err := net.SplitHostPort(a); err != nil {
			return nil, fmt.Errorf("%w: invalid address %q: expected HOST:PORT", model.ErrRequest, a)
		}
	}
	i, err := join.New(join.Invite{
		Swarm: v.Swarm, Root: v.Root, Operator: ad.Cluster.Key(), Addrs: r.Addresses, Labels: r.Labels, Role: role, NoVote: r.NoVote,
		Expires: time.Now().Add(life).UTC().Truncate(time.Second), Uses: max(r.Uses, 1), Profile: ad.Cluster.Profile,
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", model.ErrRequest, err)
	}
	return i, nil
}
