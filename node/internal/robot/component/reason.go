package component

import (
	"errors"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// A Denial is an error that delays a switch.
type Denial struct {
	Cause cause.Cause
	// Turn means that the robot only has to wait. Queued also means that a voter will notify it.
	Turn, Queued bool
}

func (d *Denial) Error() string { return cause.DescribeRobot(d.Cause) }

// Unwrap lets a driver return a Denial to defer its switch.
func (d *Denial) Unwrap() error { return install.ErrLater }

// classify returns the code and the text with which an event reports err. The code may be empty.
func classify(err error) (cause.Code, string) {
	if d, ok := errors.AsType[*Denial](err); ok {
		return d.Cause.Code, d.Cause.Detail
	}
	if e, ok := errors.AsType[*localfs.InodeError](err); ok {
		return cause.NoInodes, e.Error()
	}
	switch fault := localfs.Fault(err); {
	case errors.Is(err, store.ErrFull):
		return cause.NoDiskSpace, err.Error()
	case errors.Is(err, install.ErrStopped):
		return cause.StoppedLocally, err.Error()
	case fault != nil && fault != syscall.ENOSPC:
		// external text: the operating system's message moves to the front, because reports cut the end
		return "", fault.Error() + ": " + strings.TrimSuffix(err.Error(), ": "+fault.Error())
	}
	return "", err.Error()
}

// A savedReason holds the full text of a failure, which the update record keeps only in short.
type savedReason struct {
	Short string `json:"short"`
	Full  string `json:"full"`
}

func (r *Runner) reasonPath() string { return filepath.Join(r.env.Dir, "reason") }

// loadReason restores the full cause of a failure that happened before this process started.
func (r *Runner) loadReason() {
	saved, _, err := statedir.Load[savedReason](r.reasonPath())
	if err != nil {
		r.log.Warn("cannot read the full reason of the last failure", "err", err)
	}
	r.u.RestoreCause(legacy.ReportFields(r.u.RecordCause().Code, saved.Full))
}

// saveReason saves the full cause of a new failure in rec.
func (r *Runner) saveReason(rec *update.Record) {
	s := savedReason{rec.Reason, legacy.ReportText(r.u.RecordCause())}
	if rec.Result != member.Failed || s.Full == s.Short || s == r.saved {
		return
	}
	r.saved = s
	if err := statedir.Save(r.reasonPath(), s); err != nil {
		r.log.Warn("cannot save the full reason of the failure", "err", err)
	}
}
