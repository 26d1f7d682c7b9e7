package update

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
)

// MaxDetail bounds the detail of a cause, in bytes.
const MaxDetail = 2 << 10

// A Record and a Status hold a cause as a short text, which released builds read. The Updater keeps
// the cause itself in memory.

// setReason makes c the cause of the record's phase and result.
func (u *Updater) setReason(c cause.Cause) {
	c.Detail = oneLine(c.Detail)
	u.why, u.rec.Reason = c, shortText(c)
}

// RecordCause returns the cause in the record. It is complete, unless the record was loaded from disk
// and RestoreCause has not been called.
func (u *Updater) RecordCause() cause.Cause {
	if shortText(u.why) != u.rec.Reason {
		u.why = legacy.ParseReport(u.rec.Reason)
	}
	return u.why
}

// RestoreCause returns a result of RecordCause to the Updater after a restart. It has no effect if the
// record holds another cause.
func (u *Updater) RestoreCause(c cause.Cause) { u.why = c }

// Causes returns Status.Reason and Status.Stopped as causes, at full length.
func (u *Updater) Causes() (reason, stopped cause.Cause) {
	_, reason = u.status()
	return reason, u.stopCause()
}

// eventCause returns the cause in an event's code and text.
func eventCause(code cause.Code, text string) cause.Cause {
	if code == "" {
		return cause.Text(oneLine(text))
	}
	return legacy.ReportFields(code, oneLine(text))
}

// frozenCause is like eventCause for a field whose text selects the cause if there is no code. That is the
// released contract with drivers.
func frozenCause(code cause.Code, text string) cause.Cause {
	if code == "" {
		return legacy.ParseReport(oneLine(text))
	}
	return eventCause(code, text)
}

func textf(format string, args ...any) cause.Cause { return cause.Text(fmt.Sprintf(format, args...)) }

func shortText(c cause.Cause) string {
	text, _ := legacy.ShortReportText(c)
	return text
}

// oneLine converts text to a single line of valid UTF-8, at most MaxDetail bytes long.
func oneLine(text string) string {
	return human.Clip(strings.Join(strings.Fields(strings.ToValidUTF8(text, "?")), " "), MaxDetail)
}
