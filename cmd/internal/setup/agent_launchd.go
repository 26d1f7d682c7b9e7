package setup

import (
	"context"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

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

func (s launchdService) start(ctx context.Context, _ bool) error {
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
