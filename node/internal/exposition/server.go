// Package exposition lets Prometheus scrape a node: /metrics over HTTP, in its text format.
//
// A page has only what the node knows already: no scrape sends a packet to another member. The port needs no key,
// so what it costs is bounded, and it has nothing but numbers and names.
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

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// listenAgain is how often an address is tried that cannot be had.
	listenRetry = 10 * time.Second
	// maxConnections bounds the connections; one more is closed at once.
	maxConnections = 32
	// exchangeTime bounds a request, and its answer.
	requestTimeout = 15 * time.Second
	// freshFor is how long a page is handed out again.
	cacheTTL = 500 * time.Millisecond
)

// Node is what is needed of a *node.Node.
type Node interface {
	Status() *node.Status
	Nodes() *node.Nodes
	Metrics(ctx context.Context, id member.ID, day bool) (*node.MetricsView, error)
}

// A Server answers at one address. It is safe for concurrent use; Run runs once.
type Server struct {
	address   string
	retry     time.Duration
	log       *slog.Logger
	listening atomic.Pointer[listenState]
	last      chan cachedPage // of depth 1; who has taken it makes the next
}

// standing is where a Server answers, or why it does not.
type listenState struct{ url, fault string }

type cachedPage struct {
	page []byte
	at   time.Time
}

// NewServer opens nothing yet.
func NewServer(address string, log *slog.Logger) *Server {
	s := &Server{address: address, retry: listenRetry, log: log, last: make(chan cachedPage, 1)}
	s.listening.Store(&listenState{})
	s.last <- cachedPage{}
	return s
}

// Amend adds to a status where the page is, or why it is nowhere.
func (s *Server) Amend(to *node.Status) {
	now := s.listening.Load()
	if to.Prometheus = now.url; now.fault != "" {
		to.Warnings = append(to.Warnings, node.Warning{
			Code: "prometheus_port", Text: "Prometheus cannot scrape this node: " + now.fault,
			Next: "end what has the port (sudo ss -tlpn shows it), and the node takes it by itself; or write another prometheus.listen in its configuration, and start it again",
		})
	}
}

// Run answers until ctx ends, and returns nil. While it cannot listen it tries again.
func (s *Server) Run(ctx context.Context, n Node, alerts api.Alerter) error {
	tick := time.NewTicker(s.retry)
	defer tick.Stop()
	for {
		err := s.serve(ctx, n, alerts)
		if ctx.Err() != nil {
			return nil
		}
		s.listening.Store(&listenState{fault: err.Error()})
		s.log.Warn("not scraped by Prometheus, trying again", "err", err)
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// serve returns why it does not any more.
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
				_ = c.Close() // nobody is there to tell
			}
		},
	}
	defer context.AfterFunc(ctx, func() { _ = srv.Close() })() // Serve returns, and that is all it is for
	url := "http://" + l.Addr().String() + "/metrics"
	s.listening.Store(&listenState{url: url})
	s.log.Info("listening", "prometheus", url)
	return errors.Join(srv.Serve(l), srv.Close())
}

// handler answers /metrics. On loopback it refuses names that a web page could have pointed here.
func (s *Server) handler(n Node, alerts api.Alerter, loopback bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = strings.Trim(r.Host, "[]")
		}
		switch {
		case loopback && host != "localhost" && net.ParseIP(host) == nil:
			http.Error(w, "ask for localhost, or for the address", http.StatusMisdirectedRequest)
		case r.URL.Path != "/metrics":
			http.Error(w, "there is only /metrics", http.StatusNotFound)
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "/metrics can only be read", http.StatusMethodNotAllowed)
		default:
			page, err := s.page(r.Context(), n, alerts)
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			w.Header().Set("Content-Type", contentType)
			if _, err := w.Write(page); err != nil {
				s.log.Debug("page not delivered", "err", err)
			}
		}
	})
}

// page is the last one, or a new one if that is old.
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
