package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/join"
)

const (
	// maxBody limits every request body. The largest is trust metadata.
	maxBody = trust.MaxBundleBytes
	// maxJSON limits a JSON request body.
	maxJSON = 64 << 10
	// decisionTimeout limits the wait for a decision to be applied.
	decisionTimeout = time.Minute
	// publishTimeout limits the wait for new trust metadata to reach the voters.
	publishTimeout = 10 * time.Second
	// pingTimeout limits the node's internal health check.
	pingTimeout = 2 * time.Second
)

// DoneSchema is the schema of an Outcome.
const DoneSchema = "starling.done/v1"

// An Outcome is the response to a request that returns no other data.
type Outcome struct {
	Schema string `json:"schema"`
	Text   string `json:"text"`
	// Published is true if the voters have received the trust metadata.
	Published bool `json:"published,omitempty"`
}

// An Imported is the response to an import request.
type Imported struct {
	Schema  string           `json:"schema"`
	Release node.ReleaseName `json:"release"`
	Packs   int              `json:"packs"` // number of the file's delta packs that the node serves
	Text    string           `json:"text"`
}

// Health reports whether the node's goroutines are responsive.
type Health struct {
	Schema string `json:"schema"`
	OK     bool   `json:"ok"`
	Joined bool   `json:"joined"`
	Text   string `json:"text"`
}

// readBody buffers the whole request body before the handler runs. The read deadline then applies
// to the body only, and the handler may take longer.
func readBody(w http.ResponseWriter, r *http.Request) error {
	if r.Method != http.MethodPost {
		return nil
	}
	rc := http.NewResponseController(w)
	if err := rc.SetReadDeadline(time.Now().Add(bodyTimeout)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		return fmt.Errorf("read the body: %w", err)
	}
	r.Body = io.NopCloser(bytes.NewReader(data))
	if err := rc.SetReadDeadline(time.Time{}); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	return nil
}

// bodyBytes returns the request body, or an error if it is longer than limit.
func bodyBytes(r *http.Request, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r.Body, limit+1))
	if err == nil && int64(len(data)) > limit {
		return nil, &http.MaxBytesError{Limit: limit}
	}
	return data, err
}

// decodeJSON decodes the request body into v and rejects unknown fields.
func decodeJSON(r *http.Request, v any) error {
	data, err := bodyBytes(r, maxJSON)
	if err != nil {
		return err
	}
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	if err := dec.Decode(v); err != nil {
		return fmt.Errorf("%w: invalid JSON body: %w", node.ErrRequest, err)
	}
	return nil
}

// A handler returns the response to a request: raw bytes, or a value to encode as JSON.
type handler func(r *http.Request) (any, error)

// withJSON returns a handler that decodes the request body and passes it to f.
func withJSON[Q any](f func(*http.Request, Q) (any, error)) handler {
	return func(r *http.Request) (any, error) {
		var q Q
		if err := decodeJSON(r, &q); err != nil {
			return nil, err
		}
		return f(r, q)
	}
}

// withBytes returns a handler that reads a request body of at most limit bytes and passes it to f.
func withBytes(limit int64, f func(*http.Request, []byte) (any, error)) handler {
	return func(r *http.Request) (any, error) {
		data, err := bodyBytes(r, limit)
		if err != nil {
			return nil, err
		}
		return f(r, data)
	}
}

// forward passes the argument of a request, such as its body, to a method of the node.
func forward[Q, R any](f func(context.Context, Q) (R, error)) func(*http.Request, Q) (any, error) {
	return func(r *http.Request, q Q) (any, error) { return f(r.Context(), q) }
}

// withRollout passes the rollout ID in the request's path to f.
func withRollout(f func(*http.Request, uint64) (any, error)) handler {
	return func(r *http.Request) (any, error) {
		id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
		if err != nil {
			return nil, fmt.Errorf("%w: invalid rollout %q: expected a number", node.ErrRequest, r.PathValue("id"))
		}
		return f(r, id)
	}
}

// outcome returns the response to an operation that has ended with err. text describes its success.
func outcome(err error, text string) (any, error) {
	return &Outcome{Schema: DoneSchema, Text: text}, err
}

// A nodeDoc is the response that describes one member.
type nodeDoc struct {
	Schema string `json:"schema"`
	*node.NodeView
}

func (s *Server) getNode(r *http.Request) (any, error) {
	w, err := s.n.NodeByID(member.ID(r.PathValue("id")))
	if err != nil {
		return nil, err
	}
	return nodeDoc{"starling.node/v1", w}, nil
}

func (s *Server) getExplain(r *http.Request) (any, error) {
	x, err := s.n.Explain(r.FormValue("node"))
	if err == nil && r.FormValue("node") == "" {
		x.Details = slices.Insert(x.Details, 0, s.n.ExplainMetrics(r.Context())...)
	}
	return x, err
}

func (s *Server) getDocument(r *http.Request) (any, error) {
	data, err := s.n.Document(r.Context(), join.DocumentKind(r.PathValue("kind")), r.PathValue("digest"))
	return raw(data), err
}

func (s *Server) getHealth(r *http.Request) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), pingTimeout)
	defer cancel()
	h := &Health{Schema: "starling.health/v1", OK: true, Joined: s.n.View() != nil, Text: "the node is responding"}
	if err := s.n.Ping(ctx); err != nil {
		h.OK, h.Text = false, err.Error()
	}
	return h, nil
}

// postDecision proposes a signed decision and responds when it is applied.
func (s *Server) postDecision(r *http.Request, data []byte) (any, error) {
	d, err := rollout.DecodeDecision(data)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), decisionTimeout)
	defer cancel()
	return outcome(s.n.Propose(ctx, d), fmt.Sprintf("the voters have applied the request (type %q)", d.Kind))
}

// postLevel proposes raising the swarm's feature level. Unlike the requests of postDecision, this
// request carries no signature. It therefore has its own route, which only root and the user that
// runs the node may use.
func (s *Server) postLevel(r *http.Request, q levelRequest) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), decisionTimeout)
	defer cancel()
	if err := s.n.RaiseLevel(ctx, q.Level); err != nil {
		p := ProblemOf(err)
		if errors.Is(err, node.ErrProposal) {
			p.Next = "starling status"
		}
		return nil, p
	}
	return &Outcome{Schema: DoneSchema, Text: fmt.Sprintf("the voters have accepted feature level %d", q.Level)}, nil
}

func (s *Server) postPower(r *http.Request, q powerRequest) (any, error) {
	return outcome(s.n.SetIntermittentPower(r.Context(), q.Intermittent), "the power mode is stored in the member list")
}

func (s *Server) postTrust(r *http.Request, data []byte) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), publishTimeout)
	defer cancel()
	published, err := s.n.TakeTrust(ctx, data)
	if err != nil {
		return nil, err
	}
	out := &Outcome{Schema: DoneSchema, Published: published, Text: "the trust metadata is stored on this node and will be published when a quorum of voters is reachable"}
	if published {
		out.Text = "the trust metadata is published"
	}
	return out, nil
}

func (s *Server) postImport(r *http.Request, q importRequest) (any, error) {
	in, err := s.n.Import(r.Context(), q.Path)
	if err != nil {
		return nil, err
	}
	rel := in.Release
	return &Imported{
		Schema: "starling.imported/v1", Text: in.Text, Packs: in.Packs,
		Release: node.ReleaseName{Component: rel.Component, Version: rel.Version, Counter: rel.Counter, Digest: rel.Digest()},
	}, nil
}

func (s *Server) postPack(r *http.Request, q packRequest) (any, error) {
	if q.Beside {
		return s.n.PackBeside(r.Context(), q.From, q.To)
	}
	return s.n.Pack(r.Context(), q.From, q.To)
}

// packRequest identifies two releases by their digests.
type packRequest struct {
	From manifest.Digest `json:"from"`
	To   manifest.Digest `json:"to"`
	// Beside builds the packs in the background, so that the response arrives within a second.
	Beside bool `json:"beside,omitempty"`
}

func (s *Server) postLabels(r *http.Request, q labelsRequest) (any, error) {
	id := member.ID(r.PathValue("id"))
	was := s.labelsOf(id)
	if err := s.n.SetLabels(r.Context(), id, q.Labels); err != nil {
		return nil, err
	}
	text := fmt.Sprintf("labels of %s: %s", id, cmp.Or(human.FormatLabels(s.labelsOf(id)), "none"))
	for _, k := range slices.Sorted(maps.Keys(q.Labels)) {
		if q.Labels[k] == "" && was[k] == "" {
			text += fmt.Sprintf(" (label %s was not set)", k)
		}
	}
	return &Outcome{Schema: DoneSchema, Text: text}, nil
}

// labelsOf returns the labels of a member, or nil if no member has that name.
func (s *Server) labelsOf(id member.ID) map[string]string {
	if v := s.n.View(); v != nil && v.Roster != nil {
		if m := v.Roster.ByID(id); m != nil {
			return policy.OrdinaryLabels(m.Labels)
		}
	}
	return nil
}

func (s *Server) postRevoke(r *http.Request) (any, error) {
	return s.n.Revoke(r.Context(), member.ID(r.PathValue("id")))
}

func (s *Server) postBegin(r *http.Request, q beginRequest) (any, error) {
	if q.Renew {
		if err := s.n.Renew(r.Context()); err != nil {
			return nil, err
		}
		o := s.n.View().Order
		return &Outcome{Schema: DoneSchema, Text: "re-bootstrapping the swarm with the same " + human.Count(len(o.Electorate.Voters), "voter")}, nil
	}
	if q.After > 0 {
		return outcome(s.n.BeginAnew(r.Context(), q.After, q.Voters), "re-bootstrapping the swarm with "+human.Count(q.Voters, "voter"))
	}
	return outcome(s.n.Begin(r.Context(), q.Voters), "bootstrapping the swarm with "+human.Count(q.Voters, "voter"))
}

func (s *Server) postReach(r *http.Request, q reachRequest) (any, error) {
	return s.n.Reach(r.Context(), q.Address)
}

func (s *Server) postConditions(r *http.Request, q node.ConditionsRequest) (any, error) {
	return s.n.SetConditions(q)
}

func (s *Server) postRollback(r *http.Request, q rollbackRequest) (any, error) {
	return s.n.Rollback(r.Context(), q.Component, q.Reason)
}

// postHandover responds with the data that a new operator's node needs to join the swarm. It only
// reads, but uses POST to restrict access: the response is secret, and any user in the socket's
// Unix group may send GET requests.
func (s *Server) postHandover(r *http.Request) (any, error) {
	export := s.n.Handover
	if r.URL.Query().Get("format") == "2" {
		export = s.n.HandoverWithState
	}
	h, err := export(r.Context())
	if err != nil {
		return nil, err
	}
	return raw(canonical.Encode(h)), nil
}

func (s *Server) postPublish(r *http.Request, data []byte) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), decisionTimeout)
	defer cancel()
	if err := s.n.Publish(ctx, data); err != nil {
		return nil, err
	}
	return &Outcome{Schema: DoneSchema, Published: true, Text: "the documents are published"}, nil
}

// boolParameter parses an optional query parameter.
func boolParameter(r *http.Request, name string) (bool, error) {
	text := r.FormValue(name)
	if is, ok := human.Bool(text); ok || text == "" {
		return is, nil
	}
	is, err := strconv.ParseBool(text) // also accept 1 and 0
	if err != nil {
		return false, fmt.Errorf("%w: %s=%s: expected true or false", node.ErrRequest, name, text)
	}
	return is, nil
}
