package operator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// queryDiskSpace queries whether the robots have enough disk space for the release. It sends the
// query only once per draft.
func (p *Draft) queryDiskSpace(ctx context.Context, v *Operator) error {
	if p.diskSpace.Schema == "" {
		room, err := v.Client.Room(ctx, p.Release)
		if err != nil {
			return err
		}
		p.diskSpace = *room
	}
	return nil
}

// markFullDisks marks robots without enough disk space as unready, so that they update last.
func (p *Draft) markFullDisks(v *Operator) {
	for _, r := range p.diskSpace.Robots {
		if m := v.Roster.ByID(r.ID); m != nil && r.LackBytes > 0 {
			p.unready = p.unready.With(int(m.Index))
		}
	}
}

// diskSpaceWarning returns a warning that names the plan's robots without enough disk space, and
// the remedy. It returns "" if there are none.
func (p *Draft) diskSpaceWarning(v *Operator) string {
	var full []string
	var lack int64
	reserved := false // a robot would have enough space without its configured reserve
	awaited := false  // other robots must switch at the same time as an affected robot
	for _, r := range p.diskSpace.Robots {
		if m := v.Roster.ByID(r.ID); m != nil && r.LackBytes > 0 && p.includes(int(m.Index)) {
			full = append(full, string(r.ID))
			lack, reserved = max(lack, r.LackBytes), reserved || r.LackBytes < r.ReserveBytes
			awaited = awaited || p.Plan.Choice.Together.Has(int(m.Index))
		}
	}
	if len(full) == 0 {
		return ""
	}
	slices.Sort(full)
	lacks, then := "needs", "the rollout continues without this robot"
	if len(full) > 1 {
		lacks, then = "need up to", "the rollout continues without these robots"
	}
	switch {
	case len(full) == p.Preview.Robots:
		then = "no robot can update"
	case awaited:
		then = fmt.Sprintf("the robots of --together wait for up to %s (--install-deadline)", human.FormatDuration(time.Duration(p.Plan.InstallDeadlineSeconds)*time.Second))
	}
	next := "free disk space there (try starling store gc)"
	if reserved {
		next += " or lower the reserve setting in robot.yaml"
	}
	return fmt.Sprintf("not enough disk space for %s on %s (%s %s more): %s; until then, %s",
		p.Release.Version, human.JoinFirst(full, 8, " "), lacks, human.FormatBytes(lack), next, then)
}

// includes reports whether the robot with index i takes part in the plan.
func (p *Draft) includes(i int) bool {
	return slices.ContainsFunc(p.Preview.Stages, func(s rollout.StagePreview) bool { return s.Robots.Has(i) })
}
