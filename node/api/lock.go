package api

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/node"
)

// programOwnerPrefix starts the names of all leases that a program takes through its own socket, so that it
// cannot end a person's lease.
const programOwnerPrefix = "program-"

// programRoutes lists the requests that a program may send through its own socket. None of them returns a
// setting, a secret or a log.
var programRoutes = []string{
	"GET /v1/gate", "POST /v1/gate", "GET /v1/robot", "GET /v1/health", "GET /v1/conditions", "POST /v1/conditions", "POST /v1/metrics",
}

// restrictToProgram rejects all requests but programRoutes.
func (s *Server) restrictToProgram(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !slices.Contains(programRoutes, r.Method+" "+r.URL.Path) {
			s.fail(w, s.notForProgram(r.Method+" "+r.URL.Path))
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (s *Server) notForProgram(what string) *Problem {
	return &Problem{
		Schema: ProblemSchema, Code: Refused, status: http.StatusForbidden,
		Reason: fmt.Sprintf("permission denied: the socket of component %s does not offer %s", s.opts.Component, what),
		Next:   "use the node's socket api.sock, or one of these requests: " + strings.Join(programRoutes, ", "),
	}
}

// lockedComponent returns the component whose update lock a request names.
func (s *Server) lockedComponent(name string) (string, error) {
	switch own := s.opts.Component; {
	case own == "":
		return name, nil
	case name == "" || name == own:
		return own, nil
	}
	return "", s.notForProgram("the update lock of " + name)
}

func (s *Server) getGate(r *http.Request) (any, error) {
	name, err := s.lockedComponent(r.FormValue("component"))
	if err != nil {
		return nil, err
	}
	return s.n.Gate(name)
}

func (s *Server) postGate(r *http.Request, q node.GateRequest) (_ any, err error) {
	if q.Component, err = s.lockedComponent(q.Component); err != nil {
		return nil, err
	}
	if q.Owner = s.leaseOwner(r, q.Owner); s.opts.Component != "" && !strings.HasPrefix(q.Owner, programOwnerPrefix) {
		q.Owner = programOwnerPrefix + q.Owner
	}
	if q.Wait != 0 && (q.Action != "renew" || q.Wait < 0 || q.Wait > q.Seconds/2) {
		return nil, fmt.Errorf(`%w: "wait" needs the action "renew", and must not exceed half of "seconds"`, node.ErrRequest)
	}
	changed := s.n.Changed()
	first, err := s.n.SetGate(q)
	if err != nil || q.Wait == 0 {
		return first, err
	}
	for timeout := time.After(time.Duration(q.Wait * float64(time.Second))); ; {
		select {
		case <-changed:
		case <-timeout:
			return s.n.Gate(q.Component)
		case <-r.Context().Done():
			return first, nil
		}
		changed = s.n.Changed()
		now, err := s.n.Gate(q.Component)
		switch {
		case err != nil:
			return nil, err
		case !slices.ContainsFunc(now.Leases, func(l node.LeaseView) bool { return l.Owner == q.Owner }):
			return s.n.SetGate(q) // reports the loss
		case now.UpdateWaiting != first.UpdateWaiting:
			return now, nil
		}
	}
}
