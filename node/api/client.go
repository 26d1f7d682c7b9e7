package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/join"
)

// maxResponseBytes limits the size of a response body. The largest responses are a manifest, and
// the list of a thousand members with their reports.
const maxResponseBytes = 64 << 20

// A Client sends requests to the node behind one socket. It is safe for concurrent use. Every error
// that its methods return is a *Problem.
type Client struct {
	path    string
	http    *http.Client
	changed atomic.Bool
}

// Dial returns a client for the unix socket at path, which may have the prefix "unix:". It does not
// connect until the first request.
func Dial(path string) *Client {
	path = strings.TrimPrefix(path, "unix:")
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		conn, err := d.DialContext(ctx, "unix", path)
		if err != nil {
			spare, closed := d.DialContext(ctx, "unix", Spare(path))
			if closed == nil || errors.Is(closed, fs.ErrPermission) {
				return spare, closed
			}
		}
		return conn, err
	}
	return DialFunc(path, dial)
}

// DialFunc is like Dial, but connects with the given function. The name appears in error messages.
func DialFunc(name string, dial func(ctx context.Context, network, address string) (net.Conn, error)) *Client {
	return &Client{path: name, http: &http.Client{Transport: &http.Transport{DialContext: dial, MaxIdleConns: 2}}}
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Changed reports whether this client has successfully sent any request that may modify state.
func (c *Client) Changed() bool { return c.changed.Load() }

// Status returns the state of the swarm as the node sees it.
func (c *Client) Status(ctx context.Context) (*node.Status, error) {
	s, err := get[node.Status](ctx, c, "/v1/status")
	if err == nil && !s.Joined && s.NotJoined == nil {
		s.NotJoined = new(legacy.NotJoined(s.Text))
	}
	return s, err
}

// Nodes returns the members of the roster.
func (c *Client) Nodes(ctx context.Context) (*node.Nodes, error) {
	return get[node.Nodes](ctx, c, "/v1/nodes")
}

// Node returns one member.
func (c *Client) Node(ctx context.Context, id member.ID) (*node.NodeView, error) {
	return get[node.NodeView](ctx, c, "/v1/nodes/"+url.PathEscape(string(id)))
}

// Releases returns the releases that the owner has signed.
func (c *Client) Releases(ctx context.Context) (*node.Releases, error) {
	return get[node.Releases](ctx, c, "/v1/releases")
}

// Rollouts returns the rollouts known to the node.
func (c *Client) Rollouts(ctx context.Context) (*node.Rollouts, error) {
	return get[node.Rollouts](ctx, c, "/v1/rollouts")
}

// Rollout returns one rollout with its history.
func (c *Client) Rollout(ctx context.Context, id uint64) (*node.RolloutDetail, error) {
	return get[node.RolloutDetail](ctx, c, "/v1/rollouts/"+strconv.FormatUint(id, 10))
}

// Explain returns the reasons for the current state of the node with the given id. If id is empty,
// it returns the reasons for the state of the latest rollout.
func (c *Client) Explain(ctx context.Context, id member.ID) (*node.Explanation, error) {
	return get[node.Explanation](ctx, c, "/v1/explain?node="+url.QueryEscape(string(id)))
}

// Health reports whether the node's goroutines are responsive.
func (c *Client) Health(ctx context.Context) (*Health, error) {
	return get[Health](ctx, c, "/v1/health")
}

// Trust returns the encoded trust metadata that the node has verified.
func (c *Client) Trust(ctx context.Context) ([]byte, error) {
	return c.do(ctx, http.MethodGet, "/v1/trust", "", nil)
}

// Roster returns the signed roster that the node has verified.
func (c *Client) Roster(ctx context.Context) ([]byte, error) {
	return c.do(ctx, http.MethodGet, "/v1/roster", "", nil)
}

// Document returns the document with the given digest. The node fetches it from another member if
// necessary.
func (c *Client) Document(ctx context.Context, kind join.DocumentKind, digest string) ([]byte, error) {
	return c.do(ctx, http.MethodGet, "/v1/documents/"+url.PathEscape(string(kind))+"/"+url.PathEscape(digest), "", nil)
}

// Propose submits a signed decision to the swarm and waits until it is applied.
func (c *Client) Propose(ctx context.Context, d *rollout.Decision) (*Outcome, error) {
	return send[Outcome](ctx, c, "/v1/decisions", d.Encode())
}

// RaiseLevel makes an operator's node propose raising the swarm's feature level. The given level
// must be the next level above the current level. RaiseLevel waits until the voters have decided.
// The change cannot be undone.
func (c *Client) RaiseLevel(ctx context.Context, level uint) (*Outcome, error) {
	return post[Outcome](ctx, c, "/v1/level", map[string]uint{"level": level})
}

// SetIntermittentPower makes an operator's node declare whether the robots' power is cut routinely.
func (c *Client) SetIntermittentPower(ctx context.Context, intermittent bool) (*Outcome, error) {
	return post[Outcome](ctx, c, "/v1/power", powerRequest{Intermittent: intermittent})
}

// PublishTrust sends new trust metadata to an operator's node, which publishes it.
func (c *Client) PublishTrust(ctx context.Context, bundle []byte) (*Outcome, error) {
	return send[Outcome](ctx, c, "/v1/trust", bundle)
}

// Publish submits documents that an operator has signed, together with the signed decision that
// puts them into effect. The client's node may be any member of the swarm.
func (c *Client) Publish(ctx context.Context, p *node.Publication) (*Outcome, error) {
	return send[Outcome](ctx, c, "/v1/publish", canonical.Encode(p))
}

// Handover returns the data that a new operator's node needs to join the swarm. The result is
// secret.
func (c *Client) Handover(ctx context.Context) (*node.Handover, error) {
	return c.handover(ctx, "/v1/handover")
}

// HandoverWithState returns the input of a key rotation; see node.Node.HandoverWithState. An older
// agent omits the state.
func (c *Client) HandoverWithState(ctx context.Context) (*node.Handover, error) {
	return c.handover(ctx, "/v1/handover?format=2")
}

func (c *Client) handover(ctx context.Context, path string) (*node.Handover, error) {
	data, err := c.do(ctx, http.MethodPost, path, "application/json", []byte("{}"))
	if err != nil {
		return nil, err
	}
	var h node.Handover
	if err := canonical.DecodeFormat(data, node.MaxPublicationBytes, "handover", 2, &h); err != nil {
		return nil, ProblemOf(err)
	}
	return &h, nil
}

// Halt distributes a signed halt token, which either freezes or unfreezes updates.
func (c *Client) Halt(ctx context.Context, token []byte) (*node.Halting, error) {
	return send[node.Halting](ctx, c, "/v1/halt", token)
}

// Withdraw distributes a signed rollout.Withdrawal, which is a rollback that needs no quorum.
func (c *Client) Withdraw(ctx context.Context, sealed []byte) (*node.RollbackDelivery, error) {
	return send[node.RollbackDelivery](ctx, c, "/v1/withdrawals", sealed)
}

// Import imports the images of a .star file. The node must be able to read the file.
func (c *Client) Import(ctx context.Context, path string) (*Imported, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, ProblemOf(err)
	}
	return post[Imported](ctx, c, "/v1/import", map[string]string{"path": path})
}

// Pack makes the node build and serve the delta packs (binary differences) between two releases,
// given by their digests.
func (c *Client) Pack(ctx context.Context, from, to manifest.Digest) (*node.Packs, error) {
	return post[node.Packs](ctx, c, "/v1/packs", packRequest{From: from, To: to})
}

// Works returns the progress of the node's long-running operations.
func (c *Client) Works(ctx context.Context) (*node.Works, error) {
	return get[node.Works](ctx, c, "/v1/work")
}

// PackBeside is like Pack, but makes the node build the delta packs in the background. The response
// lists the packs if they are ready within a second.
func (c *Client) PackBeside(ctx context.Context, from, to manifest.Digest) (*node.Packs, error) {
	return post[node.Packs](ctx, c, "/v1/packs", packRequest{From: from, To: to, Beside: true})
}

// Invite creates an invite and records it on the operator's node.
func (c *Client) Invite(ctx context.Context, q node.InviteRequest) (*join.Invite, error) {
	return post[join.Invite](ctx, c, "/v1/invites", q)
}

// SetLabels changes a member's labels. An empty value removes the label.
func (c *Client) SetLabels(ctx context.Context, id member.ID, labels map[string]string) (*Outcome, error) {
	return post[Outcome](ctx, c, "/v1/nodes/"+url.PathEscape(string(id))+"/labels", map[string]any{"labels": labels})
}

// Revoke permanently removes a member from the swarm.
func (c *Client) Revoke(ctx context.Context, id member.ID) (*node.Revocation, error) {
	return post[node.Revocation](ctx, c, "/v1/nodes/"+url.PathEscape(string(id))+"/revoke", struct{}{})
}

// Begin bootstraps the swarm: it starts generation 1 with the given number of voters.
func (c *Client) Begin(ctx context.Context, voters int) (*Outcome, error) {
	return post[Outcome](ctx, c, "/v1/begin", map[string]int{"voters": voters})
}

// BeginAnew re-bootstraps the swarm: it ends a generation that has lost its quorum and starts the
// next.
func (c *Client) BeginAnew(ctx context.Context, after uint32, voters int) (*Outcome, error) {
	return post[Outcome](ctx, c, "/v1/begin", map[string]int{"voters": voters, "after": int(after)})
}

// Renew starts the swarm's next generation with the same voters. It is needed because a generation
// allows only a limited number of voter changes.
func (c *Client) Renew(ctx context.Context) (*Outcome, error) {
	return post[Outcome](ctx, c, "/v1/begin", map[string]bool{"renew": true})
}

// Gate returns the state of a component's update lock.
func (c *Client) Gate(ctx context.Context, component string) (*node.GateView, error) {
	return get[node.GateView](ctx, c, "/v1/gate?component="+url.QueryEscape(component))
}

// Reach makes the node contact the member at the given address, and returns that member's identity.
// The address is either a host, or the host:port of the member's gossip listener.
func (c *Client) Reach(ctx context.Context, address string) (*node.Reached, error) {
	return post[node.Reached](ctx, c, "/v1/reach", map[string]string{"address": address})
}

// SetGate changes a component's update lock and returns the lock's new state. The request does one
// of three things: it permits updates, it blocks updates with a hold, or it cancels an earlier
// permit or hold.
func (c *Client) SetGate(ctx context.Context, q node.GateRequest) (*node.GateView, error) {
	return post[node.GateView](ctx, c, "/v1/gate", q)
}

// Conditions returns the conditions under which this robot downloads images.
func (c *Client) Conditions(ctx context.Context) (*node.Conditions, error) {
	return get[node.Conditions](ctx, c, "/v1/conditions")
}

// SetConditions sets download conditions of this robot for a limited time.
func (c *Client) SetConditions(ctx context.Context, q node.ConditionsRequest) (*node.Conditions, error) {
	return post[node.Conditions](ctx, c, "/v1/conditions", q)
}

// Rollback manually rolls a component of this robot back to its previous release.
func (c *Client) Rollback(ctx context.Context, component, reason string) (*node.ComponentView, error) {
	return post[node.ComponentView](ctx, c, "/v1/rollback", map[string]string{"component": component, "reason": reason})
}

// SetProgram stops or starts a component's program on this robot, and waits until that is done.
func (c *Client) SetProgram(ctx context.Context, q node.ProgramRequest) (*node.ComponentView, error) {
	return post[node.ComponentView](ctx, c, "/v1/program", q)
}

func get[T any](ctx context.Context, c *Client, path string) (*T, error) {
	data, err := c.do(ctx, http.MethodGet, path, "", nil)
	return parse[T](data, err)
}

func post[T any](ctx context.Context, c *Client, path string, in any) (*T, error) {
	data, err := json.Marshal(in)
	if err != nil {
		return nil, ProblemOf(err)
	}
	data, err = c.do(ctx, http.MethodPost, path, "application/json", data)
	return parse[T](data, err)
}

func send[T any](ctx context.Context, c *Client, path string, in []byte) (*T, error) {
	data, err := c.do(ctx, http.MethodPost, path, "application/octet-stream", in)
	return parse[T](data, err)
}

func parse[T any](data []byte, err error) (*T, error) {
	if err != nil {
		return nil, err
	}
	var v T
	if err := json.Unmarshal(data, &v); err != nil {
		return nil, ProblemOf(fmt.Errorf("cannot decode the agent's response: %w", err))
	}
	return &v, nil
}

// do is like roundTrip, but also records a successful POST request, so that the method Changed
// reports true.
func (c *Client) do(ctx context.Context, method, path, kind string, in []byte) ([]byte, error) {
	data, err := c.roundTrip(ctx, method, path, kind, in)
	if err == nil && method == http.MethodPost {
		c.changed.Store(true)
	}
	return data, err
}

// roundTrip sends a request and returns the body of a successful response.
func (c *Client) roundTrip(ctx context.Context, method, path, kind string, in []byte) ([]byte, error) {
	resp, err := c.open(ctx, method, path, kind, in)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return nil, c.connectionProblem(ctx, err)
	}
	return data, nil
}

// open sends a request and returns the response if it is successful. The caller closes the body.
func (c *Client) open(ctx context.Context, method, path, kind string, in []byte) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://localhost"+path, bytes.NewReader(in))
	if err != nil {
		return nil, ProblemOf(err)
	}
	if kind != "" {
		req.Header.Set("Content-Type", kind)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, c.connectionProblem(ctx, err)
	}
	if resp.StatusCode == http.StatusOK || strings.HasPrefix(path, "/v1/health") {
		return resp, nil
	}
	defer resp.Body.Close()
	return nil, readProblem(resp)
}

// connectionProblem converts a connection error into a Problem.
func (c *Client) connectionProblem(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ProblemOf(ctx.Err())
	}
	reason := "lost the connection to the agent: " + err.Error()
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		reason = "cannot connect to the agent at " + c.path + ": " + op.Err.Error()
	}
	return &Problem{
		Schema: ProblemSchema, Code: Unreachable, Reason: reason, err: err,
		Next: "start the agent (starling agent, or on a robot: systemctl start starlingd), or pass its socket with --addr",
	}
}
