// Package exposition serves a node's metrics to Prometheus at /metrics, in the text format.
//
// A page contains only what the node already knows, so a scrape causes no traffic to other members.
// The port is unauthenticated. Its resource use is therefore bounded, and it exposes only numbers
// and names.
package exposition

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// listenRetry is the interval between attempts to listen on an unavailable address.
	listenRetry = 10 * time.Second
	// maxConnections limits open connections. Further ones are closed immediately.
	maxConnections = 32
	// requestTimeout applies to reading a request and to writing its response.
	requestTimeout = 15 * time.Second
	// cacheTTL is how long a page is served from the cache.
	cacheTTL = 500 * time.Millisecond
)

// Node is the part of *node.Node that the server uses.
type Node interface {
	Status() *node.Status
	Nodes() *node.Nodes
	Metrics(ctx context.Context, id member.ID, day bool) (*node.MetricsView, error)
}

// A Server serves metrics on one address. It is safe for concurrent use. Run may be called only
// once.
type Server struct {
	address   string
	retry     time.Duration
	log       *slog.Logger
	listening atomic.Pointer[listenState]
	last      chan cachedPage // capacity 1; receiving the value locks the cache
}

// listenState holds the server's URL, or the reason why it is not listening.
type listenState struct{ url, fault string }

type cachedPage struct {
	page []byte
	at   time.Time
}

// NewServer returns a server. It does not listen until Run is called.
func NewServer(address string, log *slog.Logger) *Server {
	s := &Server{address: address, retry: listenRetry, log: log, last: make(chan cachedPage, 1)}
	s.listening.Store(&listenState{})
	s.last <- cachedPage{}
	return s
}

// Amend adds the metrics URL to a status, or a warning if the server cannot listen.
func (s *Server) Amend(to *node.Status) {
	now := s.listening.Load()
	if to.Prometheus = now.url; now.fault != "" {
		to.Warnings = append(to.Warnings, node.Warning{
			Code: "prometheus_port", Text: "Prometheus cannot scrape this node: " + now.fault,
			Next: "find the program that uses the port (sudo ss -tlpn) and stop it, or change prometheus.listen in the node's configuration and restart the node",
		})
	}
}

// Run serves until ctx is cancelled, and then returns nil. It retries while it cannot listen.
func (s *Server) Run(ctx context.Context, n Node, alerts api.Alerter) error {
	for range async.Every(ctx, s.retry) {
		err := s.serve(ctx, n, alerts)
		if ctx.Err() != nil {
			return nil
		}
		s.listening.Store(&listenState{fault: err.Error()})
		s.log.Warn("cannot serve Prometheus metrics; retrying", "err", err)
	}
	return nil
}

// serve listens and serves, and returns the error that ended it.
func (s *Server) serve(ctx context.Context, n Node, alerts api.Alerter) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", s.address)
	if err != nil {
		return err
	}
	at, _ := l.Addr().(*net.TCPAddr)
	var open atomic.Int32
	srv := &http.Server{
		Handler: s.handler(n, alerts, at != nil && at.IP.IsLoopback()), ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
		ReadTimeout: requestTimeout, WriteTimeout: requestTimeout, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 8 << 10,
		ConnState: func(c net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				open.Add(-1)
			} else if state == http.StateNew && open.Add(1) > maxConnections {
				_ = c.Close() // the error is irrelevant for a rejected connection
			}
		},
	}
	defer context.AfterFunc(ctx, func() { _ = srv.Close() })() // only needs to make Serve return
	url := "http://" + l.Addr().String() + "/metrics"
	s.listening.Store(&listenState{url: url})
	s.log.Info("listening", "prometheus", url)
	return errors.Join(srv.Serve(l), srv.Close())
}

// handler returns the handler for /metrics. If the server listens on loopback, the handler accepts
// only requests whose Host header is "localhost" or an IP address. This prevents DNS rebinding.
func (s *Server) handler(n Node, alerts api.Alerter, loopback bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = strings.Trim(r.Host, "[]")
		}
		switch {
		case loopback && host != "localhost" && net.ParseIP(host) == nil:
			http.Error(w, "invalid Host header: use localhost or an IP address", http.StatusMisdirectedRequest)
		case r.URL.Path != "/metrics":
			http.Error(w, "not found: the only path is /metrics", http.StatusNotFound)
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "method not allowed: use GET or HEAD", http.StatusMethodNotAllowed)
		default:
			page, err := s.page(r.Context(), n, alerts)
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			w.Header().Set("Content-Type", contentType)
			if _, err := w.Write(page); err != nil {
				s.log.Debug("cannot send the metrics page", "err", err)
			}
		}
	})
}

// page returns the cached page. If the cached page has expired, it renders a new page first.
func (s *Server) page(ctx context.Context, n Node, alerts api.Alerter) ([]byte, error) {
	last := <-s.last
	defer func() { s.last <- last }()
	if last.page != nil && time.Since(last.at) < cacheTTL {
		return last.page, nil
	}
	m, err := n.Metrics(ctx, "", false)
	if err != nil {
		return nil, err
	}
	v := view{status: n.Status(), alerts: alerts.Alerts(), metrics: m}
	if v.status.Self.Operator || v.alerts.Watches == "swarm" {
		v.nodes = n.Nodes().Nodes
	}
	last = cachedPage{v.page(), time.Now()}
	return last.page, nil
}
