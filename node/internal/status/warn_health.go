package status

import (
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
)

// A failure groups the online robots on which one component fails. It holds the first robot with
// its report, and the names of the others.
type failure struct {
	robot  member.ID
	report *model.ReportView
	more   []string
}

// others returns the given words followed by the names of all robots of f except the first. It
// returns "" if f has only one robot.
func (f *failure) others(words string) string {
	if len(f.more) == 0 {
		return ""
	}
	return words + human.Clip(strings.Join(f.more, " "), 100)
}

// failing selects the reports of online robots for which the given predicate returns true. It
// groups them by component, in order of first occurrence.
func failing(all []model.NodeView, such func(*model.ReportView) bool) (out []failure) {
	for i := range all {
		w := &all[i]
		if w.Revoked || !w.Online() {
			continue
		}
	reports:
		for j := range w.Reports {
			r := &w.Reports[j]
			if !such(r) {
				continue
			}
			for k := range out {
				if out[k].report.Component == r.Component {
					out[k].more = append(out[k].more, string(w.ID))
					continue reports
				}
			}
			out = append(out, failure{robot: w.ID, report: r})
		}
	}
	return out
}

// unhealthy reports whether the robot's running release has failed and is not being rolled back.
func unhealthy(r *model.ReportView) bool {
	return r.Result == member.Failed.String() && r.Release != nil && r.Release.Digest == running(r) && r.Phase != member.Reverting.String()
}

// warnUnhealthy warns about online robots whose running release is unhealthy.
func warnUnhealthy(o *order.Order, all []model.NodeView, warn warnFunc) {
	for _, f := range failing(all, unhealthy) {
		r := f.report
		warn(true, "ill", unhealthyHint(o, r.Component, running(r)), "%s runs %s %s and is not well: %s%s", f.robot, r.Component, r.Running, r.Reason, f.others("; nor are "))
	}
}

// warnFailedActive warns about online robots that have rolled back from the active release. The
// warning is needed because a rollout no longer reports failures once it has completed.
func warnFailedActive(o *order.Order, all []model.NodeView, warn warnFunc) {
	for _, f := range failing(all, func(r *model.ReportView) bool {
		return r.Release != nil && failedActive(o, r.Component, r.Release.Digest, running(r), r.Result == member.Failed.String())
	}) {
		r := f.report
		warn(true, "failed_active", logsHint(r.Component), "%s failed with %s %s, which is active, and runs %s: %s%s", f.robot, r.Component, r.Release, r.Running, r.Reason, f.others("; so did "))
	}
}

// failedActive reports whether a robot has failed with the active release and runs a different
// release instead.
func failedActive(o *order.Order, component string, release, runs manifest.Digest, failed bool) bool {
	c := o.Component(component)
	return failed && c != nil && release == c.Active.Digest && runs != release
}
