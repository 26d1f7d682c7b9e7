package setup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"html"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/api"
)

// An AgentService runs the operator's node of one swarm directory in the background. It belongs to
// the user's service manager, or for root to that of the system.
type AgentService struct {
	Name string // as the service manager shows it
	File string // the service's definition
	Logs string // a command that shows the node's log
	// Linger is a command that keeps the service running after a logout. It is empty if none is needed.
	Linger string

	manager
}

// A manager controls one service of systemd or launchd.
type manager interface {
	definition(argv []string, unattended bool) string
	// unattended returns the argument with which a definition was made.
	unattended(definition string) bool
	// register makes the service manager use the current definition.
	register(ctx context.Context, unattended bool) error
	// start starts the registered service, which is not running.
	start(ctx context.Context) error
	stop(ctx context.Context) error
	// disable undoes the effects of register that outlast stop.
	disable(ctx context.Context) error
	// Running reports whether the service's process exists.
	Running(ctx context.Context) (bool, error)
	// LogTail returns the last lines of the latest start, or "" if they cannot be read.
	LogTail(ctx context.Context) string
}

var notInServiceName = regexp.MustCompile(`[^A-Za-z0-9._-]+`)

// AgentService returns the service of a swarm directory, whose path must be absolute. The service need
// not be installed. goos is runtime.GOOS.
func (m Machine) AgentService(ctx context.Context, goos string, h swarmdir.Dir) (*AgentService, error) {
	// The digest tells apart directories with the same name.
	sum := sha256.Sum256([]byte(safefile.Resolve(h.Path())))
	name := fmt.Sprintf("starling-agent-%.40s-%x", notInServiceName.ReplaceAllString(filepath.Base(safefile.Resolve(h.Path())), "_"), sum[:3])
	switch {
	case goos == "darwin":
		return m.launchdAgent(name, h)
	case safefile.Missing(m.Path("/run/systemd/system")):
		return nil, problem.New(api.Refused, "let this machine's init system or container runtime run: starling agent --passphrase-file FILE",
			"cannot use a service: systemd is not running on this machine (is it a container?)")
	}
	return m.systemdAgent(ctx, name+".service")
}

// Installed reports whether the service's definition exists.
func (s *AgentService) Installed() bool { return !safefile.Missing(s.File) }

// Start installs the service with the command argv, and starts or restarts it. An unattended service
// also starts at each login or boot, and after a crash.
func (s *AgentService) Start(ctx context.Context, argv []string, unattended bool) error {
	if err := s.Stop(ctx); err != nil {
		return err
	}
	if err := durable.MkdirAll(filepath.Dir(s.File), 0o755); err != nil {
		return fmt.Errorf("install the service: %w", err)
	}
	if err := safefile.Write(s.File, []byte(s.definition(argv, unattended)), 0o644); err != nil {
		return fmt.Errorf("install the service: %w", err)
	}
	if err := s.register(ctx, unattended); err != nil {
		return err
	}
	return s.start(ctx)
}

// Stop stops the service if it is installed, and returns when its process has exited.
func (s *AgentService) Stop(ctx context.Context) error {
	if !s.Installed() {
		return nil
	}
	return s.stop(ctx)
}

// Remove stops the service and removes its definition.
func (s *AgentService) Remove(ctx context.Context) error {
	if !s.Installed() {
		return nil
	}
	if err := errors.Join(s.stop(ctx), s.disable(ctx)); err != nil {
		return err
	}
	if err := os.Remove(s.File); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the service: %w", err)
	}
	return nil
}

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

func (systemdService) unattended(definition string) bool {
	return ParseProperties(definition)["Restart"] != "no"
}

func (s systemdService) register(ctx context.Context, unattended bool) error {
	verb := "disable"
	if unattended {
		verb = "enable"
	}
	if err := s.systemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	return s.systemctl(ctx, verb, s.unit)
}

func (s systemdService) start(ctx context.Context) error { return s.systemctl(ctx, "start", s.unit) }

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

// launchdService is the manager for a launchd job on macOS.
type launchdService struct {
	label, domain string
	file, log     string
}

func (m Machine) launchdAgent(label string, h swarmdir.Dir) (*AgentService, error) {
	s := launchdService{label: label, domain: "system", file: m.Path("/Library/LaunchDaemons/" + label + ".plist"), log: h.Path("agent.log")}
	if m.UID != 0 {
		home, err := os.UserHomeDir()
		if err != nil {
			return nil, fmt.Errorf("find the directory for launch agents: %w", err)
		}
		s.domain, s.file = fmt.Sprintf("gui/%d", m.UID), filepath.Join(home, "Library", "LaunchAgents", label+".plist")
	}
	return &AgentService{Name: label, File: s.file, Logs: "tail " + human.ShellQuote(s.log), manager: s}, nil
}

func (s launchdService) definition(argv []string, unattended bool) string {
	var words, restart string
	for _, w := range argv {
		words += "<string>" + html.EscapeString(w) + "</string>"
	}
	if unattended { // this also starts the job when it is loaded
		restart = "<key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>\n"
	}
	return `<?xml version="1.0" encoding="UTF-8"?>
<plist version="1.0"><dict>
<key>Label</key><string>` + s.label + `</string>
<key>ProgramArguments</key><array>` + words + `</array>
<key>StandardErrorPath</key><string>` + html.EscapeString(s.log) + `</string>
` + restart + "</dict></plist>\n"
}

func (s launchdService) target() string { return s.domain + "/" + s.label }

func (launchdService) unattended(definition string) bool {
	return strings.Contains(definition, "<key>KeepAlive</key>")
}

// register does nothing, because launchd reads the definition at each start and login.
func (launchdService) register(context.Context, bool) error { return nil }

func (s launchdService) start(ctx context.Context) error {
	if err := os.WriteFile(s.log, nil, 0o600); err != nil { // launchd never shortens the log
		return fmt.Errorf("create the log: %w", err)
	}
	if _, err := systemTool(ctx, "launchctl", "bootstrap", s.domain, s.file); err != nil {
		return err
	}
	_, err := systemTool(ctx, "launchctl", "kickstart", s.target())
	return err
}

// describe returns launchd's description of the job, or "" if the job is not loaded.
func (s launchdService) describe(ctx context.Context) (string, error) {
	text, _ := systemTool(ctx, "launchctl", "print", s.target()) // it fails if the job is not loaded
	return text, ctx.Err()
}

func (s launchdService) stop(ctx context.Context) error {
	for requested := false; ; requested = true {
		if text, err := s.describe(ctx); err != nil || text == "" {
			return err
		}
		if requested { // bootout returns before the process has exited
			time.Sleep(joinPollInterval)
		} else if _, err := systemTool(ctx, "launchctl", "bootout", s.target()); err != nil {
			return err
		}
	}
}

// disable does nothing, because launchd loads only the jobs whose files exist.
func (launchdService) disable(context.Context) error { return nil }

func (s launchdService) Running(ctx context.Context) (bool, error) {
	text, err := s.describe(ctx)
	return strings.Contains(text, "\tpid = "), err
}

func (s launchdService) LogTail(ctx context.Context) string {
	text, _ := systemTool(ctx, "tail", "-n", "5", s.log) // empty if there is no log
	return strings.TrimSpace(text)
}
