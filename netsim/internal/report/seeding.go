package report

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/netsim/internal/format"
)

// A Seeding describes how long the operator had to stay to upload a release. Times count from the
// start of the run.
type Seeding struct {
	Release string  `json:"release"`
	Shipped float64 `json:"shipped"`
	// SafeToLeave is when the operator's node reported that it could leave. Left is when the last
	// laptop went off for good. Each is nil if it never happened.
	SafeToLeave *float64 `json:"safe_to_leave"`
	Left        *float64 `json:"left"`
	// CutOff is when the laptops lost contact with all robots while they were still needed, if that
	// lasted until Left or the end of the run.
	CutOff *float64 `json:"cut_off,omitempty"`
	// Sent is the share of the release's new data that had been uploaded by SafeToLeave, Left or
	// the end of the run.
	Sent float64 `json:"sent"`
	// Most is the largest share of the image that any robot has at the end. It can be below Sent,
	// because data may be lost or sent twice.
	Most float64 `json:"most"`
	// Stranded lists the models whose image was never fully uploaded and is complete on no robot.
	// The model "" stands for all robots.
	Stranded []string `json:"stranded"`
}

// seedingOf returns the Seeding of a release, or nil.
func (r *Report) seedingOf(release string) *Seeding {
	if i := slices.IndexFunc(r.Seeding, func(s Seeding) bool { return s.Release == release }); i >= 0 {
		return &r.Seeding[i]
	}
	return nil
}

// sentence describes how long the operator's laptop was needed to seed the release.
func (s *Seeding) sentence() string {
	if s.CutOff != nil {
		return s.need() + "; the laptop lost contact with all robots after " + formatSince(s.CutOff, &s.Shipped)
	}
	return s.need()
}

func (s *Seeding) need() string {
	switch {
	case s.SafeToLeave != nil && s.Left != nil:
		return fmt.Sprintf("safe to leave after %s; the laptop left after %s", formatSince(s.SafeToLeave, &s.Shipped), formatSince(s.Left, &s.Shipped))
	case s.SafeToLeave != nil:
		return "safe to leave after " + formatSince(s.SafeToLeave, &s.Shipped)
	case s.Left == nil && s.Most < 1:
		return fmt.Sprintf("the laptop is still needed: no robot has more than %d%% of the image", int(100*s.Most))
	case s.Left == nil:
		return fmt.Sprintf("the laptop is still needed: it has uploaded %d%% of the release", int(100*s.Sent))
	}
	text := fmt.Sprintf("the laptop left after %s with %d%% uploaded", formatSince(s.Left, &s.Shipped), int(100*s.Sent))
	switch {
	case len(s.Stranded) == 0:
		return text + ", before its node reported that it was safe to leave"
	case s.Stranded[0] == "":
		text += ": no robot can finish the download"
	default:
		text += ": no robot of model " + format.Names(s.Stranded) + " can finish the download"
	}
	if s.Most < s.Sent/2 {
		text += fmt.Sprintf("; no robot has more than %d%% of the image", int(100*s.Most))
	} else if s.Sent >= 0.05 && s.CutOff == nil {
		text += "; at that rate the full upload would take about " + format.Seconds((*s.Left-s.Shipped)/min(s.Sent, s.Most))
	}
	return text
}
