package setup

import (
	"context"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/api"
)

// systemdService is the manager for a systemd unit.
type systemdService struct {
	unit   string
	scope  string // "--user" or "--system"
	target string // the target that starts the unit
}

func (m Machine) systemdAgent(ctx context.Context, unit string) (*AgentService, error) {
	if m.UID == 0 {
		return &AgentService{
			Name: unit, File: m.Path(filepath.Join(unitDir, unit)), Logs: "journalctl -u " + unit,
			manager: systemdService{unit, "--system", "multi-user.target"},
		}, nil
	}
	config, err := os.UserConfigDir()
	if err != nil {
		return nil, fmt.Errorf("find the directory for user units: %w", err)
	}
	name := strconv.Itoa(m.UID)
	if os.Getenv("XDG_RUNTIME_DIR") == "" { // su and cron do not set it, but systemctl needs it
		if err := os.Setenv("XDG_RUNTIME_DIR", "/run/user/"+name); err != nil {
			return nil, err
		}
	}
	if u, err := user.LookupId(name); err == nil {
		name = u.Username
	}
	linger := "sudo loginctl enable-linger " + human.ShellQuote(name)
	service := systemdService{unit, "--user", "default.target"}
	if _, err := service.Running(ctx); err != nil {
		return nil, problem.New(api.Refused, linger+", then run the command again", "cannot use a service: systemd is not running for the user %s: %v", name, err)
	}
	if !safefile.Missing(m.Path("/var/lib/systemd/linger/" + name)) {
		linger = ""
	}
	return &AgentService{Name: unit, File: filepath.Join(config, "systemd", "user", unit), Logs: "journalctl --user-unit " + unit, Linger: linger, manager: service}, nil
}

func (s systemdService) definition(argv []string, unattended bool) string {
	restart := "no" // a new process would not have the key
	if unattended {
		restart = "on-failure"
	}
	return `# Written by starling agent --service, which replaces it.
[Unit]
Description=Starling operator's node
Documentation=man:starling-agent(1)
StartLimitIntervalSec=0

[Service]
ExecStart=` + unitCommand(argv) + `
Restart=` + restart + `
RestartSec=5

[Install]
WantedBy=` + s.target + "\n"
}

func (s systemdService) systemctl(ctx context.Context, args ...string) error {
	_, err := systemTool(ctx, "systemctl", append([]string{s.scope, "--quiet"}, args...)...)
	return err
}

func (s systemdService) start(ctx context.Context, unattended bool) error {
	verb := "disable"
	if unattended {
		verb = "enable"
	}
	for _, args := range [][]string{{"daemon-reload"}, {verb, s.unit}, {"start", s.unit}} {
		if err := s.systemctl(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

func (s systemdService) stop(ctx context.Context) error { return s.systemctl(ctx, "stop", s.unit) }

func (s systemdService) disable(ctx context.Context) error {
	_ = s.systemctl(ctx, "reset-failed", s.unit) // it fails unless the unit is in the failed state
	return s.systemctl(ctx, "disable", s.unit)
}

func (s systemdService) property(ctx context.Context, name string) (string, error) {
	text, err := systemTool(ctx, "systemctl", s.scope, "show", "--property="+name, "--", s.unit)
	return ParseProperties(text)[name], err
}

func (s systemdService) Running(ctx context.Context) (bool, error) {
	state, err := s.property(ctx, "ActiveState")
	return state == "active", err
}

func (s systemdService) LogTail(ctx context.Context) string {
	id, err := s.property(ctx, "InvocationID")
	if err != nil || id == "" {
		return ""
	}
	text, _ := systemTool(ctx, "journalctl", "--quiet", "--output=cat", "--lines=5", "_SYSTEMD_INVOCATION_ID="+id) // empty if the user may not read it
	return strings.TrimSpace(text)
}
