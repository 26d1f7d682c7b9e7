package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/wording"
)

// maxErrorBytes limits the text of an error that may quote another member's response.
const maxErrorBytes = 1 << 10

// Member returns the member to which a user's request is addressed. Errors wrap nodeerr.ErrNotReady or
// nodeerr.ErrNoMember.
func (rc *Client) Member(id member.ID) (*member.Member, error) {
	v := rc.Cluster.ReadyView()
	if v == nil || v.Roster == nil {
		return nil, nodeerr.ErrNotReady
	}
	if m := v.Roster.ByID(id); m != nil {
		return m, nil
	}
	names := lists.Map(v.Roster.Members, func(m member.Member) string { return string(m.ID) })
	if near := human.Nearest(string(id), names); near != "" && near != string(id) {
		return nil, fmt.Errorf("%w: %q; did you mean %s?", nodeerr.ErrNoMember, id, near)
	}
	return nil, fmt.Errorf("%w: %q", nodeerr.ErrNoMember, id)
}

// MemberForOperator is like Member, for a request that only an operator's node may send to another
// member. On any other node, the error wraps nodeerr.ErrNotOperator and states the rule.
func (rc *Client) MemberForOperator(id member.ID, rule string) (*member.Member, error) {
	m, err := rc.Member(id)
	if err == nil && m.Key != rc.Cluster.Key() && !rc.Cluster.IsOperator(rc.Cluster.Key()) {
		return nil, cause.Errorf(cause.Cause{Code: cause.OperatorsOnly, Detail: rule}, "%w: %s", nodeerr.ErrNotOperator, rule)
	}
	return m, err
}

// Refused returns the error for a member's refusal, whose reason must be safe to print. It wraps
// nodeerr.ErrRequest.
func Refused(by member.ID, reason string) error {
	return cause.Errorf(cause.Cause{Code: cause.MemberRefused, Robots: []string{string(by)}, Detail: reason}, "%w: %s refused: %s", nodeerr.ErrRequest, by, reason)
}

// InvalidResponse returns the error for a response that cannot be decoded.
func InvalidResponse(from member.ID, err error) error {
	return cause.Errorf(cause.Cause{Code: cause.InvalidResponse, Robots: []string{string(from)}}, "%s sent an invalid response: %s", from, human.OneLine(err.Error(), maxErrorBytes))
}

// DescribeFailure converts the error of a failed request into an error for users. The parameter who
// is the name of the member that the request was sent to.
func (rc *Client) DescribeFailure(ctx context.Context, who string, err error) error {
	unreachable := cause.Cause{Code: cause.MemberUnreachable, Robots: []string{who}}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, p2p.ErrRefused):
		return cause.Errorf(cause.Cause{Code: cause.OlderMember, Robots: []string{who}}, "%s %w", who, nodeerr.ErrNotSpoken)
	case errors.Is(err, ErrRateLimited):
		return cause.Errorf(unreachable, "%s %w: %w", who, nodeerr.ErrNoAnswer, ErrRateLimited)
	}
	rc.Log.Debug("cannot send a request to a member", "member", who, "err", err)
	return cause.Errorf(unreachable, "%s %w: %w", who, nodeerr.ErrNoAnswer, rc.WhyNoResponse(member.ID(who)))
}

// WhyNoResponse explains to users why a member does not respond. The error wraps nodeerr.ErrRelayLost if the
// failure of relays is the reason.
func (rc *Client) WhyNoResponse(id member.ID) error {
	const usual = "it is offline or unreachable, or its link is too slow"
	m, err := rc.Member(id)
	if err != nil || rc.LostRelays == nil {
		return errors.New(usual)
	}
	if lost := rc.LostRelays(m.Index); len(lost) > 0 {
		return fmt.Errorf("it %w, and %s", nodeerr.ErrRelayLost, wording.DescribeLostRelays(lost))
	}
	v := rc.Cluster.View()
	for _, i := range []member.Index{m.Index, v.Self} { // gossip takes seconds to detect a relay's failure
		if relays := rc.Cluster.Gossip.Relays(i); len(relays) == 1 && relays[0] != v.Self && relays[0] != m.Index {
			return fmt.Errorf("%s, or the only relay, %s, has failed", usual, v.NameOf(relays[0]))
		}
	}
	return errors.New(usual)
}

// WhyUnreachable returns a short explanation for users of why a connection to an address failed.
func WhyUnreachable(err error) string { return whyUnreachable(runtime.GOOS, err) }

func whyUnreachable(goos string, err error) string {
	switch {
	case goos == "darwin" && errors.Is(err, syscall.EHOSTUNREACH): // also the result of local network privacy
		return "is unreachable from this network, or macOS denies access (System Settings > Privacy & Security > Local Network)"
	case errors.Is(err, p2p.ErrBusy):
		return "is busy with other connections"
	case errors.Is(err, p2p.ErrNoCircuit):
		return "is offline (the member at its address cannot reach it)"
	case errors.Is(err, p2p.ErrWrongKey):
		return "responds with an unexpected key (another machine may have this address)"
	case errors.As(err, new(*net.DNSError)):
		return "cannot be found (its hostname does not resolve)"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "refuses the connection (Starling is not listening on that port)"
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return "is unreachable from this network"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return "does not respond (offline, or blocked by a firewall)"
	}
	return "does not respond as a member of this swarm"
}
