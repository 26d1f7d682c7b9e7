package transfer

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/model"
)

// conditions holds the required download conditions and the values that the application last
// reported. It is safe for concurrent use.
type conditions struct {
	need []model.Condition

	mu       sync.Mutex // guards reported
	reported map[model.Condition]reportedValue
}

// A reportedValue is a value that the application has reported. It expires, because the application
// may have crashed.
type reportedValue struct {
	holds bool
	until time.Time
}

// CheckConditions returns an error that wraps nodeerr.ErrConfig if a condition is unknown.
func CheckConditions(need []model.Condition) error {
	for _, c := range need {
		if !slices.Contains(model.AllConditions, c) {
			return fmt.Errorf("%w: condition %q: expected charging, still or idle", nodeerr.ErrConfig, c)
		}
	}
	return nil
}

func newConditions(need []model.Condition) *conditions {
	return &conditions{need: need, reported: map[model.Condition]reportedValue{}}
}

// set stores the values that the application reports.
func (c *conditions) set(words map[model.Condition]bool, until time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, holds := range words {
		c.reported[name] = reportedValue{holds, until}
	}
}

// get returns the reported value of a condition. ok is false if there is none or it has expired.
func (c *conditions) get(name model.Condition, now time.Time) (w reportedValue, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w, ok = c.reported[name]
	return w, ok && now.Before(w.until)
}

// unmet describes which of the given conditions do not hold, or returns "" if all hold. The
// parameter closed is the reason why an update lock is closed, or "" if all update locks are open.
func (c *conditions) unmet(need []model.Condition, now time.Time, closed string) string {
	var out, unreported []string
	for _, name := range need {
		w, known := c.get(name, now)
		switch {
		case name == model.Idle && closed != "":
			out = append(out, "not idle ("+closed+")")
		case name == model.Idle || w.holds && known:
		case known && name == model.Still:
			out = append(out, "the robot is moving")
		case known:
			out = append(out, "not "+string(name))
		case !slices.Contains(unreported, string(name)):
			unreported = append(unreported, string(name))
		}
	}
	if len(unreported) > 0 { // keep it short: a report's reason has at most member.MaxReason bytes
		out = append(out, "unset condition: "+strings.Join(unreported, " and "))
	}
	return strings.Join(out, ", ")
}

// BlockedByConfig returns why the configuration currently forbids image downloads, or "" if it
// allows them. BlockedFor also considers the plan of a rollout.
func (ts *Service) BlockedByConfig() string {
	return joinReasons(ts.interfaces.unavailable(), ts.unmet())
}

// joinReasons lists the reasons that are not empty.
func joinReasons(all ...string) string {
	return strings.Join(lists.Filter(all, func(why string) bool { return why != "" }), ", ")
}

// unmet describes the configured conditions that do not hold. While any condition is unmet, the
// robot keeps its transfers to a minimum.
func (ts *Service) unmet() string { return ts.unmetOf(ts.conditions.need) }

// unmetOf describes which of the given conditions do not hold.
func (ts *Service) unmetOf(need []model.Condition) string {
	if len(need) == 0 {
		return ""
	}
	return ts.conditions.unmet(need, time.Now(), ts.Programs.ClosedGate())
}

// Conditions returns the current state of the download conditions.
func (ts *Service) Conditions() *model.Conditions {
	now, closed, lacks := time.Now(), ts.Programs.ClosedGate(), ts.blocked()
	need := slices.Clone(ts.conditions.need)
	if p := ts.PlanLimits(); p != nil && len(ts.Programs.Components()) > 0 {
		need = append(need, p.OnlyWhen...)
	}
	out := &model.Conditions{Schema: model.ConditionsSchema, Hold: lacks == "", Text: lacks}
	switch {
	case lacks == "" && len(need) == 0:
		out.Text = "transfer.only_when is empty: downloads are allowed at any time"
	case lacks == "":
		out.Text = "all conditions are met: downloads are allowed"
	}
	for _, name := range model.AllConditions {
		w, said := ts.conditions.get(name, now)
		v := model.ConditionView{Name: name, Needed: slices.Contains(need, name), Holds: said && w.holds, Said: said}
		if said {
			v.LeftSeconds = w.until.Sub(now).Seconds()
		}
		if name == model.Idle {
			v.Holds = closed == ""
		}
		out.All = append(out.All, v)
	}
	return out
}

// SetConditions stores the values that the application reports. Errors wrap nodeerr.ErrRequest.
func (ts *Service) SetConditions(q model.ConditionsRequest) (*model.Conditions, error) {
	ttl := time.Duration(q.Seconds * float64(time.Second))
	if ttl <= 0 || ttl > install.MaxLease || len(q.Words) == 0 {
		return nil, fmt.Errorf("%w: expected at least one condition, and a positive duration of at most %s", nodeerr.ErrRequest, install.MaxLease)
	}
	for _, name := range slices.Sorted(maps.Keys(q.Words)) {
		if name != model.Charging && name != model.Still {
			return nil, fmt.Errorf("%w: condition %q: expected \"charging\" or \"still\"; the condition \"idle\" is set by the update lock (see starling lock)", nodeerr.ErrRequest, name)
		}
	}
	ts.conditions.set(q.Words, time.Now().Add(ttl))
	ts.History.NotifyChange()
	return ts.Conditions(), nil
}

// IsCharging reports whether the application has reported that the robot is charging.
func (ts *Service) IsCharging(now time.Time) bool {
	w, reported := ts.conditions.get(model.Charging, now)
	return reported && w.holds
}
