// Package api is the local API of a node: HTTP over a unix socket, with JSON requests and responses
// and two event streams. A robot's own program should use the smaller client in package node/robot.
//
//	GET  /v1/status /v1/nodes /v1/nodes/{id} /v1/releases /v1/health
//	GET  /v1/rollouts /v1/rollouts/{id} /v1/explain?node=ID
//	GET  /v1/nodes/{id}/own /v1/nodes/{id}/links               (requested from that member)
//	GET  /v1/nodes/{id}/packages; POST /v1/packages            (requested from robots)
//	GET  /v1/nodes/{id}/retry?component=C; POST the same path  (requested from that robot)
//	GET  /v1/checkup?node=ID /v1/delivery                      (probes other members)
//	GET  /v1/rollouts/{id}/course                              (requested from a voter)
//	GET  /v1/departure                                         (queries the base stations)
//	GET  /v1/store /v1/releases/{component}/{version}/bundle?packs=BOOL (the bundle is binary)
//	GET  /v1/trust /v1/roster /v1/documents/{kind}/{digest}    (binary)
//	GET  /v1/fleet-config/{version}                            (binary)
//	GET  /v1/events?since=N    (SSE; id = number, Last-Event-ID, event "gap")
//	GET  /v1/watch             (SSE; the full status after each change)
//	GET  /v1/gate?component=C /v1/conditions /v1/alerts /v1/robot?after=TAG
//	GET  /v1/metrics?node=ID&day=BOOL /v1/facts; POST /v1/metrics
//	POST /v1/room                                              (an encoded release)
//	POST /v1/decisions /v1/trust /v1/halt /v1/withdrawals /v1/publish /v1/succession (signed, binary)
//	POST /v1/import /v1/packs /v1/invites /v1/begin /v1/voters /v1/catch-up /v1/gate /v1/conditions /v1/rollback /v1/program
//	POST /v1/power /v1/alerts/test /v1/store/verify /v1/store/gc /v1/releases/{component}/{version}/rm
//	POST /v1/nodes/{id}/labels /v1/nodes/{id}/revoke /v1/nodes/{id}/replace /v1/reach /v1/handover /v1/level /v1/operator-key
//	POST /v1/nodes/{id}/program/ticket; POST /v1/nodes/{id}/program (signed, binary)
//	POST /v1/logs /v1/preserve /v1/variables                   (read-only, but may return secrets)
//
// Any process that can open the socket may send GET requests. A request that changes the swarm
// either carries a signature, which the swarm verifies, or needs the operator's key, which only an
// operator's node has. The socket's permissions therefore protect this robot only. The group
// configured as api_group has fewer rights than the machine's owner; see Share.
//
// The body of every error response is a Problem.
package api

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
)

const (
	// headerTimeout and bodyTimeout limit the time to receive a request.
	headerTimeout = 5 * time.Second
	bodyTimeout   = 30 * time.Second
	// writeTimeout limits the time to write one event.
	writeTimeout = 10 * time.Second
	// shutdownTimeout is how long requests in progress may continue during shutdown.
	shutdownTimeout = 2 * time.Second
)

// Options configures a Server. The zero value is valid.
type Options struct {
	// Hosts lists the Host headers that are accepted in addition to localhost, for proxies that
	// forward to the socket.
	Hosts []string
	// Shared must be set if the socket is open to a group (see Share). Callers other than the
	// machine's owner may then only read, and send the requests that a robot's program needs.
	Shared bool
	// Component, if set, restricts the server to what the program of that component needs: its own update
	// lock, the robot's state, download conditions, and recording metrics.
	Component string
	Log       *slog.Logger // nil disables logging
	// Alerts provides this node's alerts. If it is nil, the alert routes return an error.
	Alerts Alerter
}

// A Server serves the API of one node. It is safe for concurrent use.
type Server struct {
	n    *node.Node
	opts Options
	log  *slog.Logger
	mux  *router
}

// New returns a Server for n. It starts no goroutines.
func New(n *node.Node, opts Options) *Server {
	s := &Server{n: n, opts: opts, log: cmp.Or(opts.Log, slog.New(slog.DiscardHandler)), mux: &router{}}
	s.routes()
	return s
}

// Serve accepts requests on l until ctx ends. It then ends the event streams, closes l and returns
// nil. If Serve stops for any other reason, it returns an error.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	srv := &http.Server{
		Handler: s.Handler(), ReadHeaderTimeout: headerTimeout, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
		BaseContext: func(net.Listener) context.Context { return ctx }, ConnContext: withCaller,
		ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	ended := make(chan error, 1)
	go func() { ended <- srv.Serve(l) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	// Give requests in progress a short grace period.
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	err := srv.Shutdown(last)
	if err != nil {
		err = srv.Close()
	}
	<-ended
	return err
}

// Handler returns the API as an http.Handler, including the Host and origin checks.
func (s *Server) Handler() http.Handler {
	cross := http.NewCrossOriginProtection()
	cross.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s.fail(w, &Problem{Schema: ProblemSchema, Code: Refused, Reason: "cross-origin requests are not allowed", status: http.StatusForbidden})
	}))
	return s.checkHost(cross.Handler(s.authorize(s.mux)))
}

// checkHost rejects unknown Host headers, to prevent DNS rebinding attacks from web pages.
func (s *Server) checkHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := r.Host
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		host = strings.Trim(host, "[]")
		if ip := net.ParseIP(host); host != "localhost" && !slices.Contains(s.opts.Hosts, host) && (ip == nil || !ip.IsLoopback()) {
			s.fail(w, &Problem{
				Schema: ProblemSchema, Code: Refused, Reason: "Host " + r.Host + " is not allowed", Next: "use http://localhost/ over the socket",
				status: http.StatusMisdirectedRequest,
			})
			return
		}
		next.ServeHTTP(w, r)
	})
}

// routes registers the routes that the package comment lists.
func (s *Server) routes() {
	get := func(path string, f handler) { s.mux.Handle("GET "+path, s.handle(f)) }
	post := func(path string, f handler) { s.mux.Handle("POST "+path, s.handle(f)) }
	get("/v1/status", func(*http.Request) (any, error) { return s.n.Status(), nil })
	get("/v1/nodes", func(r *http.Request) (any, error) { return s.n.NodesWithReleases(r.Context()), nil })
	get("/v1/robot", s.getRobot)
	get("/v1/nodes/{id}", s.getNode)
	get("/v1/nodes/{id}/own", s.getOwn)
	get("/v1/nodes/{id}/links", s.getLinks)
	get("/v1/nodes/{id}/packages", s.getPackages)
	get("/v1/nodes/{id}/retry", s.getRetry)
	get("/v1/releases", func(*http.Request) (any, error) { return s.n.Releases(), nil })
	s.mux.HandleFunc("GET /v1/releases/{component}/{version}/bundle", s.getBundle)
	get("/v1/fleet-config/{version}", s.getFleetConfig)
	get("/v1/work", func(*http.Request) (any, error) { return s.n.Works(), nil })
	get("/v1/metrics", s.getMetrics)
	post("/v1/metrics", s.postMetrics)
	get("/v1/facts", func(r *http.Request) (any, error) { return s.n.Facts(r.Context()) })
	get("/v1/departure", func(r *http.Request) (any, error) { return s.n.Departure(r.Context()) })
	get("/v1/checkup", s.getCheckup)
	get("/v1/delivery", func(r *http.Request) (any, error) { return s.n.Delivery(r.Context()) })
	get("/v1/store", func(*http.Request) (any, error) { return s.n.Stored() })
	get("/v1/rollouts", func(*http.Request) (any, error) { return s.n.Rollouts(), nil })
	get("/v1/rollouts/{id}", withRollout(func(_ *http.Request, id uint64) (any, error) { return s.n.Rollout(id) }))
	get("/v1/rollouts/{id}/course", withRollout(forward(s.n.Course)))
	get("/v1/explain", s.getExplain)
	get("/v1/trust", func(*http.Request) (any, error) { return orNotReady(s.n.TrustBytes()) })
	get("/v1/roster", func(*http.Request) (any, error) { return orNotReady(s.n.RosterBytes()) })
	get("/v1/documents/{kind}/{digest}", s.getDocument)
	get("/v1/gate", s.getGate)
	get("/v1/conditions", func(*http.Request) (any, error) { return s.n.Conditions(), nil })
	get("/v1/alerts", s.getAlerts)
	post("/v1/alerts/test", s.postAlertTest)
	get("/v1/health", s.getHealth)
	s.mux.HandleFunc("GET /v1/events", s.events)
	s.mux.HandleFunc("GET /v1/watch", s.watch)
	post("/v1/room", withBytes(manifest.MaxReleaseBytes, s.postRoom))
	post("/v1/packages", withBytes(maxPackagesRequest, s.postPackages))
	post("/v1/decisions", withBytes(rollout.MaxDecisionBytes, s.postDecision))
	post("/v1/level", withJSON(s.postLevel))
	post("/v1/power", withJSON(s.postPower))
	post("/v1/trust", withBytes(maxBody, s.postTrust))
	post("/v1/import", withJSON(s.postImport))
	post("/v1/packs", withJSON(s.postPack))
	post("/v1/store/verify", func(r *http.Request) (any, error) { return s.n.VerifyStore(r.Context()) })
	post("/v1/store/gc", withJSON(s.postCollect))
	post("/v1/releases/{component}/{version}/rm", func(r *http.Request) (any, error) {
		return s.n.RemoveRelease(r.Context(), r.PathValue("component"), r.PathValue("version"))
	})
	post("/v1/invites", withJSON(forward(s.n.Invite)))
	post("/v1/nodes/{id}/labels", withJSON(s.postLabels))
	post("/v1/nodes/{id}/revoke", s.postRevoke)
	post("/v1/nodes/{id}/replace", withJSON(s.postReplace))
	post("/v1/nodes/{id}/retry", withJSON(s.postRetry))
	post("/v1/nodes/{id}/program/ticket", withJSON(s.postProgramTicket))
	post("/v1/nodes/{id}/program", withBytes(int64(envelope.MaxBytes(envelope.Command)), s.postProgramCommand))
	post("/v1/begin", withJSON(s.postBegin))
	post("/v1/voters", withJSON(forward(s.n.SetVoters)))
	post("/v1/catch-up", func(r *http.Request) (any, error) { return s.n.CatchUp(r.Context()) })
	post("/v1/gate", withJSON(s.postGate))
	post("/v1/reach", withJSON(s.postReach))
	post("/v1/conditions", withJSON(s.postConditions))
	post("/v1/rollback", withJSON(s.postRollback))
	post("/v1/program", withJSON(forward(s.n.SetProgram)))
	post("/v1/halt", withBytes(int64(envelope.MaxBytes(envelope.Halt)), forward(s.n.Halt)))
	post("/v1/withdrawals", withBytes(int64(envelope.MaxBytes(envelope.Withdrawal)), forward(s.n.Withdraw)))
	post("/v1/publish", withBytes(node.MaxPublicationBytes, s.postPublish))
	post("/v1/succession", withBytes(node.MaxPublicationBytes, s.postSuccession))
	post("/v1/operator-key", withBytes(ed25519.PrivateKeySize, s.postOperatorKey))
	post("/v1/handover", s.postHandover)
	post("/v1/logs", withJSON(s.postLogs))
	post("/v1/variables", withJSON(s.postVariables))
	post("/v1/audit", withJSON(s.postAudit))
	post("/v1/preserve", withJSON(s.postPreserve))
	s.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		s.fail(w, &Problem{
			Schema: ProblemSchema, Code: Usage, Reason: fmt.Sprintf(legacy.UnknownRouteFormat, r.Method, r.URL.Path), Next: "GET /v1/status",
			Cause: &cause.Cause{Code: cause.OlderAgent}, status: http.StatusNotFound,
		})
	})
}

// raw is a response body that is sent unchanged instead of as JSON.
type raw []byte

func orNotReady(b []byte) (any, error) {
	if b == nil {
		return nil, node.ErrNotReady
	}
	return raw(b), nil
}

// handle wraps f in a handler that sends f's result or error as the response.
func (s *Server) handle(f handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := readBody(w, r); err != nil {
			s.fail(w, err)
			return
		}
		v, err := f(r)
		if err != nil {
			s.fail(w, err)
			return
		}
		if b, ok := v.(raw); ok {
			w.Header().Set("Content-Type", "application/octet-stream")
			s.send(w, b)
			return
		}
		data, err := printableJSON(v)
		if err != nil {
			s.fail(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		if h, ok := v.(*Health); ok && !h.OK {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		s.send(w, append(data, '\n'))
	})
}

// fail sends err as a Problem.
func (s *Server) fail(w http.ResponseWriter, err error) {
	p := *ProblemOf(err)
	p.Cause = cmp.Or(p.Cause, &cause.Cause{Code: cause.Other}) // so that the client never parses the reason
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		p.Code, p.status = Usage, http.StatusRequestEntityTooLarge
	}
	data, err := printableJSON(p)
	if err != nil {
		s.log.Error("cannot encode an API error", "err", err)
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(p.status)
	s.send(w, append(data, '\n'))
}

func (s *Server) send(w http.ResponseWriter, b []byte) {
	if _, err := w.Write(b); err != nil {
		s.log.Debug("cannot send an API response", "err", err)
	}
}

// A router is a ServeMux that records its patterns, so that tests can check that no route of an
// earlier release has been removed.
type router struct {
	http.ServeMux
	patterns []string
}

func (r *router) Handle(pattern string, h http.Handler) {
	r.patterns = append(r.patterns, pattern)
	r.ServeMux.Handle(pattern, h)
}

func (r *router) HandleFunc(pattern string, f func(http.ResponseWriter, *http.Request)) {
	r.Handle(pattern, http.HandlerFunc(f))
}
