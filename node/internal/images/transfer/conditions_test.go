package transfer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/model"
)

func TestUnmetConditionsAreListed(t *testing.T) {
	now := time.Unix(1000, 0)
	later := now.Add(time.Minute)
	for name, tt := range map[string]struct {
		need   []model.Condition
		said   map[model.Condition]bool
		closed string
		at     time.Time
		want   string
	}{
		"nothing is needed":     {nil, nil, "app: in the air", now, ""},
		"nobody says":           {[]model.Condition{model.Charging}, nil, "", now, "unset condition: charging"},
		"said yes":              {[]model.Condition{model.Charging}, map[model.Condition]bool{model.Charging: true}, "", now, ""},
		"said no":               {[]model.Condition{model.Charging, model.Still}, map[model.Condition]bool{model.Charging: true, model.Still: false}, "", now, "the robot is moving"},
		"the word has expired":  {[]model.Condition{model.Still}, map[model.Condition]bool{model.Still: true}, "", later, "unset condition: still"},
		"a gate is closed":      {[]model.Condition{model.Idle}, nil, "app: in the air", now, "not idle (app: in the air)"},
		"all gates are open":    {[]model.Condition{model.Idle}, nil, "", now, ""},
		"several are not there": {[]model.Condition{model.Charging, model.Still, model.Idle}, nil, "app: x", now, "not idle (app: x), unset condition: charging and still"},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, CheckConditions(tt.need))
			c := newConditions(tt.need)
			c.set(tt.said, later)
			require.Equal(t, tt.want, c.unmet(tt.need, tt.at, tt.closed))
		})
	}
	err := CheckConditions([]model.Condition{"flying"})
	require.ErrorIs(t, err, nodeerr.ErrConfig)
}
