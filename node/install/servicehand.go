package install

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/node/internal/systemd"
)

// People stop and restart the payload's service as any other. Two empty files tell, which outlive the daemon
// and no boot: where both are, somebody else has stopped it.
const (
	markWanted  = ".wanted"  // made at each start, removed before a stop of ours
	markStopped = ".stopped" // made when a stop is asked for, and not when the payload ends
)

func (d *DirSlot) mark(kind string) string {
	return filepath.Join(systemd.RunDir, d.serviceName()+kind)
}

// markProperties have the service keep its marks, as root whoever runs the payload. ExecStop runs also when
// systemd stops it for a reason of its own, such as memory.
func (d *DirSlot) markProperties(l *launch) ([]string, error) {
	script := `[ "$SERVICE_RESULT" != success ] || : >` + d.mark(markStopped) + "\n"
	if l.compose != nil {
		script += l.compose.stopScript(d.cfg.Grace)
	}
	stop := d.mark(".stop.sh")
	return []string{
		"PermissionsStartOnly=yes",
		"ExecStartPre=-/bin/rm -f " + d.mark(markStopped),
		"ExecStartPre=-/bin/cp /dev/null " + d.mark(markWanted),
		"ExecStop=-" + systemd.Shell + " " + stop,
	}, os.WriteFile(stop, []byte(script), 0o600)
}

func (d *DirSlot) unmark(kind string) error {
	if err := os.Remove(d.mark(kind)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// byHand says what has happened, and what a person does about it: systemd has forgotten the service.
func (d *DirSlot) byHand() string { return ByHand + ": starling program start " + d.component }

// Turns tells of a service that somebody has stopped or restarted with systemctl.
func (d *DirSlot) Turns() <-chan Turn { return d.turns }

// Stopping reports whether somebody is stopping the payload's service, or has.
func (d *DirSlot) Stopping(context.Context) bool {
	return d.cfg.Launcher.services() && !missing(d.mark(markStopped)) && !missing(d.mark(markWanted))
}

// Allow makes as if nobody had stopped the service.
func (d *DirSlot) Allow(context.Context) error {
	if !d.cfg.Launcher.services() {
		return nil
	}
	return d.unmark(markStopped)
}

// turned tells what a person has done to p's service, which is in state s since p has ended. It reports
// whether there was such a thing.
func (d *DirSlot) turned(ctx context.Context, p *process, s unitState) bool {
	t := Turn{Slot: p.slot, On: s["InvocationID"] != p.invocation && s["SubState"] == "running"}
	if p.isDropped() || !t.On && !d.Stopping(ctx) {
		return false
	}
	if !t.On {
		t.Reason = d.byHand()
		d.forgetService(ctx) // or systemctl start would run it, and nobody watch
		if err := d.stopComposed(ctx); err != nil {
			d.log.Error("containers still run, though their service was stopped", "err", err)
		}
	} else {
		next := d.serviceProcess(s, p.slot, p.logAt)
		d.mu.Lock()
		if d.proc == p {
			d.proc, p = next, next
			d.hand(next)
		}
		d.mu.Unlock()
	}
	select {
	case d.turns <- t:
	case <-p.dropped:
	case <-ctx.Done():
	}
	return true
}

var _ Attended = (*DirSlot)(nil)
