package rollout

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
)

// detectionNotes describes the faults that the most important gates detect with 95 % probability.
// It covers the canary gate and the final soak. If the second-to-last wave detects much rarer
// faults than the canaries, that wave is covered too.
func (p *Preview) detectionNotes() []string {
	var out []string
	found := 1000 // lowest failure rate mentioned so far, in per mille
	for i, st := range p.Stages {
		n := st.Robots.Count()
		if st.Limit >= n {
			continue // the gate cannot fail; warn reports that
		}
		last := i+2 < len(p.Stages) && p.Stages[i+2].Stage == order.Soak // before the last wave
		switch share := Bound(st.Limit, n); {
		case n < p.Robots && (st.Stage == order.Canary || st.Stage == order.Wave && last && share <= found/2):
			found = share
			out = append(out, st.detectionNote(percent(share)+"%"))
		case st.Stage == order.Soak && st.Soak > 0: // covers all robots, so no share applies
			out = append(out, st.detectionNote(""))
		}
	}
	return out
}

// detectionNote returns a sentence such as "canary: 1 robot soaking for 20h can detect faults that
// affect 95% of robots, or that occur every 6h40m on a robot; rarer faults can pass". The argument is
// the share of affected robots, here "95%". If the stage has a soak time, it may be empty.
func (st *StagePreview) detectionNote(share string) string {
	n := st.Robots.Count()
	robots := human.Count(n, "robot")
	var faults []string
	if share != "" {
		faults = append(faults, "that affect "+share+" of robots")
	}
	if each := max(st.Soak, st.Exposure/time.Duration(n)); each > 0 {
		robots += " soaking for " + approxDuration(each)
		faults = append(faults, "that occur every "+approxDuration(detectableMTBF(st.Limit, time.Duration(n)*each))+" on a robot")
	}
	return fmt.Sprintf("%s: %s can detect faults %s; rarer faults can pass", stageDisplayName(st.Stage, st.Wave), robots, strings.Join(faults, ", or "))
}

// approxDuration formats d to about two significant digits: 45s, 30m, 6h40m, 32h, 12 days.
func approxDuration(d time.Duration) string {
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
