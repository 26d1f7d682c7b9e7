package transfer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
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

func TestAReportedConditionExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts := New(Config{
			Cluster: clustertest.State(t, &verified.View{}), Programs: &programs.Set{}, History: history.New(clustertest.Log),
			OnlyWhen: []model.Condition{model.Charging},
		})
		charging := func(holds bool) map[model.Condition]bool { return map[model.Condition]bool{model.Charging: holds} }
		check := func(want model.ConditionView) {
			t.Helper()
			want.Name, want.Needed = model.Charging, true
			got := ts.Conditions()
			require.Contains(t, got.All, want)
			require.Equal(t, want.Holds, got.Hold)
			require.Equal(t, want.Holds, ts.IsCharging(time.Now()))
		}
		for _, holds := range []bool{false, true} {
			_, err := ts.SetConditions(model.ConditionsRequest{Words: charging(holds), Seconds: 60})
			require.NoError(t, err)
			check(model.ConditionView{Holds: holds, Said: true, LeftSeconds: 60})
		}
		time.Sleep(time.Minute)
		check(model.ConditionView{})

		for _, invalid := range []model.ConditionsRequest{
			{Words: charging(true)},
			{Words: charging(true), Seconds: install.MaxLease.Seconds() + 1},
			{Seconds: 60},
			{Words: map[model.Condition]bool{model.Charging: true, model.Idle: true}, Seconds: 60},
		} {
			_, err := ts.SetConditions(invalid)
			require.ErrorIs(t, err, nodeerr.ErrRequest)
		}
		check(model.ConditionView{})
	})
}
