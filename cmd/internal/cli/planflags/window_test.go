package planflags

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
)

func TestWindowFlag(t *testing.T) {
	_, p := planFrom(t, "", "--window", "mon-fri 22:00-5:00 Europe/Berlin")
	require.Equal(t, "Mon-Fri 22:00-05:00 Europe/Berlin", p.Window.Text)
	require.EqualValues(t, rollout.WindowPlanFormat, p.Format)

	_, err := parsePlan(t, "--window", "22:00-05:00")
	require.ErrorContains(t, err, `invalid --window "22:00-05:00": the value does not end with a time zone; expected a zone name`)
	_, err = parsePlan(t, "--window", "")
	require.ErrorContains(t, err, "the value is empty")
}
