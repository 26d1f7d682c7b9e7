package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"

	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/robot/selfupdate"
)

// recordCrashes starts the recorder of a process that exists only for its node.
func (o *Options) recordCrashes(c *config.Config, log *slog.Logger) {
	if o.crashes == nil {
		return
	}
	if err := o.crashes.Start(statedir.Dir(c.Dir), underSystemd(o.Env)); err != nil {
		log.Warn("a crash of the node may not be reported", "err", err)
	}
}

// updateFreezeService keeps the freeze service at the committed version of starlingd until ctx ends. committed
// signals each commit.
func updateFreezeService(ctx context.Context, self selfupdate.Config, committed <-chan struct{}, log *slog.Logger) {
	if os.Getuid() != 0 || !exists("/run/systemd/system") {
		return
	}
	f := selfupdate.FreezeService{Config: self, UnitDir: "/run/systemd/system", Systemctl: systemctl}
	for {
		if err := f.Follow(ctx); err != nil && ctx.Err() == nil {
			log.Error("cannot update the freeze service; see: journalctl -u starling-freeze", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-committed:
		}
	}
}

func systemctl(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "systemctl", args...)
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET=") // otherwise systemctl reports its exit as the daemon's
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("systemctl %s: %w: %s", args[0], err, strings.TrimSpace(string(out)))
	}
	return out, nil
}
