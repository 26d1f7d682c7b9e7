package rollout

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
)

// shows says in a sentence each what the checks can find that matter most: the canaries', the last one
// before most robots get the release, if that finds much more, and the final watch. What a sentence
// names is found in 19 of 20 rollouts.
func (p *Preview) shows() []string {
	var out []string
	found := 1000 // the lowest share of failing robots, in per mille, that a sentence has named
	for i, st := range p.Stages {
		n := st.Robots.Count()
		if st.Limit >= n {
			continue // it finds nothing, and warn says so
		}
		last := i+2 < len(p.Stages) && p.Stages[i+2].Stage == order.Soak // before the last wave
		switch share := Bound(st.Limit, n); {
		case n < p.Robots && (st.Stage == order.Canary || st.Stage == order.Wave && last && share <= found/2):
			found = share
			out = append(out, st.finds(percent(share)+" % of robots"))
		case st.Stage == order.Soak && st.Soak > 0: // no others are left to say anything of
			out = append(out, st.finds(""))
		}
	}
	return out
}

// finds is "canary: 1 robot watched for 20h shows faults that hit 95 % of robots, or a robot every
// 6h40m; rarer ones can pass". who, those that a fault hits, may be empty if the stage has a watch time.
func (st *StagePreview) finds(who string) string {
	n := st.Robots.Count()
	robots, show := fmt.Sprintf("%d robots", n), "show"
	if n == 1 {
		robots, show = "1 robot", "shows"
	}
	if each := max(st.Soak, st.Exposure/time.Duration(n)); each > 0 {
		robots += " watched for " + inWords(each)
		if who != "" {
			who += ", or "
		}
		who += "a robot every " + inWords(between(st.Limit, time.Duration(n)*each))
	}
	return fmt.Sprintf("%s: %s %s faults that hit %s; rarer ones can pass", stageWords(st.Stage, st.Wave), robots, show, who)
}

// inWords is a time to two figures or so: 45s, 30m, 6h40m, 32h, 12 days.
func inWords(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 3*day:
		return fmt.Sprintf("%d days", d.Round(day)/day)
	case d >= 10*time.Hour:
		d = d.Round(time.Hour)
	case d >= time.Hour:
		d = d.Round(10 * time.Minute)
	case d >= 2*time.Minute:
		d = d.Round(time.Minute)
	default:
		d = d.Round(time.Second)
	}
	return human.FormatDuration(d)
}
