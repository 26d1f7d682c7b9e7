package sight

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node"
)

// StageWords is what people call a stage; wave is 0 where that is not known.
func StageWords(stage string, wave uint8) string {
	if stage == "wave" && wave > 0 {
		return fmt.Sprintf("wave %d", wave)
	}
	return cmp.Or(stageNames[stage], stage)
}

// stageNames are for the stages whose names in documents say little.
var stageNames = map[string]string{"sim": "simulation", "hil": "bench test", "soak": "final watch"}

// StateWords say whether a member is there.
func StateWords(w *node.NodeView) string {
	switch {
	case w.Revoked:
		return "revoked"
	case w.Self:
		return "here"
	case w.State == "left" || w.Leaving:
		return "switched off"
	case w.State == "unheard":
		return "not heard yet"
	}
	return w.State
}

// RoleWords say what a member is to the swarm.
func RoleWords(w *node.NodeView) string {
	text := w.Role
	switch {
	case w.Leader:
		text += ", leads"
	case w.Voter:
		text += ", decides"
	}
	if w.Held {
		text += ", update lock closed"
	}
	return text
}

// ReportWords say how far a robot is with the release that its report is about.
func ReportWords(rep *node.ReportView) string {
	why := ""
	if rep.Reason != "" {
		why = ": " + rep.Reason
	}
	switch {
	case rep.Release == nil:
		return fmt.Sprintf("runs %s%s", rep.Running, why)
	case rep.Result == "failed" && rep.Running != nil && rep.Running.Digest == rep.Release.Digest:
		return fmt.Sprintf("runs %s and is not well%s", rep.Running, why)
	case rep.Result == "failed":
		return fmt.Sprintf("failed with %s, runs %s%s", rep.Release, rep.Running, why)
	case rep.Phase == "committed":
		return fmt.Sprintf("runs %s", rep.Running)
	case rep.Phase == "idle":
		return fmt.Sprintf("keeps %s%s", rep.Running, why)
	}
	return fmt.Sprintf("%s %s%s", rep.Phase, rep.Release, why)
}

// ruleWords say what the gate of a stage asks for.
func ruleWords(s *node.CourseStage, inUse bool) string {
	switch s.Stage {
	case "sim":
		return "waits for the signed result of a simulation"
	case "hil":
		return "waits for the signed result of the bench"
	}
	var rule []string
	if s.SoakSeconds > 0 {
		rule = append(rule, "each well for "+spanWords(uint64(s.SoakSeconds)))
	}
	if s.ExposureSeconds > 0 {
		rule = append(rule, spanWords(s.ExposureSeconds)+" together")
	}
	if len(rule) > 0 && inUse {
		rule = append(rule, "while at work")
	}
	if s.MayFail == 0 {
		return strings.Join(append(rule, "none may fail"), ", ")
	}
	return strings.Join(append(rule, fmt.Sprintf("%d may fail", s.MayFail)), ", ")
}

// spanWords is a time without the zeros at its end: 1h, 1m30s.
func spanWords(seconds uint64) string {
	return human.FormatDuration(time.Duration(seconds) * time.Second)
}

func version(r *node.ReleaseName) string {
	if r == nil {
		return ""
	}
	return r.String()
}
