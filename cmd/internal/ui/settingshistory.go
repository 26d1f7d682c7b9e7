package ui

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// maxSettingsRollouts limits the rollouts whose settings one request compares. Each may need a download.
const maxSettingsRollouts = 10

// A SettingsChange lists what one rollout of the settings has changed for a robot.
type SettingsChange struct {
	Version string         `json:"version"`
	Status  string         `json:"status"`  // of the rollout
	Changes []action.Block `json:"changes"` // empty if no member has the version any more
}

// settingsHistory returns the latest rollouts that have changed a robot's settings, newest first.
func settingsHistory(ctx context.Context, cl *api.Client, id member.ID) (any, error) {
	v, err := operator.Connect(ctx, cl, nil)
	if err != nil {
		return nil, err
	}
	m := v.Roster.ByID(id)
	if m == nil {
		return nil, problem(api.Usage, "", "the swarm has no member named %q", id)
	}
	rollouts, err := v.SettingsRollouts(ctx)
	if err != nil {
		return nil, err
	}
	all := []SettingsChange{}
	for _, r := range rollouts[:min(len(rollouts), maxSettingsRollouts)] {
		change := SettingsChange{Version: r.Release.Version, Status: r.Status, Changes: []action.Block{}}
		from, fromErr := v.FetchConfig(ctx, r.From.Ref())
		to, err := v.FetchConfig(ctx, r.Release.Ref())
		if fromErr != nil || err != nil { // the page says that the changes are unknown
			all = append(all, change)
			continue
		}
		for _, d := range fleetconfig.Changes(from, to, []member.Member{*m}) {
			change.Changes = append(change.Changes, action.DifferenceOf(d))
		}
		if len(change.Changes) > 0 {
			all = append(all, change)
		}
	}
	return all, nil
}
