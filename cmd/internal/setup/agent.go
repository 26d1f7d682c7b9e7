package setup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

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
	// start starts the service from its current definition. The service is not running.
	start(ctx context.Context, unattended bool) error
	stop(ctx context.Context) error
	// disable undoes the effects of start that outlast stop.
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
	if err := os.MkdirAll(filepath.Dir(s.File), 0o755); err != nil {
		return fmt.Errorf("install the service: %w", err)
	}
	if err := safefile.Write(s.File, []byte(s.definition(argv, unattended)), 0o644); err != nil {
		return fmt.Errorf("install the service: %w", err)
	}
	return s.start(ctx, unattended)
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
