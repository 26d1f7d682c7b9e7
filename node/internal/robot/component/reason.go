package component

import (
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// Health reports and update records hold at most member.MaxReason bytes of a reason. This file
// recovers the full text, which the robot shows in its status and sends to operators on request.

const (
	// Ellipsis marks the end of a shortened text. Package update uses the same mark.
	Ellipsis = "..."
	// MaxCause bounds a full reason, in bytes.
	MaxCause = 2 << 10
	// minOverlap is how many bytes of a text must have survived shortening to identify the text.
	minOverlap = 8
	// maxRecentCauses bounds reasonMemory.recent. The oldest is dropped.
	maxRecentCauses = 8
)

// Shorten makes text fit into the reason of a health report.
func Shorten(text string) string {
	if len(text) <= member.MaxReason {
		return text
	}
	return human.Clip(text, member.MaxReason-len(Ellipsis)) + Ellipsis
}

// Complete restores the shortened parts of text. It replaces each Ellipsis with the rest of the full
// text whose beginning precedes it. The longest match wins, and then the first.
func Complete(text string, full ...string) string {
	var out strings.Builder
	for {
		part, rest, found := strings.Cut(text, Ellipsis)
		if !found {
			return out.String() + text
		}
		for strings.HasPrefix(rest, ".") { // the shortened text itself ends with a dot
			part, rest = part+".", rest[1:]
		}
		out.WriteString(part + continuation(part, full))
		text = rest
	}
}

func continuation(part string, full []string) string {
	for ; len(part) >= minOverlap; part = part[1:] {
		for _, text := range full {
			if rest, ok := strings.CutPrefix(text, part); ok && rest != "" {
				return rest
			}
		}
	}
	return Ellipsis
}

// singleLine normalises text in the way that package update does before it shortens a reason.
func singleLine(text string) string {
	return human.Clip(strings.Join(strings.Fields(strings.ToValidUTF8(text, "?")), " "), MaxCause)
}

// A reasonMemory keeps the full text of the reason in the update record.
type reasonMemory struct {
	Short string `json:"short"`
	Full  string `json:"full"`

	recent []string // the causes in the latest events, newest first
}

// observe remembers the cause in an input of the update state machine.
func (m *reasonMemory) observe(e update.Event) {
	cause := ""
	switch e := e.(type) {
	case update.FetchFailed:
		cause = e.Err
	case update.StageFailed:
		cause = e.Err
	case update.ActivateFailed:
		cause = e.Err
	case update.SaveFailed:
		cause = e.Err
	case update.Refused:
		cause = e.Reason
	case update.Probe:
		cause = e.Reason
	case update.PayloadExited:
		cause = e.Reason
	case update.PayloadStopped:
		cause = e.Reason
	case update.StopAsked:
		cause = e.Reason
	case update.Restarted:
		cause = e.Stopped
	case update.Unwanted:
		cause = e.Reason
	case update.Back:
		cause = e.Reason
	}
	if cause = singleLine(cause); cause != "" && (len(m.recent) == 0 || m.recent[0] != cause) {
		m.recent = append([]string{cause}, m.recent[:min(len(m.recent), maxRecentCauses-1)]...)
	}
}

// texts returns the full texts from which a reason may have been made. The caller may keep them.
func (m *reasonMemory) texts() []string { return append([]string{m.Full}, m.recent...) }

func (r *Runner) reasonPath() string { return filepath.Join(r.env.Dir, "reason") }

// loadReason restores the full reason of a failure that happened before this process started.
func (r *Runner) loadReason() {
	saved, _, err := statedir.Load[reasonMemory](r.reasonPath())
	if err != nil {
		r.log.Warn("cannot read the full reason of the last failure", "err", err)
	}
	if saved.Short == r.u.Record().Reason {
		r.reasons = saved
	}
}

// rememberReason completes the reason in rec if it has changed. The full reason of a failure is
// saved, because the record keeps the failure across restarts.
func (r *Runner) rememberReason(rec *update.Record) {
	m := &r.reasons
	if m.Short == rec.Reason {
		return
	}
	m.Short, m.Full = rec.Reason, Complete(rec.Reason, m.recent...)
	if m.Full != m.Short && rec.Result == member.Failed {
		if err := statedir.Save(r.reasonPath(), m); err != nil {
			r.log.Warn("cannot save the full reason of the failure", "err", err)
		}
	}
}

// FullReason returns s.Reason with its shortened parts restored.
func (s *Snapshot) FullReason() string {
	if s.fullReason != "" {
		return s.fullReason
	}
	return Complete(s.Reason, s.causes...)
}

// FullStopped returns s.Stopped with its shortened parts restored.
func (s *Snapshot) FullStopped() string { return Complete(s.Stopped, s.causes...) }

// setReason replaces the reason with a text of any length.
func (s *Snapshot) setReason(full string) { s.Reason, s.fullReason = Shorten(full), full }
