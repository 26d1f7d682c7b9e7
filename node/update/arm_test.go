package update

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachConditionDelaysASwitch(t *testing.T) {
	var u Updater
	require.True(t, u.mayArm(&Wanted{MayArm: true}))
	for name, w := range map[string]Wanted{
		"the batch is not open":    {},
		"the window is closed":     {MayArm: true, Window: "until 22:00"},
		"a dependency is missing":  {MayArm: true, Waits: "models 2.1"},
		"the settings are missing": {MayArm: true, Unconfigured: true},
	} {
		require.False(t, u.mayArm(&w), name)
	}
}
