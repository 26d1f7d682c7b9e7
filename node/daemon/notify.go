package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/node"
)

// statusInterval is the minimum time between status lines sent to systemd.
const statusInterval = time.Second

// A systemdNotifier sends the service's state to systemd (sd_notify(3)). Outside systemd it does nothing.
//
// It does not use go-systemd's daemon package, which reads only the process environment. Callers of
// this package pass the environment explicitly.
type systemdNotifier struct {
	conn     net.Conn      // nil outside systemd
	watchdog time.Duration // the watchdog timeout; zero if disabled
}

// underSystemd reports whether systemd expects notifications from this process.
func underSystemd(env []string) bool {
	return slices.ContainsFunc(env, func(kv string) bool { return strings.HasPrefix(kv, "NOTIFY_SOCKET=") })
}

// newNotifier reads NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID.
func newNotifier(env []string) (*systemdNotifier, error) {
	vars := map[string]string{}
	for _, kv := range env {
		if k, v, ok := strings.Cut(kv, "="); ok {
			vars[k] = v
		}
	}
	path := vars["NOTIFY_SOCKET"]
	if path == "" {
		return &systemdNotifier{}, nil
	}
	conn, err := net.Dial("unixgram", path) // package net also treats a leading @ as an abstract address
	if err != nil {
		return nil, fmt.Errorf("connect to systemd at NOTIFY_SOCKET: %w", err)
	}
	n := &systemdNotifier{conn: conn}
	if pid := vars["WATCHDOG_PID"]; pid == "" || pid == strconv.Itoa(os.Getpid()) {
		if usec, err := strconv.ParseInt(vars["WATCHDOG_USEC"], 10, 64); err == nil && usec > 0 {
			n.watchdog = time.Duration(usec) * time.Microsecond
		}
	}
	return n, nil
}

// run reports readiness and then each status change. It feeds the watchdog as long as the node's
// goroutines respond.
func (s *systemdNotifier) run(ctx context.Context, n *node.Node, log *slog.Logger) error {
	if s.conn == nil {
		return nil
	}
	s.send(log, "READY=1")
	watchdogTicks, stop := s.watchdogTicks()
	defer stop()
	pause := time.NewTicker(statusInterval)
	defer pause.Stop()
	sent := ""
	for {
		changed := n.Changed()
		if line := statusLine(n.Status()); line != sent {
			s.send(log, "STATUS="+line)
			sent = line
		}
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				return nil
			case <-watchdogTicks:
				s.alive(ctx, n, log)
			case <-pause.C:
				select {
				case <-changed:
					waiting = false
				default:
				}
			}
		}
	}
}

// watchdogTicks returns a channel that ticks when the watchdog must be fed. It is nil if the
// watchdog is disabled.
func (s *systemdNotifier) watchdogTicks() (due <-chan time.Time, stop func()) {
	if s.watchdog == 0 {
		return nil, func() {}
	}
	t := time.NewTicker(s.watchdog / 2)
	return t.C, t.Stop
}

// statusLine returns the line that "systemctl status" shows: the swarm's summary, this robot's
// components and the first warning.
func statusLine(s *node.Status) string {
	parts := []string{s.Summary}
	for i := range s.Here {
		if s.Joined {
			parts = append(parts, componentStatus(&s.Here[i]))
		}
	}
	if len(s.Warnings) > 0 {
		w := s.Warnings[0]
		if s.Joined && w.Code != "no_voters" && w.Code != "rollout_held" { // the summary has the text of these
			parts = append(parts, w.Text)
		}
		parts = append(parts, "→ "+w.Next)
	}
	return strings.Join(strings.Fields(strings.Join(parts, "; ")), " ")
}

func componentStatus(c *node.ComponentView) string {
	if c.Name == fleetconfig.Component {
		return fmt.Sprintf("this robot %s, phase %s", c.Describe(), c.Phase)
	}
	if c.Stopped != "" {
		return c.Name + " is not running: " + c.Stopped
	}
	return fmt.Sprintf("%s %s, phase %s", c.Name, c.Describe(), c.Phase)
}

// alive feeds the watchdog if the node responds within half of the watchdog timeout.
func (s *systemdNotifier) alive(ctx context.Context, n *node.Node, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(ctx, s.watchdog/2)
	defer cancel()
	if err := n.Ping(ctx); err != nil {
		log.Error("the node is not responding; skipping the systemd watchdog notification", "err", err)
		return
	}
	s.send(log, "WATCHDOG=1")
}

func (s *systemdNotifier) send(log *slog.Logger, state string) {
	if s.conn == nil {
		return
	}
	if _, err := s.conn.Write([]byte(state)); err != nil {
		log.Warn("cannot notify systemd", "state", state, "err", err)
	}
}

func (s *systemdNotifier) close() error {
	if s.conn == nil {
		return nil
	}
	return s.conn.Close()
}
