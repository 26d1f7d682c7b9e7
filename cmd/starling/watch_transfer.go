package main

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/node"
)

// transferEvery is the least time between two lines on a transfer.
const transferEvery = 9 * time.Second

// transferLines say how far the robots are that fetch: a large image takes long, and nobody moves meanwhile.
type transferLines struct {
	at   time.Time // of the last line, or when the transfer was first seen; zero while there is none
	said string
}

// next is the line that is due, if any.
func (t *transferLines) next(all *node.Nodes, r *node.RolloutView) string {
	text := transferWords(all.Nodes, r)
	switch {
	case text == "":
		*t = transferLines{}
	case t.at.IsZero():
		t.at = all.Time
	case text != t.said && all.Time.Sub(t.at) >= transferEvery:
		*t = transferLines{all.Time, text}
		return text
	}
	return ""
}

// transferWords are empty if nobody fetches the rollout's release.
func transferWords(all []node.NodeView, r *node.RolloutView) string {
	var last *node.NodeView
	var fetching, away, sum, least int
	for i := range all {
		n := &all[i]
		rep := reportOn(n, r)
		switch {
		case rep == nil || rep.Phase != "fetching":
		case !withinReach(n):
			away++
		default:
			fetching, sum = fetching+1, sum+int(rep.Progress)
			if last == nil || int(rep.Progress) < least {
				last, least = n, int(rep.Progress)
			}
		}
	}
	switch {
	case fetching+away == 0:
		return ""
	case fetching == 0:
		return fmt.Sprintf("the transfer has lost sight of %s", count(away, "robot"))
	}
	text := fmt.Sprintf("%s has %d %% of %s", last.ID, least/10, &r.Release)
	if fetching > 1 {
		text = fmt.Sprintf("%d robots have %d %% of %s on average, %s has the least: %d %%", fetching, sum/fetching/10, &r.Release, last.ID, least/10)
	}
	if away > 0 {
		text += fmt.Sprintf("; %d more out of reach", away)
	}
	return text
}
