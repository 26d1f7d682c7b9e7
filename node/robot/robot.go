// Package robot lets a robot's own program use Starling. The program can read its identity and settings,
// hold the update lock, report readiness and metrics, notice a freeze, and list its peers.
//
// [Connect] uses the robot's starlingd, and links only the standard library. A program that runs without
// starlingd calls Start in package [github.com/starling-swarm/starling/node/robot/embedded] instead. All
// methods work in both cases, and are safe for concurrent use.
package robot

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

// A Robot is a connection to the node on this robot.
type Robot struct {
	component string
	client    *http.Client
}

// Connect returns a connection to the node with the given socket. An empty path selects the node that has
// started this program, or else the installed starlingd. Connect cannot fail, because each call connects
// again if necessary.
//
// A program that a node has started always has access, through the socket in $STARLING_SOCKET. Any other
// program must run as the socket's owner, or in the group that api_group in robot.yaml names.
func Connect(socket string) *Robot {
	sockets := []string{socket}
	if socket == "" {
		sockets = []string{"/var/lib/starling/api.sock", "/run/starling/api.sock"}
		if data := os.Getenv("STARLING_DATA"); data != "" { // by default DIR/slots/COMPONENT/data
			sockets = append([]string{filepath.Join(data, "../../../api.sock")}, sockets...)
		}
		if own := os.Getenv("STARLING_SOCKET"); own != "" {
			sockets = append([]string{own}, sockets...)
		}
	}
	dial := func(ctx context.Context, _, _ string) (_ net.Conn, first error) {
		for _, path := range sockets {
			c, err := new(net.Dialer).DialContext(ctx, "unix", path)
			if err == nil {
				return c, nil
			}
			if first == nil || errors.Is(first, fs.ErrNotExist) && !errors.Is(err, fs.ErrNotExist) {
				first = err
			}
		}
		return nil, first
	}
	return &Robot{cmp.Or(os.Getenv("STARLING_COMPONENT"), "app"), &http.Client{Transport: &http.Transport{DialContext: dial}}}
}

// Close closes the idle connections. It does not release the update lock.
func (r *Robot) Close() error {
	r.client.CloseIdleConnections()
	return nil
}

// Setting returns the value of a setting or secret, or fallback if it is not set. Settings are environment
// variables. They never change while the program runs: the node restarts the program with new values when
// the update lock is free.
func (r *Robot) Setting(name, fallback string) string {
	if value, ok := os.LookupEnv(name); ok {
		return value
	}
	return fallback
}

// SetReady reports whether the program works. It creates or removes the file for this probe, which the
// release must declare in its starling-release.yaml:
//
//	probes:
//	  - {name: ready, file: ready, start_after: 1m}
//
// A new release that is not ready after start_after is rolled back. SetReady does nothing in a program that
// was not started as a release.
func (r *Robot) SetReady(ready bool) error {
	data := os.Getenv("STARLING_DATA")
	if data == "" {
		return nil
	}
	if ready {
		return os.WriteFile(filepath.Join(data, "ready"), []byte("ready\n"), 0o644)
	}
	return os.RemoveAll(filepath.Join(data, "ready"))
}

// ReportMetrics records the current values of metrics, which must be finite. "starling metrics" shows them,
// and a rollout can compare them between releases.
func (r *Robot) ReportMetrics(ctx context.Context, values map[string]float64) error {
	return r.call(ctx, "/v1/metrics", map[string]any{"values": values}, nil)
}

// An Error is a request that the node has refused.
type Error struct {
	Code   string `json:"code"`   // as in "starling help exit-codes"; test this, not the texts
	Reason string `json:"reason"` // what has failed, and why
	Hint   string `json:"next"`   // what to do next; may be empty
	// Cause identifies some errors more precisely than Code.
	Cause struct {
		Code string `json:"code"`
	} `json:"cause"`
}

// Error returns the reason and the hint.
func (e *Error) Error() string {
	if strings.Contains(e.Reason, e.Hint) { // any wording: the hint is not shown twice
		return "starling: " + e.Reason
	}
	return "starling: " + e.Reason + " (" + e.Hint + ")"
}

// call sends a POST request with the body in, or a GET request if in is nil. out may be nil.
func (r *Robot) call(ctx context.Context, path string, in, out any) error {
	method, body := http.MethodGet, &bytes.Buffer{}
	if in != nil {
		method = http.MethodPost
		if err := json.NewEncoder(body).Encode(in); err != nil {
			return fmt.Errorf("starling: encode the request: %w", err)
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://localhost"+path, body)
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := r.client.Do(request)
	if err != nil {
		return fmt.Errorf("starling: cannot reach the robot's node: %w", errors.Unwrap(err))
	}
	defer response.Body.Close()
	var refusal *Error
	if response.StatusCode != http.StatusOK {
		refusal = &Error{}
		out = refusal
	}
	if err := json.NewDecoder(response.Body).Decode(&out); err != nil {
		return fmt.Errorf("starling: read the response to %s (%s): %w", path, response.Status, err)
	}
	if refusal != nil {
		return refusal
	}
	return nil
}
